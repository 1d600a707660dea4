//! The table that `links` owns.

use crate::engine::ownership::owns;
use crate::links::catalogue::Catalogues;

owns! {
    catalogues_mut => catalogues: Catalogues,
}
