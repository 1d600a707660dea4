//! Installation, configuration, monitoring, and the commands in the manual.

mod clients;
mod conditions;
mod config;
mod demo;
mod monitoring;
mod outgoing;
mod package;
mod reload;
mod routes;
mod runbooks;
pub(crate) mod tls;
