//! `drain_connections`: the TCP connections that outlast a planned move of the VIPs, or a hiccup.
//!
//! The old master *drains*: it is an ordinary backup, but still accepts the segments that arrive for the VIPs, until its
//! last connection has closed. The new master *forwards* the segments of the connections that it does not have to that
//! predecessor. It begins when it takes over, and continues only while the predecessor confirms its drain by a [`Signal`].
//!
//! A failure may be a hiccup, so both parts begin then too, but end after about 3 s unless the old master has recovered.

mod action;
mod departure;
mod draining;
mod drains;
mod endpoint;
mod forwarding;
mod forwardings;
mod grace;
mod masters;
mod rivals;
mod settings;
mod signal;
mod status;
mod target;
mod treatment;
mod warning;

pub use action::{ConnectionCount, CountTarget, DrainAction, DrainEvent, KernelSupport};
pub(crate) use action::{DrainEffect, InstanceEffect};
pub(crate) use departure::{Condition, Departure, Tenure};
pub(crate) use draining::Succession;
pub(crate) use drains::Drains;
pub(crate) use endpoint::Endpoint;
pub use grace::GRACE_PERIOD;
pub(crate) use grace::Health;
pub use masters::AdvertSender;
pub(crate) use masters::HeardAdvert;
pub(crate) use settings::DrainSettings;
pub use signal::{OutgoingSignal, Signal, SignalKind};
pub use status::{DrainStatus, SavedDrain};
pub use target::DrainTarget;
pub use warning::DrainWarning;
