//! Tasks that only the leader of the cluster runs.

pub mod chores;
pub mod poisson;
pub mod velocity;
