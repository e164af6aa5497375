//! Load balancing logic: decides which real servers get traffic, and which notifications are sent.
//!
//! [`Balancer`] turns [`Event`]s (configurations, health check results, timers) into [`Action`]s (IPVS
//! changes, probes, notify scripts, FIFO lines, emails), in execution order. It performs no I/O and reads no
//! clock.

mod action;
mod balancer;
mod check;
mod check_plan;
mod event;
mod findings;
mod history;
mod hooks;
mod inherit;
mod ipvs;
mod mails;
mod matching;
mod names;
mod notifications;
mod orders;
mod plan;
mod pool;
mod probe;
mod proven;
mod receiving;
mod reconcile;
mod rejections;
mod reload;
mod sessions;
mod snapshot;
mod start;
mod status;
mod table;
mod traffic;
mod wanted;
mod words;

pub use action::Action;
pub use balancer::Balancer;
pub use event::{Event, Outcome};
pub use findings::{CheckStatus, Finding};
pub use history::{Cause, Serving, Turn};
pub use hooks::{Hook, HookId, HookQueue, HookSubject};
pub use ipvs::{
    Change, DestinationId, DestinationSettings, Selector, ServiceId, ServiceSettings, TableEntry,
};
pub use names::titles;
pub use orders::{ServerOrder, ServerTask};
pub use probe::{CheckId, HttpProbe, Probe, ProbeKind, Target};
pub use snapshot::{CheckStanding, RealStanding, ServerStanding, Standing};
pub use status::{Part, Piece, Place, RealStatus, ServerStatus};
pub use table::Outage;
pub use traffic::{Counted, Traffic};
