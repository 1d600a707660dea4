//! The promises of a topic to its workers, checked against a record that does not know how topics work.

mod anything;
mod bounds;
mod desk;
mod operator;
mod random;
mod slices;
mod workers;
