//! The types that all other crates share: the validated configuration, and newtypes for VRRP and kernel
//! values such as priorities, VRIDs and interface indexes.
//!
//! This crate does no I/O.

#![warn(missing_docs)]

pub mod cluster;
pub mod config;
pub mod text;
pub mod units;
pub mod weights;
