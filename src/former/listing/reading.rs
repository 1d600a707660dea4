//! What a channel shows, as it was read or tells by itself.

use super::{ListingV1, OddV1};
use crate::{Millis, StampV1, limits};

impl ListingV1 {
    /// The channel was read and shows `quantity`. Units that should be there and are not are sales on
    /// their way; of those of which a lost push may be the reason nobody can know. Units that are there
    /// for no known reason were put back, and it will be heard why.
    ///
    /// Nobody read before log index `intent`. If what was heard since may be just what the reading did not
    /// know yet, it says nothing, and the channel is read again.
    ///
    /// Gives back what it showed otherwise than anything explains, and long enough.
    pub fn observe(&mut self, quantity: i64, intent: u64, stamp: StampV1) -> Option<OddV1> {
        let (now, read_after) = (stamp.now, self.read_after);
        let quantity = quantity.clamp(-limits::LEVEL_MAX, limits::LEVEL_MAX);
        if let Some(push) = self.in_flight {
            self.fed(push, stamp);
        }
        self.abandon(now);
        self.forget(now);
        // So does what was read first, where units were put back on sale since.
        if read_after > intent || self.shown.is_none() && self.restocked_at > intent {
            self.unsure = true;
            return None;
        }
        if let Some(shown) = self.shown {
            let bound = shown + self.unheard + self.unresolved;
            let before_a_sale = quantity > bound && self.sold_at > intent;
            if before_a_sale || quantity < bound && self.restocked_at > intent {
                self.unsure = true;
                return None;
            }
            let missing = self.left_by_lowering(shown, quantity, now) + self.unheard - quantity;
            // Those that were heard of late may be what is missing, and are off the ledger already.
            self.unheard = (missing - self.late).clamp(0, limits::LEVEL_MAX);
            let doubtful = bound - quantity - self.unheard;
            self.unresolved = doubtful.clamp(0, limits::LEVEL_MAX);
            let unexplained = (quantity - bound).clamp(0, limits::LEVEL_MAX);
            self.put_back = (self.put_back + unexplained).min(limits::LEVEL_MAX);
            // What plain sets erased is no more in doubt than before.
            let erased = self.settles.is_some() && self.unheard == 0 && self.put_back == 0;
            let doubtful = self.unsure && self.is_uncertain() && !erased;
            // More than was known of may be of a lost push, or put back on sale.
            if doubtful || self.guessed || quantity != shown {
                self.uncertain_until = self.uncertain_until.max(now + limits::UNCERTAIN_KEEP_MS);
                self.settles = None;
            }
        }
        self.shown = Some(quantity);
        self.observed = Some((quantity, now));
        (self.unsure, self.guessed, self.inferred) = (false, false, false);
        self.late = 0;
        let odd = self.tally.read(quantity, now);
        if self.sold_at.max(self.restocked_at) > intent {
            self.tally.begin_anew();
        }
        odd
    }

    /// What was shown, less what a lost lowering took off sale if it shows no more than that left: nobody bought it.
    fn left_by_lowering(&mut self, shown: i64, quantity: i64, now: Millis) -> i64 {
        let taken = self.lowered_to.filter(|to| quantity <= *to);
        // One that was not taken may be taken yet.
        self.lowered_to = self.lowered_to.filter(|_| taken.is_none() && now < self.lands_until);
        taken.map_or(shown, |to| to.min(shown))
    }

    /// The channel told by itself what it shows: our own push that comes back, a sale, or somebody's edit.
    /// That moves nothing. More than may be there by all that is known is read back before anything is
    /// raised; less is a sale whose order is on its way, and the next push compares. Returns whether it is
    /// just what was expected there.
    pub fn tell(&mut self, quantity: i64, version: Millis, now: Millis) -> bool {
        let quantity = quantity.clamp(-limits::LEVEL_MAX, limits::LEVEL_MAX);
        if self.told.is_some_and(|told| (told.1, told.0) > (version, quantity)) {
            return true;
        }
        self.told = Some((quantity, version));
        let expected = self.shown == Some(quantity) || self.expected() == Some(quantity);
        let bound = self.exposure(now).map(|bound| bound.max(self.shown.unwrap_or(0)));
        self.unsure |= bound.is_some_and(|bound| quantity > bound);
        expected
    }
}
