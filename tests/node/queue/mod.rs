//! Topics, workers and endpoints.

mod endpoints;
mod following;
mod topics;
mod topics_fed;
mod workers;
