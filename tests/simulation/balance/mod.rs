//! Tests of the load balancer's logic without a kernel: one test per behaviour of keepalived, and a random
//! simulation that is checked against an independent model.

pub(crate) mod harness;
mod kernel;

mod checks;
mod edits;
mod outcome;
mod overrides;
mod problems;
mod quorum;
mod random_config;
mod reference;
mod rejections;
mod reload;
mod reload_differential;
mod respawn;
mod restart;
mod simulation;
mod start;
mod status;
mod storm;
mod table;
mod unproven;
