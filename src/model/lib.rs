//! The values that all other crates share: the validated configuration, and types for the numbers of VRRP and Linux.
//!
//! This crate does no I/O.

#![warn(missing_docs)]

pub mod config;
pub mod text;
pub mod units;
