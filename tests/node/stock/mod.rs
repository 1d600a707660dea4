//! Levels, SKUs, locations and reservations.

mod bookers;
mod holds;
mod lists;
mod locations;
mod reading;
mod reservations;
mod skus;
mod warehouses;
