//! The VRRP election of one virtual router (RFC 9568 §6, RFC 3768 §6).
//!
//! An [`Instance`] takes packets, timer expiries and changes of its priority and faults, and returns
//! [`Action`]s in the order to perform them. It does no I/O, and has no access to other instances: the engine
//! decides when a sync group may become MASTER. Its [`Election`] is the state machine itself.

mod action;
mod advert_cache;
mod advert_codec;
mod advert_timer;
mod advert_watch;
mod alert;
mod announce;
mod announce_limit;
mod authenticator;
mod backup_timer;
mod claim_state;
mod claims;
mod conditions;
mod conflict;
mod conflict_monitor;
mod conflicts;
mod context;
mod counters;
mod effect;
mod election;
mod election_call;
pub mod fast_handover;
mod handover;
mod instance;
mod known_master;
mod last_stamps;
mod log_limiter;
mod node_alert;
mod notifier;
mod other_masters;
mod peer_check;
mod phase;
mod reason;
mod rejected;
mod resources;
mod sighting;
mod slot;
mod stall_detector;
mod state;
mod suspicion;
mod switchover_role;
mod takeover_cause;
mod timing;
mod vips;
mod wait;

pub use action::{Action, Announcement, Notice, NoticeKind, Subject, Transmission};
pub use advert_watch::Adverts;
pub use alert::TakeoverAlert;
pub use authenticator::ReplayState;
pub use conditions::{AwaitedMaster, Fault, InstanceConditions, Path, ReleasePath};
pub use conflict::{Claimant, Conflict, Difference};
pub use counters::Counters;
pub use effect::Effect;
pub use election::{Effects, Election, StepDown};
pub use election_call::{CallSpacing, ElectionCalls};
pub use handover::Handover;
pub use instance::Instance;
pub use log_limiter::PacketMessage;
pub use node_alert::NodeAlert;
pub use notifier::Notifier;
pub use phase::LeaseStatus;
pub use reason::Reason;
pub use rejected::{RejectReason, RejectedAdvert};
pub use resources::{HeldResources, InterfaceAddress, InterfaceRoute, Routing};
pub use sighting::{AddressProbe, Evidence, Sighting};
pub(crate) use slot::Slot;
pub use state::{AdminState, InstanceId, Peer, ResumeState, State};
pub use switchover_role::{DegradedPriorities, SwitchoverRole};
pub use vips::Vips;
