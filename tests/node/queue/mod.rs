//! Topics, workers and endpoints.

mod endpoints;
mod topics;
mod topics_fed;
