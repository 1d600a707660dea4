//! The parts that all handlers share: access control, routes, parsing, proposals and errors.

pub(crate) mod access;
pub(crate) mod calendar;
pub(crate) mod extract;
pub(crate) mod parameters;
pub(crate) mod problem;
pub(crate) mod propose;
pub(crate) mod request_id;
pub(crate) mod route;
pub(crate) mod view;

use route::{Route, routes};

pub(crate) const ROUTES: &[Route] = routes! {
    Read: access::token;
};
