//! Files, their previews and their undo.

mod changes;
pub(crate) mod files;
mod listings;
