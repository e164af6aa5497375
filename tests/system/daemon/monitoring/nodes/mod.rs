//! `nodes`: daemons that poll each other over a management network.

mod site;

mod alerts;
mod commands;
mod drift;
mod polling;
mod views;
