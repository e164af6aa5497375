//! The root of a validated configuration, and its static addresses, routes and rules.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::virtual_server::{BalancedTraffic, VirtualService};
use super::{
    AllowedLints, AnnounceLimits, BfdInstance, ClientProbe, GlobalDefs, Linkbeat, OmittedScript,
    OwnInterface, RoleChecks, Route, Rule, SyncGroup, Test, TrackFile, TrackProcess, UnmonitoredUnit,
    UpDownDelay, VirtualAddress, VirtualServer, VirtualServerGroup, VrrpInstance, VrrpScript, VrrpTakeover,
};
use crate::units::IfName;

/// A validated configuration.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Model {
    /// `global_defs`, merged over all its blocks.
    pub global: GlobalDefs,
    /// `vrrp_script` blocks, in file order. Names may repeat, and a reference resolves to the first script of
    /// that name.
    pub scripts: Vec<VrrpScript>,
    /// The track scripts that an error has disabled for all or some of their instances, sorted by name. Names are unique.
    pub omitted_scripts: Vec<OmittedScript>,
    /// The names of the track scripts that count from their first run, but have shell syntax or are skipped by some
    /// versions of keepalived.
    pub formerly_ignored_checks: BTreeSet<String>,
    /// The names of the `vrrp_script` blocks that have a `probe` but no `script`, which keepalived drops. It is empty
    /// if the configuration is not meant for keepalived. This is not a field of [`VrrpScript`], so that adding or
    /// removing the unused `script` does not restart the check.
    pub checks_without_script: BTreeSet<String>,
    /// The blocks with `selects_role`. They are listed here, so that adding the keyword does not restart a check.
    pub role_checks: RoleChecks,
    /// `track_file` blocks, in file order; names are unique.
    pub track_files: Vec<TrackFile>,
    /// `vrrp_track_process` blocks, in file order; names are unique.
    pub track_processes: Vec<TrackProcess>,
    /// `interface_up_down_delays`: the debounce times for link state changes, one entry per interface. They are capped
    /// so that they stay below the master down interval of the interface's instances.
    pub link_delays: Vec<UpDownDelay>,
    /// Interfaces whose link state is polled every second: `linkbeat_interfaces`, and those of instances with
    /// `linkbeat_use_polling`. Names are unique.
    pub linkbeats: Vec<(IfName, Linkbeat)>,
    /// Rate limits for address announcements: `vrrp_garp_interval`, `vrrp_gna_interval` and `garp_group`.
    pub announce_limits: AnnounceLimits,
    /// `vrrp_instance` blocks, in file order. Names are unique. The running instances share these values.
    pub instances: Vec<Arc<VrrpInstance>>,
    /// The `client_probe` lines of the instances that have any, in file order. They are listed here, so that an edit
    /// does not reconfigure the instance.
    pub client_probes: Vec<ClientProbe>,
    /// The names of the instances that list VIPs but have none, because all those lines were rejected.
    pub instances_with_rejected_vips: BTreeSet<String>,
    /// `vrrp_sync_group` blocks that have members, in file order.
    pub sync_groups: Vec<SyncGroup>,
    /// `vrrp_takeover` blocks with their services, in file order; names are unique.
    pub takeovers: Vec<VrrpTakeover>,
    /// The `systemd:` services whose failure their unit would not show, by service name.
    pub unmonitored_units: BTreeMap<String, UnmonitoredUnit>,
    /// The static addresses, routes and rules (`static_ipaddress`, `static_routes`, `static_rules`).
    pub statics: Statics,
    /// `bfd_instance` blocks, in file order; names are unique.
    pub bfd_instances: Vec<BfdInstance>,
    /// The interface or VRF of each BFD session with `neighbor_ip ADDRESS%INTERFACE`, by session name. It is
    /// not a field of [`BfdInstance`], because the BFD session store depends on that type's serialized
    /// layout.
    pub bfd_interfaces: BTreeMap<String, IfName>,
    /// `virtual_server_group` blocks, in file order.
    pub virtual_server_groups: Vec<VirtualServerGroup>,
    /// `virtual_server` blocks, in file order.
    pub virtual_servers: Vec<VirtualServer>,
    /// The names of the top-level blocks that have a `# vrrpd: allow` comment, by lint code. Only the daemon and
    /// `vrrpd check --cluster` fill this in.
    pub allowed_lints: AllowedLints,
}

impl Model {
    /// Returns the names of the instances for which a notify script, a FIFO or a service acts when they become MASTER.
    pub fn instances_that_act_on_master(&self) -> HashSet<&String> {
        let has_fifo = self.global.fifos.iter().any(|fifo| !fifo.virtual_servers_only);
        let mut names = HashSet::new();
        for instance in self.instances.iter().filter(|instance| has_fifo || instance.notify.runs_on_master())
        {
            names.insert(&instance.name);
        }
        for takeover in self.takeovers.iter().filter(|takeover| takeover.services().next().is_some()) {
            names.extend(&takeover.members);
        }
        // The script of one member may start the service behind the VIP of another.
        for group in &self.sync_groups {
            if group.notify.runs_on_master() || group.members.iter().any(|member| names.contains(member)) {
                names.extend(&group.members);
            }
        }
        names
    }

    /// Returns the VIPs whose connections the nodes fetch from each other.
    pub fn vips_with_listed_connections(&self) -> Vec<IpAddr> {
        if !self.global.control || self.global.nodes.is_empty() {
            return Vec::new();
        }
        let instances = self.instances.iter().filter(|instance| instance.reset_connections);
        let vips = instances.flat_map(|instance| instance.all_addresses()).map(|vip| vip.prefix.address());
        vips.filter(|vip| !crate::units::is_link_local(*vip)).collect()
    }

    /// Whether the daemon listens at its own entries of `nodes`, and only for the listed nodes.
    pub fn listens_only_for_nodes(&self) -> bool {
        self.global.control && self.global.metrics.addresses.is_empty() && !self.global.nodes.is_empty()
    }

    /// Returns the `metrics` addresses that belong to a single node, in ascending order. There are none if a listener
    /// has the unspecified address. Loopback addresses, VIPs and static addresses are omitted.
    pub fn metrics_node_addresses(&self) -> Vec<IpAddr> {
        let mut addresses: Vec<IpAddr> = self.global.metrics.addresses.iter().map(SocketAddr::ip).collect();
        if !self.global.control || addresses.iter().any(IpAddr::is_unspecified) {
            return Vec::new();
        }

        addresses.retain(|address| !address.is_loopback() && !self.adds_address(*address));
        addresses.sort_unstable();
        addresses.dedup();
        addresses
    }

    /// Whether `address` is a VIP or a static address.
    fn adds_address(&self, address: IpAddr) -> bool {
        let vips = self.instances.iter().flat_map(|instance| instance.all_addresses());
        vips.chain(&self.statics.addresses).any(|added| added.prefix.address() == address)
    }

    /// Returns the packets that the virtual servers receive. `others` are virtual servers that this model does not list.
    pub fn balanced_traffic(&self, others: &[VirtualService]) -> BalancedTraffic {
        let listed = self.virtual_servers.iter().map(VirtualService::of);
        BalancedTraffic::new(listed.chain(others.iter().cloned()), &self.virtual_server_groups)
    }

    /// Whether the verdicts on the VIPs are evaluated periodically, so that they can raise alerts. That keeps the control
    /// process running, and therefore needs one of vrrpd's own keywords.
    pub fn monitors_verdicts(&self) -> bool {
        !self.global.nodes.is_empty()
            || !self.client_probes.is_empty()
            || self.instances.iter().any(|instance| instance.notify.alert.is_some())
    }

    /// Whether the control process must run even while it has no client.
    pub fn always_needs_control_process(&self) -> bool {
        self.global.always_answers() || self.monitors_verdicts()
    }

    /// Clears [`VrrpScript::unproven`] for the scripts in `proven`, which have succeeded before, so that
    /// their failures take effect immediately.
    pub fn trust(&mut self, proven: &[Test]) {
        // There may be thousands of scripts, so avoid a quadratic search.
        let proven: HashSet<&Test> = proven.iter().collect();
        let known = self.scripts.iter_mut().filter(|script| proven.contains(&script.test));
        known.for_each(|script| script.unproven = false);
    }

    /// Returns the VMAC and ipvlan interfaces of all instances, in file order and without duplicates.
    pub fn own_interfaces(&self) -> Vec<OwnInterface> {
        let mut names = HashSet::new();
        let all = self.instances.iter().flat_map(|instance| instance.own_interfaces());
        all.filter(|own| names.insert(own.name.clone())).cloned().collect()
    }

    /// Returns the interfaces of the instances that have `promote_secondaries`.
    pub fn promoted(&self) -> impl Iterator<Item = &IfName> {
        let promoted = self.instances.iter().filter(|instance| instance.promote_secondaries);
        promoted.filter_map(|instance| instance.interface.as_ref())
    }

    /// Returns the up and down delays of all interfaces. A VMAC or ipvlan without its own entry inherits its
    /// parent's delays.
    pub fn all_link_delays(&self) -> Vec<UpDownDelay> {
        let named = |name: &IfName| self.link_delays.iter().find(|delay| delay.name == *name);
        let all = self.instances.iter().flat_map(|instance| instance.own_interfaces());
        let of_own = all.filter(|own| named(&own.name).is_none()).filter_map(|own| {
            named(&own.parent).map(|delay| UpDownDelay { name: own.name.clone(), ..delay.clone() })
        });
        self.link_delays.iter().cloned().chain(of_own).collect()
    }
}

/// The addresses, routes and rules that do not depend on a VRRP state, in file order.
///
/// The interface of an entry with a `track_group` is added to the `track_interface` list of that group's
/// members.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Statics {
    /// The entries of `static_ipaddress`. Each has its interface (`dev`) set.
    pub addresses: Vec<VirtualAddress>,
    /// The entries of `static_routes`.
    pub routes: Vec<Route>,
    /// The entries of `static_rules`.
    pub rules: Vec<Rule>,
}
