//! Pushes to the marketplaces, by calls and by feeds, and their outcomes.

use super::*;

impl World {
    pub(super) fn claim(&mut self, at: usize) {
        self.markets[at].epoch = self.node.claim(NAMES[at]);
        // Nobody waits for a feed of the former owner.
        let feed = self.markets[at].feed.take();
        self.markets[at].late.extend(feed.filter(|(_, landed)| !landed).map(|(push, _)| push));
        self.markets[at].unanswered = None;
        self.markets[at].refused = None;
        self.markets[at].reading = None;
    }

    pub(super) fn settle(&mut self, at: usize, intent: u64, revision: u64, result: Settled) {
        let market = &mut self.markets[at];
        market.unanswered = None;
        let ids = (market.epoch, intent);
        let command = settle(NAMES[at], ids, sold_as(self.each[at]), revision, result);
        market.told = Some(command.clone());
        self.node.apply(command);
    }

    pub(super) fn tell_refusal(&mut self, at: usize) {
        if let Some(revision) = self.markets[at].refused.take() {
            self.settle(at, revision, revision, Settled::Refused);
        }
    }

    pub(super) fn look(&mut self, at: usize) {
        self.tell_refusal(at);
        let reading = (self.node.index, self.shows(at));
        self.markets[at].reading.get_or_insert(reading);
    }

    /// Reports what a channel showed when it was asked. If it was not asked, asks it now.
    pub(super) fn read(&mut self, at: usize) {
        self.look(at);
        let market = &mut self.markets[at];
        let revision = market.unanswered.unwrap_or(0);
        if let Some((intent, shown)) = market.reading.take() {
            self.settle(at, intent, revision, Settled::Observed(shown));
        }
    }

    pub(super) fn push(&mut self, at: usize, fate: Fate) -> Checked {
        // One thing at a time.
        self.tell_refusal(at);
        if self.markets[at].reading.is_some() {
            self.read(at);
        }
        let epoch = self.markets[at].epoch;
        let (reply, _) = self.node.apply(common::intend(NAMES[at], epoch, sold_as(self.each[at])));
        let Reply::Intended(intended) = reply else { panic!("{reply:?}") };
        let (to, from, revision) = match intended.first() {
            None => return Ok(()),
            Some(Intended { step: PushStep::Observe, .. }) => {
                self.read(at);
                return Ok(());
            }
            Some(Intended { step: PushStep::Push { quantity, from, revision, .. }, .. }) => {
                (*quantity, *from, *revision)
            }
        };
        if to == from {
            return Err(format!("{} is told what it shows: {to}", NAMES[at]));
        }
        if self.is_raise(at, from, to) {
            invariant::exposure_is_covered(self.node.state.data(), SKU)?;
        }
        let (sent, until) = (self.node.now, self.node.now + LANDS_MS);
        let push = Push { from, to, revision, lowered: self.lowered, sent, until };
        self.markets[at].unanswered = Some(revision);
        match fate {
            Fate::Answered if self.take(at, push)? => {
                self.settle(at, revision, revision, Settled::Confirmed);
            }
            Fate::Answered => {
                self.settle(at, revision, revision, Settled::Refused);
                self.read(at);
            }
            Fate::AnswerLost => {
                self.take(at, push)?;
            }
            Fate::Refused => self.markets[at].refused = Some(revision),
            Fate::Lost => {}
            Fate::Late => self.markets[at].late.push(push),
        }
        Ok(())
    }

    /// Returns true if a push raises the highest quantity that the listing may show, by the last reading and the orders
    /// since. A push ahead of a reading may raise it to what the orders say, and no further.
    fn is_raise(&self, at: usize, from: i64, to: i64) -> bool {
        let listing = self.listing(at);
        let most = listing
            .and_then(|listing| Some(listing.range.shown()? + listing.range.open().restocked));
        to > most.unwrap_or(from).max(from)
    }

    /// Sends the next push by feed.
    pub(super) fn feed(&mut self, at: usize) -> Checked {
        let (epoch, sku) = (self.markets[at].epoch, sold_as(self.each[at]));
        if self.markets[at].feed.is_some() {
            return Ok(());
        }
        let (channel, skus) = (NAMES[at].into(), vec![sku.into()]);
        let intent = Command::Intend { channel, epoch, lane: Lane::Normal, skus };
        let (reply, _) = self.node.apply(intent);
        let Reply::Intended(intended) = reply else { panic!("{reply:?}") };
        let Some(&PushStep::Push { quantity: to, from, revision, .. }) =
            intended.first().map(|next| &next.step)
        else {
            return Ok(());
        };
        if self.is_raise(at, from, to) {
            invariant::exposure_is_covered(self.node.state.data(), SKU)?;
        }
        let (sent, until) = (self.node.now, self.node.now + FEED_MS);
        let push = Push { from, to, revision, lowered: self.lowered, sent, until };
        self.markets[at].feed = Some((push, false));
        Ok(())
    }

    pub(super) fn feed_lands(&mut self, at: usize) -> Checked {
        if let Some((push, false)) = self.markets[at].feed {
            let landed = self.take(at, push)?;
            self.markets[at].feed = landed.then_some((push, true));
            if !landed {
                self.tell_feed(at, push, Settled::Refused);
            }
        }
        Ok(())
    }

    /// Ends a feed. If it has not applied the push by then, it never will.
    pub(super) fn feed_ends(&mut self, at: usize) {
        if let Some((push, landed)) = self.markets[at].feed.take() {
            let result = if landed { Settled::Confirmed } else { Settled::Refused };
            self.tell_feed(at, push, result);
        }
    }

    pub(super) fn tell_feed(&mut self, at: usize, push: Push, result: Settled) {
        let ids = (self.markets[at].epoch, push.revision);
        let told = settle(NAMES[at], ids, sold_as(self.each[at]), push.revision, result);
        let Command::Settle { channel, epoch, intent, calls, outcomes, .. } = told else {
            panic!("{told:?}")
        };
        let lane = Lane::Normal;
        self.node.apply(Command::Settle { channel, epoch, lane, intent, calls, outcomes });
    }

    /// Applies a push at its channel, which compares and sets.
    pub(super) fn take(&mut self, at: usize, push: Push) -> Result<bool, String> {
        let (shop, sku) = (&mut self.markets[at].shop, sold_as(self.each[at]));
        if !shop.accepts(sku, push.from) {
            return Ok(false);
        }
        // Where a channel does not compare, even a lowering can add units.
        let added = (push.to - shop.shows(sku)).max(0) * self.each[at];
        self.lowered += if push.to <= push.from { added } else { 0 };
        shop.set(sku, push.to);
        let reach: i64 = (0..NAMES.len()).map(|at| self.reach(at)).sum();
        let lowered = self.lowered - push.lowered;
        if self.strict && push.to > push.from && reach > self.available() + lowered {
            return Err(format!(
                "the raise {} of {} causes an oversell: {reach} can be sold, {} are available, \
                 facts took {lowered} since",
                push.revision,
                NAMES[at],
                self.available()
            ));
        }
        Ok(true)
    }
}
