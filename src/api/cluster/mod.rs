//! The cluster: its members, its health and its backups.

pub(crate) mod backup;
pub(crate) mod doctor;
pub(crate) mod health;
pub(crate) mod joining;
pub(crate) mod members;
pub(crate) mod verify;
