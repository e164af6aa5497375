//! `drain_connections`: the TCP connections that outlast a planned move of the VIPs.
//!
//! The old master *drains*: it keeps the VIPs on `lo` until its last connection has closed. The new master *forwards*
//! the segments of the connections that it does not have to that predecessor. The nodes exchange no message for this.
//! Each derives its part from the adverts.

mod action;
mod departure;
mod drains;
mod status;

pub use action::{ConnectionCount, DrainAction, DrainEvent, DrainTarget, NextHop};
pub(crate) use departure::{Departure, Tenure};
pub(crate) use drains::{DrainSettings, Drains};
pub use status::{DrainStatus, SavedDrain};
