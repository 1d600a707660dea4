//! The limits on guesses of passwords and codes, on one node.
//!
//! Wrong passwords never close a name to other addresses, since anybody could then lock its person out. They only lower each
//! address's allowance. Unknown names count too, so that no response tells which names exist.

use std::collections::HashMap;
use std::net::{IpAddr, Ipv6Addr};

use parking_lot::Mutex;
use state::limits::{DAY_MS, HOUR_MS, MINUTE_MS};
use state::people::login;
use state::{Key, Millis};

use connectors::key;
use context::Problem;

/// Beyond this number of counters, the lowest are dropped.
const COUNTERS_MAX: usize = 20_000;
/// One customer may have a whole /48.
const IPV6_SITE_MASK: u128 = u128::MAX << 80;

/// The attempts that are counted together. A [`Key`] is the hash of a name.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Counter {
    Address(IpAddr),
    NameAtAddress(Key, IpAddr),
    /// At its limit, this one refuses nothing, but brings `AttackedNameAtAddress` into force.
    Name(Key),
    AttackedNameAtAddress(Key, IpAddr),
    /// Only somebody who has the password or an invitation gets to try a code.
    Codes(Key),
}

impl Counter {
    /// The number of attempts, and the length of their window.
    const fn limit(self) -> (u32, Millis) {
        match self {
            Self::Address(_) => (20, MINUTE_MS),
            Self::NameAtAddress(..) => (5, MINUTE_MS),
            Self::Name(_) => (30, HOUR_MS),
            Self::AttackedNameAtAddress(..) => (3, HOUR_MS),
            Self::Codes(_) => (20, DAY_MS),
        }
    }
}

struct Attempts {
    count: u32,
    window_ends: Millis,
}

/// An attempt that counts as failed until [`Throttle::forgive`]. So concurrent guesses count too.
pub(super) struct Attempt(Vec<Counter>);

/// The recent attempts to sign in.
#[derive(Default)]
pub(crate) struct Throttle(Mutex<HashMap<Counter, Attempts>>);

impl Throttle {
    /// Admits one check of a password.
    pub(super) fn password(
        &self,
        name: &str,
        from: IpAddr,
        now: Millis,
    ) -> Result<Attempt, Problem> {
        let name = key(login(name).as_bytes());
        let from = match from.to_canonical() {
            IpAddr::V6(address) => {
                IpAddr::V6(Ipv6Addr::from_bits(address.to_bits() & IPV6_SITE_MASK))
            }
            address @ IpAddr::V4(_) => address,
        };
        let counters = vec![
            Counter::Address(from),
            Counter::NameAtAddress(name, from),
            Counter::Name(name),
            Counter::AttackedNameAtAddress(name, from),
        ];
        self.admit(counters, now).map_err(|wait| {
            Problem::throttled(format!("too many wrong passwords: try again in {wait}"))
        })
    }

    /// Admits one check of an app's code.
    pub(super) fn code(&self, name: &str, now: Millis) -> Result<Attempt, Problem> {
        self.admit(vec![Counter::Codes(key(login(name).as_bytes()))], now).map_err(|wait| {
            Problem::throttled(format!("too many wrong codes: use a recovery code, or wait {wait}"))
        })
    }

    /// Takes back a successful attempt. Shared counters keep earlier failures, which may be a stranger's.
    pub(super) fn forgive(&self, attempt: Attempt) {
        let mut all = self.0.lock();
        for counter in attempt.0 {
            if matches!(counter, Counter::NameAtAddress(..) | Counter::AttackedNameAtAddress(..)) {
                all.remove(&counter);
            } else if let Some(attempts) = all.get_mut(&counter) {
                attempts.count = attempts.count.saturating_sub(1);
            }
        }
    }

    /// Counts an attempt, or returns the time to wait, in words.
    fn admit(&self, counters: Vec<Counter>, now: Millis) -> Result<Attempt, String> {
        let mut all = self.0.lock();
        // The upper bound covers a clock that was set back.
        all.retain(|counter, attempts| {
            attempts.count > 0
                && (now + 1..=now + 2 * counter.limit().1).contains(&attempts.window_ends)
        });
        let full_until = |counter: Counter| {
            let attempts = all.get(&counter)?;
            (attempts.count >= counter.limit().0).then_some(attempts.window_ends)
        };
        let refusals = counters.iter().filter_map(|&counter| match counter {
            Counter::Name(_) => None,
            Counter::AttackedNameAtAddress(name, _) => {
                Some(full_until(Counter::Name(name))?.min(full_until(counter)?))
            }
            _ => full_until(counter),
        });
        if let Some(ends) = refusals.max() {
            return Err(match (ends - now).div_ceil(MINUTE_MS) {
                1 => "a minute".to_owned(),
                minutes @ 2..=60 => format!("{minutes} minutes"),
                minutes => format!("{} hours", minutes.div_ceil(60)),
            });
        }
        while all.len() > COUNTERS_MAX {
            let lowest = all.iter().min_by_key(|&(counter, attempts)| {
                (matches!(counter, Counter::Codes(_)), counters.contains(counter), attempts.count)
            });
            let Some((&counter, _)) = lowest else { break };
            all.remove(&counter);
        }
        for &counter in &counters {
            let first = Attempts { count: 0, window_ends: now + counter.limit().1 };
            all.entry(counter).or_insert(first).count += 1;
        }
        Ok(Attempt(counters))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The number of wrong passwords that are checked, of ten.
    fn admitted(throttle: &Throttle, name: &str, from: &str, now: Millis) -> usize {
        (0..10).filter(|_| throttle.password(name, from.parse().unwrap(), now).is_ok()).count()
    }

    // Another spelling, another name or a neighbouring IPv6 address would give further guesses.
    #[test]
    fn an_address_has_five_attempts_for_a_name_and_twenty_in_all() {
        let throttle = Throttle::default();
        assert_eq!(admitted(&throttle, "Ann", "2001:db8::1", 0), 5);
        let names = [" ANN", "Bob", "Cy", "Di", "Ed"];
        let counts = names.map(|name| admitted(&throttle, name, "2001:db8:0:7::2", 59_999));
        assert_eq!(counts, [0, 5, 5, 5, 0]);
        assert_eq!(admitted(&throttle, "Ann", "2001:db8::1", 60_000), 5);
    }

    // Many addresses would guess at full speed, or lock the person out.
    #[test]
    fn an_attacked_name_stays_open_to_other_addresses() {
        let throttle = Throttle::default();
        let guess =
            |host: u8, now: Millis| admitted(&throttle, "Ann", &format!("192.0.2.{host}"), now);
        assert_eq!([1, 2, 3, 4, 5, 6, 7].map(|host| guess(host, 0)), [5, 5, 5, 5, 5, 5, 3]);
        for _ in 0..30 {
            throttle.forgive(throttle.password("Ann", IpAddr::from([192, 0, 2, 99]), 0).unwrap());
        }
        assert_eq!([guess(1, MINUTE_MS), guess(1, HOUR_MS)], [0, 5]);
    }

    // Six digits would be guessed within days.
    #[test]
    fn a_name_has_twenty_wrong_codes_a_day() {
        let throttle = Throttle::default();
        let hours = (0..24_u64).filter(|hour| throttle.code("Ann", hour * HOUR_MS).is_ok());
        assert_eq!(hours.count(), 20);
        assert!(throttle.code("Ann", DAY_MS).is_ok());
    }
}
