//! The part of the configuration that any local user may see. It has no passwords, scripts or mail addresses.

use std::borrow::Cow;
use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::cluster::{NodeSettings, ServerSettings};
use vrrpd_model::config::{
    Authentication, ClientProbeTiming, InitialState, MetricNames, Model, OwnInterface, Preemption,
    RoleChecks, TableAtStop, Tracked, VrrpInstance,
};
use vrrpd_model::units::Family;

use super::identity::Identity;
use crate::api::Selector;
use crate::mib::objects::Objects;
use crate::nodes::SwitchoverQuery;
use crate::privacy::{Client, OutputPolicy};
use crate::{as_json, bus_path, mib};

/// The configuration as the unprivileged control process receives it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Description {
    /// The node name: `router_id`, or the host name if that is not set.
    pub node: String,
    /// Which metric names to export by default: vrrpd's own, those of a keepalived exporter, or several sets.
    pub(crate) metric_names: Vec<MetricNames>,
    /// The addresses of the `metrics` listeners.
    pub(crate) listeners: Vec<SocketAddr>,
    /// See [`Model::vips_with_listed_connections`].
    pub(crate) listed_vips: Vec<IpAddr>,
    pub(super) output_policy: OutputPolicy,
    pub(crate) instances: Vec<InstanceDescription>,
    /// The names of the `track_file` and `vrrp_track_process` blocks, in configuration order.
    pub(crate) track_files: Vec<String>,
    pub(crate) track_processes: Vec<String>,
    pub(super) role_checks: RoleChecks,
    /// See [`SwitchoverQuery::advert_timeout`].
    pub(crate) advert_timeout: Duration,
    pub(crate) has_virtual_servers: bool,
    /// Whether real servers are removed one by one at shutdown, which `lvs_flush_on_stop` prevents.
    pub(crate) removes_real_servers_at_stop: bool,
    /// The SNMP tables, or `None` if SNMP is disabled.
    pub(crate) objects: Option<Objects>,
    /// Whether SNMP traps are enabled.
    pub(crate) traps: bool,
    /// Whether KEEPALIVED-MIB's traps for instances and sync groups are enabled.
    pub(crate) instance_traps: bool,
    /// Whether the control process must keep running without clients, as it must for SNMP, D-Bus and alerts.
    pub(crate) is_always_needed: bool,
    /// See [`Model::monitors_verdicts`].
    pub(super) monitors_verdicts: bool,
    /// The D-Bus settings, or `None` if D-Bus is disabled.
    pub(crate) message_bus: Option<BusSettings>,
    /// What other nodes compare with their own settings, including the `nodes` line.
    #[serde(with = "as_json")]
    pub(crate) settings: NodeSettings,
}

/// The name and object paths of the daemon on D-Bus.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct BusSettings {
    /// The well-known D-Bus name that the daemon requests.
    pub(crate) name: String,
    /// The common prefix of the daemon's D-Bus object paths.
    pub(crate) root: String,
    /// The D-Bus object path element for instances without an interface.
    pub(crate) no_interface: String,
}

/// The non-secret settings of one VRRP instance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct InstanceDescription {
    pub(crate) identity: Identity,
    pub(crate) name: String,
    pub(crate) interface: Option<String>,
    pub(crate) vrid: u8,
    pub(crate) family: Family,
    pub(crate) group: Option<String>,
    pub(crate) priority: u8,
    /// Whether adverts use IPsec AH instead of plain VRRP.
    pub(crate) uses_ah: bool,
    pub(crate) preempt: bool,
    /// Whether the instance preempts, and has no `preempt_delay`.
    pub(crate) preempts_at_once: bool,
    /// Whether a notify script, a FIFO or a service acts when the instance becomes MASTER.
    pub(crate) acts_on_master: bool,
    /// Whether a notify script of the instance or its sync group is among them.
    pub(crate) has_master_scripts: bool,
    pub(crate) client_probe: Option<ClientProbeTiming>,
    /// Whether the client probe has `failover`.
    pub(crate) has_failover: bool,
    pub(crate) initial_state: InitialState,
    /// `notify_deleted`: removal by a reload is reported as DELETED instead of FAULT.
    pub(crate) reports_deleted: bool,
    pub(crate) down_timer_adverts: u8,
    /// Each VIP with its prefix length, and its interface.
    pub(crate) addresses: Vec<(String, Option<String>)>,
    /// Number of VIPs that come from `virtual_ipaddress`. They precede those from
    /// `virtual_ipaddress_excluded` in the address list.
    pub(crate) advertised_addresses: usize,
    pub(crate) version: u8,
    /// `garp_master_delay`, in seconds.
    pub(crate) garp_delay: u64,
    /// Name and parent of each macvlan or ipvlan interface that the daemon creates for the instance. An
    /// interface that carries the adverts comes first.
    pub(crate) own_interfaces: Vec<(String, String)>,
    pub(crate) advertises_on_own_interface: bool,
    /// The names of the files, processes and BFD sessions that the instance or its sync group tracks.
    pub(crate) track_files: Vec<String>,
    pub(crate) track_processes: Vec<String>,
    pub(crate) bfd_sessions: Vec<String>,
}

impl Description {
    /// Sets whether the node has virtual servers. The VRRP process's copy of the configuration omits them, so
    /// a description built from that copy needs this correction.
    #[must_use]
    pub fn with_virtual_servers(self, has_virtual_servers: bool) -> Self {
        Self { has_virtual_servers, ..self }
    }

    /// Sets the virtual servers that other nodes compare, for a description built from a configuration that omits them.
    /// Unpacking them takes time, so they are read only if this node has a `nodes` line.
    #[must_use]
    pub fn with_compared_servers(mut self, servers: impl Iterator<Item = ServerSettings>) -> Self {
        self.settings.virtual_servers = (!self.settings.nodes.is_empty()).then(|| servers.collect());
        self
    }

    /// Whether a TCP listener answers `client`. Without `metrics`, only `nodes` has opened it.
    pub(crate) fn admits(&self, client: &Client) -> bool {
        !self.listeners.is_empty() || self.is_node(client)
    }

    /// Whether `client` connects from an address in the `nodes` line.
    pub(crate) fn is_node(&self, client: &Client) -> bool {
        matches!(client, Client::Host(address) if self.output_policy.is_node(*address))
    }

    /// Extracts the non-secret settings from the configuration `model`. `node` is the host name.
    pub fn of(model: &Model, node: &str) -> Self {
        let mut groups = HashMap::new();
        for group in &model.sync_groups {
            for name in &group.members {
                groups.entry(name.as_str()).or_insert(group);
            }
        }
        let acting = model.instances_that_act_on_master();
        let probes: HashMap<_, _> = model.client_probes.iter().map(|one| (&one.instance, one)).collect();
        let identified = model.instances.iter().zip(Identity::of_all(&model.instances));
        let instances = identified.map(|(instance, identity)| {
            let (group, probe) = (groups.get(instance.name.as_str()), probes.get(&instance.name));
            InstanceDescription {
                group: group.map(|group| group.name.clone()),
                acts_on_master: acting.contains(&instance.name),
                has_master_scripts: instance.notify.runs_on_master()
                    || group.is_some_and(|group| group.notify.runs_on_master()),
                client_probe: probe.map(|probe| probe.timing),
                has_failover: probe.is_some_and(|probe| probe.failover),
                ..InstanceDescription::of(instance, identity)
            }
        });
        let node = model.global.router_id.as_deref().unwrap_or(node);
        let bus = &model.global.message_bus;
        let bus_settings = || BusSettings {
            name: bus.service_name.clone(),
            root: bus_path::root(&model.global.place),
            no_interface: bus.no_interface.clone(),
        };
        Self {
            node: node.to_owned(),
            metric_names: model.global.metrics.names.clone(),
            listeners: model.global.metrics.addresses.clone(),
            listed_vips: model.vips_with_listed_connections(),
            output_policy: OutputPolicy::of(&model.global),
            instances: instances.collect(),
            track_files: model.track_files.iter().map(|file| file.name.clone()).collect(),
            track_processes: model.track_processes.iter().map(|process| process.name.clone()).collect(),
            role_checks: model.role_checks.clone(),
            advert_timeout: SwitchoverQuery::advert_timeout(model),
            has_virtual_servers: !model.virtual_servers.is_empty(),
            removes_real_servers_at_stop: model.global.balancing.at_stop == TableAtStop::Emptied,
            objects: mib::objects(model, node),
            traps: model.global.snmp.traps,
            instance_traps: model.global.snmp.traps && model.global.snmp.vrrp,
            is_always_needed: model.always_needs_control_process(),
            monitors_verdicts: model.monitors_verdicts(),
            message_bus: bus.enabled.then(bus_settings),
            settings: NodeSettings::of(model),
        }
    }
}

impl InstanceDescription {
    fn of(instance: &VrrpInstance, identity: Identity) -> Self {
        let address = |address| {
            let device = instance.device_of(address).map(ToString::to_string);
            (address.prefix.to_string(), device)
        };
        let names = |tracked: &[Tracked]| tracked.iter().map(|one| one.name.clone()).collect();
        let own = |own: &OwnInterface| (own.name.to_string(), own.parent.to_string());
        Self {
            identity,
            name: instance.name.clone(),
            interface: instance.interface.as_ref().map(ToString::to_string),
            vrid: instance.vrid.get(),
            family: instance.family,
            group: None,
            priority: instance.priority.get(),
            uses_ah: matches!(instance.authentication, Authentication::Ah(_)),
            preempt: instance.preemption != Preemption::Never,
            preempts_at_once: instance.preemption == Preemption::Immediate,
            acts_on_master: false,
            has_master_scripts: false,
            client_probe: None,
            has_failover: false,
            initial_state: instance.initial_state,
            reports_deleted: instance.notify.reports_deleted,
            down_timer_adverts: instance.down_timer_adverts,
            addresses: instance.all_addresses().map(address).collect(),
            advertised_addresses: instance.addresses.len(),
            version: instance.version().number(),
            garp_delay: instance.announce.delay.as_secs(),
            own_interfaces: instance.own_interfaces().map(own).collect(),
            advertises_on_own_interface: instance.own_interface.is_some(),
            track_files: names(&instance.track_files),
            track_processes: names(&instance.track_processes),
            bfd_sessions: names(&instance.track_bfds),
        }
    }

    pub(super) fn matches(&self, selector: &Selector) -> bool {
        let vips = self.addresses.iter().map(|(vip, _)| vip.as_str());
        selector.matches_instance(&self.name, self.group.as_deref(), vips)
    }

    /// Returns the VIPs without their prefix lengths.
    pub(crate) fn vips(&self) -> impl Iterator<Item = &str> {
        self.addresses.iter().filter_map(|(vip, _)| vip.split('/').next())
    }

    /// Formats an interface name as in `keepalived.data`: `NAME@PARENT` for interfaces that the daemon
    /// creates.
    pub(crate) fn device<'n>(&self, name: &'n str) -> Cow<'n, str> {
        let own = self.own_interfaces.iter().find(|(own, _)| own == name);
        own.map_or(name.into(), |(_, parent)| format!("{name}@{parent}").into())
    }

    /// Returns the interface on which the instance sends adverts.
    pub(crate) fn advert_interface(&self) -> &str {
        let own =
            self.own_interfaces.first().filter(|_| self.advertises_on_own_interface).map(|(name, _)| name);
        own.or(self.interface.as_ref()).map_or("", String::as_str)
    }
}
