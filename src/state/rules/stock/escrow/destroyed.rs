//! Returns the quotas of destroyed holders to the available stock.
//!
//! A *quota* is stock set aside so that a node can grant reservations without reaching the cluster.
//! Its *holder* is the node together with the quota journal on its disk; `book` is that journal's
//! id. A quota never expires, because an unreachable holder may still spend it. So the quotas of a
//! lost disk stay set aside until an operator declares the disk destroyed, which *closes* the
//! holder.
//!
//! The return is spread over commands, to bound the work of each. `comes_back` is its cursor: the
//! next bucket of the table of SKUs with quotas, or `None` if no return is under way.

use alloc::string::{String, ToString};
use alloc::vec::Vec;

use super::Holder;
use crate::engine::{Engine, Work};
use crate::limits::RETURNED_PER_COMMAND_MAX;
use crate::stock::reservation::ReservationStatus;
use crate::{Id, NodeId, Reply};

impl Engine {
    /// Records an operator's statement that the disks of a node are destroyed: all of them, or those before the one
    /// with the journal `keeping`. Nobody spends their quotas any more. Reservations from them, as far as they were
    /// reported, expire by cluster time from now on.
    pub fn destroyed(&mut self, work: &mut Work, node: NodeId, keeping: Option<u64>) -> Reply {
        let escrow = self.data.escrow_mut();
        let before = match keeping.map(|book| escrow.holders.get(&Holder { node, book })) {
            None => u64::MAX,
            Some(Some(keeping)) => keeping.opened,
            Some(None) => return Reply::Rejected("the node has not opened that book yet".into()),
        };
        for (holder, standing) in &mut escrow.holders {
            standing.closed |= holder.node == node && standing.opened < before;
        }
        escrow.comes_back = Some(0);
        self.return_quotas(work);
        Reply::Done
    }

    /// Returns the next part of the reservations and quotas of closed holders. Reservations come first, because their
    /// time starts again when they are returned.
    pub fn return_quotas(&mut self, work: &mut Work) {
        let Some(mut bucket) = self.data.escrow.comes_back else { return };
        let holders = self.data.escrow.holders.iter();
        let closed: Vec<Holder> =
            holders.filter(|(_, status)| status.closed).map(|(holder, _)| *holder).collect();
        let mut room = RETURNED_PER_COMMAND_MAX;
        for holder in &closed {
            let held = self.escrowed.range((*holder, String::new())..);
            let held = held.take_while(|(other, _)| other == holder).take(room);
            let held: Vec<String> = held.map(|(_, id)| id.clone()).collect();
            room -= held.len();
            for id in held {
                self.escrowed.remove(&(*holder, id.clone()));
                self.adopt(work, &id);
            }
        }
        while room > 0 {
            let Some(skus) = self.data.escrow.skus.keys_in(bucket) else {
                self.data.escrow_mut().comes_back = None;
                return;
            };
            let skus: Vec<Id> = skus.cloned().collect();
            for sku in skus {
                let returned = self.return_all(work, &sku, &closed);
                room = room.saturating_sub(1 + returned);
            }
            bucket += 1;
        }
        self.data.escrow_mut().comes_back = Some(bucket);
    }

    /// Returns the quotas of closed holders for a SKU, and says how many there were.
    fn return_all(&mut self, work: &mut Work, sku: &str, closed: &[Holder]) -> usize {
        let Some(shares) = self.data.escrow.skus.get(sku) else { return 0 };
        let mut quotas = Vec::new();
        for (location, holders) in &shares.quotas {
            let gone = holders.iter().filter(|(holder, _)| closed.contains(holder));
            quotas.extend(gone.map(|(holder, quota)| (*holder, location.clone(), quota.left)));
        }
        if quotas.is_empty() {
            return 0;
        }
        for (holder, location, left) in &quotas {
            self.debit(work, *holder, (sku, location), *left, None);
        }
        self.data.escrow_mut().tidy(sku);
        quotas.len()
    }

    /// Takes a reservation over from its holder. From now on it expires by cluster time.
    pub fn adopt(&mut self, work: &Work, id: &str) {
        let Some(reservation) = self.data.reservations_mut().get_mut(id) else { return };
        let Some(escrow) = reservation.escrow.take() else { return };
        self.escrowed.remove(&(escrow.holder, id.to_string()));
        if reservation.status == ReservationStatus::Held {
            reservation.expires = work.stamp.now + escrow.ttl_ms;
            self.holds.insert((reservation.expires, id.to_string()));
        }
    }
}
