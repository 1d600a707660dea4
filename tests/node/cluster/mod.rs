//! Members that join, fail and leave, and backups.

mod backup;
mod clocks;
mod copies;
mod cut_off;
mod damage;
mod failover;
mod founding;
mod growing;
mod joining;
mod kills;
mod machine;
mod one_server;
mod power_loss;
mod recovery_key;
mod removed;
mod rotation;
mod snapshots;
mod steady;
mod verify;
