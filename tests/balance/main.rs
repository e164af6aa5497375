//! The rules of load balancing without a kernel: sentences about keepalived, one test each, and a simulation whose
//! referee looks on.

#![allow(clippy::unwrap_used, clippy::panic, reason = "all of this is test code: a failure ends the test")]

mod kernel;
mod stage;

mod checks;
mod edits;
mod farm;
mod orders;
mod outcome;
mod quorum;
mod referee;
mod rejections;
mod reload;
mod reload_differential;
mod restart;
mod simulation;
mod start;
mod status;
mod storm;
mod successor;
mod table;
mod unproven;
