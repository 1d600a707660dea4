//! The tables that `notices` owns, and the changes that other areas may make to them.

use crate::Millis;
use crate::collections::dedup::Expiring;
use crate::engine::ownership::{GuardedData, owns};
use crate::notices::Notice;
use crate::notices::attention::Attention;

owns! {
    notices_mut => notices: Expiring<(u64, u32), Notice>,
    attention_mut => attention: Attention,
}

impl GuardedData {
    pub(crate) fn expire_notices(&mut self, now: Millis) {
        self.notices_mut().expire(now, |_| 0);
    }
}
