//! Files, their previews and their undo.

mod actions;
mod changes;
mod edits;
mod feeds;
pub(crate) mod files;
mod listings;
mod products;
mod stocktakes;
