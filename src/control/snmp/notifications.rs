//! Which notifications follow from a change: the traps of keepalived, with the same objects in the same order.

use std::collections::HashSet;
use std::time::Duration;

use vrrpd_model::config::InitialState;
use vrrpd_model::units::Family;
use vrrpd_proto::balancer::Turn;
use vrrpd_proto::vrrp::{Mistake, Rejection, State};

use super::facts::{address, master_reason, state};
use super::message::Message;
use super::server_traps::{self, of_turn};
use super::tables::{KEEPALIVED, VRRP_V2, VRRP_V3};
use super::value::{Oid, Value};
use crate::Changed;
use crate::board::{Board, word};
use crate::description::DescribedInstance;

/// `snmpTrapOID.0`, which says what a notification is about.
const WHAT: [u32; 11] = [1, 3, 6, 1, 6, 3, 1, 1, 4, 1, 0];
/// What is older comes too late for anybody who is called at night.
const LATE: Duration = Duration::from_secs(60);

/// `VrrpState` when the daemon stops.
const SHUTDOWN: i32 = 5;
/// `VrrpState` of an instance with `notify_deleted` that a reload removed.
const DELETED: i32 = 6;

/// What may have to be told.
#[derive(Clone, Debug)]
pub(crate) enum Told {
    /// An instance changed its state, and with it its sync group if the others had done so before.
    Changed(Changed, Option<String>),
    /// A reload removed this instance.
    Removed(Box<DescribedInstance>),
    /// A real server or a quorum has turned.
    Turned(Turn),
    /// A packet was dropped.
    Rejected(Rejection),
    /// The daemon has stopped its instances.
    InstancesStopped,
    /// The daemon has removed its virtual servers. The board has their last status.
    ServersStopped,
}

/// What goes to all managers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Notification {
    pub(super) what: Oid,
    pub(super) objects: Vec<(Oid, Value)>,
}

impl Notification {
    pub(super) fn written(&self, message: Message) -> Message {
        let what = Value::Name(self.what.clone());
        self.objects
            .iter()
            .fold(message.value(&WHAT, &what), |message, (name, value)| message.value(name, value))
    }
}

/// An object of keepalived. Its traps name columns without a row.
pub(super) fn of(rest: &[u32]) -> Oid {
    [&KEEPALIVED[..], rest].concat()
}

/// In the order in which they are sent.
pub(super) fn notifications(board: &Board, told: &Told) -> Vec<Notification> {
    if !board.notifies() {
        return Vec::new();
    }
    match told {
        Told::Changed(changed, group) if board.age(changed.at) < LATE => {
            of_instance(board, changed, group.as_deref())
        }
        Told::Turned(turn) if board.age(turn.at) < LATE => of_turn(board, turn).into_iter().collect(),
        Told::Removed(one) => {
            let state = if one.reports_deleted { DELETED } else { state(State::Fault) };
            instance_trap(board, one, state).into_iter().collect()
        }
        Told::Rejected(rejection) => of_rejection(board, rejection).into_iter().collect(),
        Told::InstancesStopped => instances_at_shutdown(board),
        Told::ServersStopped => server_traps::at_shutdown(board),
        Told::Changed(..) | Told::Turned(_) => Vec::new(),
    }
}

/// `vrrpTrapNewMaster` and `vrrpv3NewMaster`.
fn new_masters(board: &Board, changed: &Changed, place: usize) -> Vec<Notification> {
    let (Some(one), State::Master) = (board.description().instances.get(place), changed.state) else {
        return Vec::new();
    };
    let number = number(board, one);
    let source = board.status_at(place).and_then(|status| status.source);
    let mut found = Vec::new();
    if shows(board, &VRRP_V2) && one.version == 2 && one.family == Family::V4 {
        let name = [&VRRP_V2[..], &[1, 3, 1, 7, number, one.vrid.into()]].concat();
        let what = [&VRRP_V2[..], &[0, 1]].concat();
        found.push(Notification { what, objects: vec![(name, address(source, false))] });
    }
    if shows(board, &VRRP_V3) {
        let name = |column: &[u32]| [&VRRP_V3[..], column, &row_v3(one, number)].concat();
        let objects = vec![
            (name(&[1, 1, 1, 1, 3]), address(source, true)),
            (name(&[1, 2, 5, 1, 2]), master_reason(changed.reason)),
        ];
        found.push(Notification { what: [&VRRP_V3[..], &[0, 1]].concat(), objects });
    }
    found
}

/// Whether managers find this MIB here.
fn shows(board: &Board, mib: &[u32]) -> bool {
    board.subtrees().iter().any(|subtree| subtree == mib)
}

/// That of the interface, by which the MIBs of the RFCs name instances.
fn number(board: &Board, one: &DescribedInstance) -> u32 {
    one.interface.as_deref().map_or(0, |name| board.links.number(name).cast_unsigned())
}

/// The row of an instance in the tables of VRRPv3-MIB.
fn row_v3(one: &DescribedInstance, number: u32) -> [u32; 3] {
    [number, one.vrid.into(), if one.family == Family::V4 { 1 } else { 2 }]
}

/// `vrrpTrapAuthFailure` or `vrrpv3ProtoError`.
fn of_rejection(board: &Board, rejection: &Rejection) -> Option<Notification> {
    let one = board.description().instances.iter().find(|one| *one.name == *rejection.name)?;
    let number = number(board, one);
    let authentication = |word: i32| {
        let name = |column| [&VRRP_V2[..], &[1, column, number, one.vrid.into()]].concat();
        let objects = vec![(name(5), address(Some(rejection.from), false)), (name(6), Value::Integer(word))];
        let what = [&VRRP_V2[..], &[0, 2]].concat();
        let is_known = shows(board, &VRRP_V2) && rejection.from.is_ipv4();
        is_known.then_some(Notification { what, objects })
    };
    let protocol = |word: i32| {
        let name = [&VRRP_V3[..], &[1, 2, 5, 1, 6], &row_v3(one, number)].concat();
        let what = [&VRRP_V3[..], &[0, 2]].concat();
        shows(board, &VRRP_V3).then(|| Notification { what, objects: vec![(name, Value::Integer(word))] })
    };
    match rejection.mistake {
        Mistake::AuthenticationType => authentication(1),
        Mistake::AuthenticationMismatch => authentication(2),
        Mistake::Authentication => authentication(3),
        Mistake::HopLimit => protocol(1),
        Mistake::Version => protocol(2),
        Mistake::Checksum => protocol(3),
    }
}

/// Whether the address of a new master has to be told and nobody has told of it yet.
pub(super) fn lacks_address(board: &Board, changed: &Changed) -> bool {
    let status = board.subject_of(changed).and_then(|(place, _)| board.status_at(place));
    let source = status.and_then(|status| status.source);
    changed.state == State::Master && source.is_none() && board.subtrees().len() > 1
}

/// The sync group that has changed with the last of its members, which is this one.
pub(crate) fn group_changed(board: &Board, changed: &Changed) -> Option<String> {
    let instances = &board.description().instances;
    let group = board.subject_of(changed)?.1.group.as_ref()?;
    // They change in their order, so it is seen soonest from behind that some have not.
    let mut members = instances.iter().rev().filter(|one| one.group.as_ref() == Some(group));
    let has_changed = |name: &str| board.last_change(name).is_some_and(|last| last.to == word(changed.state));
    members.all(|one| has_changed(&one.name)).then(|| group.clone())
}

fn of_instance(board: &Board, changed: &Changed, group: Option<&str>) -> Vec<Notification> {
    let Some((place, one)) = board.subject_of(changed) else { return Vec::new() };
    let state = state(changed.state);
    let group = group.and_then(|group| group_trap(board, group, state));
    instance_trap(board, one, state)
        .into_iter()
        .chain(new_masters(board, changed, place))
        .chain(group)
        .collect()
}

/// One trap for every instance, whatever its state, and then one for every sync group.
fn instances_at_shutdown(board: &Board) -> Vec<Notification> {
    let instances = &board.description().instances;
    let mut seen = HashSet::new();
    let groups = instances.iter().filter_map(|one| one.group.as_deref()).filter(|group| seen.insert(*group));
    let group_traps = groups.filter_map(|group| group_trap(board, group, SHUTDOWN));
    instances.iter().filter_map(|one| instance_trap(board, one, SHUTDOWN)).chain(group_traps).collect()
}

/// `vrrpInstanceStateChange`, if it is enabled.
fn instance_trap(board: &Board, one: &DescribedInstance, state: i32) -> Option<Notification> {
    let initial_state = match one.initial_state {
        InitialState::Backup => 1,
        InitialState::Master => 2,
    };
    board.description().instance_traps.then(|| Notification {
        what: of(&[2, 10, 0, 2]),
        objects: vec![
            (of(&[2, 3, 1, 2]), Value::from(one.name.as_str())),
            (of(&[2, 3, 1, 4]), Value::Integer(state)),
            (of(&[2, 3, 1, 5]), Value::Integer(initial_state)),
            router_id(board),
        ],
    })
}

/// `vrrpSyncGroupStateChange`, if it is enabled.
fn group_trap(board: &Board, name: &str, state: i32) -> Option<Notification> {
    board.description().instance_traps.then(|| Notification {
        what: of(&[2, 10, 0, 1]),
        objects: vec![
            (of(&[2, 1, 1, 2]), Value::from(name)),
            (of(&[2, 1, 1, 3]), Value::Integer(state)),
            router_id(board),
        ],
    })
}

pub(super) fn router_id(board: &Board) -> (Oid, Value) {
    (of(&[1, 2, 0]), Value::from(board.name()))
}
