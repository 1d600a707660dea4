//! Levels, SKUs, locations and reservations.

mod bookers;
mod holds;
mod lists;
mod reading;
mod reservations;
mod skus;
mod warehouses;
