//! Shares a limited resource between clients: places for connections, or memory for bodies.
//!
//! A client is a stranger until it has authenticated, by a signature or a token. If there is no room, the stranger that
//! came first is disconnected, so that clients that connect and send nothing, or one byte at a time, keep nobody out.
//! Authenticated clients may hold half of the room for as long as they like. If they hold more, the first of them is
//! asked to finish and to come again, so that many waiting clients do not keep others out.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, sleep, sleep_until};
use tokio_util::sync::CancellationToken;

/// How long a stranger is safe before it may be disconnected for others.
const STRANGER_GRACE: Duration = Duration::from_secs(1);
/// How long an authenticated client is safe before it may be asked to leave.
const AUTHENTICATED_GRACE: Duration = Duration::from_secs(5);
/// How long a client has to leave before the next one must.
const LEAVE_TIMEOUT: Duration = Duration::from_millis(50);

/// When places are needed, 1 in this many clients must leave at once. One by one, each would make waiting clients wait
/// for a busy processor again.
const PART: usize = 32;

/// A number of units, and the clients that hold some of them.
pub(crate) struct SharedCapacity {
    /// The size of the room, taken or not.
    units: usize,
    /// How many clients must leave at once.
    at_once: usize,
    free: Arc<Semaphore>,
    occupants: Mutex<Occupants>,
}

#[derive(Default)]
struct Occupants {
    /// Number of clients so far.
    came: u64,
    /// The present clients that have not authenticated, by the order in which they came.
    strangers: BTreeMap<u64, Stay>,
    /// The present clients that have, in the same order.
    authenticated: BTreeMap<u64, Stay>,
}

struct Stay {
    /// The client is safe until then.
    until: Instant,
    /// Cancelled when the client must leave.
    ends: CancellationToken,
}

impl Occupants {
    /// The next client to leave, and until when it is safe.
    fn next(&self, units: usize) -> Option<(u64, Instant)> {
        let first = |clients: &BTreeMap<u64, Stay>| {
            clients.first_key_value().map(|(number, stay)| (*number, stay.until))
        };
        let (stranger, authenticated) = (first(&self.strangers), first(&self.authenticated));
        if self.authenticated.len() > units / 2 {
            authenticated.or(stranger)
        } else {
            stranger.or(authenticated)
        }
    }

    /// Removes the next client to leave, if it is no longer safe.
    fn leaves(&mut self, units: usize) -> Option<Stay> {
        let (number, _) = self.next(units).filter(|(_, until)| *until <= Instant::now())?;
        self.remove(number)
    }

    fn remove(&mut self, number: u64) -> Option<Stay> {
        self.strangers.remove(&number).or_else(|| self.authenticated.remove(&number))
    }
}

impl SharedCapacity {
    pub(crate) fn new(units: usize) -> Arc<Self> {
        Self::left_by(units, 1)
    }

    /// A room of `units` places, of which each client takes one.
    pub(crate) fn of_places(units: usize) -> Arc<Self> {
        Self::left_by(units, (units / PART).max(1))
    }

    fn left_by(units: usize, at_once: usize) -> Arc<Self> {
        let free = Arc::new(Semaphore::new(units));
        Arc::new(Self { units, at_once, free, occupants: Mutex::default() })
    }

    /// Takes units once they are free. Until then it makes one client after the other leave.
    pub(crate) async fn take(&self, units: u32) -> Option<OwnedSemaphorePermit> {
        let mut taken = std::pin::pin!(Arc::clone(&self.free).acquire_many_owned(units));
        loop {
            tokio::select! {
                biased;
                taken = &mut taken => return taken.ok(),
                () = self.some_give_way() => {}
            }
        }
    }

    async fn some_give_way(&self) {
        let next = self.occupants.lock().next(self.units);
        let Some((_, until)) = next else { return sleep(STRANGER_GRACE).await };
        sleep_until(until).await;
        let leave: Vec<Stay> = {
            let mut occupants = self.occupants.lock();
            // The first client may have authenticated in the meantime.
            (0..self.at_once).map_while(|_| occupants.leaves(self.units)).collect()
        };
        if !leave.is_empty() {
            for stay in leave {
                stay.ends.cancel();
            }
            sleep(LEAVE_TIMEOUT).await;
        }
    }

    /// Adds a stranger that has taken some units. `ends` is cancelled when it must leave.
    pub(crate) fn enter(self: &Arc<Self>, ends: CancellationToken) -> Guest {
        let mut occupants = self.occupants.lock();
        occupants.came += 1;
        let number = occupants.came;
        occupants.strangers.insert(number, Stay { until: Instant::now() + STRANGER_GRACE, ends });
        Guest { room: Arc::clone(self), number }
    }
}

/// A client that is present until this is dropped.
pub(crate) struct Guest {
    room: Arc<SharedCapacity>,
    number: u64,
}

impl Guest {
    /// Marks the client as authenticated. From now on `ends` is cancelled when it is asked to leave.
    pub(crate) fn prove(&self, ends: &CancellationToken) {
        let mut occupants = self.room.occupants.lock();
        if occupants.strangers.remove(&self.number).is_some() {
            let stay = Stay { until: Instant::now() + AUTHENTICATED_GRACE, ends: ends.clone() };
            occupants.authenticated.insert(self.number, stay);
        }
    }
}

impl Drop for Guest {
    fn drop(&mut self) {
        self.room.occupants.lock().remove(self.number);
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests fail by panicking")]

    use super::*;

    /// A client with one unit that leaves when it must.
    async fn comes(room: &Arc<SharedCapacity>, is_known: bool) -> CancellationToken {
        let taken = room.take(1).await.unwrap();
        let (gone, leaves) = (CancellationToken::new(), CancellationToken::new());
        let guest = room.enter(gone.clone());
        let ends = if is_known { leaves } else { gone };
        if is_known {
            guest.prove(&ends);
        }
        let told = ends.clone();
        tokio::spawn(async move {
            told.cancelled().await;
            drop((guest, taken));
        });
        ends
    }

    // Strangers must not keep out authenticated clients, nor may these keep out each other.
    #[tokio::test(start_paused = true)]
    async fn who_came_first_gives_way_strangers_before_those_who_are_known() {
        let room = SharedCapacity::new(4);
        let began = Instant::now();
        let mut there = Vec::new();
        for is_known in [true, false, true, false] {
            there.push(comes(&room, is_known).await);
        }
        let left = |there: &[CancellationToken]| -> Vec<bool> {
            there.iter().map(CancellationToken::is_cancelled).collect()
        };
        there.push(comes(&room, true).await);
        assert_eq!(left(&there), [false, true, false, false, false]);
        assert!(began.elapsed() >= STRANGER_GRACE, "he had his time");
        // More than half of the clients are authenticated by now.
        there.push(comes(&room, false).await);
        assert_eq!(left(&there), [true, true, false, false, false, false]);
        assert!(began.elapsed() >= AUTHENTICATED_GRACE);
        there.push(comes(&room, false).await);
        assert_eq!(left(&there), [true, true, false, true, false, false, false]);
    }

    // A client behind a crowd of strangers would wait for each of them.
    #[tokio::test(start_paused = true)]
    async fn of_a_crowd_some_give_way_at_once() {
        let room = SharedCapacity::of_places(2 * PART);
        let mut there = Vec::new();
        for _ in 0..2 * PART {
            there.push(comes(&room, false).await);
        }
        comes(&room, true).await;
        let left = there.iter().filter(|ends| ends.is_cancelled()).count();
        assert_eq!(left, 2);
    }

    // A client may want more units than one of the others holds.
    #[tokio::test(start_paused = true)]
    async fn as_many_give_way_as_it_takes() {
        let room = SharedCapacity::new(4);
        let mut there = Vec::new();
        for _ in 0..4 {
            there.push(comes(&room, false).await);
        }
        let _three = room.take(3).await.unwrap();
        let left = there.iter().filter(|ends| ends.is_cancelled()).count();
        assert_eq!(left, 3);
    }
}
