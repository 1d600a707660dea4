//! The optional layers around a backup, from the outside in:
//!
//! 1. The backup key under the cluster key: see `envelope`.
//! 2. Encryption with the backup key: see `seal`.
//! 3. gzip.

use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, Read, Write};
use std::path::Path;
use std::sync::Arc;

use config::BackupKey;
use flate2::Compression;
use flate2::bufread::GzDecoder;
use flate2::write::GzEncoder;
use state::channel::connections::Sealed;

use super::envelope::{self, ENVELOPE};
use super::seal::{Opener, Sealer, is_sealed};
use crate::credentials::ClusterKeys;

const GZIP: &[u8] = &[0x1f, 0x8b];
pub(super) const BUFFER_BYTES: usize = 64 << 10;

/// The error for a recovery key that does not fit a backup.
pub const WRONG_RECOVERY_KEY: &str = "the recovery key does not fit this backup: it belongs to another cluster, or was saved before a key rotation";

/// The keys with which a backup may be opened. One of them is enough.
#[derive(Clone, Default)]
pub struct BackupKeys {
    /// The value of `backup.key`.
    pub backup: Option<BackupKey>,
    /// The cluster's keys.
    pub recovery: Option<Arc<ClusterKeys>>,
}

/// The layers of a new backup. The default has none.
#[derive(Default)]
pub struct BackupLayers {
    envelope: Option<Sealed>,
    key: Option<BackupKey>,
    is_compressed: bool,
}

impl BackupLayers {
    /// All layers that these keys allow.
    #[must_use]
    pub fn new(keys: &BackupKeys, state: &state::State) -> Self {
        let key = keys.backup.clone();
        let envelope = key.as_ref().zip(keys.recovery.as_ref()).and_then(|(key, recovery)| {
            recovery.seal(state.data().trust.sealing_key, ENVELOPE, key.bytes().to_vec())
        });
        Self { envelope, key, is_compressed: true }
    }

    /// The keys that must open the written file. If it has an envelope, the backup key is left out: that key opens the
    /// file even if the envelope is damaged.
    pub(super) fn keys_to_verify(&self, keys: BackupKeys) -> BackupKeys {
        if self.envelope.is_some() { BackupKeys { backup: None, ..keys } } else { keys }
    }

    /// Streams the output of `body` through the layers.
    pub fn write(
        &self,
        to: &mut dyn Write,
        body: impl FnOnce(&mut dyn Write) -> io::Result<()>,
    ) -> io::Result<()> {
        let Some(key) = &self.key else { return self.compress(to, body) };
        if let Some(envelope) = &self.envelope {
            envelope::write(envelope, to)?;
        }
        let mut sealer = Sealer::new(to, key)?;
        self.compress(&mut sealer, body)?;
        sealer.finish().map(drop)
    }

    fn compress(
        &self,
        to: &mut dyn Write,
        body: impl FnOnce(&mut dyn Write) -> io::Result<()>,
    ) -> io::Result<()> {
        if !self.is_compressed {
            return body(to);
        }
        // Level 1 uses fixed codes, which make the history's hashes longer.
        let mut encoder =
            BufWriter::with_capacity(BUFFER_BYTES, GzEncoder::new(to, Compression::new(2)));
        body(&mut encoder)?;
        encoder.into_inner()?.finish().map(drop)
    }
}

impl BackupKeys {
    /// Opens a file, and removes its layers while it is read.
    pub fn open(&self, path: &Path) -> io::Result<Box<dyn Read + Send>> {
        let mut from: Box<dyn BufRead + Send> = Box::new(BufReader::new(File::open(path)?));
        let envelope = envelope::read(&mut from)?;
        if envelope.is_some() || is_sealed(from.fill_buf()?) {
            let key = self.key_for(envelope.as_ref()).map_err(io::Error::other)?;
            from = Box::new(BufReader::new(Opener::new(from, &key)?));
        }
        if from.fill_buf()?.starts_with(GZIP) {
            return Ok(Box::new(GzDecoder::new(from)));
        }
        Ok(Box::new(from))
    }

    fn key_for(&self, envelope: Option<&Sealed>) -> Result<BackupKey, String> {
        let recovery = self.recovery.as_ref();
        if let Some(bytes) = recovery.and_then(|keys| keys.unseal(ENVELOPE, envelope?)) {
            return BackupKey::parse(&hex::encode(bytes));
        }
        let reason = match (envelope, recovery) {
            (Some(_), Some(_)) => WRONG_RECOVERY_KEY,
            (Some(_), None) => "it is encrypted: name its --recovery-key or its --key",
            (None, _) => {
                "it is encrypted: name its key, as in --key env:STOCKRAFT_BACKUP_KEY, or as backup.key in the config"
            }
        };
        self.backup.clone().ok_or_else(|| reason.into())
    }
}

fn first_bytes(from: impl Read) -> io::Result<Vec<u8>> {
    let mut first = Vec::new();
    from.take(16).read_to_end(&mut first)?;
    Ok(first)
}

/// Returns true if a file is a backup without layers.
pub(super) fn is_plain(path: &Path) -> io::Result<bool> {
    Ok(cluster::Backup::begins(&first_bytes(File::open(path)?)?))
}

/// Returns true if a file is a backup, with or without layers.
pub fn is_backup(path: &Path) -> io::Result<bool> {
    let mut first = first_bytes(File::open(path)?)?;
    if first.starts_with(GZIP) {
        first = first_bytes(BackupKeys::default().open(path)?).unwrap_or_default();
    }
    Ok(cluster::Backup::begins(&first) || is_sealed(&first) || first.starts_with(ENVELOPE))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use state::State;

    use super::*;

    fn content() -> Vec<u8> {
        b"SRAFTBAK".repeat(1_000)
    }

    fn written(layers: &BackupLayers) -> Vec<u8> {
        let mut bytes = Vec::new();
        layers.write(&mut bytes, |to| to.write_all(&content())).unwrap();
        bytes
    }

    // The owner has only one of the two keys.
    #[test]
    fn either_key_opens_all_layers() {
        let dir = tempfile::tempdir().unwrap();
        let (file, cluster) = (dir.path().join("backup"), ClusterKeys::open(dir.path()).unwrap());
        cluster.import(&ClusterKeys::generate().unwrap().1).unwrap();
        let both = BackupKeys {
            backup: BackupKey::parse(&"a1".repeat(32)).ok(),
            recovery: Some(Arc::new(cluster)),
        };
        let (none, recovery) = (BackupKeys::default(), BackupKeys { backup: None, ..both.clone() });
        let own = BackupKeys { recovery: None, ..both.clone() };
        let read = |keys: &BackupKeys, bytes: &[u8]| -> io::Result<Vec<u8>> {
            fs::write(&file, bytes)?;
            let mut plain = Vec::new();
            keys.open(&file)?.read_to_end(&mut plain)?;
            Ok(plain)
        };
        for (writer, reader) in [(&none, &none), (&both, &recovery), (&both, &own)] {
            let bytes = written(&BackupLayers::new(writer, &State::current()));
            assert!(bytes.len() < 1_000);
            assert_eq!(read(reader, &bytes).unwrap(), content());
            assert!(is_backup(&file).unwrap());
        }
        let layers = BackupLayers::new(&both, &State::current());
        let (whole, strict) = (written(&layers), layers.keys_to_verify(both.clone()));
        for at in ENVELOPE.len()..whole.len() {
            let mut damaged = whole.clone();
            damaged[at] ^= 1;
            assert!(read(&recovery, &damaged).is_err() && read(&recovery, &whole[..at]).is_err());
            assert!(read(&strict, &damaged).is_err(), "byte {at}");
        }
        assert_eq!(written(&BackupLayers::default()), content());
        // The backups of release 0.4 are only encrypted.
        let encrypted = written(&BackupLayers { key: both.backup, ..BackupLayers::default() });
        assert!(is_sealed(&encrypted));
        assert_eq!(read(&own, &encrypted).unwrap(), content());
    }
}
