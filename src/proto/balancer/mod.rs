//! Load balancing logic: decides which real servers get traffic, and which notifications are sent.
//!
//! [`Balancer`] turns [`Event`]s (configurations, health check results, timers) into [`Action`]s (IPVS
//! changes, probes, notify scripts, FIFO lines, emails), in execution order. It performs no I/O and reads no
//! clock.

mod action;
mod check;
mod check_plan;
mod check_status;
mod claims;
mod dispatch;
mod event;
mod factory;
mod history;
mod hooks;
mod ipvs;
mod key;
mod mail_limiter;
mod matching;
mod messages;
mod names;
mod notifications;
mod overrides;
mod plan;
mod pool;
mod probe;
mod proven;
mod reconcile;
mod rejections;
mod reload;
mod scheduler;
mod server_override;
mod snapshot;
mod start;
mod status;
mod table;
mod traffic;

pub use action::Action;
pub use check_status::{CheckStatus, LastResult};
pub use dispatch::Balancer;
pub use event::Event;
pub use history::{Cause, ServerTransition, Serving};
pub use hooks::{Hook, HookId, HookQueue, HookSubject};
pub use ipvs::{
    Change, DestinationId, DestinationSettings, Selector, ServiceId, ServiceSettings, TableEntry,
};
pub use names::titles;
pub use probe::{CheckId, HttpProbe, Outcome, Probe, ProbeKind, Target};
pub use server_override::{OverrideKind, RealServerOverride};
pub use snapshot::{BalancerSnapshot, CheckSnapshot, RealServerSnapshot, VirtualServerSnapshot};
pub use status::{RealStatus, ServerStatus, StatusCursor, StatusItem, StatusPage};
pub use table::Outage;
pub use traffic::{Traffic, TrafficCounters};
