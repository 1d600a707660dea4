//! The inbox's interface to its disk.

use cluster::durable::{Db, DbError, KeyValue, WriteBatch};

/// Small records, written in batches. Cheap to clone; all clones are the same store.
pub trait RecordStore: Clone + Send + Sync + 'static {
    /// Writes a whole batch or nothing. It is durable only after [`make_durable`](Self::make_durable).
    fn write(&self, batch: WriteBatch) -> Result<(), DbError>;

    /// Like [`write`](Self::write) and quicker, but a crash may leave only the first keys.
    fn write_each(&self, batch: WriteBatch) -> Result<(), DbError>;

    /// Returns once everything written before survives a power loss. After an error it is unknown what the disk holds,
    /// and the process must end.
    fn make_durable(&self) -> Result<(), DbError>;

    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, DbError>;

    /// Records in the order of their keys, from `from` up to but without `to`.
    fn range(&self, from: &[u8], to: &[u8]) -> impl Iterator<Item = Result<KeyValue, DbError>>;

    fn free_bytes(&self) -> u64;

    /// An error that says that stored data is damaged.
    fn corrupt(&self, what: String) -> DbError;
}

impl RecordStore for Db {
    fn write(&self, batch: WriteBatch) -> Result<(), DbError> {
        self.write(batch)
    }

    fn write_each(&self, batch: WriteBatch) -> Result<(), DbError> {
        self.write_each(batch)
    }

    fn make_durable(&self) -> Result<(), DbError> {
        self.make_durable()
    }

    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, DbError> {
        self.get(key)
    }

    fn range(&self, from: &[u8], to: &[u8]) -> impl Iterator<Item = Result<KeyValue, DbError>> {
        self.range(from, to)
    }

    fn free_bytes(&self) -> u64 {
        cluster::durable::free_bytes(self.dir())
    }

    fn corrupt(&self, what: String) -> DbError {
        DbError::Corrupt { dir: self.dir().to_path_buf(), what }
    }
}
