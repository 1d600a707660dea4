//! The two priorities of messages, which segments and pushes share.

use serde::{Deserialize, Serialize};

/// The lanes of an inbox, with a sequence each. Orders commute, so a sale may overtake other facts. Pushes and the
/// messages of a topic have the same two lanes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Lane {
    /// Decrements: facts that lower the available units somewhere.
    Urgent,
    /// Everything else.
    Normal,
}
