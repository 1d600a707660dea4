//! The queue: topics, messages, dead letters and schedules.

pub(crate) mod bodies;
pub(crate) mod dead_letters;
pub(crate) mod messages;
pub(crate) mod schedules;
pub(crate) mod topics;
pub(crate) mod workers;
