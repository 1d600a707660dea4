//! Public keys that are fetched by name from their issuer, and cached.
//!
//! A stranger chooses the name: it comes from a request that is not verified yet. So everything has a limit: the cached
//! keys, the names known to be invalid, and the rate of fetches. A flood of forged names only uses up the fetches for
//! new names. Cached keys are renewed separately, and so are keys that were cached before a restart.
//!
//! If a key cannot be fetched now, the request is answered 503, so that the sender retries.
//!
//! `names` keeps the names of valid keys over a restart.

mod names;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::{BoxFuture, Shared};
use parking_lot::{Mutex, MutexGuard};
use tokio::time::Instant;

pub use names::KeyNames;

/// Longest name of a key.
const NAME_LEN_MAX: usize = 2048;
/// Pause after a failed renewal.
const RETRY: Duration = Duration::from_secs(10);
/// How long a request waits for the renewal of a key that is still valid. This notices a withdrawn key at once, and a
/// slow issuer delays nobody.
const RENEWAL: Duration = Duration::from_secs(1);

/// An issuer of keys.
pub trait Fetch<K>: Send + Sync + 'static {
    /// Returns the key of a name; `None` if the issuer says that there is none. An error gives the reason why that is
    /// unknown now.
    fn fetch(&self, name: &str) -> impl Future<Output = Result<Option<K>, String>> + Send;
}

#[derive(Clone, Copy, Debug)]
pub struct KeyringLimits {
    /// How long a key is used before it is fetched again.
    pub life: Duration,
    /// How much longer it is used while it cannot be fetched.
    pub grace: Duration,
    /// Most cached keys. The least recently used one is dropped.
    pub keys_max: usize,
    /// How long an invalid name is not requested again.
    pub unknown_life: Duration,
    /// Most invalid names. The oldest is dropped.
    pub unknown_max: usize,
    /// Fetches of new names at once.
    pub burst: u32,
    /// Time after which one more is allowed.
    pub every: Duration,
    /// Timeout of a fetch.
    pub timeout: Duration,
}

impl KeyringLimits {
    /// The usual limits, for keys of this life: an hour for eBay's, a day for certificates of SNS.
    #[must_use]
    pub const fn living(life: Duration) -> Self {
        Self {
            life,
            grace: Duration::from_secs(24 * 3600),
            keys_max: 64,
            unknown_life: Duration::from_secs(300),
            unknown_max: 1024,
            burst: 10,
            every: Duration::from_secs(1),
            timeout: Duration::from_secs(10),
        }
    }
}

#[derive(Debug, PartialEq, Eq)]
pub enum KeyLookup<K> {
    Known(Arc<K>),
    /// There is no such key, so the signature is forged.
    Unknown,
    /// Unknown now. Ask again later.
    Unavailable,
}

impl<K> Clone for KeyLookup<K> {
    fn clone(&self) -> Self {
        match self {
            Self::Known(key) => Self::Known(Arc::clone(key)),
            Self::Unknown => Self::Unknown,
            Self::Unavailable => Self::Unavailable,
        }
    }
}

/// Keys by name. Cheap to clone; clones share everything.
pub struct Keyring<K, F>(Arc<Ring<K, F>>);

impl<K, F> Clone for Keyring<K, F> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<K, F> fmt::Debug for Keyring<K, F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Keyring")
    }
}

struct Ring<K, F> {
    issuer: F,
    bounds: KeyringLimits,
    cache: Mutex<KeyCache<K>>,
}

struct KeyCache<K> {
    /// The cached keys.
    held: BTreeMap<String, HeldKey<K>>,
    /// Invalid names, and until when they count as such.
    unknown: BTreeMap<String, Instant>,
    /// Fetches in progress. All requests for the same name share one.
    flights: BTreeMap<String, Flight<K>>,
    /// Names that had a key before. They are fetched apart from new names.
    names: KeyNames,
    /// When a name in `names` may be fetched again, after a failure without a cached key.
    retries: BTreeMap<String, Instant>,
    /// When the whole burst of fetches is allowed again.
    rested_at: Instant,
}

type Flight<K> = Shared<BoxFuture<'static, KeyLookup<K>>>;

struct HeldKey<K> {
    key: Arc<K>,
    fetched: Instant,
    used: Instant,
    /// The key is not fetched again before this.
    retry_at: Instant,
}

impl<K: Send + Sync + 'static, F: Fetch<K>> Keyring<K, F> {
    /// Creates an empty keyring with the names that it held before a restart.
    #[must_use]
    pub fn new(issuer: F, bounds: KeyringLimits, names: KeyNames) -> Self {
        let cache = KeyCache {
            held: BTreeMap::new(),
            unknown: BTreeMap::new(),
            flights: BTreeMap::new(),
            names,
            retries: BTreeMap::new(),
            rested_at: Instant::now(),
        };
        Self(Arc::new(Ring { issuer, bounds, cache: Mutex::new(cache) }))
    }

    /// Returns the key of a name. This may wait for a fetch, up to its timeout. The fetch continues if the caller gives
    /// up, so a slow issuer's answer is there for the sender's next try.
    pub async fn get(&self, name: &str) -> KeyLookup<K> {
        match self.0.lookup(name, Instant::now()) {
            CacheLookup::Found(found) => found,
            CacheLookup::Wait(flight, KeyLookup::Known(old)) => {
                let renewed = tokio::time::timeout(RENEWAL, flight).await;
                renewed.unwrap_or(KeyLookup::Known(old))
            }
            CacheLookup::Wait(flight, _) => flight.await,
        }
    }
}

enum CacheLookup<K> {
    Found(KeyLookup<K>),
    /// A fetch in progress, and the result to use meanwhile.
    Wait(Flight<K>, KeyLookup<K>),
}

impl<K: Send + Sync + 'static, F: Fetch<K>> Ring<K, F> {
    fn lock_cache(&self) -> MutexGuard<'_, KeyCache<K>> {
        self.cache.lock()
    }

    fn lookup(self: &Arc<Self>, name: &str, now: Instant) -> CacheLookup<K> {
        let mut cache = self.lock_cache();
        let mut old = None;
        if let Some(held) = cache.held.get_mut(name) {
            held.used = now;
            let usable = self.usable(held, now);
            if now < held.fetched + self.bounds.life || now < held.retry_at {
                return CacheLookup::Found(usable);
            }
            old = Some(usable);
        }
        let unknown = cache.unknown.get(name).is_some_and(|until| now < *until);
        if unknown || name.len() > NAME_LEN_MAX {
            return CacheLookup::Found(KeyLookup::Unknown);
        }
        if let Some(flight) = cache.flights.get(name) {
            return CacheLookup::Wait(flight.clone(), old.unwrap_or(KeyLookup::Unavailable));
        }
        let allowed = old.is_some()
            || if cache.names.names.contains(name) {
                cache.retries.get(name).is_none_or(|at| now >= *at)
            } else {
                self.allowed(&mut cache.rested_at, now)
            };
        if !allowed {
            return CacheLookup::Found(KeyLookup::Unavailable);
        }
        let (ring, requested) = (Arc::clone(self), name.to_string());
        let task = tokio::spawn(async move { ring.fetch(requested).await });
        let flight = async move { task.await.unwrap_or(KeyLookup::Unavailable) }.boxed().shared();
        cache.flights.insert(name.into(), flight.clone());
        CacheLookup::Wait(flight, old.unwrap_or(KeyLookup::Unavailable))
    }

    /// A cached key, unless its grace time is over too.
    fn usable(&self, held: &HeldKey<K>, now: Instant) -> KeyLookup<K> {
        let until = held.fetched + self.bounds.life + self.bounds.grace;
        if now < until { KeyLookup::Known(Arc::clone(&held.key)) } else { KeyLookup::Unavailable }
    }

    /// Returns true if a new name may be fetched now, and counts it.
    fn allowed(&self, rested_at: &mut Instant, now: Instant) -> bool {
        let room = self.bounds.every * self.bounds.burst.saturating_sub(1);
        if *rested_at > now + room {
            return false;
        }
        *rested_at = (*rested_at).max(now) + self.bounds.every;
        true
    }

    async fn fetch(self: Arc<Self>, name: String) -> KeyLookup<K> {
        let landing = Landing { ring: &self, name: &name };
        let fetched = tokio::time::timeout(self.bounds.timeout, self.issuer.fetch(&name)).await;
        let fetched = fetched.unwrap_or_else(|_| Err("no answer in time".into()));
        let found = self.settle(&name, fetched, Instant::now());
        drop(landing);
        found
    }

    fn settle(&self, name: &str, fetched: Result<Option<K>, String>, now: Instant) -> KeyLookup<K> {
        let mut guard = self.lock_cache();
        let cache = &mut *guard;
        if let Ok(key) = &fetched {
            let held = |name: &str| cache.held.contains_key(name);
            cache.names.change(name, key.is_some(), self.bounds.keys_max, held);
            cache.retries.remove(name);
        }
        match fetched {
            Ok(Some(key)) => {
                let key = Arc::new(key);
                let held =
                    HeldKey { key: Arc::clone(&key), fetched: now, used: now, retry_at: now };
                cache.unknown.remove(name);
                cache.held.insert(name.into(), held);
                forget(&mut cache.held, self.bounds.keys_max, |held| held.used);
                KeyLookup::Known(key)
            }
            Ok(None) => {
                cache.held.remove(name);
                cache.unknown.insert(name.into(), now + self.bounds.unknown_life);
                forget(&mut cache.unknown, self.bounds.unknown_max, |until| *until);
                KeyLookup::Unknown
            }
            Err(reason) => {
                let shown: String = name.chars().take(200).collect();
                tracing::warn!(name = ?shown, why = reason, "the key of a sender cannot be fetched");
                let Some(held) = cache.held.get_mut(name) else {
                    if cache.names.names.contains(name) {
                        cache.retries.retain(|_, at| *at > now);
                        cache.retries.insert(name.into(), now + RETRY);
                    }
                    return KeyLookup::Unavailable;
                };
                held.retry_at = now + RETRY;
                self.usable(held, now)
            }
        }
    }
}

/// Removes a fetch from the list when it ends, even if it panicked.
struct Landing<'a, K: Send + Sync + 'static, F: Fetch<K>> {
    ring: &'a Ring<K, F>,
    name: &'a str,
}

impl<K: Send + Sync + 'static, F: Fetch<K>> Drop for Landing<'_, K, F> {
    fn drop(&mut self) {
        self.ring.lock_cache().flights.remove(self.name);
    }
}

/// Drops the entry with the earliest time if a map has grown beyond its limit.
fn forget<V>(map: &mut BTreeMap<String, V>, max: usize, age: impl Fn(&V) -> Instant) {
    if map.len() > max {
        let oldest = map.iter().min_by_key(|(_, value)| age(value)).map(|(name, _)| name.clone());
        oldest.and_then(|name| map.remove(&name));
    }
}

#[cfg(test)]
mod tests;
