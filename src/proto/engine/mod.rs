//! The VRRP engine: all instances, sync groups, tracked objects and operator commands of one node.
//!
//! [`Engine::handle`] takes an [`Event`] with its time and returns [`Action`]s in the order to perform them. The engine does
//! no I/O and uses no clock, task or random number, so the simulator runs the same code as the daemon.

mod action;
mod assess;
mod assessor;
mod before;
mod causes;
mod check_queue;
mod claims;
mod commands;
mod drain_transitions;
mod election_coordinator;
#[expect(clippy::module_inception, reason = "the module is named after its main type")]
mod engine;
mod environment;
mod event;
mod foreign_routers;
mod former_names;
mod group;
mod group_health;
mod hiccups;
mod host;
mod impairments;
mod index;
mod instance_ref;
mod instances;
mod leftover_search;
mod operator;
mod outages;
mod own_interfaces;
mod pacing;
mod probe_deadlines;
mod problems;
mod reconfiguration;
mod reload;
mod removals;
mod resignations;
mod resume;
mod schedule;
mod shutdown;
mod snapshot;
mod statics;
mod takeover_status;
mod taps;
mod tracking;
mod view;
mod vip_states;
mod vmac_wait;

pub use action::{Action, InterfaceRequest, Listen, ListenTo, ScriptId};
pub use assess::{Contribution, Tracked};
pub use causes::MAX_CAUSE_LEN;
pub use commands::{
    Abort, AdminOverride, CommandInfo, CurrentMaster, DegradedPeer, Failback, IncompletePeer, MoveMethod,
    OperatorAction, OperatorCommand, OperatorReply, ServiceAction, ServiceOutcome, ServiceReply,
    TargetOutcome, Unmanaged, YieldConditions,
};
pub use engine::Engine;
pub use event::{Event, FailedVirtualServers, IpvsStatus};
pub use instance_ref::InstanceRef;
pub use outages::Interruption;
pub use problems::{DefaultRoute, DefaultRouteMemory, blocked_vips, stray_vips};
pub use resume::Resume;
pub use snapshot::{InstanceSnapshot, InstanceStatus, Snapshot};
pub use takeover_status::TakeoverStatus;
pub use taps::Tap;
pub use view::EngineView;

pub use crate::takeover::coordinator::{EtcdQuery, FailedService, FailurePenalty, SavedLease, SavedTakeover};
pub use crate::vrrp::InstanceId;
pub use vip_states::vip_states;
