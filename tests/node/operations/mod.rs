//! Installation, configuration, monitoring, and the commands in the manual.

mod clients;
mod commands;
mod conditions;
mod config;
mod demo;
mod errors;
mod examples;
mod monitoring;
mod outgoing;
mod package;
mod reload;
mod routes;
mod runbooks;
pub(crate) mod tls;
