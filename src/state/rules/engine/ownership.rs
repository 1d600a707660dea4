//! Lets every area read all of the [`Data`], and change only the tables that it owns.
//!
//! An area lists its tables with `owns!` in its `owned.rs`. That defines accessors which are private to the area, and a second owner of
//! a table does not compile. Any other area calls a function of the owner.

use core::ops::Deref;

use super::data::Data;

/// The replicated data, without mutable access.
#[derive(Clone, Debug)]
pub(crate) struct GuardedData(Data);

impl GuardedData {
    pub(super) const fn new(data: Data) -> Self {
        Self(data)
    }

    /// Mutable access for `owns!`. A test checks that nothing else uses it.
    pub(crate) const fn unguarded(&mut self) -> &mut Data {
        &mut self.0
    }

    /// Mutable access for the two changes that span the areas: a new encryption key, and the activation of a restored copy.
    pub(super) const fn all_areas(&mut self) -> &mut Data {
        &mut self.0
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
        impl $crate::machine::ownership::GuardedData {
            $(pub(super) const fn $accessor(&mut self) -> &mut $table {
                &mut self.unguarded().$field
            })+
        }
    };
}
pub(crate) use owns;
