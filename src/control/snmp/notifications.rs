//! Builds the SNMP traps for an event. They are keepalived's traps, with the same variable bindings in the
//! same order.

use std::collections::HashSet;

use chrono::{TimeDelta, Utc};
use vrrpd_model::config::InitialState;
use vrrpd_model::units::Family;
use vrrpd_proto::vrrp::{RejectReason, RejectedAdvert, State};

use super::resolve::{address, master_reason};
use super::server_traps::{self, state_change_trap};
use super::trap::{Notification, router_id};
use crate::mib::value::{VRRP_V2, VRRP_V3, Value, keepalived_oid};
use crate::service::TrapEvent;
use crate::state::{InstanceDescription, InstanceTransition, StateCache, state_number};

/// Traps for state changes older than this are dropped, because they would raise stale alerts.
const MAX_TRAP_AGE: TimeDelta = TimeDelta::seconds(60);

/// The `VrrpState` value that KEEPALIVED-MIB's traps report when the daemon stops.
const SHUTDOWN: i32 = 5;
/// The `VrrpState` value that KEEPALIVED-MIB's traps report when a reload removes an instance with
/// `notify_deleted`.
const DELETED: i32 = 6;

/// Returns the traps for an event, in the order in which they are sent.
pub(super) fn notifications(cache: &StateCache, event: &TrapEvent) -> Vec<Notification> {
    if !cache.description().traps {
        return Vec::new();
    }
    let is_recent = |at| Utc::now() - cache.clock().at(at).0 < MAX_TRAP_AGE;
    match event {
        TrapEvent::Changed(transition, group) if is_recent(transition.at) => {
            of_instance(cache, transition, group.as_deref())
        }
        TrapEvent::ServerChanged(transition) if is_recent(transition.at) => {
            state_change_trap(cache, transition).into_iter().collect()
        }
        TrapEvent::Removed(instance) => {
            let state = if instance.reports_deleted { DELETED } else { state_number(State::Fault) };
            instance_trap(cache, instance, state).into_iter().collect()
        }
        TrapEvent::Rejected(rejection) => of_rejection(cache, rejection).into_iter().collect(),
        TrapEvent::InstancesStopped => instances_at_shutdown(cache),
        TrapEvent::ServersStopped => server_traps::at_shutdown(cache),
        TrapEvent::Changed(..) | TrapEvent::ServerChanged(_) => Vec::new(),
    }
}

fn is_enabled(cache: &StateCache, mib: &[u32]) -> bool {
    cache.subtrees().iter().any(|subtree| subtree == mib)
}

/// Returns an instance's row index in VRRPV3-MIB: ifIndex, VRID and address family. VRRP-MIB uses the first two.
fn row_index(cache: &StateCache, instance: &InstanceDescription) -> [u32; 3] {
    let if_index = instance.interface.as_deref().map_or(0, |name| cache.links.if_index(name));
    [if_index, instance.vrid.into(), if instance.family == Family::V4 { 1 } else { 2 }]
}

/// Returns `vrrpTrapAuthFailure` or `vrrpv3ProtoError` for a rejected packet.
fn of_rejection(cache: &StateCache, rejection: &RejectedAdvert) -> Option<Notification> {
    let instance = cache.description().instances.iter().find(|instance| *instance.name == *rejection.name)?;
    let row = row_index(cache, instance);
    let authentication = |code: i32| {
        let name = |column| [&VRRP_V2[..], &[1, column], &row[..2]].concat();
        let objects = vec![(name(5), address(Some(rejection.from), false)), (name(6), Value::Integer(code))];
        let trap = Notification { oid: [&VRRP_V2[..], &[0, 2]].concat(), objects };
        (is_enabled(cache, &VRRP_V2) && rejection.from.is_ipv4()).then_some(trap)
    };
    let protocol = |code: i32| {
        let objects = vec![([&VRRP_V3[..], &[1, 2, 5, 1, 6], &row].concat(), Value::Integer(code))];
        is_enabled(cache, &VRRP_V3).then(|| Notification { oid: [&VRRP_V3[..], &[0, 2]].concat(), objects })
    };
    match rejection.reason {
        RejectReason::AuthenticationType => authentication(1),
        RejectReason::AuthenticationMismatch => authentication(2),
        RejectReason::Authentication => authentication(3),
        RejectReason::HopLimit => protocol(1),
        RejectReason::Version => protocol(2),
        RejectReason::Checksum => protocol(3),
    }
}

/// Whether the SNMP trap for a new master needs the source address of its adverts, and that address is not
/// cached yet.
pub(super) fn needs_source_address(cache: &StateCache, transition: &InstanceTransition) -> bool {
    let status = cache.instance_of(transition).and_then(|(index, _)| cache.status_at(index));
    let source = status.and_then(|status| status.source);
    transition.state == State::Master && source.is_none() && cache.subtrees().len() > 1
}

/// Returns the traps for the state change of an instance. `group` names its sync group if all members have changed.
fn of_instance(
    cache: &StateCache,
    transition: &InstanceTransition,
    group: Option<&str>,
) -> Vec<Notification> {
    let Some((index, instance)) = cache.instance_of(transition) else { return Vec::new() };
    let state = state_number(transition.state);
    let mut traps = Vec::from_iter(instance_trap(cache, instance, state));
    let source = cache.status_at(index).and_then(|status| status.source);
    let row = row_index(cache, instance);
    let is_master = transition.state == State::Master;
    if is_master && is_enabled(cache, &VRRP_V2) && instance.version == 2 && instance.family == Family::V4 {
        // vrrpTrapNewMaster
        let objects = vec![([&VRRP_V2[..], &[1, 3, 1, 7], &row[..2]].concat(), address(source, false))];
        traps.push(Notification { oid: [&VRRP_V2[..], &[0, 1]].concat(), objects });
    }
    if is_master && is_enabled(cache, &VRRP_V3) {
        // vrrpv3NewMaster
        let objects = vec![
            ([&VRRP_V3[..], &[1, 1, 1, 1, 3], &row].concat(), address(source, true)),
            ([&VRRP_V3[..], &[1, 2, 5, 1, 2], &row].concat(), master_reason(transition.reason)),
        ];
        traps.push(Notification { oid: [&VRRP_V3[..], &[0, 1]].concat(), objects });
    }
    traps.extend(group.and_then(|group| group_trap(cache, group, state)));
    traps
}

/// Returns one shutdown trap for every instance, whatever its state, and then one for every sync group.
fn instances_at_shutdown(cache: &StateCache) -> Vec<Notification> {
    let instances = &cache.description().instances;
    let mut seen = HashSet::new();
    let groups = instances.iter().filter_map(|one| one.group.as_deref()).filter(|group| seen.insert(*group));
    let instance_traps = instances.iter().filter_map(|instance| instance_trap(cache, instance, SHUTDOWN));
    instance_traps.chain(groups.filter_map(|group| group_trap(cache, group, SHUTDOWN))).collect()
}

/// Builds the trap `vrrpInstanceStateChange`, if it is enabled.
fn instance_trap(cache: &StateCache, instance: &InstanceDescription, state: i32) -> Option<Notification> {
    let initial_state = match instance.initial_state {
        InitialState::Backup => 1,
        InitialState::Master => 2,
    };
    cache.description().instance_traps.then(|| Notification {
        oid: keepalived_oid(&[2, 10, 0, 2]),
        objects: vec![
            (keepalived_oid(&[2, 3, 1, 2]), Value::from(instance.name.as_str())),
            (keepalived_oid(&[2, 3, 1, 4]), Value::Integer(state)),
            (keepalived_oid(&[2, 3, 1, 5]), Value::Integer(initial_state)),
            router_id(cache),
        ],
    })
}

/// Builds the trap `vrrpSyncGroupStateChange`, if it is enabled.
fn group_trap(cache: &StateCache, name: &str, state: i32) -> Option<Notification> {
    cache.description().instance_traps.then(|| Notification {
        oid: keepalived_oid(&[2, 10, 0, 1]),
        objects: vec![
            (keepalived_oid(&[2, 1, 1, 2]), Value::from(name)),
            (keepalived_oid(&[2, 1, 1, 3]), Value::Integer(state)),
            router_id(cache),
        ],
    })
}
