//! Access tokens that a channel's API has issued.

use std::{collections::BTreeMap, time::Duration};

use crate::{clock::Millis, random::Random};

pub(crate) struct IssuedTokens<Grant> {
    life_ms: Millis,
    random: Random,
    live: BTreeMap<String, (Grant, Millis)>,
    /// How often the refresh token was replaced.
    rotations: u64,
}

impl<Grant: Copy> IssuedTokens<Grant> {
    pub(crate) fn new(life: Duration, seed: u64) -> Self {
        let life_ms = Millis::try_from(life.as_millis()).unwrap_or(Millis::MAX);
        Self { life_ms, random: Random::new(seed), live: BTreeMap::new(), rotations: 0 }
    }

    /// Issues a token. Returns it with its lifetime in seconds.
    pub(crate) fn issue(&mut self, grant: Grant, now: Millis) -> (String, Millis) {
        let token = self.random.uuid();
        self.live.retain(|_, (_, until)| *until > now);
        self.live.insert(token.clone(), (grant, now.saturating_add(self.life_ms)));
        (token, self.life_ms / 1000)
    }

    /// The refresh token that is valid now. `first` is the one that the seller granted.
    pub(crate) fn refresh_token(&self, first: &str) -> String {
        if self.rotations == 0 { first.to_owned() } else { format!("{first}-{}", self.rotations) }
    }

    /// Counts a use of the refresh token, and returns the one for the next use.
    pub(crate) fn use_refresh_token(&mut self, first: &str, rotates: bool) -> String {
        self.rotations += u64::from(rotates);
        self.refresh_token(first)
    }

    /// Makes all issued tokens invalid.
    pub(crate) fn expire(&mut self) {
        self.live.values_mut().for_each(|(_, until)| *until = 0);
    }

    /// The grant of a valid token.
    pub(crate) fn grant(&self, token: &str, now: Millis) -> Option<Grant> {
        self.live.get(token).filter(|(_, until)| *until > now).map(|(grant, _)| *grant)
    }

    /// Whether this API issued the token, even if it expired lately.
    pub(crate) fn is_known(&self, token: &str) -> bool {
        self.live.contains_key(token)
    }
}
