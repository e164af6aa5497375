//! Faults and commands on a simulated LAN ([`vrrpd_simulate::lan`]) that runs the real engine on every host.
//!
//! Invariants are checked after every event, so the tests cover when and how often a node becomes MASTER, and
//! not only the final state. A seed determines each run, and a failure prints the seed and the last steps. In
//! the randomized tests, `SEED=N` repeats one run and `SEEDS=N` sets their number. The slow simulations are
//! in `tests/simulation/soak`.

pub(crate) mod harness;

pub(crate) mod agent_faults;
mod alerts;
mod announce;
mod client;
mod commands;
mod configurations;
mod drain;
mod fast_handover;
mod faults;
mod fence_reboots;
mod fences;
mod groups;
mod health;
mod hiccups;
mod history;
mod identity;
mod lease_order;
mod leases;
mod leftover_vips;
mod long_drains;
mod outages;
mod preemption;
mod rejected;
mod scaling;
mod service_commands;
mod service_preemption;
mod services;
mod slow_services;
mod split_brain;
mod stalled;
mod store_loss;
mod timing;
mod worker;
