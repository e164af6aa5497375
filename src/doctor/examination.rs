//! One run of `vrrpd doctor`: derives the plan from the configuration, and the report from the observation.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::Duration;

use vrrpd_model::config::{Model, OwnInterface, OwnKind, Transport, VrrpInstance};
use vrrpd_model::units::{Family, IfIndex, IfName};
use vrrpd_proto::health;
use vrrpd_proto::packet::format_addresses;
use vrrpd_proto::track::Interfaces;

use super::addresses::{Addresses, VipContext};
use super::arp_flux::ArpFlux;
use super::code::Code;
use super::delivery::Delivery;
use super::directors::{Directors, LoopCandidates};
use super::local_vips::LocalVips;
use super::observation::{Check, Observation, Skipped};
use super::peers::Peers;
use super::plan::{BalancerPlan, Destination, Endpoint, Plan};
use super::probed_vips::ProbedVips;
use super::reply_routes::ReplyRoutes;
use super::report::{Finding, InstanceReport, Report, ServerFinding, Unchecked};
use super::routers::{self, Members};
use super::services::Services;
use super::shell::Shell;
use super::subnet_routes::SubnetRoutes;
use super::subnets::Subnets;
use super::target::{self, Target, Unusable};
use super::traffic::Traffic;
use super::{
    conntrack, direct_routing, forwarding, mismatch, nat_replies, ports, resets, udp_flows, vip_prefixes,
    virtual_servers,
};

/// The limits on the default duration of a run.
const MIN_DURATION: Duration = Duration::from_secs(3);
const MAX_DURATION: Duration = Duration::from_secs(10);
/// The default multicast groups of VRRP (RFC 9568 §5.1.1.2, §5.1.2.2).
const GROUPS: [IpAddr; 2] =
    [IpAddr::V4(Ipv4Addr::new(224, 0, 0, 18)), IpAddr::V6(Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 0x12))];
/// The note for a unicast node that holds the VIP while no advert is seen.
const SILENT_HOLDER: &str = "this node holds the VIP, but no advert was seen, not even its own; unless all peers are \
                             switched off, check that the daemon runs and that ARP or neighbor discovery resolves them";

/// A configuration, resolved against the interfaces of this host.
pub struct Examination<'a> {
    model: &'a Model,
    interfaces: &'a Interfaces,
    /// One entry for each instance of the model.
    targets: Vec<Result<Target<'a>, Unusable>>,
    /// The interface whose routers are listed although no instance uses it.
    listed: Option<Result<IfIndex, Unusable>>,
}

/// What the diagnoses of all instances share.
struct Evidence<'a> {
    observation: &'a Observation,
    members: Members,
    vips: VipContext,
    services: Services<'a>,
    subnets: Subnets,
    loop_candidates: LoopCandidates,
    shell: Shell<'a>,
}

impl<'a> Examination<'a> {
    /// Prepares to examine `model`. If it has no instances, the routers on `interface` are listed instead.
    pub fn new(model: &'a Model, interfaces: &'a Interfaces, interface: Option<&IfName>) -> Self {
        let targets = model.instances.iter().map(|settings| Target::resolve(settings, interfaces)).collect();
        let listed = interface.filter(|_| model.instances.is_empty());
        let listed = listed.map(|name| target::usable(name, interfaces).map(|link| link.index));
        Self { model, interfaces, targets, listed }
    }

    pub fn plan(&self) -> Plan {
        if let Some(Ok(index)) = self.listed {
            let endpoint = |group| Endpoint {
                interface: Some(index),
                upper: None,
                family: Family::of(group),
                uses_ah: false,
                source: None,
                destination: Destination::Group(group),
            };
            return Plan { endpoints: GROUPS.map(endpoint).into(), listens_only: true, ..Plan::default() };
        }
        let targets = self.targets.iter().flatten();
        let endpoints: BTreeSet<_> = targets.clone().map(|target| target.endpoint.clone()).collect();
        let vips: BTreeSet<_> = targets.clone().flat_map(|target| target.vips.iter().copied()).collect();
        let subnets = Subnets::new(self.model, self.interfaces);
        let mut routes = BTreeSet::new();
        for target in targets {
            routes.extend(SubnetRoutes { target, subnets: &subnets, interfaces: self.interfaces }.queries());
            routes.extend(ReplyRoutes { target, subnets: &subnets, interfaces: self.interfaces }.queries());
            routes.extend(LocalVips { target, interfaces: self.interfaces }.queries());
            routes.extend(self.probed_vips(target, &subnets).queries());
        }

        Plan {
            endpoints: Vec::from_iter(endpoints),
            vips: Vec::from_iter(vips),
            routes: Vec::from_iter(routes),
            balancer: BalancerPlan {
                reads_counters: self.model.virtual_servers.iter().any(nat_replies::needs_counters),
                reads_connections: self.model.virtual_servers.iter().any(virtual_servers::may_have_mark),
                direct_servers: direct_routing::servers_to_look_up(self.model),
            },
            reset_tests: resets::endpoints(self.model, self.targets.iter().flatten()),
            listens_only: false,
        }
    }

    /// Returns how long to listen unless the operator chooses: three of the longest advert intervals, within limits.
    pub fn default_duration(&self) -> Duration {
        let intervals = self.model.instances.iter().map(|settings| settings.advert_interval.duration());
        (intervals.max().unwrap_or_default() * 3).clamp(MIN_DURATION, MAX_DURATION)
    }

    /// Excludes the instances whose interface or VMAC is not the same in `interfaces`, which are those after the run.
    /// Their adverts may have been delivered where the run did not listen.
    pub fn exclude_changed(&mut self, interfaces: &Interfaces) {
        let links = |endpoint: &Endpoint| (endpoint.interface, endpoint.upper);
        for entry in &mut self.targets {
            if let Ok(old) = entry
                && !target::endpoint(old.settings, interfaces)
                    .is_ok_and(|new| links(&new) == links(&old.endpoint))
            {
                *entry = Err(Unusable::Changed);
            }
        }
    }

    /// Interprets the result of [`Self::plan`]. `forwarding_shell` is for the network namespace of IPVS.
    pub fn diagnose(
        &self,
        observation: &Observation,
        shell: Shell<'_>,
        forwarding_shell: Shell<'_>,
    ) -> Report {
        let mut report = Report { unchecked: self.skipped_checks(observation), ..Report::default() };
        let mut examined = Vec::new();
        for entry in &self.targets {
            examined.push(match entry {
                Ok(target) => Ok((target, Traffic::of(target, self.interfaces, observation))),
                Err(reason) => Err(reason),
            });
        }

        let masters = examined.iter().flatten().filter(|(_, traffic)| traffic.may_be_master());
        let owned = masters.flat_map(|(target, _)| target.vips.iter().map(|vip| vip.address)).collect();
        let evidence = Evidence {
            observation,
            members: Members::of(examined.iter().flatten().map(|(_, traffic)| traffic)),
            vips: VipContext::new(self.interfaces, observation, owned),
            services: Services::new(self.model, observation),
            subnets: Subnets::new(self.model, self.interfaces),
            loop_candidates: LoopCandidates::new(self.model, self.interfaces),
            shell,
        };

        let full_table = conntrack::finding(observation.conntrack, shell);
        for (settings, entry) in self.model.instances.iter().zip(&examined) {
            let view = observation.daemon.get(&settings.name);
            let mut instance = match entry {
                Ok((target, traffic)) => {
                    self.diagnose_instance(target, traffic, &evidence, &mut report.unchecked)
                }
                Err(reason) => {
                    let repeats_cause = **reason != Unusable::Changed
                        && view.is_some_and(|view| view.has_problem(health::Code::InterfaceDown));
                    let skipped = unchecked(format!("instance {}", settings.name), reason);
                    report.unchecked.push(Unchecked { repeats_cause, ..skipped });
                    empty_report(settings)
                }
            };
            if self.model.instances_with_rejected_vips.contains(&settings.name) {
                let finding = Finding::new(Code::NoVip, "every line that lists a VIP is invalid".to_owned());
                instance.findings.push(Finding { notes: vec![Code::NoVip.remedy().to_owned()], ..finding });
            }
            if let Some(finding) = &full_table {
                conntrack::add_to(&mut instance, finding.clone());
            }
            if let Some(view) = view {
                view.add_to(&mut instance);
            }
            report.instances.push(instance);
        }

        if self.model.instances.is_empty()
            && let Some(server) = self.model.virtual_servers.first()
            && let Some(finding) = full_table
        {
            report.servers.push(ServerFinding { service: server.service.clone(), finding });
        }
        self.diagnose_forwarding(observation, forwarding_shell, &mut report);
        report.servers.extend(nat_replies::findings(self.model, &observation.balancer));
        report.servers.extend(direct_routing::findings(self.model, &observation.balancer));
        report.servers.extend(udp_flows::finding(self.model, &observation.balancer, forwarding_shell));
        (report.routers, report.omitted_routers) = evidence.members.others(observation, self.interfaces);
        report.carp_hosts = routers::carp_hosts(observation, self.interfaces);
        report
    }

    fn diagnose_instance(
        &self,
        target: &Target<'_>,
        traffic: &Traffic<'_>,
        evidence: &Evidence<'_>,
        skipped: &mut Vec<Unchecked>,
    ) -> InstanceReport {
        let (&Evidence { observation, shell, .. }, interfaces) = (evidence, self.interfaces);
        // Every other test would fail on a port too, and blame the firewall or another host.
        if let Some(finding) = ports::finding(target, observation, interfaces) {
            skipped.push(unchecked(format!("instance {}", target.settings.name), "its interface is a port"));
            return InstanceReport {
                master: traffic.master(),
                findings: vec![finding],
                ..empty_report(target.settings)
            };
        }

        let (name, skipped_before) = (&target.settings.name, skipped.len());
        let failed: Vec<Check> =
            observation.skipped.iter().filter(|one| concerns(one, target)).map(|one| one.check).collect();
        let is_captured = !failed.contains(&Check::Capture) && !has_lost_adverts(observation);
        let delivery = Delivery {
            target,
            traffic,
            observation,
            interfaces,
            own_table: &self.model.global.firewall.name,
            shell,
        };
        let peers = &Peers::new(target, interfaces, observation);
        let addresses =
            Addresses { target, traffic, peers, observation, interfaces, context: &evidence.vips, shell };
        let holds_vip = addresses.holds_vip();
        let mut findings = if is_captured { delivery.incoming() } else { Vec::new() };
        findings.extend(delivery.outgoing(holds_vip));
        let unlisted_masters = peers.findings(traffic.peers.iter().map(|(key, _)| *key));
        let lacks_master = !unlisted_masters.is_empty();
        findings.extend(unlisted_masters);

        // The margin allows for a master whose advert is late.
        let needed = target.settings.advert_interval.duration() * 3 / 2;
        let is_conclusive = is_captured && (observation.duration >= needed || !traffic.peers.is_empty());
        if is_captured && holds_vip && observation.duration >= needed {
            findings.extend(delivery.lost_on_output());
        }
        // A healthy unicast master cannot send adverts to a node that has lost its address.
        let is_unreachable = !target.is_multicast()
            && !holds_vip
            && target.endpoint.source.is_none_or(|source| interfaces.holding(source).is_none());
        let (mut about_vips, is_withheld) = addresses.findings(is_conclusive && !is_unreachable);
        if !lacks_master && let Some(finding) = about_vips.first_mut() {
            delivery.add_outgoing_hint(finding);
        }
        findings.extend(about_vips);
        findings.extend(LocalVips { target, interfaces }.findings(observation, shell));
        findings.extend(evidence.members.collisions(traffic));
        findings.extend(routers::carp_collision(target, observation));

        if is_withheld && is_captured {
            let reason = if is_unreachable {
                "this node lacks the address at which it receives unicast adverts; restore that address"
                    .to_owned()
            } else {
                format!("the run was too short for its advert interval; use --for {}s", needed.as_secs() + 1)
            };
            skipped.push(unchecked(format!("whether instance {name} has a master"), reason));
        }
        if let Some((_, reason)) = target.unusable_vips.first() {
            let vips = format_addresses(target.unusable_vips.iter().map(|(address, _)| *address));
            skipped.push(unchecked(format!("{vips} of instance {name}"), reason));
        }
        // This is no finding or skipped check, because a healthy master whose peers are switched off looks the same.
        let is_silent = is_captured && holds_vip && !target.is_multicast() && traffic.master().is_none();
        let mut notes = Vec::from_iter(is_silent.then(|| SILENT_HOLDER.to_owned()));
        if !lacks_master {
            notes.extend(peers.unreachable_notes());
        }
        notes.extend(target.missing_upper().map(untested_upper));
        notes.extend(delivery.translation_note());
        notes.extend(addresses.networkd_notes());
        let is_checked = is_captured && failed.is_empty() && skipped.len() == skipped_before && !is_silent;
        let mut report = InstanceReport {
            is_checked,
            master: traffic.master(),
            peer_priority: traffic.peer_priority(),
            findings,
            notes,
            ..empty_report(target.settings)
        };
        if holds_vip {
            mismatch::explain(target, traffic, observation, &mut report);
        } else if report.master.is_none() {
            report.causes.extend(mismatch::find(target, traffic, observation));
        }
        self.diagnose_access(target, evidence, holds_vip, &mut report);
        let candidates = &evidence.loop_candidates;
        Directors { model: self.model, candidates, target, traffic, observation, interfaces, shell }
            .add_to(&mut report);
        report
    }

    /// Adds what keeps clients from reaching the VIPs although the election works.
    fn diagnose_access(
        &self,
        target: &Target<'_>,
        evidence: &Evidence<'_>,
        holds_vip: bool,
        report: &mut InstanceReport,
    ) {
        let Evidence { observation, services, subnets, shell, .. } = evidence;
        services.add_blocked(target, subnets, &mut report.findings, &mut report.notes);
        report.findings.extend(resets::finding(target, observation, services, *shell));
        if let Some(firewalld) = &observation.firewalld {
            report.findings.extend(firewalld.findings(target, self.interfaces, *shell));
            report.notes.extend(firewalld.note(target));
        }
        // The route of a stray VIP disappears with that address.
        if !report.has_finding(Code::StrayAddress) {
            report
                .findings
                .extend(SubnetRoutes { target, subnets, interfaces: self.interfaces }.findings(observation));
        }
        report
            .findings
            .extend(ReplyRoutes { target, subnets, interfaces: self.interfaces }.finding(observation));
        self.probed_vips(target, subnets).add_to(report, observation);
        vip_prefixes::add_findings(target, subnets, report);
        let own_table = &self.model.global.firewall.name;
        ArpFlux { target, observation, interfaces: self.interfaces, own_table, shell: *shell }.add_to(report);
        // On a backup, the service may bind to the VIP after a failover.
        report.notes.extend(services.unreachable_note(target, subnets).filter(|_| holds_vip));
        if !report.has_finding(Code::VipOffLink) {
            report.notes.extend(subnets.note(target));
        }
    }

    fn probed_vips<'s>(&'s self, target: &'s Target<'s>, subnets: &'s Subnets) -> ProbedVips<'s> {
        ProbedVips { model: self.model, target, subnets, interfaces: self.interfaces }
    }

    fn diagnose_forwarding(&self, observation: &Observation, shell: Shell<'_>, report: &mut Report) {
        for family in [Family::V4, Family::V6] {
            let servers = forwarding::nat_servers(&self.model.virtual_servers, family, self.interfaces);
            match observation.forwarding.get(&family) {
                Some(false) => report.servers.extend(forwarding::finding(&servers, family, shell)),
                None if !servers.is_empty() => {
                    let skipped = observation.skipped.iter().find(|one| one.check == Check::Forwarding);
                    let reason = skipped.map_or("the sysctl cannot be read", |one| &one.reason);
                    report.unchecked.push(unchecked(format!("{family} forwarding"), reason));
                }
                Some(true) | None => {}
            }
        }
    }

    fn skipped_checks(&self, observation: &Observation) -> Vec<Unchecked> {
        let mut list = Vec::new();
        if let Some(Err(reason)) = &self.listed {
            list.push(unchecked("adverts on the link".to_owned(), reason));
        }
        for Skipped { check, interface, reason } in &observation.skipped {
            let Some(subject) = subject_of(*check) else { continue };
            let link = interface.and_then(|index| self.interfaces.by_index(index));
            let place = link.map(|link| format!(" on {}", link.name)).unwrap_or_default();
            let entry = unchecked(format!("{subject}{place}"), reason);
            if !list.contains(&entry) {
                list.push(entry);
            }
        }
        if has_lost_adverts(observation) {
            list.push(unchecked("some adverts".to_owned(), "more arrived than could be recorded"));
        }
        list
    }
}

/// Names a check for the operator. Returns `None` for those that are mentioned only where a finding needs them.
fn subject_of(check: Check) -> Option<&'static str> {
    match check {
        Check::Capture => Some("the adverts that arrive"),
        Check::TestPacket => Some("whether the firewall passes adverts"),
        Check::AddressProbe => Some("whether other hosts answer for the VIPs"),
        Check::ReversePath => Some("rp_filter"),
        Check::Routes => Some("the routes to neighbors and real servers"),
        Check::Counters => Some("whether the real servers reply"),
        Check::Firewall | Check::Forwarding => None,
    }
}

fn concerns(skipped: &Skipped, target: &Target<'_>) -> bool {
    let Endpoint { interface, upper, .. } = target.endpoint;
    let is_used = |index| match skipped.check {
        Check::AddressProbe => target.vips.iter().any(|vip| vip.interface == index),
        _ => interface.is_none_or(|own| own == index) || upper == Some(index),
    };
    let is_about_instances = subject_of(skipped.check).is_some() && skipped.check != Check::Counters;
    is_about_instances && skipped.interface.is_none_or(is_used)
}

fn untested_upper(own: &OwnInterface) -> String {
    let kind = if matches!(own.kind, OwnKind::Vmac(_)) { "VMAC" } else { "ipvlan" };
    format!(
        "{kind} {} does not exist or is down, so only {} was tested; run `vrrpd doctor` again while the daemon runs",
        own.name, own.parent
    )
}

fn has_lost_adverts(observation: &Observation) -> bool {
    [&observation.arrived, &observation.sent, &observation.delivered].iter().any(|log| log.is_incomplete())
}

fn unchecked(what: String, reason: impl ToString) -> Unchecked {
    Unchecked { what, reason: reason.to_string(), repeats_cause: false }
}

fn empty_report(settings: &VrrpInstance) -> InstanceReport {
    InstanceReport {
        name: settings.name.clone(),
        interface: settings.interface.clone(),
        vrid: settings.vrid,
        family: settings.family,
        is_multicast: matches!(settings.transport, Transport::Multicast { .. }),
        is_checked: false,
        master: None,
        peer_priority: None,
        availability: None,
        holder: None,
        causes: Vec::new(),
        findings: Vec::new(),
        notes: Vec::new(),
    }
}
