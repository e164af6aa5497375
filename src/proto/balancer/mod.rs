//! The rules of load balancing: which real server gets traffic, and who hears of it.
//!
//! In: virtual servers of a Model, what checks found, the time. Out: changes of the kernel's table, checks to run, scripts,
//! lines and mails, in the order to do them.
//! Never here: sockets, clocks, files, tasks, random numbers, `async`.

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
