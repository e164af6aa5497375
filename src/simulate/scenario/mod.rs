//! `vrrpd --simulate`: runs named configurations through a scenario of faults, and checks expectations.
//!
//! The result is a [`Report`], which renders as text, JSON or SVG. This module does no I/O.

mod balance;
mod client;
mod error;
mod event;
mod expectation;
mod record;
mod report;
mod run;
mod svg;
#[cfg(test)]
mod tests;
mod text;
mod time;
mod traffic;

pub use error::{ArgumentError, Error};
pub use event::Kind;
pub use report::Report;
pub use run::{Node, Plan, run_scenario};
pub use time::{ParseTimeError, Time};
