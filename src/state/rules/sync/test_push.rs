//! Begins and ends the [test](crate::listing::TestPush) of a channel, which lowers one listing by a
//! unit and restores it.

use alloc::format;
use alloc::string::String;

use records::channel::connections::Stage;

use crate::engine::Work;
use crate::listing::{Class, ListingId, PendingChange, TestStep};
use crate::{Data, Engine, Millis, Reply};

/// The least quantity of a tested listing. Some channels end a listing at 0.
const TESTED_UNITS_MIN: i64 = 2;

impl Data {
    /// The quantity of a listing, or why it cannot be tested now.
    pub fn check_testable(&self, channel: &str, name: &str) -> Result<i64, String> {
        let (channel_state, listing) = (self.channels.get(channel), self.listing(channel, name));
        let (channel_state, listing) =
            channel_state.zip(listing).ok_or("nothing of this is listed there")?;
        let is_own = channel_state.definition.shadow && !channel_state.definition.shows_on_hand();
        let target = self.allocation(channel, name).map(|allocation| allocation.desired);
        let reason = match listing.range.shown() {
            _ if !self.is_pushed(channel, crate::listing::sku_of(name)) => {
                "it gets no quantities".into()
            }
            _ if self.connections.stage(channel) < Stage::Done => {
                types::errors::opening_count_missing(channel)
            }
            _ if channel_state.is_paused(self.now)
                || channel_state.is_emptied()
                || channel_state.leaving.is_some() =>
            {
                "the channel is paused, closed or being removed".into()
            }
            _ if listing.push.test_push().is_some() => "its last test is still being undone".into(),
            _ if listing.discrepancy.is_uncounted() => "its SKU was never counted".into(),
            _ if listing.removing => "it is being removed".into(),
            _ if listing.push.error().is_some() => listing.push.error().unwrap_or_default().into(),
            Some(shown) if shown < TESTED_UNITS_MIN => {
                format!("it shows {shown}, and a test needs {TESTED_UNITS_MIN} units")
            }
            Some(shown)
                if listing.is_certain()
                    && (is_own
                        || target == Some(shown)
                            && listing.discrepancy.unexplained().found().is_empty()) =>
            {
                return Ok(shown);
            }
            _ => "it has not settled at its target yet".into(),
        };
        Err(reason)
    }
}

impl Engine {
    /// Records the first webhook about a listing's quantity during its test.
    pub(crate) fn record_test_webhook(&mut self, id: &ListingId, received: Millis) {
        let test = self.data.listing_at(id).and_then(|listing| listing.push.test_push());
        if test.is_some_and(|test| test.webhook_at.is_none()) {
            self.change_listing(id, |listing| listing.push.record_test_webhook(received));
        }
    }

    pub(crate) fn test_push(
        &mut self,
        work: &mut Work,
        channel: &str,
        name: &str,
        step: TestStep,
    ) -> Reply {
        let (id, now) = (ListingId::parse(channel, name), work.stamp.now);
        match (step, self.data.check_testable(channel, name)) {
            (TestStep::Restore, _) => {
                self.change_listing(&id, |listing| listing.push.restore_test())
            }
            (TestStep::Lower, Err(reason)) => return Reply::Rejected(reason),
            (TestStep::Lower, Ok(shown)) => {
                self.change_listing(&id, |listing| listing.push.begin_test(shown, now))
            }
        };
        work.touch(&id.sku, Some(PendingChange::new(Class::Sale, now)));
        Reply::Done
    }
}
