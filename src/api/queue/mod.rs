//! The queue: topics, messages, dead letters and schedules.

pub(crate) mod bodies;
pub(crate) mod dead_letters;
mod deliveries;
pub(crate) mod endpoints;
pub(crate) mod messages;
pub(crate) mod schedules;
pub(crate) mod topics;
pub(crate) mod workers;

use context::http::route::{Route, routes};

pub(crate) const ROUTES: &[Route] = routes! {
    Read: topics::list, topics::get, dead_letters::messages, dead_letters::dead;
    Queue: messages::publish, messages::lease, messages::ack, messages::nack, messages::extend;
    Write: dead_letters::redrive, dead_letters::forget, dead_letters::remove, topics::pause,
        topics::resume, topics::begin, schedules::put, schedules::delete;
    Admin: topics::put, topics::delete, topics::disband;
};
