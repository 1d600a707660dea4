//! The cluster: its members, its health and its backups.

pub(crate) mod backup;
pub(crate) mod clock;
pub(crate) mod doctor;
pub(crate) mod health;
pub(crate) mod joining;
pub(crate) mod members;
pub(crate) mod rotation;
pub(crate) mod verify;

use context::http::route::{Route, routes};

pub(crate) const ROUTES: &[Route] = routes! {
    Read: members::status, doctor::health, backup::status, health::metrics, rotation::status;
    Admin: verify::verify, members::init, members::add, joining::invite, members::recover,
        members::promote, members::demote, members::remove, members::former_disk_destroyed,
        members::transfer, members::snapshot, backup::backup, backup::restore, backup::activate,
        clock::confirm, members::update, joining::list, joining::withdraw, rotation::rotate;
    Open: health::healthz, health::readyz, joining::join;
};
