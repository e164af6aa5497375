//! Tests of the load balancer's logic without a kernel: one test per behaviour of keepalived, and a random
//! simulation that is checked against an independent model.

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
