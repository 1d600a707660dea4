//! The evidence that another program writes the quantities of a channel.

use formats::Retired;
use serde::{Deserialize, Serialize};

use crate::{Millis, retired};

/// The signs of a second program that writes to a channel.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecondWriter {
    /// When one was last evident.
    pub seen_at: Option<Millis>,
    /// When one last emptied many listings.
    pub emptied_at: Option<Millis>,
    retired: Retired<retired::WriterCounts>,
}
