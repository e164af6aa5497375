//! Finds the instances that keep becoming MASTER without an operator's command, from their recent state changes.
//!
//! A node cannot see why its peer has resigned: a failed check, a command and a restart all send the same advert. Such a
//! takeover therefore counts only if the peer reports that it is flapping.

use std::collections::{BTreeMap, HashSet};

use chrono::{DateTime, TimeDelta, Utc};
use vrrpd_proto::health::{Code, ObjectKind};
use vrrpd_proto::vrrp::Reason;

use super::cache::StateCache;
use crate::api::{Change, HistoryState, Problem, Timestamp, VipStatus};
use crate::text::format::reason_text;

/// An instance is flapping if it has become MASTER this often within [`WINDOW`], as in the alert rule `VrrpFlapping`.
const THRESHOLD: usize = 3;
const WINDOW: TimeDelta = TimeDelta::minutes(15);
/// The priority that a master advertises while a command moves its VIPs.
const SWITCHOVER_PRIORITY: u8 = 1;
/// Limit on the different reasons that a problem names.
const MAX_REASONS: usize = 3;

/// The recent unplanned moves to this node, for the sync groups and single instances that have many.
pub(super) struct Flapping<'a> {
    groups: Vec<GroupHistory<'a>>,
}

/// The moves of an election group: a sync group, or an instance that is in none.
struct GroupHistory<'a> {
    sync_group: Option<&'a str>,
    members: Vec<&'a str>,
    /// Oldest first.
    moves: Vec<Move<'a>>,
}

/// One time that an election group became MASTER.
struct Move<'a> {
    entry: &'a Change,
    /// The change with which the group had left MASTER before.
    departure: Option<&'a Change>,
    /// Whether this node knows by itself that no command or restart has caused the move.
    is_certain: bool,
}

impl<'a> Flapping<'a> {
    /// Examines the current run of the daemon, so that its restarts do not count.
    pub(super) fn of(cache: &'a StateCache, now: DateTime<Utc>) -> Self {
        let mut groups = Vec::new();
        let mut sync_groups: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for instance in &cache.description().instances {
            match &instance.group {
                Some(sync_group) => sync_groups.entry(sync_group).or_default().push(&instance.name),
                None => groups.extend(GroupHistory::with_many_moves(cache, None, &[&instance.name], now)),
            }
        }
        for (sync_group, members) in sync_groups {
            groups.extend(GroupHistory::with_many_moves(cache, Some(sync_group), &members, now));
        }
        Self { groups }
    }

    /// Returns the names of the instances that are flapping according to this node's own evidence.
    pub(super) fn certain_instances(&self) -> HashSet<&'a str> {
        let flapping = self
            .groups
            .iter()
            .filter(|group| group.moves.iter().filter(|one| one.is_certain).count() >= THRESHOLD);
        flapping.flat_map(|group| group.members.iter().copied()).collect()
    }

    /// Returns a problem for each flapping group that has an instance among `vips`.
    pub(super) fn problems(&self, vips: &[VipStatus]) -> Vec<Problem> {
        if self.groups.is_empty() {
            return Vec::new();
        }

        let by_name: BTreeMap<&str, &VipStatus> = vips.iter().map(|vip| (vip.name.as_str(), vip)).collect();
        let mut problems = Vec::new();
        for group in &self.groups {
            let selected: Vec<_> = group.members.iter().filter_map(|name| by_name.get(name)).collect();
            if !selected.is_empty() {
                problems.extend(group.problem(selected.iter().any(|vip| vip.is_peer_flapping)));
            }
        }
        problems
    }
}

impl<'a> GroupHistory<'a> {
    /// Returns `None` if the group has too few recent moves to be flapping.
    fn with_many_moves(
        cache: &'a StateCache,
        sync_group: Option<&'a str>,
        members: &[&'a str],
        now: DateTime<Utc>,
    ) -> Option<Self> {
        let all = members.iter().flat_map(|name| cache.changes_of(name));
        // Most instances have hardly any history, and every scrape examines all of them.
        if all.clone().count() < THRESHOLD {
            return None;
        }

        // A member that follows its sync group adds nothing to the change of the member that leads.
        let mut changes: Vec<&Change> = all.filter(|change| change.election != Some(Reason::Group)).collect();
        if members.len() > 1 {
            changes.sort_by_key(|change| change.at);
        }

        let mut moves = unplanned_moves(&changes);
        // The clock may have been set back.
        moves.retain(|one| (now - one.entry.at.0).abs() < WINDOW);
        (moves.len() >= THRESHOLD).then(|| Self { sync_group, members: members.to_vec(), moves })
    }

    fn problem(&self, is_peer_flapping: bool) -> Option<Problem> {
        let moves: Vec<&Move<'_>> =
            self.moves.iter().filter(|one| one.is_certain || is_peer_flapping).collect();
        let since: Timestamp = moves.get(THRESHOLD - 1)?.entry.at;

        let mut reasons = Vec::new();
        for reason in moves.iter().rev().map(|one| one.reason()) {
            if reasons.len() < MAX_REASONS && !reasons.contains(&reason) {
                reasons.push(reason);
            }
        }

        let (kind, name) = match self.sync_group {
            Some(sync_group) => (ObjectKind::SyncGroup, sync_group),
            None => (ObjectKind::Instance, *self.members.first()?),
        };
        let cause = format!(
            "{name} is flapping: this node became MASTER {} times in {} minutes. Reasons: {}",
            moves.len(),
            WINDOW.num_minutes(),
            reasons.join("; ")
        );
        let affects = self.members.iter().map(|name| (*name).to_owned()).collect();
        Some(Problem { affects, ..Problem::new(Code::Flapping, kind, name, since, cause) })
    }
}

impl<'a> Move<'a> {
    /// Returns `None` if a command or the start of the instance accounts for `entry`.
    fn unless_planned(entry: &'a Change, departure: Option<&'a Change>) -> Option<Self> {
        let left_for = departure.and_then(|change| change.election);
        let is_certain = match (left_for, entry.election?) {
            // Automatic switchovers have a limit and a warning of their own.
            (Some(Reason::ClientProbe(_)), _) => return None,
            (Some(Reason::Switchover(_) | Reason::Maintenance | Reason::MaintenanceMove(..)), _) => {
                return None;
            }
            // The services were restarted on this node, so the VIPs have not moved.
            (_, Reason::Services) => return None,
            (Some(Reason::Start | Reason::Stop), _) | (None, Reason::Start | Reason::MasterDown(_, None)) => {
                return None;
            }
            (Some(Reason::Fault | Reason::AddressRemoved | Reason::Stalled | Reason::Lease), _) => true,
            // The cause is a failed check that has lowered this node's priority.
            (Some(Reason::HigherPriority(..)), _) if departure.is_some_and(|one| one.cause.is_some()) => true,
            (_, Reason::MasterDown(_, Some(_))) => true,
            // The first preemption may be the return of this node after a restart.
            (Some(_), Reason::Preempted(_, priority)) => priority.get() != SWITCHOVER_PRIORITY,
            _ => false,
        };
        Some(Self { entry, departure, is_certain })
    }

    /// Names the failure for which this node had left MASTER, or else why it took over.
    fn reason(&self) -> String {
        match self.departure {
            Some(Change { cause: Some(cause), .. }) => cause.clone(),
            Some(removal) if removal.election == Some(Reason::AddressRemoved) => {
                reason_text(&removal.reason, "")
            }
            // The details are left out, so that equal reasons have equal texts.
            Some(_) | None => reason_text(&self.entry.reason, ""),
        }
    }
}

/// Returns the moves among the `changes` of one election group, which are given oldest first.
fn unplanned_moves<'a>(changes: &[&'a Change]) -> Vec<Move<'a>> {
    let mut moves = Vec::new();
    let mut is_master = false;
    let mut departure: Option<&Change> = None;
    for &change in changes {
        let was_master = std::mem::replace(&mut is_master, change.to == HistoryState::Master);
        // A master stops its services before it enters FAULT.
        let completes_departure = change.to == HistoryState::Fault
            && departure.is_some_and(|earlier| earlier.election == Some(Reason::Services));

        if is_master && !was_master {
            moves.extend(Move::unless_planned(change, departure));
        } else if !is_master && (was_master || completes_departure) {
            departure = Some(change);
        }
    }
    moves
}

#[cfg(test)]
mod tests;
