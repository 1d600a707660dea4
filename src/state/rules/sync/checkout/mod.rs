//! Checkouts: a shop asks for the units of an order before it takes the payment.
//!
//! A granted checkout is the earliest [hold](super::held) of its order, so the order's own facts renew and end it. The last
//! verdict on each order is kept, because requests and facts arrive in any order, and more than once.
//!
//! A checkout needs a decision, so it bypasses the inbox.
//!
//! | module | holds |
//! | --- | --- |
//! | `cart` | the units that a channel may sell to one cart |
//! | `protection` | looks up the heartbeat and counters of a shop |

mod cart;
mod protection;

use alloc::string::String;

use super::held::ChannelHold;
use crate::collections::buckets::hash_of;
use crate::engine::{Engine, Work};
use crate::limits::{
    CHECKOUT_HOLDS_MAX, CHECKOUTS_MAX, DAY_MS, MINUTE_MS, RESERVATION_TTL_MAX_MS, SECOND_MS,
};
use crate::order::{Order, OrderId};
use crate::{Data, Millis, Reply};

pub use protection::CheckoutProtection;
pub use records::sync::checkout::{Checkout, CheckoutVerdict, LackingListing};
pub use types::checkout::{
    Cart, CartLine, CheckoutRequest, CheckoutStep, PluginVersion, ShopStatus,
};

/// A shop may save an order as unpaid for so long after its checkout has failed.
const CLEANUP_MS: Millis = MINUTE_MS;

impl Data {
    /// The hold of an unpaid order that began in a checkout.
    #[must_use]
    pub fn checkout_hold(&self, order: &OrderId) -> Option<&ChannelHold> {
        self.checkouts.get(order)?;
        self.held.get(order).filter(|hold| hold.until != Millis::MAX)
    }

    /// Returns true if a checkout's verdict takes precedence over this version of an unpaid order.
    pub(crate) fn checkout_overrules(&self, order: &OrderId, version: Millis) -> bool {
        self.checkouts.get(order).is_some_and(|checkout| match checkout.verdict {
            CheckoutVerdict::Held => version <= checkout.at,
            CheckoutVerdict::Passed => false,
            CheckoutVerdict::Refused(_) | CheckoutVerdict::Released => {
                version <= checkout.at.saturating_add(CLEANUP_MS)
            }
        })
    }

    /// Returns true if a checkout holds units for an order, and this version of the order is
    /// unpaid. On a channel that holds unpaid orders, only unpaid versions are whole seconds.
    pub(crate) fn is_in_checkout(&self, order: &OrderId, version: Millis) -> bool {
        let channel = || self.channels.get(order.channel.as_str());
        self.checkouts.get(order).is_some_and(|checkout| checkout.verdict == CheckoutVerdict::Held)
            && version.is_multiple_of(SECOND_MS)
            && channel().is_some_and(|channel| channel.definition.capabilities().holds_unpaid)
    }
}

impl Engine {
    /// Applies a shop's hold, release or status report. A repeated or outdated request changes
    /// nothing.
    pub fn checkout(&mut self, work: &mut Work, channel: &str, request: &CheckoutRequest) -> Reply {
        if !self.data.channels.contains_key(channel) {
            return Reply::Rejected("the cluster does not check this channel's checkouts".into());
        }
        let (at, now) = (request.at, work.stamp.now);
        let (order, cart) = match &request.step {
            CheckoutStep::Hold(order, cart) => (order, Some(cart)),
            CheckoutStep::Release(order) => (order, None),
            CheckoutStep::Status(status) => {
                self.data.protection_mut(channel).report(at, now, *status);
                return Reply::Done;
            }
        };
        let (order, hash): (OrderId, _) = (OrderId::new(channel, order), cart.map(hash_of));
        let checkout = self.data.checkouts.get(&order);
        // A repeated or older request is answered from the stored checkout.
        if let Some(verdict) = checkout.and_then(|checkout| checkout.settles(at, hash)) {
            return Reply::Checkout(verdict);
        }
        // An order counts once in `prevented`, however often its checkout is refused.
        let was_counted = checkout.is_some_and(|checkout| checkout.is_counted);
        let verdict =
            cart.map_or(CheckoutVerdict::Released, |cart| self.hold_cart(work, &order, at, cart));
        let is_refused = matches!(verdict, CheckoutVerdict::Refused(_));
        // A refusal also ends any earlier hold of the order.
        if is_refused || cart.is_none() {
            self.release_hold(work, &order);
        }
        let protection = self.data.protection_mut(channel);
        protection.observe(now);
        protection.prevented += u64::from(is_refused && !was_counted);
        let retained_until =
            now + cart.map_or(0, |cart| cart.for_ms).clamp(DAY_MS, RESERVATION_TTL_MAX_MS);
        let is_counted = was_counted || is_refused;
        let newest =
            Checkout { at, cart: hash, verdict: verdict.clone(), is_counted, retained_until };
        if let Some(checkout) = self.data.checkouts_mut().get_mut(&order) {
            *checkout = newest;
        } else {
            self.data.checkouts_mut().insert(order, newest, now + DAY_MS, CHECKOUTS_MAX);
        }
        Reply::Checkout(verdict)
    }

    /// Ends a checkout's hold for a person. Unlike a shop's release, this is no sign of life from the shop.
    pub fn release_checkout(&mut self, work: &mut Work, order: &OrderId) -> Result<(), String> {
        self.data.checkout_hold(order).ok_or("no checkout holds units for this order")?;
        self.release_hold(work, order);
        if let Some(checkout) = self.data.checkouts_mut().get_mut(order) {
            checkout.verdict = CheckoutVerdict::Released;
        }
        Ok(())
    }

    fn hold_cart(
        &mut self,
        work: &mut Work,
        order: &OrderId,
        at: Millis,
        cart: &Cart,
    ) -> CheckoutVerdict {
        let recorded = self.order(order).unwrap_or_default();
        if is_sold(&recorded) {
            return CheckoutVerdict::Passed;
        }
        let units = match self.fit_cart(work, order, cart) {
            Ok(units) => units,
            Err(lacking) => return CheckoutVerdict::Refused(lacking),
        };
        // The order has changed since this request. `Passed` lets the checkout proceed without a hold.
        if recorded.version() > at {
            return CheckoutVerdict::Passed;
        }
        // The new hold replaces the order's previous one, so only a first hold is subject to the limit.
        let is_new = self.release_hold(work, order).is_none();
        let is_full = self.data.held.len() >= self.entries_max.unwrap_or(CHECKOUT_HOLDS_MAX);
        if units.is_empty() || is_new && is_full {
            return CheckoutVerdict::Passed;
        }
        // The versions of some channels have whole seconds, and a payment may fail in the second of its hold.
        let version = at - at % SECOND_MS;
        let until = work.stamp.now + cart.for_ms.min(RESERVATION_TTL_MAX_MS);
        self.put_hold(work, order.clone(), ChannelHold { version, until, units });
        CheckoutVerdict::Held
    }

    /// Releases a checkout's hold, just before a version of the order that sells units is merged.
    /// The checkout's time is ignored, because a shop may date an order before it requests the
    /// hold.
    pub(super) fn complete_checkout(&mut self, work: &mut Work, order: &OrderId, version: Millis) {
        if !self.data.connections.watches.contains_key(order.channel.as_str()) {
            return;
        }
        self.data.protection_mut(&order.channel).record_sale(version, work.stamp.now);
        if self.data.checkouts.get(order).is_none()
            || self.data.orders.get(order).is_some_and(|order| order.get().version() > version)
        {
            return;
        }
        // The refusal came too late for the shop.
        if let Some(checkout) = self.data.checkouts_mut().get_mut(order)
            && matches!(checkout.verdict, CheckoutVerdict::Refused(_))
        {
            (checkout.verdict, checkout.is_counted) = (CheckoutVerdict::Passed, false);
            let protection = self.data.protection_mut(&order.channel);
            protection.prevented = protection.prevented.saturating_sub(1);
        }
        self.release_hold(work, order);
    }
}

/// Returns true if the ledger has taken units for an order.
fn is_sold(order: &Order) -> bool {
    order
        .lines
        .values()
        .map(|line| line.implied(order.complete_version))
        .any(|units| units.sold > units.cancelled)
}
