//! Tests of a node from outside, with real processes, sockets and files. Each file names a promise.
//!
//! All files form one program, because each program would have to link the whole node.
//! `cargo test --test node kills::` runs one of them. Tests that need the whole machine or root are separate programs
//! beside this folder.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests fail by panicking")]

mod adapters;
mod answers;
mod asked;
mod attacks;
mod backup;
mod bookers;
mod catalogue;
mod changes;
mod clients;
mod command;
mod config;
mod connect;
mod console;
mod cut_off;
mod damage;
mod deliveries;
mod demo;
mod dialects;
mod drifts;
mod endpoints;
mod erp;
mod failover;
mod files;
mod founding;
mod gap;
mod handshakes;
mod holds;
mod incarnations;
mod joining;
mod kills;
mod large;
mod large_answers;
mod listings;
mod manage;
mod monitoring;
mod mugs;
mod odd_bodies;
mod orders;
mod outgoing;
mod package;
mod places;
mod queue;
mod reading;
mod refusals;
mod released;
mod reload;
mod removed;
mod repository;
mod reservations;
mod runbooks;
mod seller;
mod shares;
mod skus;
mod sources;
mod steady;
mod stock_lists;
mod tls;
mod topics;
mod topics_fed;
mod two_shops;
mod upgrades;
mod verify;
mod warehouses;
