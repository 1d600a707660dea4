//! The table that `messages` owns.

use crate::engine::ownership::owns;
use crate::messages::Sequences;

owns! {
    sequences_mut => sequences: Sequences,
}
