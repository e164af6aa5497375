//! `drain_connections`: the TCP connections that outlast a planned move of the VIPs, or a hiccup.
//!
//! The old master *drains*: it is an ordinary backup, but still accepts the segments that arrive for the VIPs, until its
//! last connection has closed. The new master *forwards* the segments of the connections that it does not have to that
//! predecessor. It begins when it takes over, and continues only while the predecessor confirms its drain by a [`Signal`].
//!
//! A master forwards to one node only, so a move to a third node breaks the connections of the first.
//!
//! Only a node that a command has made leave has a time limit. Any other drains for as long as it is healthy, and the
//! kernel state of both nodes is a lease that they renew. A failure may be a hiccup, so a failed node drains too, and its
//! successor forwards to a master that has only just fallen silent. Both give up after some seconds.
//!
//! An upgrade or a crash replaces the VRRP process. The kernel keeps the rules meanwhile, and the new process resumes.
//!
//! | Question | Module |
//! |--|--|
//! | Does a node that leaves MASTER drain, or reset its connections? | `departure` |
//! | What ends a drain, and are the connections reset then? | `drain`, `old_master` |
//! | For how long is a failure tolerated? | `health`, `grace` |
//! | When does a master forward, drop or refuse the segments of unknown connections? | `new_master`, `forwarding`, `lapse` |
//! | When does `notify_drain` run? | `notice` |
//! | How long does each step take? | `timing` |
//!
//! `record` combines these parts for one instance, and `coordinator` has the records of all instances.

mod action;
mod context;
mod coordinator;
mod departure;
#[expect(clippy::module_inception, reason = "the module is named after its main type")]
mod drain;
mod endpoint;
mod forwarding;
mod grace;
mod health;
mod lapse;
mod mac_table;
mod new_master;
mod notice;
mod old_master;
mod probes;
mod record;
mod rivals;
mod settings;
mod signal;
mod status;
mod suspected_hiccup;
mod target;
mod timing;
mod warning;
mod withholding;

pub use action::{
    ConnectionCount, CountTarget, DrainAction, DrainEvent, ForwardRules, ForwardStart, KernelSupport,
    RequestId,
};
pub(crate) use action::{DrainEffect, InstanceEffect};
pub(crate) use coordinator::DrainCoordinator;
pub(crate) use departure::{Departure, GroupCondition, may_follow_failure};
pub(crate) use endpoint::Endpoint;
pub(crate) use health::{Health, Symptom};
pub use mac_table::AdvertSender;
pub(crate) use mac_table::HeardAdvert;
pub use probes::ProbeReport;
pub(crate) use settings::DrainSettings;
pub(crate) use signal::InstanceTag;
pub use signal::{Cookie, OutgoingSignal, Signal, SignalKind};
pub use status::{DrainKind, DrainProgress, DrainStatus, NoticeProgress, SavedDrain};
pub use target::DrainTarget;
pub use timing::{CHECK_TOLERANCE, GRACE_PERIOD, SILENCE_TIMEOUT};
pub use warning::DrainWarning;
