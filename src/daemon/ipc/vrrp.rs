//! Messages between the supervisor and the VRRP process.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use rustc_hash::{FxHashMap, FxHashSet};
use serde::{Deserialize, Serialize};
use tracing::warn;
use vrrpd_config::{BaseModel, Fingerprint, Sources};
use vrrpd_control::moves::ServiceWatch;
use vrrpd_control::{Description, Identity, InstanceRecord, InstanceTransition, StatusBatch};
use vrrpd_model::cluster::ServerSettings;
use vrrpd_model::config::virtual_server::{Service, VirtualService};
use vrrpd_model::config::{Fifo, GlobalDefs, InstanceKey, Model, Statics, Test, VirtualServer, VrrpInstance};
use vrrpd_model::units::IfName;
use vrrpd_proto::engine::{
    AdminOverride, InstanceId, InstanceRef, IpvsStatus, OperatorCommand, OperatorReply, Unmanaged,
};
use vrrpd_proto::health::Problem;
use vrrpd_proto::notify::AlertEvent;
use vrrpd_proto::tickle::{ConnectionList, VipClients};
use vrrpd_proto::vrrp::{NodeAlert, Notice, RejectedAdvert, ReplayState, ResumeState};
use vrrpd_sys::checker::CheckNeeds;
use vrrpd_sys::kernel::ChangedSetting;
use vrrpd_sys::notify::FifoFiles;
use vrrpd_sys::script::ScriptPermissions;

use crate::daemon::ipc::config_errors::ConfigErrors;
use crate::daemon::ipc::split_model::{Instances, SplitModel};
use crate::daemon::process::confinement::Confinement;
use crate::daemon::process::packed::Packed;
use crate::daemon::process::privileges::Privileges;
use crate::daemon::process::run_files::RunFile;
use crate::dump::Dump;

/// Maximum number of interface names remembered from [`FromVrrp::Interfaces`]. A container host creates new
/// interfaces without end.
pub(crate) const MAX_SEEN_INTERFACES: usize = 4096;

/// The serialized virtual servers of a configuration, in file order. There may be tens of thousands of real servers, and the
/// checker process deserializes only the virtual servers that changed.
pub(crate) type PackedServers = Vec<PackedServer>;

/// A serialized virtual server.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct PackedServer {
    service: VirtualService,
    pub(crate) server: Packed<VirtualServer>,
    /// Hash of the virtual server's configuration text, with which the next reload can skip the block if it is
    /// unchanged.
    pub(crate) fingerprint: Option<Fingerprint>,
    /// What all its health checks need.
    check_needs: CheckNeeds,
    /// What those of its health checks need that run in the check client.
    client_needs: CheckNeeds,
    /// Whether it has a `MISC_CHECK` or a notify script.
    has_scripts: bool,
}

impl PackedServer {
    pub(crate) fn new(server: &VirtualServer, fingerprint: Option<Fingerprint>) -> Self {
        let checks = server.real_servers.iter().flat_map(|real| real.checkers.iter());
        let needs = checks.map(|check| CheckNeeds::of_checks([check]));
        let client_needs = needs.clone().filter(|needs| needs.reads_replies());
        Self {
            service: VirtualService::of(server),
            server: Packed::of(server),
            fingerprint,
            has_scripts: server.commands().next().is_some(),
            check_needs: needs.fold(CheckNeeds::default(), CheckNeeds::merge),
            client_needs: client_needs.fold(CheckNeeds::default(), CheckNeeds::merge),
        }
    }
}

/// A configuration with its host lookups (users, paths, permissions) resolved.
///
/// `S` is the form of the virtual servers: serialized for the supervisor and the checker process, and only their
/// [`VirtualService`] for the VRRP worker.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct WorkerConfig<S = PackedServer> {
    pub(crate) model: BaseModel,
    pub(crate) virtual_servers: Vec<S>,
    pub(crate) permissions: ScriptPermissions,
    /// Paths of the notify FIFOs that exist and can be written, in configuration order.
    pub(crate) fifos: Vec<String>,
    pub(crate) confinement: Confinement,
}

impl WorkerConfig {
    /// Builds a child process's configuration from `model`, serializing its virtual servers without their text hashes.
    pub(crate) fn from_model(
        model: Model,
        permissions: ScriptPermissions,
        fifos: Vec<String>,
        confinement: Confinement,
    ) -> Self {
        let virtual_servers = model.virtual_servers.iter().map(|one| PackedServer::new(one, None)).collect();
        Self { model: BaseModel::new(model), virtual_servers, permissions, fifos, confinement }
    }

    /// Returns the IPVS service (address and port, or firewall mark) of each virtual server.
    pub(crate) fn services(&self) -> impl Iterator<Item = &Service> {
        self.virtual_servers.iter().map(|one| one.service.service())
    }

    /// Whether a virtual server has a `MISC_CHECK` or a notify script.
    pub(crate) fn has_server_scripts(&self) -> bool {
        self.virtual_servers.iter().any(|one| one.has_scripts)
    }

    /// Returns what the health checks of all real servers need.
    pub(crate) fn check_needs(&self) -> CheckNeeds {
        self.virtual_servers.iter().map(|one| one.check_needs).fold(CheckNeeds::default(), CheckNeeds::merge)
    }

    /// Returns what those health checks of real servers need that run in the check client.
    pub(crate) fn client_needs(&self) -> CheckNeeds {
        self.virtual_servers.iter().map(|one| one.client_needs).fold(CheckNeeds::default(), CheckNeeds::merge)
    }

    /// Describes the configuration for the control process. Only SNMP and `nodes` need the virtual servers to be deserialized.
    pub(crate) fn description(&self, node: &str) -> Description {
        let model = self.model.without_servers();
        if model.global.snmp.checkers {
            return Description::of(&self.clone().into_model(), node);
        }
        let servers =
            ServerSettings::of_each(self.virtual_servers.iter().map(|one| one.server.unpack()), model);
        Description::of(model, node)
            .with_virtual_servers(!self.virtual_servers.is_empty())
            .with_compared_servers(servers)
    }

    /// Deserializes all virtual servers and returns the complete model.
    pub(crate) fn into_model(self) -> Model {
        self.model.with_servers(self.virtual_servers.iter().map(|one| one.server.unpack()).collect())
    }

    /// Returns the virtual servers that differ from those of `before`, each with its index. Returns `None` if
    /// anything else differs, including the list of IPVS services.
    pub(crate) fn changed_servers(&self, before: &Self) -> Option<Vec<(usize, VirtualServer)>> {
        if self.model != before.model || !self.services().eq(before.services()) {
            return None;
        }
        let pairs = self.virtual_servers.iter().zip(&before.virtual_servers).enumerate();
        let changed = pairs.filter(|(_, (new, old))| new.server.bytes() != old.server.bytes());
        let changed = changed.map(|(index, (new, old))| (index, new.server.unpack(), old.server.unpack()));
        changed.map(|(index, new, old)| new.is_same_service(&old).then_some((index, new))).collect()
    }
}

/// Returns the notify FIFO paths in `created` whose settings match `filter`.
pub(crate) fn select_fifos(
    global: &GlobalDefs,
    created: &[String],
    filter: impl Fn(&Fifo) -> bool,
) -> Vec<String> {
    let is_selected = |path: &&String| global.fifos.iter().any(|fifo| fifo.path == **path && filter(fifo));
    created.iter().filter(is_selected).cloned().collect()
}

/// The running configuration as the supervisor keeps it. It stays serialized, because it is needed only to
/// start a worker or to reload.
#[derive(Debug)]
pub(crate) struct StoredConfig {
    pub(crate) global: GlobalDefs,
    /// The longest time that the services of all `vrrp_takeover` blocks may take to stop.
    pub(crate) longest_stop: Duration,
    /// The part of the configuration that the VRRP process needs.
    pub(crate) config: PackedConfig,
    pub(crate) errors: ConfigErrors,
    pub(crate) sources: Arc<Sources>,
    pub(crate) confinement: Confinement,
    servers: PackedServers,
}

/// The serialized configuration of the VRRP worker.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct PackedConfig {
    /// The serialized configuration without its VRRP instances.
    rest: Packed<WorkerConfig<VirtualService>>,
    instances: Instances,
}

impl PackedConfig {
    /// Deserializes the configuration, reusing the VRRP instances whose hashes are in `running`. Also returns
    /// the hash of each instance.
    pub(crate) fn unpack_after(
        &self,
        running: &FxHashMap<u64, Arc<VrrpInstance>>,
    ) -> (WorkerConfig<VirtualService>, Vec<u64>) {
        let mut config = self.rest.unpack();
        let (instances, fingerprints) = self.instances.unpack_after(running);
        config.model.without_servers_mut().instances = instances;
        (config, fingerprints)
    }

    /// Deserializes the model with only the VRRP instances that are new or changed since `before`.
    pub(crate) fn differences(&self, before: &Self) -> Model {
        let instances = self.instances.new_after(&before.instances);
        Model { instances, ..self.rest.unpack().model.into_without_servers() }
    }

    /// Deserializes everything except the VRRP instances.
    pub(crate) fn without_instances(&self) -> WorkerConfig<VirtualService> {
        self.rest.unpack()
    }

    /// Deserializes the instances and everything else that the VRRP process configures, which excludes virtual servers.
    pub(crate) fn vrrp_model(&self) -> Model {
        self.unpack().model.into_without_servers()
    }

    pub(crate) fn unpack(&self) -> WorkerConfig<VirtualService> {
        let mut config = self.rest.unpack();
        config.model.without_servers_mut().instances = self.instances.unpack();
        config
    }
}

impl StoredConfig {
    /// Prepares a configuration to run: chooses the names of its VMAC interfaces and creates its notify FIFOs.
    pub(crate) fn new(
        model: SplitModel,
        servers: PackedServers,
        permissions: ScriptPermissions,
        errors: ConfigErrors,
        sources: Arc<Sources>,
        confinement: Confinement,
        fifos: &mut FifoFiles,
    ) -> Self {
        let (model, instances) = model.choose_interface_names();
        permissions.log();
        let Model { global, statics, bfd_instances, takeovers, .. } = model.without_servers();
        let has_vrrp = !instances.is_empty() || *statics != Statics::default();
        if !has_vrrp && servers.is_empty() && bfd_instances.is_empty() {
            warn!("the configuration has no vrrp_instance, virtual_server or bfd_instance to run");
        }
        let (fifos, global) = (fifos.prepare(&global.fifos, &permissions), global.clone());
        let longest_stop = takeovers.iter().map(|one| one.longest_stop() + one.longest_farewell()).sum();
        let virtual_servers = servers.iter().map(|server| server.service.clone()).collect();
        let rest = Packed::of(&WorkerConfig { model, virtual_servers, permissions, fifos, confinement });
        Self {
            global,
            longest_stop,
            config: PackedConfig { rest, instances },
            errors,
            sources,
            confinement,
            servers,
        }
    }

    /// Deserializes this configuration and the one that is to replace it. They share their unchanged instances, and omit
    /// their unchanged virtual servers.
    pub(crate) fn unpack_with(&self, next: &SplitModel, next_servers: &[PackedServer]) -> [Model; 2] {
        let (running, fingerprints) = self.config.unpack_after(&FxHashMap::default());
        let shared = fingerprints.into_iter().zip(running.model.without_servers().instances.iter().cloned());
        let next = next.unpack_after(&shared.collect());
        [
            running.model.with_servers(unpack_except(&self.servers, next_servers)),
            next.with_servers(unpack_except(next_servers, &self.servers)),
        ]
    }

    /// Returns the serialized virtual servers of the running configuration.
    pub(crate) fn servers(&self) -> &PackedServers {
        &self.servers
    }

    /// Deserializes the configuration, except for the virtual servers.
    pub(crate) fn unpack(&self) -> WorkerConfig {
        let WorkerConfig { model, permissions, fifos, confinement, .. } = self.config.unpack();
        WorkerConfig { model, virtual_servers: self.servers.clone(), permissions, fifos, confinement }
    }
}

/// Deserializes the virtual servers that are not among `others`.
fn unpack_except(servers: &[PackedServer], others: &[PackedServer]) -> Vec<VirtualServer> {
    let others: FxHashSet<_> = others.iter().map(|one| one.server.bytes()).collect();
    servers.iter().filter(|one| !others.contains(one.server.bytes())).map(|one| one.server.unpack()).collect()
}

/// The initial state of a VRRP process.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Start {
    pub(crate) config: PackedConfig,
    pub(crate) privileges: Privileges,
    /// The instance states to resume from a previous VRRP process.
    pub(crate) resume_states: Vec<ResumeState>,
    /// Kernel settings that a previous VRRP process changed and did not restore.
    pub(crate) settings: Vec<ChangedSetting>,
    /// The track scripts whose first success an earlier VRRP process has reported in [`FromVrrp::Proven`].
    pub(crate) proven: Vec<Test>,
    /// The administrative states that an operator has set for instances, as last reported in
    /// [`FromVrrp::AdminStates`].
    pub(crate) admin_states: Vec<(InstanceRef, AdminOverride)>,
    /// The services that an operator has set to unmanaged, as last reported in [`FromVrrp::Unmanaged`].
    pub(crate) unmanaged: Unmanaged,
    /// Which virtual servers are in the IPVS table, as last sent in [`ToVrrp::Balanced`].
    pub(crate) balanced: IpvsStatus,
    /// The file in which the state of `vrrp_takeover` blocks is saved for the next VRRP process.
    pub(crate) takeover_file: Option<RunFile>,
    /// The previous VRRP process died during a shutdown, and [`ToVrrp::Stop`] follows.
    pub(crate) is_stopping: bool,
}

/// The beginning or the end of an alert that results from polling the other nodes.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct NodeAlertUpdate {
    pub(crate) instance: Identity,
    /// The kind of alert, and the address of the other node.
    pub(crate) alert: (NodeAlert, Option<IpAddr>),
    pub(crate) event: AlertEvent,
}

/// The message that makes the rollback process of an upgrade exit. That process may run another version, so
/// this value must not change.
pub(crate) const DISMISS_ROLLBACK: [u8; 1] = [1];

/// A message from the supervisor to the VRRP process.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum ToVrrp {
    /// The first message to a new VRRP process, with its initial state.
    Run(Start),
    /// Confirms an upgrade. If the supervisor dies from now on, the VRRP process shuts down cleanly instead
    /// of leaving the VIPs to the rollback process.
    ConfirmUpgrade,
    /// Tells the VRRP process to apply a reloaded configuration.
    Reload(PackedConfig),
    /// The current status of the virtual servers, for instances that depend on them.
    Balanced(IpvsStatus),
    /// The checker process runs the configured probes, or has failed to. A check without results now fails.
    ProbesExpected,
    /// The checker process is being replaced or upgraded, so missing probe results must not fail a check.
    ProbesSuspended,
    /// Tells the VRRP process to write a dump file.
    Dump(Dump),
    /// Requests the status of a batch of instances, starting at this index in configuration order.
    QueryInstances(usize),
    /// Requests a page of health problems, starting at this cursor. The first page starts at 0.
    QueryProblems(usize),
    /// An operator command. The response is [`FromVrrp::CommandResults`].
    Command(OperatorCommand),
    /// Tells the VRRP process to release all VIPs and exit.
    Stop,
    /// Alerts for the notify scripts and FIFOs. They are not passed to the engine.
    NodeAlerts(Vec<NodeAlertUpdate>),
    /// Tells the VRRP process to exit without any cleanup, once its replacement would miss no notification.
    Retire,
    /// Tells a VRRP process that is stopping not to wait for its drains.
    AbortDrains,
    /// The node that has taken over these VIPs reports that it lacks `drain_connections`.
    SuccessorLacksDrain(Vec<IpAddr>),
    /// A poll shows the node with this source address as MASTER of the named instance, whose adverts do not arrive.
    ReportedMaster(String, IpAddr),
    /// Requests a run of the client probes of the named instances at once, because a move waits for it.
    RunClientProbes(Vec<String>),
    /// Requests current evidence of whether this node serves clients.
    WatchServices(Vec<ServiceWatch>),
    /// The clients of the VIPs for which this node of `nodes` no longer answers polls. Empty when it answers again.
    SilentNode(SocketAddr, Vec<VipClients>),
}

/// A message from the VRRP process to the supervisor.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum FromVrrp {
    /// The VRRP process has failed to start, for this reason.
    StartFailed(String),
    /// The VRRP process has completed its startup.
    Ready,
    /// A [`ToVrrp::Reload`] has been applied.
    Reloaded,
    /// A reload has failed for this reason, and the old configuration stays in effect.
    ReloadFailed(String),
    /// The replay protection state of these VRRP instances, which the supervisor keeps for a replacement VRRP
    /// process.
    ReplayStates(HashMap<InstanceKey, ReplayState>),
    /// A shutdown has stopped the instances. The process may go on draining their connections.
    InstancesStopped,
    /// All sysctls that the VRRP process has changed and not yet restored.
    Settings(Vec<ChangedSetting>),
    /// These track scripts, which were ignored until their first success, have succeeded.
    Proven(Vec<Test>),
    /// Events of VRRP instances for which the supervisor sends email alerts.
    Notices(Vec<(InstanceId, Notice)>),
    /// Whether notify scripts of removed instances or sync groups have yet to start. The state file does not list them,
    /// so another process would not run them.
    UnsavedScripts(bool),
    /// Whether a lease depends on a previous etcd password or TLS file, which only this process has.
    EtcdFallback(bool),
    /// State changes of instances.
    Changes(Vec<InstanceTransition>),
    /// New and updated records of outages.
    Outages(Vec<InstanceRecord>),
    /// Rejected packets, for SNMP traps.
    Rejections(Vec<RejectedAdvert>),
    /// All instances with an administrative state set by an operator; sent before the response to the command
    /// that changed one.
    AdminStates(Vec<(InstanceRef, AdminOverride)>),
    /// All services that an operator has set to unmanaged; sent before the response to the command that
    /// changed the list.
    Unmanaged(Unmanaged),
    /// The results of operator commands ([`ToVrrp::Command`]), each with the ID of its command.
    CommandResults(Vec<(u32, OperatorReply)>),
    /// Names of network interfaces that have appeared, including all that existed when the VRRP process started.
    Interfaces(Vec<IfName>),
    /// The response to [`ToVrrp::QueryInstances`] with the index `first`. The supervisor forwards `batch` to the
    /// control process without decoding it.
    Instances { first: usize, batch: Packed<StatusBatch> },
    /// The response to [`ToVrrp::QueryProblems`] with the cursor `first`. `next` is the cursor of the next page.
    Problems { first: usize, problems: Vec<Problem>, next: Option<usize> },
    /// The VRRP process has received SIGHUP, which is meant for the supervisor.
    ReloadRequested,
    /// This node's connections, for the other nodes.
    Connections(ConnectionList),
}
