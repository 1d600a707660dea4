//! Events that a test aims at one route, one update or one product.

use std::{sync::Arc, time::Duration};

use super::{
    ShopKind, SimulatedShop,
    call::ShopCall,
    state::{ShopInner, ShopState},
};
use crate::{ShopError, clock};

/// The faults that wait for their calls.
#[derive(Default)]
pub(super) struct AimedFaults {
    /// The start of the paths that fail.
    failing_path: Option<String>,
    /// The listing whose next update is late, and the delay.
    late_update: Option<(u64, Duration)>,
}

impl AimedFaults {
    pub(super) fn fails(&self, call: &ShopCall) -> bool {
        self.failing_path.as_deref().is_some_and(|path| call.path.starts_with(path))
    }
}

impl SimulatedShop {
    /// Responds with 500 to the calls whose path starts with this text. `None` ends the fault.
    pub fn set_failing_path(&self, path: Option<&str>) {
        self.inner.lock().aimed.failing_path = path.map(str::to_owned);
    }

    /// Responds with 504 to the next call whose body contains this listing's id, and carries it out after `delay`.
    pub fn delay_next_update(&self, listing: u64, delay: Duration) {
        self.inner.lock().aimed.late_update = Some((listing, delay));
    }

    /// Sets whether a product is reported as out of stock, whatever its quantity (`WooCommerce`).
    pub fn set_marked_out_of_stock(&self, sku: &str, is_marked: bool) -> Result<(), ShopError> {
        self.must_be(ShopKind::WooCommerce, "has a stock status")?;
        let mut state = self.inner.lock();
        let item = state.book.item_of(sku)?;
        if let Some(extra) = state.book.extras.get_mut(item) {
            extra.is_marked_out_of_stock = is_marked;
        }
        Ok(())
    }
}

/// Schedules a call if it is the late update. Returns true if it did.
pub(super) fn postpone(inner: &Arc<ShopInner>, call: &ShopCall) -> bool {
    let is_named =
        |listing: u64| String::from_utf8_lossy(&call.body).contains(&listing.to_string());
    let late = inner.lock().aimed.late_update.take_if(|(listing, _)| is_named(*listing));
    let Some((_, delay)) = late else { return false };
    let (shop, call) = (Arc::clone(inner), call.clone());
    inner.tasks.spawn(async move {
        tokio::select! {
            biased;
            () = shop.stop.cancelled() => return,
            () = tokio::time::sleep(delay) => {}
        }
        let jobs = shop.act(|state| {
            let ShopState { dialect, book, .. } = &mut *state;
            dialect.answer(book, &call, clock::now_ms());
            let happened = std::mem::take(&mut book.happened);
            happened.into_iter().flat_map(|change| state.tell(change)).collect()
        });
        shop.send(jobs);
    });
    true
}
