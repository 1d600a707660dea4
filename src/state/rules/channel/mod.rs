//! The rules that add, connect, close and remove channels.
//!
//! | module | holds |
//! | --- | --- |
//! | `setup` | commands that set channels, policies and locations |
//! | `connections` | settings and sealed credentials that the cluster keeps |
//! | `opening` | orders from before a connection |
//! | `former_places` | emptying a channel's former default place |
//! | `closing`, `leaving` | closing a channel for a time; removing a channel or a listing |

pub mod closing;
pub mod connections;
mod former_places;
pub(crate) mod leaving;
mod opening;
mod owned;
pub(crate) mod setup;

pub use crate::facts::erasures;
pub use records::channel::webhook_route;
pub use records::channel::{Channel, Lanes, Leaving, Owner, Paused, Places, Reading, Spent};
pub use types::channel::{Capabilities, Definition};
