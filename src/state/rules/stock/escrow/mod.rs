//! Escrow: units set aside in quotas. A node grants reservations from its quota by itself, even while it can reach no
//! other node.
//!
//! A *quota* is granted here, out of the available units. From then on only its holder spends it, and reports that
//! afterwards as numbered facts ([`events::QuotaEvent`]). The holder computes what is left from its own replica, which may be
//! old: the quota there, less its own events after the last serial that the replica knows. That is never more than what
//! is really left, and it is all that the holder may spend. Nothing else takes from a quota: no time and no timer, and
//! an operator only by declaring the holder destroyed.
//!
//! A holder is a node *and* the journal of quotas on its disk. A node that comes back with another disk does not know
//! what the former one spent, and gets quotas of its own.
//!
//! | module | holds |
//! | --- | --- |
//! | `size` | how large quotas should be, and whether one suffices for a request |
//! | `events` | events that holders report |
//! | `destroyed` | returns the quotas of destroyed holders |

mod destroyed;
pub mod events;
mod size;

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::command::reply::Lacking;
use crate::engine::data::Data;
use crate::engine::{Engine, Work};
use crate::ledger::{Level, MovementKind, MovementRejection};
use crate::limits::{BOOKS_MAX, ESCROW_SKUS_MAX, GRANTS_MAX};
use crate::stock::booking::NewMovement;
use crate::stock::kits::Parts;
use crate::stock::reservation::ReservedLine;
use crate::{Id, Reply};

pub use records::stock::escrow::{HolderStatus, Quota, QuotaGrant, Quotas, Shares, Size};
pub use types::quota::Holder;

/// How a holder's quotas answer a request for a reservation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum QuotaVerdict {
    /// The quotas hold all requested units, in these lines.
    Granted(Vec<ReservedLine>),
    /// All requested SKUs have escrow, but the quotas lack these units.
    Beyond(Vec<Lacking>),
    /// The holder cannot decide, for example because a SKU has no escrow or the request is invalid. The cluster must
    /// answer.
    Elsewhere,
}

impl Engine {
    /// Checks whether a SKU may have escrow of this size. `components` are its new components, if the same command sets
    /// them.
    pub(crate) fn check_escrow(
        &self,
        sku: &str,
        size: Size,
        components: Option<&Parts>,
    ) -> Result<(), String> {
        if !size.is_possible() {
            return Err("escrow: max between 0 and 1000000000, or percent up to 100".into());
        }
        let is_kit = match components {
            Some(components) => !components.is_empty(),
            None => self.data.kits.components(sku).is_some(),
        };
        if size.is_on() && is_kit {
            return Err(types::errors::bundle_with_quota(sku));
        }
        let escrow = &self.data.escrow;
        if size.is_on() && escrow.skus.len() >= ESCROW_SKUS_MAX && escrow.skus.get(sku).is_none() {
            return Err(alloc::format!("escrow: {ESCROW_SKUS_MAX} SKUs have it already"));
        }
        Ok(())
    }

    /// Sets how much of a SKU may lie in quotas.
    pub(crate) fn size_escrow(&mut self, sku: &str, size: Size) {
        let escrow = self.data.escrow_mut();
        Arc::make_mut(escrow.skus.entry(sku.into())).size = size;
        escrow.tidy(sku);
    }

    /// Grants quotas, but no more units than are available and than [`Size`] allows.
    pub fn grant(&mut self, work: &mut Work, grants: Vec<QuotaGrant>) -> Reply {
        if grants.len() > GRANTS_MAX {
            return Reply::Rejected("too many quotas in one command".into());
        }
        for QuotaGrant { holder, sku, location, units } in grants {
            let open = self.data.escrow.holders.get(&holder).is_some_and(|status| !status.closed);
            if open {
                self.credit(work, holder, (&sku, &location), units, None);
            }
        }
        Reply::Done
    }

    /// Adds units to a quota, but no more than are available and than [`Size`] allows. If they were reserved for a
    /// channel before, they pass through its share and leave it unchanged.
    fn credit(
        &mut self,
        work: &mut Work,
        holder: Holder,
        key: (&str, &str),
        units: i64,
        channel: Option<&str>,
    ) {
        let units = units.min(self.data.grantable(key.0, key.1));
        let what = (MovementKind::Grant, units);
        if units < 1 || self.move_quota(work, holder, key, what, channel).is_err() {
            return;
        }
        let now = work.stamp.now;
        let shares = Arc::make_mut(self.data.escrow_mut().skus.entry(key.0.into()));
        let quotas = shares.quotas.entry(key.1.into()).or_default();
        let quota = quotas.entry(holder).or_insert(Quota { left: 0, demand: 0, since: now });
        quota.left += units;
    }

    /// Takes units out of a quota, but no more than are left. They become available again, or the next movement
    /// reserves them for a channel.
    fn debit(
        &mut self,
        work: &mut Work,
        holder: Holder,
        key: (&str, &str),
        units: i64,
        channel: Option<&str>,
    ) {
        let units = units.min(self.data.escrow.left(holder, key.0, key.1));
        let what = (MovementKind::Surrender, units);
        if units < 1 || self.move_quota(work, holder, key, what, channel).is_err() {
            return;
        }
        if let Some(quota) = self.data.escrow_mut().quota_mut(holder, key.0, key.1) {
            quota.left -= units;
        }
    }

    fn move_quota(
        &mut self,
        work: &mut Work,
        holder: Holder,
        (sku, location): (&str, &str),
        (kind, quantity): (MovementKind, i64),
        channel: Option<&str>,
    ) -> Result<(), MovementRejection> {
        let cause = alloc::format!("escrow/{}", holder.node);
        let movement = NewMovement {
            channel,
            ..NewMovement::new(work, kind, sku, quantity, location, &cause)
        };
        self.record_movement(work, &movement)
    }

    /// Notes a holder that reported an event. If there are too many holders, the oldest is forgotten, closed ones
    /// first.
    fn observe_holder(&mut self, work: &Work, holder: Holder) -> HolderStatus {
        let Quotas { holders, comes_back, .. } = self.data.escrow_mut();
        // While quotas are being returned, their holders must not be forgotten.
        let settled = comes_back.is_none();
        if settled && !holders.contains_key(&holder) && holders.len() >= BOOKS_MAX {
            let oldest = holders.iter().min_by_key(|(_, status)| (!status.closed, status.opened));
            if let Some(oldest) = oldest.map(|(holder, _)| *holder) {
                holders.remove(&oldest);
            }
        }
        let opened = work.stamp.index;
        *holders.entry(holder).or_insert(HolderStatus { opened, serial: 0, closed: false })
    }
}

/// Checks that the quotas add up to the escrowed units of each level.
pub(crate) fn adds_up(data: &Data) -> Result<(), String> {
    for (sku, stock) in data.stock.iter() {
        let shares = data.escrow.skus.get(sku.as_str());
        for (location, level) in stock.levels.iter() {
            let quotas = shares.and_then(|shares| shares.quotas.get(location.as_str()));
            let quotas = quotas.into_iter().flat_map(BTreeMap::values);
            let mut sum = 0;
            for Quota { left, .. } in quotas {
                if *left < 0 {
                    return Err(alloc::format!("{sku} at {location}: a quota of {left}"));
                }
                sum += left;
            }
            let Level { escrowed, .. } = level;
            if sum != escrowed {
                return Err(alloc::format!(
                    "{sku} at {location}: {escrowed} in escrow, quotas add up to {sum}"
                ));
            }
        }
        let nowhere = |location: &&Id| !stock.levels.contains_key(location.as_str());
        if let Some(location) = shares.and_then(|s| s.quotas.keys().find(nowhere)) {
            return Err(alloc::format!("{sku} has a quota at {location}, where it never was"));
        }
    }
    match data.escrow.skus.iter().find(|(sku, _)| data.stock.get(sku.as_str()).is_none()) {
        Some((sku, _)) => Err(alloc::format!("{sku} has quotas and is no SKU")),
        None => Ok(()),
    }
}
