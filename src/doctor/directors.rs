//! Finds direct-routing load balancers that are also each other's real servers.
//!
//! The backup balances the connections that the master forwards to it. Those that it sends back loop between the two.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use vrrpd_model::config::Model;
use vrrpd_model::config::virtual_server::{Forwarding, Service, VirtualServer};
use vrrpd_proto::track::Interfaces;

use super::code::Code;
use super::observation::Observation;
use super::plan::Destination;
use super::report::{Finding, InstanceReport};
use super::shell::{SAVE_SYSCTL, Shell};
use super::target::Target;
use super::traffic::Traffic;

/// With these schedulers, both nodes choose the same real server for a connection.
const DETERMINISTIC_SCHEDULERS: [&str; 4] = ["sh", "mh", "dh", "fo"];
const BACKUP_ONLY: &str = "net.ipv4.vs.backup_only=1";

/// A virtual server of which this node is also a real server.
struct Candidate {
    service: SocketAddr,
    second_hops: Vec<IpAddr>,
}

/// The virtual servers whose connections may loop, by address.
pub(super) struct LoopCandidates(BTreeMap<IpAddr, Vec<Candidate>>);

impl LoopCandidates {
    pub(super) fn new(model: &Model, interfaces: &Interfaces) -> Self {
        let mut by_address = BTreeMap::<_, Vec<_>>::new();
        for server in &model.virtual_servers {
            // The rule that sets a firewall mark can exempt the other load balancer.
            let Service::Address { address, port } = server.service else { continue };
            let second_hops = second_hops(server, interfaces);
            if !second_hops.is_empty() {
                let service = SocketAddr::new(address, port);
                by_address.entry(address).or_default().push(Candidate { service, second_hops });
            }
        }
        Self(by_address)
    }

    fn on(&self, vip: IpAddr) -> &[Candidate] {
        self.0.get(&vip).map(Vec::as_slice).unwrap_or_default()
    }
}

/// The inputs for the finding about the virtual servers on one instance's VIPs.
pub(super) struct Directors<'a> {
    pub(super) model: &'a Model,
    pub(super) candidates: &'a LoopCandidates,
    pub(super) target: &'a Target<'a>,
    pub(super) traffic: &'a Traffic<'a>,
    pub(super) observation: &'a Observation,
    pub(super) interfaces: &'a Interfaces,
    pub(super) shell: Shell<'a>,
}

impl Directors<'_> {
    /// Adds a finding if connections loop, or a note if that depends on what this node cannot observe.
    pub(super) fn add_to(&self, report: &mut InstanceReport) {
        let global = &self.model.global;
        // The kernel applies `backup_only` only while a backup sync daemon runs.
        let is_prevented =
            self.observation.ipvs_backup_only == Some(true) && global.balancing.sync_daemon.is_some();
        if is_prevented || global.place.net_namespace_ipvs.is_some() {
            return;
        }

        let peers = self.peers();
        let mut suspect = None;
        let vips = self.target.settings.all_addresses();
        for candidate in vips.flat_map(|vip| self.candidates.on(vip.prefix.address())) {
            let service = candidate.service;
            for &real in &candidate.second_hops {
                let is_peer = peers.contains(&real);
                if is_peer && self.is_on_loopback(service.ip()) {
                    report.findings.push(self.finding(service, real));
                    return;
                }
                if is_peer || peers.is_empty() {
                    suspect.get_or_insert(service);
                }
            }
        }

        if let Some(service) = suspect {
            report.notes.push(format!(
                "this node is a real server of its own virtual server {service}; if the other load balancer is too, \
                 some connections can hang unless you {}",
                self.remedy()
            ));
        }
    }

    /// Returns the known addresses of the cluster's nodes. A multicast master without `nodes` knows none.
    fn peers(&self) -> Vec<IpAddr> {
        let mut peers: Vec<IpAddr> = self.model.global.nodes.iter().map(SocketAddr::ip).collect();
        peers.extend(self.traffic.peers.iter().map(|(key, _)| key.source));
        if let Destination::Peers(unicast) = &self.target.endpoint.destination {
            peers.extend(unicast);
        }
        peers
    }

    /// Whether this node also has the VIP as a backup. A site without that may redirect packets before IPVS sees them.
    fn is_on_loopback(&self, vip: IpAddr) -> bool {
        let Some(loopback) = self.interfaces.all().into_iter().find(|link| link.loopback) else {
            return false;
        };
        self.interfaces.prefix_len(loopback.index, vip).is_some()
    }

    fn finding(&self, service: SocketAddr, peer: IpAddr) -> Finding {
        let message = format!(
            "this node and {peer} are both load balancers and real servers of {service}, so some connections loop \
             between them and hang"
        );
        let mut finding = Finding::new(Code::DirectorLoop, message);
        finding.notes.push(self.remedy());
        if self.observation.ipvs_backup_only == Some(false) {
            finding.notes.push(SAVE_SYSCTL.to_owned());
            finding.commands.extend(self.shell.sysctl(&[BACKUP_ONLY.to_owned()]));
        }
        finding
    }

    fn remedy(&self) -> String {
        let sync_daemon = self.model.global.balancing.sync_daemon.as_ref();
        if sync_daemon.is_some_and(|daemon| daemon.instance.is_some()) {
            return format!("set the sysctl {BACKUP_ONLY} on both nodes");
        }
        let settings = self.target.settings;
        let interface = settings.interface.as_ref().map_or("INTERFACE", |name| name.as_str());
        format!(
            "set `lvs_sync_daemon {interface} inst {}` in `global_defs` and the sysctl {BACKUP_ONLY} on both nodes",
            settings.name
        )
    }
}

/// Returns the real servers to which this node may pass on a connection that it has received as a real server.
fn second_hops(server: &VirtualServer, interfaces: &Interfaces) -> Vec<IpAddr> {
    if server.scheduler.as_deref().is_some_and(|name| DETERMINISTIC_SCHEDULERS.contains(&name)) {
        return Vec::new();
    }

    let mut is_real_server = false;
    let mut others = Vec::new();
    for real in &server.real_servers {
        let is_direct = real.forwarding.or(server.forwarding) == Some(Forwarding::Direct);
        if !is_direct || real.weight.unwrap_or(server.weight) == 0 {
            continue;
        }
        if interfaces.holding(real.address).is_some() {
            is_real_server = true;
        } else {
            others.push(real.address);
        }
    }
    if is_real_server { others } else { Vec::new() }
}
