//! Topics: the way to them, what is published to them, and the endpoints that their messages are posted to.

pub mod changes;
pub mod client;
pub mod endpoint;
pub mod notice;
pub mod route;
