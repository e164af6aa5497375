//! The alerts that result from the verdicts on the VIPs and from polling the other nodes (`nodes`), such as an outage or
//! a missing standby.
//!
//! The control process polls, and sends what each poll has shown. The alerts are kept here, so they outlive that
//! process and the VRRP process. The VRRP process only runs their notify scripts and writes their FIFO lines.

mod alerts;
mod messages;
mod tracker;

pub(super) use alerts::NodeAlerts;
