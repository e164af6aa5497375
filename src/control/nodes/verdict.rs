//! Gives the verdict on the VIPs of one virtual router, with the findings that explain it. Every view shows this verdict.

use std::net::IpAddr;

use vrrpd_model::text::{name_argument, quote};
use vrrpd_proto::health::{Code, Failure, Severity};
use vrrpd_proto::track::FailureKind;
use vrrpd_proto::vrrp::{NodeAlert, State};

use super::backups::{BackupClassifier, ClassifiedBackup};
use super::cluster::{Cluster, UnavailableNode};
use super::holder::{Holder, why_not_master, why_still_master};
use super::observers::{FailingObserver, Observers, last_outage, probe_remedy};
use super::obstacle::Obstacle;
use super::purpose::Purpose;
use super::readiness::obstacles;
use super::report::{InstanceReport, ServiceReport, SilentLink};
use super::router::{Member, VirtualRouter};
use super::split_brain;
use super::topology::Topology;
use super::unresolved_outage::UnresolvedOutage;
use crate::api::{
    ClusterFinding, FindingKind, ReportedServiceState, Verdict, Verification, VipStatus, VipVerdict,
};

const ADD_TO_GROUP_MASTER: &str = "Add the instance on the node that is MASTER of its sync group. If that node already has it, run `vrrpd doctor`.";

/// The verdict on one virtual router, and its findings.
pub(super) struct RouterVerdict {
    pub(super) status: VipStatus,
    pub(super) findings: Vec<ClusterFinding>,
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
    builder.check_split_brain();

    let holder = Holder::of(router, cluster);
    let master = if let Holder::Node(master) = holder { Some(master) } else { None };
    let backups = classifier.backups(router, master);
    match holder {
        Holder::Node(master) => {
            builder.check_master(master, &backups);
            builder.check_client_probes(cluster.label(master.node), Some(master), &backups);
            builder.check_omissions(master);
            builder.check_standbys(cluster.label(master.node), Some(master), &backups);
        }
        Holder::Address(address) => builder.check_advertiser(address, &backups),
        Holder::None => {
            builder.no_master();
            builder.check_unresolved_outage(None, None);
        }
        Holder::Unknown => {
            builder.check_unresolved_outage(None, None);
            builder.unknown(&backups);
        }
    }

    builder.check_compatibility();

    let standbys = backups.iter().filter(|backup| backup.is_standby).count();
    RouterVerdict { status: builder.status, findings: builder.findings, standbys }
}

/// Collects the findings for one virtual router. The first of the most severe ones decides the verdict.
struct VerdictBuilder<'a> {
    topology: &'a Topology<'a>,
    cluster: &'a Cluster<'a>,
    router: &'a VirtualRouter<'a>,
    status: VipStatus,
    findings: Vec<ClusterFinding>,
}

impl<'a> VerdictBuilder<'a> {
    fn new(topology: &'a Topology<'a>, router: &'a VirtualRouter<'a>) -> Self {
        let is_remote = |member: &Member<'_>| !topology.cluster().is_local(member.node);
        let status = VipStatus {
            name: router.name().to_owned(),
            verdict: VipVerdict::Unknown,
            severity: Verdict::Ok,
            holder: None,
            message: String::new(),
            remedy: None,
            verification: Verification::Unverified,
            observer: None,
            last_outage: last_outage(topology.cluster(), router).map(Box::new),
            is_unanswered: false,
            is_peer_flapping: router.members().filter(is_remote).any(|member| member.report.flapping),
            problems: Vec::new(),
        };
        Self { topology, cluster: topology.cluster(), router, status, findings: Vec::new() }
    }

    /// Adds a finding, which makes `verdict` the verdict unless an earlier finding is as severe.
    fn add(&mut self, verdict: VipVerdict, finding: ClusterFinding) {
        let severity = finding.severity.into();
        let decides = severity > self.status.severity;
        if decides {
            self.status.verdict = verdict;
            self.status.severity = severity;
            self.status.message.clone_from(&finding.message);
            self.status.remedy.clone_from(&finding.remedy);
        }

        // A failing client probe is always listed, because it is the only evidence of what clients see.
        if finding.is_outage() && (decides || finding.kind == FindingKind::ClientProbeFailed) {
            self.status.problems.push(finding.clone());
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

    /// Runs before the other checks, so that a split brain always decides the verdict.
    fn check_split_brain(&mut self) {
        if let Some(finding) = split_brain::find(self.cluster, self.router) {
            self.add(VipVerdict::SplitBrain, finding);
            self.status.remedy = Some(Code::SplitBrain.remedy().to_owned());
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
            self.add(VipVerdict::NoMaster, finding.with_remedy(repair_advice(master.report, label)));
        }

        // The master may have the VIP under another VRID.
        let own_router = self.topology.router_of(master).unwrap_or(self.router);
        let found = obstacles(self.topology, &[own_router], None, master.node);
        let Some(obstacle) = Purpose::Serving.blocker(&found) else { return };
        let mut text = match obstacle {
            Obstacle::HealthUnknown(_) => format!("is held by {label}, but {}", obstacle.describe(label)),
            _ => format!("is held by a failing node: {}", obstacle.describe(label)),
        };

        let mut remedy = None;
        let has_failed_stop = |service: &&ServiceReport| service.state == ReportedServiceState::StopFailed;
        if let Some(ServiceReport { name, .. }) = master.report.services.iter().find(has_failed_stop) {
            text += &format!("; no other node can take over, because service {name} failed to stop");
            remedy = Some(format!(
                "On {label}, stop the service by hand, and then run `vrrpd service {} cleanup`.",
                name_argument(name)
            ));
        } else if master.report.service_down {
            let healthy: Vec<_> =
                backups.iter().filter(|one| one.is_healthy()).map(|one| one.member).collect();
            if has_lowered_priority(master.report)
                && let Some(reason) = why_still_master(self.cluster, master, &healthy)
            {
                text += &format!("; {reason}");
            }
            remedy = Some(self.outage_advice(master.report, label, backups));
        }

        // Until the failure has lasted, a failover may still follow.
        let severity = if master.report.service_down { Severity::Critical } else { Severity::Warning };
        let finding = self.finding(FindingKind::MasterFailing, [master.node], &text);
        self.add(VipVerdict::MasterFailing, ClusterFinding { severity, remedy, ..finding });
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

    /// Judges the node `holder` by the client probes of the other nodes. `master` is its instance, if it gives a report.
    fn check_client_probes(
        &mut self,
        holder: &str,
        master: Option<Member<'_>>,
        backups: &[ClassifiedBackup<'_>],
    ) {
        let observers = Observers::of(self.cluster, self.router, master);
        self.status.verification = observers.verification();
        if let Some(passing) = observers.passing() {
            let label = self.cluster.label(passing.node);
            self.status.observer = Some(label.to_owned());
            for &failing in observers.failing() {
                self.add_failing_observer(failing, label);
            }
        } else if let Some(&failing) = observers.failing().first() {
            // A response that the probe rejects has reached it, so the path is not at fault.
            let has_response = matches!(failing.kind, FailureKind::Response | FailureKind::Slow);
            if !has_response && master.is_some_and(|master| master.report.serves_other_hosts()) {
                self.status.verification = Verification::Unverified;
                return self.add_isolated_observer(holder, failing);
            }
            self.status.is_unanswered = observers.failing().iter().any(|one| one.kind != FailureKind::Local);
            self.add_probe_outage(holder, master, failing, backups);
        } else {
            self.check_unresolved_outage(Some(holder), master);
        }
    }

    fn add_probe_outage(
        &mut self,
        holder: &str,
        master: Option<Member<'_>>,
        FailingObserver { member, error, kind }: FailingObserver<'_>,
        backups: &[ClassifiedBackup<'_>],
    ) {
        let label = self.cluster.label(member.node);
        self.status.observer = Some(label.to_owned());
        let mut text = format!("is held by {holder}, but the client probe from {label} fails: {error}");
        let mut remedy = probe_remedy(kind, holder, label);

        // A wrong or late response usually comes from backends that all nodes share.
        let may_move = matches!(
            kind,
            FailureKind::Refused | FailureKind::Silent | FailureKind::SilentDns | FailureKind::Unknown
        );
        let is_better =
            |backup: &ClassifiedBackup<'_>| backup.is_healthy() && !backup.member.report.fails_own_test();
        if master.is_some() && self.router.members().all(|one| one.report.fails_own_test()) {
            text += "; all nodes fail the same request at their own addresses";
            remedy = "Check what the nodes share, such as the backends. A move of the VIP would not help."
                .to_owned();
        } else if may_move && backups.iter().any(is_better) {
            let name = argument(master.unwrap_or(member).report);
            remedy += &format!(" To move the VIP meanwhile, run `vrrpd switchover {name}` on {holder}.");
        }

        let finding = self.finding(FindingKind::ClientProbeFailed, [member.node], &text);
        self.add(VipVerdict::MasterFailing, finding.with_remedy(remedy));
    }

    /// Reports a client probe that fails although `holder` passes its own test and answers other hosts.
    fn add_isolated_observer(
        &mut self,
        holder: &str,
        FailingObserver { member, error, .. }: FailingObserver<'_>,
    ) {
        let label = self.cluster.label(member.node);
        let text = format!("answers other hosts on {holder}, but not the client probe from {label}: {error}");
        let remedy = format!(
            "Check the firewall and the routes of {label}, which may not serve clients after a failover either, and the \
             firewall rules for its address on {holder}."
        );
        let finding = self.warning(FindingKind::ClientProbeFailed, [member.node], &text).with_remedy(remedy);
        self.status.problems.push(finding.clone());
        self.findings.push(finding);
    }

    /// Keeps reporting a failed client probe during and after a move, until a probe succeeds.
    fn check_unresolved_outage(&mut self, holder: Option<&str>, master: Option<Member<'_>>) {
        let Some(outage) = UnresolvedOutage::find(self.cluster, self.router, master) else { return };
        let label = self.cluster.label(outage.observer.node);
        self.status.verification = Verification::Failed;
        self.status.is_unanswered = true;
        self.status.observer = Some(label.to_owned());

        let held = holder.map(|holder| format!("is held by {holder}, but ")).unwrap_or_default();
        let text =
            format!("{held}has not answered since the client probe from {label} failed: {}", outage.error);
        let finding = self.finding(FindingKind::ClientProbeFailed, [outage.observer.node], &text);
        let remedy = "This ends with the first client probe that succeeds. If it lasts, check the service and the \
                      firewall on the master.";
        self.add(VipVerdict::MasterFailing, finding.with_remedy(remedy));
    }

    /// Reports a client probe that fails although that of the node `passing` succeeds.
    fn add_failing_observer(
        &mut self,
        FailingObserver { member, error, .. }: FailingObserver<'_>,
        passing: &str,
    ) {
        let label = self.cluster.label(member.node);
        let text = format!("answers the client probe from {passing}, but not that from {label}: {error}");
        let finding = self.warning(FindingKind::ClientProbeFailed, [member.node], &text);
        if self.cluster.is_local(member.node) {
            let remedy =
                "Check this node's route to the VIP, and the firewall rules that apply to its address.";
            self.status.problems.push(finding.clone().with_remedy(remedy));
        }
        self.findings.push(finding);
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
                let text = format!("is only partly held by {label}: {}", omission.describe(label));
                let finding = self.warning(FindingKind::MasterFailing, [master.node], &text);
                return self.add(VipVerdict::MasterFailing, finding);
            }
        }
    }

    /// Reports a difference that predicts a split brain, without the delay of the alert `config_drift`.
    fn check_compatibility(&mut self) {
        // The safe order of such an edit puts one of the nodes into maintenance.
        let is_in_maintenance = |node: usize| {
            let mut instances = self.router.candidates().chain(self.router.with_other_vrid());
            instances.any(|member| member.node == node && member.report.maintenance)
        };
        let mut incompatibilities = self.router.incompatibilities().iter();
        let Some(found) = incompatibilities.find(|found| !found.nodes.into_iter().any(is_in_maintenance))
        else {
            return;
        };

        let (subject, message) = (self.router.name().to_owned(), found.description.clone());
        self.status.problems.push(ClusterFinding::new(FindingKind::ConfigDrift, subject, message));
    }

    /// Judges a master that is known only from its adverts, which come from `address`.
    fn check_advertiser(&mut self, address: IpAddr, backups: &[ClassifiedBackup<'_>]) {
        let is_unserved =
            |member: &Member<'_>| member.report.master == Some(address) && member.report.master_lacks_vips;
        let unserved: Vec<Member<'_>> = self.router.members().filter(is_unserved).collect();
        if unserved.is_empty() {
            let holder = address.to_string();
            self.check_client_probes(&holder, None, backups);
            self.check_polls(address);
            return self.check_standbys(&holder, None, backups);
        }

        let nodes = unserved.iter().map(|member| member.node);
        let text = format!("is on no node: {address} is MASTER, but advertises none of its VIPs");
        // A node in maintenance may be the first to have been renumbered.
        if unserved.iter().all(|member| member.report.maintenance) {
            self.add(VipVerdict::MasterFailing, self.warning(FindingKind::MasterFailing, nodes, &text));
        } else {
            let remedy = format!(
                "Give all nodes the same `virtual_ipaddress` and reload. If {address} belongs to another cluster, \
                 change the `virtual_router_id` of one cluster instead."
            );
            let finding = self.finding(FindingKind::NoMaster, nodes, &text);
            self.add(VipVerdict::NoMaster, finding.with_remedy(remedy));
        }
    }

    /// Reports a master at `address` that has stopped answering polls, as behind a new firewall.
    fn check_polls(&mut self, address: IpAddr) {
        let Some(UnavailableNode { node, description, .. }) = self.cluster.silent_advertiser(address) else {
            return;
        };
        let text = format!(
            "is held by {address}, which still advertises but no longer answers polls: {description}"
        );
        let mut finding = self.finding(FindingKind::MasterUnreachable, [node], &text);
        finding.alert = finding.instance.is_some().then_some(NodeAlert::MasterUnreachable);
        self.findings.push(finding);
    }

    /// `master` is the instance on the node `holder`, if that gives a report.
    fn check_standbys(&mut self, holder: &str, master: Option<Member<'_>>, backups: &[ClassifiedBackup<'_>]) {
        if self.status.verdict != VipVerdict::SplitBrain {
            self.status.holder = Some(holder.to_owned());
        }
        let mut held = format!("is {}", self.status.holder_phrase(holder));
        if master.is_none() && self.status.verification != Verification::Verified {
            held += " (health unknown)";
        }

        if backups.iter().any(|backup| backup.member.is_master()) {
            self.conclude(VipVerdict::StandbyUnknown, &format!("{held}, which has just taken over"));
        } else if let Some(standbys) = self.describe_standbys(backups) {
            self.conclude(VipVerdict::Served, &(held + &standbys));
            self.add_degraded(backups);
        } else if self.cluster.is_listed() {
            self.no_standby(master, backups);
        } else {
            self.conclude(
                VipVerdict::StandbyUnknown,
                &format!("{held}; the standby is unknown without `nodes`"),
            );
        }
    }

    /// Returns the end of the sentence for a VIP that has a master, or `None` if a standby is missing.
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
        finding.remedy = self.cluster.unknown_node_remedy();

        let is_local_master = master.is_some_and(|master| self.cluster.is_local(master.node));
        if !is_planned && is_local_master && finding.instance.is_some() {
            finding.alert = Some(NodeAlert::NoStandby);
        }
        self.add(VipVerdict::NoStandby, finding);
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
        // A firewall may hide the adverts of a node that gives no report.
        let is_certain = self.cluster.is_listed() && self.cluster.is_complete();
        for member in self.router.members() {
            if !is_certain && let Some(link) = &member.report.silent_link {
                return self.adverts_missing(member, link);
            }
        }
        if self
            .router
            .members()
            .all(|member| member.report.silent_link.as_ref().is_some_and(|link| link.is_new))
        {
            return self.not_held_yet();
        }

        let mut text = format!("is on no node: {}", self.describe_nodes());
        if !is_certain {
            text += "; no adverts arrive from another node";
        }

        let finding =
            self.finding(FindingKind::NoMaster, self.router.members().map(|member| member.node), &text);
        self.add(VipVerdict::NoMaster, finding.with_remedy(self.no_master_advice(is_certain)));
    }

    /// Concludes for a sync group member that hears the master only through the other members. A group moves as a whole,
    /// so that master probably has these VIPs too.
    fn adverts_missing(&mut self, member: Member<'_>, link: &SilentLink) {
        let on_link = link.interface.as_ref().map(|name| format!(" on {name}")).unwrap_or_default();
        let text = format!(
            "has an unknown master: {} is MASTER of its sync group, but {} does not hear it{on_link}",
            link.group_master,
            self.cluster.label(member.node)
        );
        let finding = self.finding(FindingKind::AdvertsMissing, [member.node], &text);
        if self.cluster.is_local(member.node) {
            self.status.problems.push(finding.clone());
        }
        self.add(VipVerdict::Unknown, finding.with_remedy(Code::AdvertsMissing.remedy()));
    }

    /// Concludes for a new sync group member that only backups have so far. No client can depend on its VIPs yet.
    fn not_held_yet(&mut self) {
        let text = "is on no node yet, because the MASTER of its sync group does not have the instance";
        let nodes = self.router.members().map(|member| member.node);
        let finding = self.warning(FindingKind::NoMaster, nodes, text).with_remedy(ADD_TO_GROUP_MASTER);
        self.status.problems.push(finding.clone());

        // As for a new VIP that only backups have, the verdict `no_master` would trigger alert rules.
        self.add(VipVerdict::MasterFailing, ClusterFinding { kind: FindingKind::MasterFailing, ..finding });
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
            ADD_TO_GROUP_MASTER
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

    fn finding(
        &self,
        kind: FindingKind,
        nodes: impl IntoIterator<Item = usize>,
        predicate: &str,
    ) -> ClusterFinding {
        self.cluster.finding(kind, self.router, nodes, predicate)
    }

    /// Creates a finding of a kind that usually means an outage, for a case in which none is known.
    fn warning(
        &self,
        kind: FindingKind,
        nodes: impl IntoIterator<Item = usize>,
        predicate: &str,
    ) -> ClusterFinding {
        self.finding(kind, nodes, predicate).with_severity(Severity::Warning)
    }
}

/// Whether nothing but its sync group keeps a backup from taking over.
fn waits_for_sync_group(backup: &InstanceReport) -> bool {
    backup.no_master && backup.is_electable() && backup.waits_for.is_none() && backup.services.is_empty()
}

/// Whether a master has a failure that can only have lowered its priority, because it would otherwise be in FAULT.
fn has_lowered_priority(master: &InstanceReport) -> bool {
    master
        .unexpected_failures()
        .any(|failure| matches!(failure, Failure::Check(_) | Failure::TrackedProcess(_)))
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
