//! The alerts that result from polling the other nodes (`nodes`): no standby, split brain and configuration drift.
//!
//! The control process polls, and sends what each poll has shown. The alerts are kept here, so they outlive that
//! process and the VRRP process. The VRRP process only runs their notify scripts and writes their FIFO lines.

mod alerts;
mod messages;
mod tracker;

pub(super) use alerts::NodeAlerts;
