//! Decides what each node must report, from the client's requests, the kernels' addresses and what the test has done
//! to the hosts. It uses nothing that vrrpd reports.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use serde_json::Value;

use super::layout::{Choice, Layout};
use super::observer::Vip;
use super::site::Condition;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Severity {
    Ok,
    Warning,
    Critical,
}

/// How a report is wrong, the most serious first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Mistake {
    FalseOk,
    Understated,
    FalseAlarm,
    /// The severity is right but the verdict is not, or there is no report.
    WrongVerdict,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outage {
    NoMaster,
    SplitBrain,
    MasterFailing,
}

impl Outage {
    pub(super) fn of(vip: &Vip) -> Option<Self> {
        match vip.holders.len() {
            0 => Some(Self::NoMaster),
            1 => (!vip.is_answered).then_some(Self::MasterFailing),
            _ => Some(Self::SplitBrain),
        }
    }

    fn verdict(self) -> (&'static str, Severity) {
        let name = match self {
            Self::NoMaster => "no_master",
            Self::SplitBrain => "split_brain",
            Self::MasterFailing => "master_failing",
        };
        (name, Severity::Critical)
    }
}

pub(super) struct Oracle<'a> {
    layout: &'a Layout,
    conditions: &'a BTreeMap<usize, Condition>,
    vips: &'a [Vip],
}

impl<'a> Oracle<'a> {
    pub(super) fn new(
        layout: &'a Layout,
        conditions: &'a BTreeMap<usize, Condition>,
        vips: &'a [Vip],
    ) -> Self {
        Self { layout, conditions, vips }
    }

    pub(super) fn is_healthy(&self) -> bool {
        self.conditions.values().all(|one| one.is_healthy())
            && self.vips.iter().all(|vip| Outage::of(vip).is_none())
    }

    /// Returns the most serious mistake in the nodes' reports, and what was expected. Without `has_verdicts`, only
    /// `health.verdict` is compared.
    pub(super) fn judge(
        &self,
        reports: &BTreeMap<usize, Value>,
        has_verdicts: bool,
    ) -> Option<(Mistake, String)> {
        let mut mistakes = Vec::new();
        for node in self.running() {
            let report = reports.get(&node).unwrap_or(&Value::Null);
            let health = self.health(node);
            let mistake = compare(&report["health"]["verdict"], &health);
            mistakes.extend(mistake.map(|one| (one, format!("the health of lb{node} must be {health:?}"))));
            for (index, vip) in self.vips.iter().enumerate().filter(|_| has_verdicts) {
                let (reported, allowed) = (&report["vips"][index], self.verdicts(node, vip));
                let mistake = match allowed.iter().find(|(name, _)| reported["verdict"] == *name) {
                    Some((_, severity)) => compare(&reported["severity"], &(*severity..=*severity)),
                    None => {
                        compare(&reported["severity"], &severities(&allowed)).or(Some(Mistake::WrongVerdict))
                    }
                };
                mistakes.extend(
                    mistake.map(|one| (one, format!("VIP {index} on lb{node} must be in {allowed:?}"))),
                );
            }
        }
        mistakes.into_iter().min()
    }

    /// Returns how many VIPs have `outage`, or `None` if that cannot be known from the metrics of all vrrpd nodes.
    pub(super) fn count_for_monitoring(&self, outage: Outage) -> Option<usize> {
        let is_connected = |node| !self.conditions[&node].is_unplugged;
        let has_left_on_purpose = |node| self.conditions[&node].is_in_maintenance;
        let scrapes_all = self.layout.has(Choice::OnlyVrrpd);
        if !(scrapes_all
            || self.running().any(is_connected)
            || self.layout.vrrpd_nodes().all(has_left_on_purpose))
        {
            return None;
        }
        let is_visible = |vip: &Vip| {
            vip.holders
                .iter()
                .all(|node| self.layout.runs_vrrpd(*node) && !self.conditions[node].hides_service)
                || self.running().any(|node| self.can_observe(node, vip, outage))
        };
        let affected = || self.vips.iter().filter(|vip| Outage::of(vip) == Some(outage));
        affected().all(is_visible).then(|| affected().count())
    }

    fn running(&self) -> impl Iterator<Item = usize> {
        self.layout.vrrpd_nodes().filter(|node| !self.conditions[node].is_off)
    }

    /// Whether `node` has access to the state of `other`.
    fn knows(&self, node: usize, other: usize) -> bool {
        node == other || self.layout.has(Choice::Polled) && self.layout.runs_vrrpd(other)
    }

    fn can_observe(&self, node: usize, vip: &Vip, outage: Outage) -> bool {
        let known_holders = vip.holders.iter().filter(|holder| self.knows(node, **holder)).count();
        match outage {
            Outage::NoMaster => {
                !self.conditions[&node].is_unplugged
                    || self.layout.nodes().all(|other| self.knows(node, other))
            }
            Outage::MasterFailing => {
                let is_hidden = vip.holders.iter().any(|holder| self.conditions[holder].hides_service);
                known_holders == 1 && !is_hidden || self.knows_client_probe(node, vip)
            }
            Outage::SplitBrain => {
                let share_a_link = vip.holders.iter().all(|holder| !self.conditions[holder].is_isolated);
                known_holders > 1 || share_a_link && vip.holders.contains(&node)
            }
        }
    }

    /// Whether `node` has access to a node that runs a client probe for `vip`.
    fn knows_client_probe(&self, node: usize, vip: &Vip) -> bool {
        let probes = |other: usize| {
            let condition = self.conditions[&other];
            !vip.holders.contains(&other) && !condition.is_unplugged && !condition.is_isolated
        };
        self.layout.has(Choice::Probed)
            && self.running().any(|other| probes(other) && self.knows(node, other))
    }

    /// Returns the verdicts that `node` may give: the true one, and those that fit all that it can observe.
    fn verdicts(&self, node: usize, vip: &Vip) -> Vec<(&'static str, Severity)> {
        let outage = Outage::of(vip);
        let mut allowed = Vec::from_iter(outage.map(Outage::verdict));
        if outage.is_some_and(|outage| self.can_observe(node, vip, outage)) {
            return allowed;
        }
        if self.conditions[&node].is_unplugged && !vip.holders.iter().any(|holder| self.knows(node, *holder))
        {
            allowed.push(("unknown", Severity::Ok));
        }
        if vip.holders.is_empty() {
            return allowed;
        }
        let is_standby = |other: &usize| self.conditions[other].is_healthy() && !vip.holders.contains(other);
        let standbys: Vec<_> = self.layout.nodes().filter(is_standby).collect();
        if !standbys.is_empty() {
            allowed.push(("served", Severity::Ok));
        }
        if !standbys.iter().any(|other| self.knows(node, *other)) {
            // A `nodes` line declares which nodes count as a standby.
            if standbys.is_empty() || self.layout.has(Choice::Polled) {
                allowed.push(("no_standby", Severity::Warning));
            }
            if !self.layout.nodes().all(|other| self.knows(node, other)) {
                allowed.push(("standby_unknown", Severity::Ok));
            }
        }
        allowed
    }

    /// Returns the range for the node's own verdict, which is also the result of `status --check`.
    fn health(&self, node: usize) -> RangeInclusive<Severity> {
        let own = self.conditions[&node];
        let is_in_fault = own.is_unplugged || own.lacks_service && self.layout.has(Choice::Unweighted);
        let outages = || self.vips.iter().filter_map(|vip| Some((vip, Outage::of(vip)?)));
        if is_in_fault && !own.is_in_maintenance
            || outages().any(|(vip, outage)| self.can_observe(node, vip, outage))
        {
            return Severity::Critical..=Severity::Critical;
        }
        let lowest =
            if own.lacks_service || own.is_in_maintenance { Severity::Warning } else { Severity::Ok };
        match outages().next() {
            Some(_) => lowest..=Severity::Critical,
            None if self.is_healthy() => Severity::Ok..=Severity::Ok,
            None => lowest..=Severity::Warning,
        }
    }
}

fn severities(verdicts: &[(&str, Severity)]) -> RangeInclusive<Severity> {
    let all = || verdicts.iter().map(|(_, severity)| *severity);
    all().min().unwrap()..=all().max().unwrap()
}

fn compare(reported: &Value, expected: &RangeInclusive<Severity>) -> Option<Mistake> {
    let reported = match reported.as_str() {
        Some("ok") => Severity::Ok,
        Some("warning") => Severity::Warning,
        Some("critical") => Severity::Critical,
        _ => return Some(Mistake::WrongVerdict),
    };
    match reported {
        _ if expected.contains(&reported) => None,
        _ if reported > *expected.end() => Some(Mistake::FalseAlarm),
        Severity::Ok => Some(Mistake::FalseOk),
        _ => Some(Mistake::Understated),
    }
}
