//! The tables that `locations` owns.

use crate::locations::LocationKinds;
use crate::machine::ownership::owns;

owns! {
    location_kinds_mut => location_kinds: LocationKinds,
}
