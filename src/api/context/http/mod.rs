//! The parts that all handlers share: access control, routes, parsing, proposals and errors.

pub mod access;
pub mod calendar;
pub mod extract;
pub mod parameters;
pub mod problem;
pub mod propose;
mod rejections;
pub mod request_id;
pub mod route;
pub mod view;

use route::{Route, routes};

pub const ROUTES: &[Route] = routes! {
    Read: access::token;
};
