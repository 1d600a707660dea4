//! Marks that reveal the restore of an ERP's database.

use alloc::string::String;

use crate::Millis;
use serde::{Deserialize, Serialize};

/// A record of an ERP. The default is none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordMark {
    pub id: u64,
    /// When it was created, by the ERP's clock.
    pub created: Millis,
}

/// The newest records that an ERP had at its last check.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordMarks {
    /// The sale with the highest id.
    pub sale: RecordMark,
    /// The movement with the highest id, finished or not.
    pub planned: RecordMark,
    /// The movement that was finished last.
    pub finished: RecordMark,
}

/// The stage of an ERP's database, from a restore to the end of its resync.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum DatabaseStage {
    /// Nothing says that it was restored.
    #[default]
    Intact,
    /// It was found restored at this time.
    Restored(Millis),
    /// A node reads the known orders again, and replaces those that differ.
    Orders,
    /// A node makes the deliveries that it has lost. Otherwise the count would bring shipped units back.
    Deliveries,
    /// It is read as usual. The opening count of this time counts all stock.
    Counted(Millis),
}

/// The outcome of a check, or a step of a resync.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DatabaseEvent {
    /// It has the marked records. These are the new marks.
    Intact(RecordMarks),
    /// It has lost marked records.
    Restored,
    /// It lacks the order with this id, or has it in another form, whose image follows.
    Forget(String),
    /// The delivery with this name was replaced, and must be brought in step with its order.
    Redeliver(String),
    /// A stage of the resync is done.
    Finished(DatabaseStage),
}
