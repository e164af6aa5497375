//! Collects the node's health problems from all processes, for the control process and for systemd's status line.

mod collector;
mod edits;
mod poll;
mod processes;

pub(super) use collector::Collector;
