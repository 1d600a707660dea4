//! Lets every area read all of the [`Data`], and change only the tables that it owns.
//!
//! An area lists its tables with `owns!` in its `owned.rs`. That defines accessors which are private to the area, and a second owner of
//! a table does not compile. Any other area calls a function of the owner.
//!
//! Several areas keep fields in the record of a channel and in that of a SKU. The accessors of these records are here.

use alloc::string::String;
use alloc::sync::Arc;
use core::ops::Deref;

use records::channel::Channel;
use records::stock::Stock;
use records::stock::kits::KitUnits;
use records::sync::checkout::protection::CheckoutProtection;

use crate::Id;
use crate::collections::buckets::Buckets;
use crate::engine::data::Data;

/// The replicated data, without mutable access.
#[derive(Clone, Debug)]
pub(crate) struct GuardedData(Data);

impl GuardedData {
    pub(super) const fn new(data: Data) -> Self {
        Self(data)
    }

    /// Mutable access for the macros below. A test checks that nothing else uses it.
    pub(crate) const fn unguarded(&mut self) -> &mut Data {
        &mut self.0
    }

    /// The record of a channel, in which several areas keep fields.
    pub(crate) fn channel_mut(&mut self, name: &str) -> Option<&mut Channel> {
        self.0.channels.get_mut(name)
    }

    /// The status of checkout protection, which is stored with a connection and belongs to `sync`.
    pub(crate) fn protection_mut(&mut self, channel: &str) -> &mut CheckoutProtection {
        &mut self.0.connections.watches.entry(channel.into()).or_default().checkout
    }

    /// The record of a SKU, in which several areas keep fields. Creates it if it is new.
    pub(crate) fn sku_entry(&mut self, sku: Id) -> &mut Stock {
        Arc::make_mut(self.0.stock.entry(sku))
    }

    /// The record of an existing SKU.
    pub(crate) fn sku_mut(&mut self, sku: &Id) -> Option<&mut Stock> {
        self.0.stock.get_mut(sku).map(Arc::make_mut)
    }

    /// The shares of kits, which are stored with their recipes and belong to `allocation`.
    pub(crate) const fn kit_shares_mut(&mut self) -> &mut Buckets<String, KitUnits> {
        &mut self.0.kits.shares
    }
}

impl Deref for GuardedData {
    type Target = Data;

    fn deref(&self) -> &Data {
        &self.0
    }
}

/// Gives the parent of the calling module mutable access to fields of [`Data`].
macro_rules! owns {
    ($($accessor:ident => $field:ident: $table:ty,)+) => {
        impl $crate::engine::ownership::GuardedData {
            $(pub(super) const fn $accessor(&mut self) -> &mut $table {
                &mut self.unguarded().$field
            })+
        }
    };
}
pub(crate) use owns;

/// Gives the parent of the calling module mutable access to all of the [`Data`]. A second call does not compile.
macro_rules! spans_all_areas {
    () => {
        impl $crate::engine::ownership::GuardedData {
            pub(super) const fn all_areas(&mut self) -> &mut $crate::Data {
                self.unguarded()
            }
        }
    };
}
pub(crate) use spans_all_areas;
