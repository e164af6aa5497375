//! `nodes`: daemons that poll each other over a management network.

mod site;

mod alerts;
mod client_probes;
mod commands;
mod drift;
mod outages;
mod polling;
mod views;
