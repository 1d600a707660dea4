//! Members that join, fail and leave; backups and upgrades.

mod backup;
mod clocks;
mod copies;
mod cut_off;
mod damage;
mod failover;
mod founding;
mod joining;
mod kills;
mod power_loss;
mod removed;
mod steady;
mod upgrades;
mod verify;
