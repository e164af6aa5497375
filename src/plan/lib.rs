//! The plan of a reload: what it changes, what clients would notice, and whether it must be rejected.
//!
//! `vrrpd reload --dry-run` prints the plan, and a reload is applied only if the same plan has no rejection.
//! This crate does no I/O.

mod changes;
mod edit;
mod election;
mod facts;
mod identity;
mod interruptions;
mod keywords;
mod moves;
mod pair;
mod planner;
mod procedure;
mod report;
mod risks;
mod second_master;
mod servers;
mod text;
mod tracks;

pub use facts::{ClusterFacts, Facts, NewLint, Partner, Peers, PreemptingBackup, ProbeResults, Rival};
pub use planner::{changed_probes, plan};
pub use report::{Change, ChangeAction, Impact, ImpactKind, Plan, PlanRejection, RejectionCode};
