//! Builds the SNMP tables from the configuration. Where a MIB leaves a value open, it matches keepalived 2.4.3.
//!
//! The tables never contain passwords, or parts of the configuration for which SNMP is not enabled.

mod address;
mod columns;
mod enabled;
mod global;
mod instance;
mod rfc_v2;
mod rfc_v3;
mod route;
mod rule;
mod sync_group;
mod tracked;
mod virtual_server;

pub(crate) use enabled::objects;
