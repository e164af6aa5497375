//! Load balancing logic: decides which real servers get traffic, and which notifications are sent.
//!
//! [`Balancer`] turns [`Event`]s (configurations, health check results, timers) into [`Action`]s (IPVS
//! changes, probes, notify scripts, FIFO lines, emails), in execution order. It performs no I/O and reads no
//! clock.

mod action;
mod check;
mod check_plan;
mod destinations;
mod dispatch;
mod event;
mod factory;
mod failure;
mod history;
mod ipvs;
mod mail_limiter;
mod names;
mod notifications;
mod notified;
mod notify_queue;
mod overrides;
mod plan;
mod pool;
mod probe;
mod rejections;
mod reload;
mod scheduler;
mod server_override;
mod start;
mod successors;
mod table;

pub use action::{Action, MailedChange};
pub use check::status::{CheckSnapshot, CheckStatus, LastResult};
pub use check_plan::Timing;
pub use destinations::{ServiceDestination, nat_destinations};
pub use dispatch::Balancer;
pub use event::Event;
pub use failure::{CheckFailure, ScriptEnd, SmtpFault};
pub use history::{Cause, ServerState, ServerTransition};
pub use ipvs::{
    Change, DestinationId, DestinationSettings, Selector, ServiceId, ServiceSettings, TableEntry, Traffic,
    TrafficCounters,
};
pub use names::{title, titles};
pub use notified::{Notified, NotifiedServer, NotifiedUpdate};
pub use notify_queue::{NotifyId, NotifyQueue, NotifyScript, NotifySubject};
pub use pool::snapshot::{BalancerSnapshot, RealServerSnapshot, VirtualServerSnapshot};
pub use pool::status::{RealStatus, ServerStatus, StatusCursor, StatusItem, StatusPage};
pub use probe::{CheckId, Outcome, ProbeKind, ServerProbe, Target, UrlProbe};
pub use server_override::{OverrideKind, RealServerOverride};
pub use successors::{Successors, renamed_overrides};
pub use table::Outage;
