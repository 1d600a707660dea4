//! Topics: their client, the messages that are published to them, and the endpoints that these are posted to.

pub mod changes;
pub mod client;
pub mod endpoint;
pub mod notice;
pub mod route;
