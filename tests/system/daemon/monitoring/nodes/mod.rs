//! `nodes`: daemons that poll each other over a management network.

mod pair;
mod server;
mod site;

mod alerts;
mod client_probes;
mod commands;
mod drain_scripts;
mod drift;
mod failed_moves;
mod failover;
mod flapping;
mod listeners;
mod maintenance;
mod outages;
mod past_outages;
mod polling;
mod probe_options;
mod reloads;
mod shipped_pair;
mod verified_moves;
mod views;
