//! Health problems, and the interfaces for monitoring systems.

mod dbus;
pub(crate) mod dumps;
mod health;
pub(crate) mod metrics;
mod nodes;
mod privacy;
mod prometheus;
mod snmp;
mod verdicts;
