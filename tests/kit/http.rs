//! The driver's HTTP client, and the addresses among which a test's clients choose.

use std::sync::Arc;

pub use driver::http::{Answer, Door, Http};
use tokio::sync::{RwLock, RwLockReadGuard};

use super::random;

/// The addresses of a cluster whose members may change while clients send.
#[derive(Clone)]
pub struct Doors(Arc<RwLock<Vec<Door>>>);

impl Doors {
    pub fn new<D: Into<Door> + Copy>(doors: &[D]) -> Self {
        Self(Arc::new(RwLock::new(doors.iter().map(|door| (*door).into()).collect())))
    }

    /// A random address. It stays in the list as long as the guard is held.
    pub async fn one(&self, state: &mut u64) -> RwLockReadGuard<'_, Door> {
        let doors = self.0.read().await;
        let chosen = random(state, u64::try_from(doors.len()).unwrap());
        RwLockReadGuard::map(doors, |doors| &doors[usize::try_from(chosen).unwrap()])
    }

    /// Replaces the addresses. Returns once no client uses a former address any more.
    pub async fn set(&self, doors: Vec<Door>) {
        *self.0.write().await = doors;
    }
}
