//! Gives the verdict on the VIPs of one virtual router, with the findings that explain it. Every view shows this verdict.

use std::net::IpAddr;

use vrrpd_proto::doctor::quote;
use vrrpd_proto::health::Code;
use vrrpd_proto::vrrp::State;

use super::cluster::{Cluster, Member};
use super::finding::{Finding, FindingKind};
use super::holder::Holder;
use super::report::InstanceReport;
use super::router::{Obstacle, VirtualRouter};
use super::view::NodeView;
use crate::api::{Verdict, VipStatus, VipVerdict};

/// What is known about another virtual router with one of the same VIPs, as after a change of the VRID on one node.
#[derive(Clone)]
pub(super) enum SharedVip<'a> {
    HeldBy(Member<'a>),
    SplitBrain(Finding),
}

/// Returns the verdict on each instance of a node without a `nodes` line.
pub(crate) fn local_verdicts(own: &NodeView) -> Vec<VipStatus> {
    let cluster = Cluster::unlisted(own);
    let judge = |instance: &InstanceReport| {
        assess(&cluster, &VirtualRouter { name: &instance.name, instances: vec![Some(instance)] }, None).0
    };
    own.report().into_iter().flat_map(|report| &report.instances).map(judge).collect()
}

/// Returns the verdict on `router`, and its findings.
pub(super) fn assess(
    cluster: &Cluster<'_>,
    router: &VirtualRouter<'_>,
    shared: Option<&SharedVip<'_>>,
) -> (VipStatus, Vec<Finding>) {
    let (name, message) = (router.name.to_owned(), String::new());
    let status = VipStatus {
        name,
        verdict: VipVerdict::Unknown,
        severity: Verdict::Ok,
        holder: None,
        message,
        remedy: None,
    };
    let mut builder = VerdictBuilder { cluster, router, status, findings: Vec::new() };
    let masters: Vec<_> = router.masters().collect();
    let split_brain = match shared {
        Some(SharedVip::SplitBrain(finding)) => Some(finding.clone()),
        _ => cluster.split_brain(router.name, &masters).or_else(|| builder.second_holder()),
    };
    if let Some(finding) = split_brain {
        builder.add(VipVerdict::SplitBrain, finding, Some(Code::SplitBrain.remedy().to_owned()));
    }
    match (Holder::of(router, cluster), shared) {
        (Holder::Node(member), _) | (_, Some(&SharedVip::HeldBy(member))) => {
            builder.check_master(member);
            if shared.is_none() {
                builder.check_vips(member);
            }
            builder.check_standbys(cluster.label(member.0), Some(member));
        }
        (Holder::Address(address), _) => builder.check_advertiser(address),
        (Holder::None, _) => builder.no_master(),
        (Holder::Unknown, _) => builder.unknown(),
    }
    (builder.status, builder.findings)
}

/// Collects the findings for one virtual router. The first of the most severe ones decides the verdict.
struct VerdictBuilder<'a> {
    cluster: &'a Cluster<'a>,
    router: &'a VirtualRouter<'a>,
    status: VipStatus,
    findings: Vec<Finding>,
}

impl<'a> VerdictBuilder<'a> {
    fn add(&mut self, verdict: VipVerdict, finding: Finding, remedy: Option<String>) {
        let severity = finding.kind.severity().into();
        if severity > self.status.severity {
            self.status.verdict = verdict;
            self.status.severity = severity;
            self.status.message.clone_from(&finding.text);
            self.status.remedy = remedy;
        }
        self.findings.push(finding);
    }

    /// Sets a verdict that is no alarm, unless a finding has decided it.
    fn conclude(&mut self, verdict: VipVerdict, predicate: &str) {
        if self.status.severity == Verdict::Ok {
            self.status.verdict = verdict;
            self.status.message = format!("{} {predicate}", self.router.name);
        }
    }

    fn second_holder(&self) -> Option<Finding> {
        let (node, other) =
            self.router.masters().find_map(|(node, one)| Some((node, one.second_holder.as_ref()?)))?;
        // The master's conflict outlasts the split brain by seconds, while this node knows that it has stepped down.
        let has_yielded = |(node, one): Member<'_>| {
            self.cluster.is_local(node)
                && !one.is(State::Master)
                && self.cluster.source((node, one)).to_string() == *other
        };
        if self.router.members().any(has_yielded) {
            return None;
        }
        let text = format!("has a split brain: the VIP is on {} and {other}", self.cluster.label(node));
        Some(self.finding(FindingKind::SplitBrain, [node], &text))
    }

    fn check_master(&mut self, (node, master): Member<'_>) {
        let label = self.cluster.label(node);
        let remedy = || {
            let restore = if master.has_broken_table() {
                " `vrrpd reload` there undoes changes by `ipvsadm`."
            } else {
                ""
            };
            format!("Repair what `vrrpd status` reports on {label}.{restore}")
        };
        if master.is(State::Master) && !master.holds_vip {
            let text = format!("is MASTER on {label}, but a VIP or route is missing there");
            self.add(
                VipVerdict::NoMaster,
                self.finding(FindingKind::NoMaster, [node], &text),
                Some(remedy()),
            );
        }
        // A report from before the takeover may list failures that have ended since.
        if master.is(State::Master) && !master.failing.is_empty() {
            let failures = Obstacle::Failing(master.failing.iter().map(String::as_str).collect());
            let text = format!("is held by a failing node: {}", failures.describe(label));
            let kind =
                if master.service_down { FindingKind::ServiceDown } else { FindingKind::MasterFailing };
            self.add(
                VipVerdict::MasterFailing,
                self.finding(kind, [node], &text),
                master.service_down.then(remedy),
            );
        }
    }

    /// Reports the VIPs and virtual servers that only backups have. That is no outage if they are being added, backups
    /// first.
    fn check_vips(&mut self, master: Member<'_>) {
        let missing = self.router.members().find_map(|other| {
            self.cluster.missing_vips(master, other).or_else(|| self.cluster.missing_servers(master.0, other))
        });
        if let Some(missing) = missing {
            let text = format!("is only partly served by {}: {missing}", self.cluster.label(master.0));
            let finding = self.finding(FindingKind::MasterFailing, [master.0], &text);
            self.add(VipVerdict::MasterFailing, finding, None);
        }
    }

    /// Judges a master that is known only from its adverts, which come from `address`.
    fn check_advertiser(&mut self, address: IpAddr) {
        let router = self.router;
        let unserved: Vec<Member<'_>> = router
            .members()
            .filter(|(_, one)| one.master == Some(address) && one.master_lacks_vips)
            .collect();
        if unserved.is_empty() {
            return self.check_standbys(&address.to_string(), None);
        }
        let nodes = unserved.iter().map(|(node, _)| *node);
        let text = format!("is on no node: {address} is MASTER, but advertises none of its VIPs");
        // A node in maintenance may be the first to have been renumbered.
        if unserved.iter().all(|(_, one)| one.maintenance) {
            self.add(VipVerdict::MasterFailing, self.finding(FindingKind::MasterFailing, nodes, &text), None);
        } else {
            let remedy = format!(
                "Give all nodes the same `virtual_ipaddress` and reload. If {address} belongs to another cluster, \
                 change the `virtual_router_id` of one cluster instead."
            );
            self.add(VipVerdict::NoMaster, self.finding(FindingKind::NoMaster, nodes, &text), Some(remedy));
        }
    }

    /// `master` is the report of the node `holder`, if it gives one.
    fn check_standbys(&mut self, holder: &str, master: Option<Member<'_>>) {
        self.status.holder = (self.status.verdict != VipVerdict::SplitBrain).then(|| holder.to_owned());
        let served =
            format!("is served by {holder}{}", if master.is_none() { " (health unknown)" } else { "" });
        let (node, report) = master.unzip();
        let (mut standbys, mut obstacles) = (Vec::new(), Vec::new());
        for member in self.router.members().filter(|member| Some(member.0) != node) {
            match Obstacle::of(member.1, report) {
                _ if member.1.is(State::Master) => {
                    return self.conclude(
                        VipVerdict::StandbyUnknown,
                        &format!("{served}, which has just taken over"),
                    );
                }
                Some(obstacle) => obstacles.push((member.0, obstacle)),
                None => standbys.push(member),
            }
        }
        // A standby may notice failed real servers a `delay_loop` later, and with `ha_suspend` not at all.
        if let (VipVerdict::MasterFailing, Some(remedy), Some(report)) =
            (self.status.verdict, &mut self.status.remedy, report)
            && report.has_local_failure()
            && standbys.iter().any(|(_, standby)| standby.failing.is_empty())
        {
            remedy.insert_str(
                0,
                &format!("Run `vrrpd switchover --release {}` on {holder}. ", argument(report)),
            );
        }
        if let Some(standbys) = self.cluster.list(standbys.iter()) {
            self.conclude(VipVerdict::Served, &format!("{served}, with {standbys} as standby"));
            self.add_degraded(obstacles);
        } else if self.cluster.is_listed() {
            self.no_standby(&obstacles, node);
        } else {
            self.conclude(
                VipVerdict::StandbyUnknown,
                &format!("{served}; the standby is unknown without `nodes`"),
            );
        }
    }

    fn no_standby(&mut self, obstacles: &[(usize, Obstacle<'_>)], holder: Option<usize>) {
        let known = obstacles.iter().map(|(node, obstacle)| {
            let mut text = obstacle.describe(self.cluster.label(*node));
            if self.router.instances[*node].is_some_and(|one| one.no_master && one.maintenance) {
                text += " and receives no adverts from the master, so run `vrrpd doctor` there first";
            }
            (*node, text, *obstacle == Obstacle::Maintenance)
        });
        let (nodes, mut reasons, planned): (Vec<_>, Vec<_>, Vec<_>) =
            known.chain(self.cluster.unknown()).collect();
        let is_planned = !planned.is_empty() && !planned.contains(&false);
        if reasons.is_empty() {
            reasons.push("no other node has an instance with the same VRID and VIP".to_owned());
        }
        let kind = if is_planned { FindingKind::Maintenance } else { FindingKind::NoStandby };
        let finding = self.finding(kind, nodes, &format!("has no standby: {}", reasons.join("; ")));
        let alerts = !is_planned
            && finding.instance.is_some()
            && holder.is_some_and(|node| self.cluster.is_local(node));
        self.add(VipVerdict::NoStandby, Finding { alerts, ..finding }, None);
    }

    fn no_master(&mut self) {
        let mut text = format!("is on no node: {}", self.describe_nodes());
        // A firewall may hide the adverts of a node that gives no report.
        let is_certain = self.cluster.is_listed() && self.cluster.is_complete();
        if !is_certain {
            text += "; no adverts arrive from another node";
        }
        let in_maintenance = self.router.members().find(|(_, one)| one.maintenance && one.is(State::Backup));
        // Nothing but its sync group keeps such a backup from taking over.
        let waits_for_group = self.router.members().any(|(_, one)| {
            one.no_master && one.is_electable() && one.waits_for.is_none() && one.services.is_empty()
        });
        let remedy = match in_maintenance {
            Some((node, instance)) => format!(
                "Run `vrrpd maintenance off {}` on {}{}, or repair another node.",
                argument(instance),
                self.cluster.label(node),
                if is_certain { "" } else { " if no other node has the VIP" }
            ),
            None if waits_for_group => {
                "Add the instance on the node that is MASTER of its sync group. If that node already has it, run \
                 `vrrpd doctor`."
                    .to_owned()
            }
            None => "Repair what `vrrpd status` reports on any of the nodes.".to_owned(),
        };
        let finding = self.finding(FindingKind::NoMaster, self.router.members().map(|(node, _)| node), &text);
        self.add(VipVerdict::NoMaster, finding, Some(remedy));
    }

    fn unknown(&mut self) {
        self.conclude(VipVerdict::Unknown, &format!("has an unknown master: {}", self.describe_nodes()));
        self.add_degraded(
            self.router.members().filter_map(|(node, one)| Some((node, Obstacle::of(one, None)?))).collect(),
        );
    }

    fn describe_nodes(&self) -> String {
        let unknown = self.cluster.unknown().map(|(_, text, _)| text);
        Vec::from_iter([self.cluster.why_no_master(self.router.members())].into_iter().chain(unknown))
            .join("; ")
    }

    /// Adds a finding for each node that could not take over, although another node can or may.
    fn add_degraded(&mut self, obstacles: Vec<(usize, Obstacle<'a>)>) {
        for (node, obstacle) in obstacles {
            let kind = if obstacle == Obstacle::Maintenance {
                FindingKind::Maintenance
            } else {
                FindingKind::NodeDegraded
            };
            let label = self.cluster.label(node);
            self.findings.push(self.finding(
                kind,
                [node],
                &format!("cannot move to {label}: {}", obstacle.describe(label)),
            ));
        }
    }

    /// Creates a finding that raises no alert. Its sentence is the virtual router's name followed by `predicate`.
    fn finding(&self, kind: FindingKind, nodes: impl IntoIterator<Item = usize>, predicate: &str) -> Finding {
        Finding {
            kind,
            subject: self.router.name.to_owned(),
            instance: self.cluster.local_name(self.router.members()),
            peer: self.cluster.peer(nodes),
            alerts: false,
            text: format!("{} {predicate}", self.router.name),
        }
    }
}

/// Returns the argument that selects `instance` in a command.
fn argument(instance: &InstanceReport) -> String {
    quote(&instance.name).as_deref().unwrap_or("--all").to_owned()
}
