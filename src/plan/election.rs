//! Predicts how a reload affects the elections: which VIPs may move, and which would be on no node.

use std::collections::BTreeMap;

use vrrpd_model::config::{Preemption, VrrpInstance};
use vrrpd_proto::health::Failure;
use vrrpd_proto::vrrp::State;

use super::edit::Edit;
use super::facts::{Facts, Peers};
use super::report::{ImpactKind, Plan, PlanRejection, RejectionCode};
use super::tracks::Estimate;

/// An instance of the new configuration.
struct Member<'a> {
    old: Option<&'a VrrpInstance>,
    new: &'a VrrpInstance,
    estimate: Estimate,
    peers: Option<&'a Peers>,
    /// Whether the instance's sync group has other members than before.
    is_regrouped: bool,
}

pub(super) fn add<'a>(edit: &Edit<'a>, facts: &'a Facts, plan: &mut Plan) {
    let mut groups: BTreeMap<&str, Vec<Member<'_>>> = BTreeMap::new();
    for (old, new) in edit.instances.iter().filter_map(|pair| Some((pair.before(), pair.after()?))) {
        let (before, after) = (old.and_then(|old| edit.old.group_of(old)), edit.new.group_of(new));
        let member = Member {
            old,
            new,
            estimate: Estimate::of(edit, old, new, &facts.probes),
            peers: old.and_then(|old| facts.cluster.peers.get(&old.name)),
            is_regrouped: before.map(|group| &group.members) != after.map(|group| &group.members),
        };
        if member.keeps_other_role(edit, facts) {
            continue;
        }
        match after {
            Some(group) => groups.entry(&group.name).or_default().push(member),
            None => of_election_group(&[member], facts, plan),
        }
    }
    for members in groups.values() {
        of_election_group(members, facts, plan);
    }
}

/// Examines a sync group, or an instance that is in none.
fn of_election_group(members: &[Member<'_>], facts: &Facts, plan: &mut Plan) {
    if let Some(check) = members.iter().find_map(|member| member.estimate.fault.as_ref()) {
        for member in members {
            member.add_fault(check, facts, plan);
        }
        return;
    }

    let loss = members.iter().find_map(|member| member.reason_to_lose(members.len() > 1, facts));
    let gain = members.iter().find_map(|member| member.reason_to_gain(facts));
    let untried: Vec<&Failure> = members.iter().flat_map(|member| &member.estimate.untried).collect();
    for member in members {
        if facts.maintenance.contains(member.name()) {
            continue;
        }
        if !member.is(State::Master, facts) {
            member.add_move("this node", gain.as_deref(), plan);
        } else if let Some(peers) = member.unavailable_peers()
            && let Some(object) = most_suspect(&untried, peers)
        {
            member.add_possible_outage(object, peers, facts, plan);
        } else {
            member.add_move("another node", loss.as_deref(), plan);
        }
    }
}

/// Returns one of the `untried` objects, preferably one that has put a peer into FAULT.
fn most_suspect<'a>(untried: &[&'a Failure], peers: &Peers) -> Option<&'a Failure> {
    untried.iter().copied().max_by_key(|object| peers.faults.contains(object))
}

impl Member<'_> {
    fn name(&self) -> &str {
        &self.old.unwrap_or(self.new).name
    }

    fn is(&self, state: State, facts: &Facts) -> bool {
        self.old.is_some_and(|old| facts.is(&old.name, state))
    }

    /// Whether the instance is in FAULT already, and a check with `selects_role` keeps it there.
    fn keeps_other_role(&self, edit: &Edit<'_>, facts: &Facts) -> bool {
        let Some(Failure::Check(check)) = &self.estimate.fault else { return false };
        self.is(State::Fault, facts) && edit.new.model.role_checks.scripts.contains(check)
    }

    fn is_started_again(&self) -> bool {
        self.old.is_none_or(|old| !std::ptr::eq(old, self.new) && old.key() != self.new.key())
    }

    /// Returns the peers if none of them can hold the VIPs.
    fn unavailable_peers(&self) -> Option<&Peers> {
        self.peers.filter(|peers| peers.master_priority.is_none() && !peers.has_standby)
    }

    fn add_move(&self, destination: &str, reason: Option<&str>, plan: &mut Plan) {
        if let Some(reason) = reason {
            let message = format!("the VIPs of {} may move to {destination}, because {reason}", self.name());
            plan.add_impact(ImpactKind::VipMove, self.name(), message);
        }
    }

    /// Reports an untried `object` on a master that has no standby.
    fn add_possible_outage(&self, object: &Failure, peers: &Peers, facts: &Facts, plan: &mut Plan) {
        let warning = format!(
            "no node would be left to hold the VIPs of {} if {object} fails: it is new or changed, and {}",
            self.name(),
            peers.obstacles.join(" and ")
        );
        // Backups are edited first, so the same edit has probably caused their FAULT.
        if !facts.is_forced && peers.faults.contains(object) {
            let message = format!(
                "{warning}. Make it work on a backup first, or run `vrrpd reload --force` to apply it anyway"
            );
            plan.rejection.get_or_insert(PlanRejection { code: RejectionCode::Outage, message });
        }
        plan.add_impact(ImpactKind::Interruption, self.name(), warning);
    }

    fn add_fault(&self, check: &Failure, facts: &Facts, plan: &mut Plan) {
        let name = self.name();
        let cause = format!("{check} puts {name} into FAULT");
        if self.is(State::Master, facts) {
            let message = format!("{cause}, which interrupts traffic until its VIPs move to a standby");
            plan.add_impact(ImpactKind::Interruption, name, message);
        } else {
            plan.add_impact(ImpactKind::ProbeFails, name, format!("{cause}, so this node cannot take over"));
        }
        // A node that cannot hold the VIPs now loses nothing, and its operator may be repairing it.
        let is_eligible = !self.is(State::Fault, facts) && !facts.maintenance.contains(name);
        if let Some(Peers { obstacles, .. }) = self.unavailable_peers()
            && is_eligible
            && !facts.is_forced
        {
            let message = format!(
                "no node would be left to hold the VIPs: {cause}, and {}. Correct the probe, or run `vrrpd reload --force` \
                 to apply it anyway",
                obstacles.join(" and ")
            );
            plan.rejection.get_or_insert(PlanRejection { code: RejectionCode::Outage, message });
        }
    }

    /// Returns why this instance may make the masters of its election group step down.
    fn reason_to_lose(&self, is_grouped: bool, facts: &Facts) -> Option<String> {
        let Estimate { min, max, untried, .. } = &self.estimate;
        if is_grouped && (self.is_started_again() || self.is_regrouped && !self.is(State::Master, facts)) {
            return Some(format!(
                "its sync group releases them while {} is not MASTER, which interrupts their traffic",
                self.new.name
            ));
        }
        if let Some(object) = untried.last() {
            return Some(format!("{object} is new or changed, and has not been tried"));
        }
        let falls =
            || format!("the priority of {} {}", self.name(), if *max < 0 { "falls" } else { "may fall" });
        match self.peers {
            _ if *min >= 0 => None,
            None => Some(falls()),
            Some(peers) => {
                let rival = peers.preempting.iter().max_by_key(|backup| backup.priority)?;
                (i64::from(rival.priority) >= i64::from(peers.own_priority) + min)
                    .then(|| format!("{}, and {} has {}", falls(), rival.node, rival.priority))
            }
        }
    }

    /// Returns why this instance may make its election group take over.
    fn reason_to_gain(&self, facts: &Facts) -> Option<String> {
        let Estimate { min, max, may_recover, .. } = self.estimate;
        let outranks = |peers: &Peers| {
            peers
                .master_priority
                .is_none_or(|master| i64::from(peers.own_priority) + max >= i64::from(master))
        };
        let old = self
            .old
            .filter(|_| self.new.preemption != Preemption::Never && self.peers.is_none_or(outranks))?;
        let reason = if may_recover && self.is(State::Fault, facts) {
            "may leave FAULT"
        } else if max > 0 {
            if min > 0 { "gets a higher priority" } else { "may get a higher priority" }
        } else if old.preemption != self.new.preemption {
            "preempts a master with a lower priority"
        } else if self.is_regrouped || self.is_started_again() {
            "holds a new election"
        } else {
            return None;
        };
        Some(format!("{} {reason}", self.name()))
    }
}
