//! Ranks, verified moves and `client_probe ... failover`, with each node's engine, probe monitor, control cache and `Moves`.
//!
//! A seed determines the layout of a cluster. `SEEDS=N` runs each test with more layouts, and `SEED=N` repeats one. Every
//! run also checks that no VIP is on no node or on two for longer than in a manual switchover.

mod commands;
mod event_pairs;
mod failover;
mod firewall;
mod harness;
mod interruptions;
mod pause;
mod ranks;
mod unserving;
