//! Gives the verdict on the VIPs of one virtual router, with the findings that explain it. Every view shows this verdict.

use std::net::IpAddr;

use vrrpd_proto::doctor::quote;
use vrrpd_proto::health::Code;
use vrrpd_proto::vrrp::State;

use super::backups::{BackupClassifier, ClassifiedBackup};
use super::cluster::{Cluster, UnavailableNode};
use super::finding::{Finding, FindingKind};
use super::holder::{Holder, why_not_master};
use super::obstacle::Obstacle;
use super::purpose::Purpose;
use super::readiness::obstacles;
use super::report::InstanceReport;
use super::router::{Member, VirtualRouter};
use super::split_brain;
use super::topology::Topology;
use crate::api::{Verdict, VipStatus, VipVerdict};

/// The verdict on one virtual router, and its findings.
pub(super) struct RouterVerdict {
    pub(super) status: VipStatus,
    pub(super) findings: Vec<Finding>,
    /// The number of nodes that could take over from the master.
    pub(super) standbys: usize,
}

pub(super) fn assess<'a>(
    topology: &'a Topology<'a>,
    router: &'a VirtualRouter<'a>,
    classifier: &mut BackupClassifier<'a>,
) -> RouterVerdict {
    let cluster = topology.cluster();
    let mut builder = VerdictBuilder::new(topology, router);
    if let Some(finding) = split_brain::find(cluster, router) {
        builder.add(VipVerdict::SplitBrain, finding, Some(Code::SplitBrain.remedy().to_owned()));
    }

    let holder = Holder::of(router, cluster);
    let master = if let Holder::Node(master) = holder { Some(master) } else { None };
    let backups = classifier.backups(router, master);
    match holder {
        Holder::Node(master) => {
            builder.check_master(master, &backups);
            builder.check_omissions(master);
            builder.check_standbys(cluster.label(master.node), Some(master), &backups);
        }
        Holder::Address(address) => builder.check_advertiser(address, &backups),
        Holder::None => builder.no_master(),
        Holder::Unknown => builder.unknown(&backups),
    }

    let standbys = backups.iter().filter(|backup| backup.is_standby).count();
    RouterVerdict { status: builder.status, findings: builder.findings, standbys }
}

/// Collects the findings for one virtual router. The first of the most severe ones decides the verdict.
struct VerdictBuilder<'a> {
    topology: &'a Topology<'a>,
    cluster: &'a Cluster<'a>,
    router: &'a VirtualRouter<'a>,
    status: VipStatus,
    findings: Vec<Finding>,
}

impl<'a> VerdictBuilder<'a> {
    fn new(topology: &'a Topology<'a>, router: &'a VirtualRouter<'a>) -> Self {
        let status = VipStatus {
            name: router.name().to_owned(),
            verdict: VipVerdict::Unknown,
            severity: Verdict::Ok,
            holder: None,
            message: String::new(),
            remedy: None,
        };
        Self { topology, cluster: topology.cluster(), router, status, findings: Vec::new() }
    }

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
            self.status.message = format!("{} {predicate}", self.router.name());
        }
    }

    fn check_master(&mut self, master: Member<'_>, backups: &[ClassifiedBackup<'_>]) {
        // A report from before the takeover may list failures that have ended since.
        let is_outdated = !master.is_master() && master.report.known_state().is_some();
        // In INIT and FAULT, a valid report can have free text among its failures.
        let is_invalid = master.report.is(State::Backup) && master.report.has_unknown_entry();
        if is_outdated && !is_invalid {
            return;
        }
        let label = self.cluster.label(master.node);
        if master.is_master() && !master.report.holds_vip {
            let text = format!("is MASTER on {label}, but a VIP or route is missing there");
            let finding = self.finding(FindingKind::NoMaster, [master.node], &text);
            self.add(VipVerdict::NoMaster, finding, Some(repair_advice(master.report, label)));
        }

        // The master may have the VIP under another VRID.
        let own_router = self.topology.router_of(master).unwrap_or(self.router);
        let found = obstacles(self.topology, &[own_router], None, master.node);
        let Some(obstacle) = Purpose::Serving.blocker(&found) else { return };
        let text = match obstacle {
            Obstacle::HealthUnknown(_) => format!("is held by {label}, but {}", obstacle.describe(label)),
            _ => format!("is held by a failing node: {}", obstacle.describe(label)),
        };
        if master.report.service_down {
            let finding = self.finding(FindingKind::ServiceDown, [master.node], &text);
            self.add(
                VipVerdict::MasterFailing,
                finding,
                Some(self.outage_advice(master.report, label, backups)),
            );
        } else {
            self.add(
                VipVerdict::MasterFailing,
                self.finding(FindingKind::MasterFailing, [master.node], &text),
                None,
            );
        }
    }

    /// Returns the advice for a master whose failure has lasted.
    fn outage_advice(
        &self,
        master: &InstanceReport,
        label: &str,
        backups: &[ClassifiedBackup<'_>],
    ) -> String {
        // A standby may notice failed real servers a `delay_loop` later, and with `ha_suspend` not at all.
        if !master.has_local_failure() || master.has_broken_table() {
            return repair_advice(master, label);
        }

        let command = format!("`vrrpd switchover --release {}` on {label}", argument(master));
        if backups.iter().any(ClassifiedBackup::is_healthy) {
            format!("Run {command}, and then repair that node.")
        } else if self.cluster.is_listed() {
            repair_advice(master, label)
        } else {
            format!("If `vrrpd status` shows no problem on the other node, run {command}.")
        }
    }

    /// Reports the VIPs and virtual servers that only backups have. That is no outage if they are being added, backups
    /// first.
    fn check_omissions(&mut self, master: Member<'_>) {
        // Another virtual router may serve them.
        let has_other_master = self.router.with_other_vrid().any(|other| other.is_master());
        if has_other_master {
            return;
        }

        let label = self.cluster.label(master.node);
        for backup in self.router.members().filter(|member| member.node != master.node) {
            let found = obstacles(self.topology, &[self.router], Some(backup.node), master.node);
            if let Some(omission) = found.into_iter().find(Obstacle::is_omission) {
                let text = format!("is only partly served by {label}: {}", omission.describe(label));
                let finding = self.finding(FindingKind::MasterFailing, [master.node], &text);
                return self.add(VipVerdict::MasterFailing, finding, None);
            }
        }
    }

    /// Judges a master that is known only from its adverts, which come from `address`.
    fn check_advertiser(&mut self, address: IpAddr, backups: &[ClassifiedBackup<'_>]) {
        let is_unserved =
            |member: &Member<'_>| member.report.master == Some(address) && member.report.master_lacks_vips;
        let unserved: Vec<Member<'_>> = self.router.members().filter(is_unserved).collect();
        if unserved.is_empty() {
            return self.check_standbys(&address.to_string(), None, backups);
        }

        let nodes = unserved.iter().map(|member| member.node);
        let text = format!("is on no node: {address} is MASTER, but advertises none of its VIPs");
        // A node in maintenance may be the first to have been renumbered.
        if unserved.iter().all(|member| member.report.maintenance) {
            self.add(VipVerdict::MasterFailing, self.finding(FindingKind::MasterFailing, nodes, &text), None);
        } else {
            let remedy = format!(
                "Give all nodes the same `virtual_ipaddress` and reload. If {address} belongs to another cluster, \
                 change the `virtual_router_id` of one cluster instead."
            );
            self.add(VipVerdict::NoMaster, self.finding(FindingKind::NoMaster, nodes, &text), Some(remedy));
        }
    }

    /// `master` is the instance on the node `holder`, if that gives a report.
    fn check_standbys(&mut self, holder: &str, master: Option<Member<'_>>, backups: &[ClassifiedBackup<'_>]) {
        if self.status.verdict != VipVerdict::SplitBrain {
            self.status.holder = Some(holder.to_owned());
        }
        let served =
            format!("is served by {holder}{}", if master.is_none() { " (health unknown)" } else { "" });

        if backups.iter().any(|backup| backup.member.is_master()) {
            self.conclude(VipVerdict::StandbyUnknown, &format!("{served}, which has just taken over"));
        } else if let Some(standbys) = self.describe_standbys(backups) {
            self.conclude(VipVerdict::Served, &(served + &standbys));
            self.add_degraded(backups);
        } else if self.cluster.is_listed() {
            self.no_standby(master, backups);
        } else {
            self.conclude(
                VipVerdict::StandbyUnknown,
                &format!("{served}; the standby is unknown without `nodes`"),
            );
        }
    }

    /// Returns the end of the sentence for a VIP that is served, or `None` if a standby is missing.
    fn describe_standbys(&self, backups: &[ClassifiedBackup<'_>]) -> Option<String> {
        let mut standbys = Vec::new();
        let mut reservations = Vec::new();
        let mut roles = Vec::new();
        for backup in backups {
            if backup.is_standby {
                standbys.push(backup.member);
                reservations.extend(self.describe_obstacle(backup));
            } else if backup.has_other_role() {
                roles.extend(self.describe_obstacle(backup));
            }
        }

        if standbys.is_empty() {
            let is_by_role = !roles.is_empty() && roles.len() == backups.len() && self.cluster.is_complete();
            return if is_by_role { Some(format!("; {}", roles.join("; "))) } else { None };
        }
        let mut text = format!(", with {} as standby", self.cluster.list(&standbys));
        if !reservations.is_empty() {
            text += &format!(", but {}", reservations.join("; "));
        }
        Some(text)
    }

    fn describe_obstacle(&self, backup: &ClassifiedBackup<'_>) -> Option<String> {
        Some(backup.obstacle.as_ref()?.describe(self.cluster.label(backup.member.node)))
    }

    fn no_standby(&mut self, master: Option<Member<'_>>, backups: &[ClassifiedBackup<'_>]) {
        let unavailable = self.unavailable_nodes(backups);
        let mut reasons: Vec<&str> = unavailable.iter().map(|node| node.description.as_str()).collect();
        if reasons.is_empty() {
            reasons.push("no other node has an instance with the same VRID and VIP");
        }

        let is_planned = !unavailable.is_empty() && unavailable.iter().all(|node| node.is_planned);
        let kind = if is_planned { FindingKind::Maintenance } else { FindingKind::NoStandby };
        let nodes = unavailable.iter().map(|unavailable| unavailable.node);
        let mut finding = self.finding(kind, nodes, &format!("has no standby: {}", reasons.join("; ")));
        if let Some(master) = master {
            finding.alerts = !is_planned && finding.instance.is_some() && self.cluster.is_local(master.node);
        }
        self.add(VipVerdict::NoStandby, finding, None);
    }

    fn unavailable_nodes(&self, backups: &[ClassifiedBackup<'_>]) -> Vec<UnavailableNode> {
        let mut unavailable = Vec::new();
        for backup in backups {
            let Some(mut description) = self.describe_obstacle(backup) else { continue };
            let Member { node, report, .. } = backup.member;
            if report.no_master && report.maintenance {
                description += " and receives no adverts from the master, so run `vrrpd doctor` there first";
            }
            let is_planned = report.maintenance || backup.has_other_role();
            unavailable.push(UnavailableNode { node, description, is_planned });
        }
        unavailable.extend(self.cluster.unknown_nodes());
        unavailable
    }

    fn no_master(&mut self) {
        let mut text = format!("is on no node: {}", self.describe_nodes());
        // A firewall may hide the adverts of a node that gives no report.
        let is_certain = self.cluster.is_listed() && self.cluster.is_complete();
        if !is_certain {
            text += "; no adverts arrive from another node";
        }

        let finding =
            self.finding(FindingKind::NoMaster, self.router.members().map(|member| member.node), &text);
        self.add(VipVerdict::NoMaster, finding, Some(self.no_master_advice(is_certain)));
    }

    fn no_master_advice(&self, is_certain: bool) -> String {
        let mut members = self.router.members();
        if let Some(member) =
            members.find(|member| member.report.maintenance && member.report.is(State::Backup))
        {
            return format!(
                "Run `vrrpd maintenance off {}` on {}{}, or repair another node.",
                argument(member.report),
                self.cluster.label(member.node),
                if is_certain { "" } else { " if no other node has the VIP" }
            );
        }

        let advice = if self.router.members().any(|member| waits_for_sync_group(member.report)) {
            "Add the instance on the node that is MASTER of its sync group. If that node already has it, run \
             `vrrpd doctor`."
        } else if self.router.members().all(|member| member.report.fails_only_role_checks()) {
            "Give one node the role, so that its check with `selects_role` passes."
        } else {
            "Repair any one of the nodes, so that it can take the VIP."
        };
        advice.to_owned()
    }

    fn unknown(&mut self, backups: &[ClassifiedBackup<'_>]) {
        self.conclude(VipVerdict::Unknown, &format!("has an unknown master: {}", self.describe_nodes()));
        self.add_degraded(backups);
    }

    fn describe_nodes(&self) -> String {
        let mut clauses = why_not_master(self.topology, self.router, self.router.members());
        clauses.extend(self.cluster.unknown_nodes().into_iter().map(|node| node.description));
        clauses.join("; ")
    }

    /// Adds a finding for each node to which a switchover would be refused.
    fn add_degraded(&mut self, backups: &[ClassifiedBackup<'_>]) {
        for backup in backups.iter().filter(|backup| !backup.has_other_role()) {
            let Some(obstacle) = self.describe_obstacle(backup) else { continue };
            let Member { node, report, .. } = backup.member;
            let kind = if report.maintenance { FindingKind::Maintenance } else { FindingKind::NodeDegraded };
            let text = format!("cannot move to {}: {obstacle}", self.cluster.label(node));
            self.findings.push(self.finding(kind, [node], &text));
        }
    }

    fn finding(&self, kind: FindingKind, nodes: impl IntoIterator<Item = usize>, predicate: &str) -> Finding {
        self.cluster.finding(kind, self.router, nodes, predicate)
    }
}

/// Whether nothing but its sync group keeps a backup from taking over.
fn waits_for_sync_group(backup: &InstanceReport) -> bool {
    backup.no_master && backup.is_electable() && backup.waits_for.is_none() && backup.services.is_empty()
}

fn repair_advice(master: &InstanceReport, label: &str) -> String {
    let restore =
        if master.has_broken_table() { " `vrrpd reload` there undoes changes by `ipvsadm`." } else { "" };
    format!("Repair the failure on {label}.{restore}")
}

/// Returns the argument that selects `instance` in a command.
fn argument(instance: &InstanceReport) -> String {
    quote(&instance.name).as_deref().unwrap_or("--all").to_owned()
}
