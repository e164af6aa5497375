//! `lvs_sync_daemon`: the kernel threads that replicate IPVS connections to another load balancer, so that
//! they survive a failover.

use super::lasting_error::LastingError;
use super::namespace::within;
use nix::ifaddrs::getifaddrs;
use nix::net::if_::{InterfaceFlags, if_nametoindex};
use std::net::Ipv4Addr;
use tracing::{error, info};
use vrrpd_model::config as model;
use vrrpd_model::units::{IfIndex, IfName};
use vrrpd_proto::health::{Code, ObjectKind, Problem};
use vrrpd_sys::kernel::{Ipvs, LinkChange, SyncDaemon, SyncRole};

/// A sync daemon's role (master sends, backup receives) and its parameters.
type RunningDaemon = (SyncRole, SyncDaemon);

/// The running and the configured sync daemons. They are kernel threads, and keep running if this process
/// dies.
#[derive(Debug, Default)]
pub(super) struct SyncDaemons {
    settings: Option<model::SyncDaemon>,
    /// The instance named in `lvs_sync_daemon` is MASTER.
    is_master: bool,
    /// The running sync daemons; `None` until they have been read from the kernel.
    running: Option<Vec<RunningDaemon>>,
    /// The network namespace of the IPVS table (`net_namespace_ipvs`).
    namespace: Option<String>,
    /// The `lvs_sync_daemon` interface as it was at the last [`Self::reconcile`]; `None` if it did not exist.
    link: Option<SyncLink>,
    /// Whether running IPVS sync daemons may be kept without a restart, because the previous checker process started
    /// them. Those left by an earlier run of vrrpd may be bound to an interface that has been recreated since.
    adopts: bool,
    /// Why the sync daemons could not be started or stopped, or cannot reach the other node.
    error: LastingError,
}

impl SyncDaemons {
    /// Prepares to manage the IPVS sync daemons, without changing the kernel. `may_run` means that an earlier
    /// process may have left sync daemons running, and `is_first` that this is the daemon's first checker
    /// process.
    pub(super) fn new(namespace: Option<String>, is_master: bool, may_run: bool, is_first: bool) -> Self {
        let running = if may_run { None } else { Some(Vec::new()) };
        Self { namespace, is_master, running, adopts: !is_first, ..Self::default() }
    }

    /// Whether the `lvs_sync_daemon` interface must be polled, because netlink events of its namespace are
    /// not received.
    pub(super) fn needs_polling(&self) -> bool {
        self.settings.is_some() && self.namespace.is_some()
    }

    /// Whether a link or address event concerns the `lvs_sync_daemon` interface.
    pub(super) fn is_affected_by(&self, change: &LinkChange) -> bool {
        let Some(settings) = &self.settings else { return false };
        let index = match change {
            LinkChange::Link(link) if link.name == settings.interface => return true,
            LinkChange::Link(link) => link.index,
            LinkChange::LinkGone(index) => *index,
            LinkChange::Address(address)
            | LinkChange::AddressGone(address)
            | LinkChange::AddressSwept(address) => address.interface,
        };
        self.link.is_some_and(|link| link.index == index)
    }

    /// Sets the `lvs_sync_daemon` settings for the next [`Self::reconcile`].
    pub(super) fn set(&mut self, settings: Option<model::SyncDaemon>) {
        // Query the kernel again: a killed daemon may have left sync daemons running, or `ipvsadm` may have
        // stopped ours. With changed settings they are restarted anyway.
        let is_unchanged = settings == self.settings;
        if settings.is_some() && (is_unchanged || self.running.as_ref().is_some_and(Vec::is_empty)) {
            self.running = None;
        }
        self.settings = settings;
    }

    /// Makes the next [`Self::reconcile`] read the running sync daemons from the kernel.
    pub(super) fn invalidate(&mut self) {
        self.running = None;
    }

    /// Records whether the instance named in `lvs_sync_daemon` is MASTER.
    pub(super) fn set_master(&mut self, is_master: bool) {
        self.is_master = is_master;
    }

    /// Starts and stops sync daemons to match the configuration. Returns whether they work.
    pub(super) fn reconcile(&mut self, ipvs: &mut Ipvs) -> bool {
        let wanted = self.wanted();
        let mut errors = Vec::new();
        let is_stale = self.update_link();
        let running = self.running.get_or_insert_with(|| read_running(ipvs, &wanted));
        if let Some((_, daemon)) = running.iter().find(|entry| wanted.contains(entry))
            && is_stale
            && self.link.is_some()
        {
            info!("Restarting the IPVS sync daemon to bind it to the current interface {}", daemon.interface);
        }
        // Stop before starting, as keepalived does.
        running.retain(|entry| {
            let stays = !is_stale && wanted.contains(entry);
            stays || ipvs.stop_sync_daemon(entry.0).map_err(|error| errors.push(error.to_string())).is_err()
        });
        for (role, daemon) in wanted {
            if !running.iter().any(|(other, _)| *other == role) {
                match ipvs.start_sync_daemon(role, &daemon) {
                    Ok(()) => running.push((role, daemon)),
                    Err(error) => errors.push(error.to_string()),
                }
            }
        }
        errors.extend(self.link_error());
        let message = errors.join("; ");
        if message.is_empty() {
            self.error.clear();
        } else if self.error.record(&message) {
            error!("{message}");
        }
        message.is_empty()
    }

    /// Describes a link that is down. The kernel keeps the sync daemons running on it without reporting an error.
    fn link_error(&self) -> Option<String> {
        let name = &self.settings.as_ref()?.interface;
        self.link?.is_down.then(|| {
            format!("Interface {name} is down or has no carrier, so IPVS connections are not synchronized")
        })
    }

    /// Returns the health problem of a configured sync daemon that the kernel has rejected, or whose link is down.
    pub(super) fn problem(&self) -> Option<Problem> {
        self.error.problem(Code::SyncDaemonFailed, ObjectKind::Interface, &self.settings.as_ref()?.interface)
    }

    /// Looks up the `lvs_sync_daemon` interface again. Returns whether it has changed, so that running sync
    /// daemons may have a stale binding.
    fn update_link(&mut self) -> bool {
        let find = |settings: &model::SyncDaemon| {
            SyncLink::find(self.namespace.as_deref(), &settings.interface, self.link)
        };
        let link = self.settings.as_ref().and_then(find);
        let has_changed =
            std::mem::replace(&mut self.link, link).map(SyncLink::binding) != link.map(SyncLink::binding);
        !std::mem::take(&mut self.adopts) && has_changed
    }

    /// Returns the IPVS sync daemons that should run: master or backup according to the state of the tracked
    /// VRRP instance, or both if none is tracked.
    fn wanted(&self) -> Vec<RunningDaemon> {
        let Some(settings) = &self.settings else { return Vec::new() };
        let roles: &[SyncRole] = match (&settings.instance, self.is_master) {
            (None, _) => &[SyncRole::Master, SyncRole::Backup],
            (Some(_), true) => &[SyncRole::Master],
            (Some(_), false) => &[SyncRole::Backup],
        };
        let daemon = SyncDaemon {
            interface: settings.interface.clone(),
            id: settings.id.unwrap_or(0),
            max_length: settings.max_length.unwrap_or(0),
            port: settings.port.unwrap_or(0),
            ttl: settings.ttl.unwrap_or(0),
            group: settings.group,
        };
        roles.iter().map(|role| (*role, daemon.clone())).collect()
    }
}

/// Reads the running sync daemons. Parameters that the kernel chose count as matching where `wanted` leaves
/// them unset.
fn read_running(ipvs: &mut Ipvs, wanted: &[RunningDaemon]) -> Vec<RunningDaemon> {
    let running = ipvs.sync_daemons().unwrap_or_default();
    let normalize = |(role, daemon): RunningDaemon| {
        let same = wanted.iter().find(|(other, wanted)| *other == role && daemon.matches(wanted));
        same.cloned().unwrap_or((role, daemon))
    };
    running.into_iter().map(normalize).collect()
}

/// The interface and address to which the kernel's IPVS sync threads bind their sockets when they start. The
/// threads keep that binding, and silently stop working, when the interface is recreated or loses the
/// address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct SyncLink {
    index: IfIndex,
    source: Option<Ipv4Addr>,
    is_down: bool,
}

impl SyncLink {
    /// Returns what the sockets are bound to. They survive a link flap.
    fn binding(self) -> (IfIndex, Option<Ipv4Addr>) {
        (self.index, self.source)
    }

    /// Looks up the IPVS sync daemon's interface in `namespace`; `None` if it does not exist. Keeps the binding of
    /// `previous` if sockets bound to that interface and address would still work.
    fn find(namespace: Option<&str>, name: &IfName, previous: Option<Self>) -> Option<Self> {
        let name = name.clone();
        within(namespace, move || Ok(Self::find_here(&name, previous))).unwrap_or(previous)
    }

    fn find_here(name: &IfName, previous: Option<Self>) -> Option<Self> {
        let index = IfIndex::new(if_nametoindex(name.as_str()).ok()?)?;
        let source = previous.and_then(|previous| previous.source);
        let Ok(all) = getifaddrs() else { return Some(Self { index, source, is_down: false }) };
        let entries: Vec<_> = all.filter(|entry| entry.interface_name == name.as_str()).collect();
        let is_down = entries.iter().any(|entry| !entry.flags.contains(InterfaceFlags::IFF_RUNNING));
        let addresses: Vec<Ipv4Addr> =
            entries.into_iter().filter_map(|entry| Some(entry.address?.as_sockaddr_in()?.ip())).collect();
        let source = source.filter(|source| addresses.contains(source)).or(addresses.first().copied());
        Some(Self { index, source, is_down })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_that_is_down_is_an_error_but_needs_no_restart() {
        let settings = serde_json::from_str(r#"{"interface": "sync0"}"#).unwrap();
        let up = SyncLink { index: IfIndex::new(2).unwrap(), source: None, is_down: false };
        let down = SyncLink { is_down: true, ..up };
        let mut daemons = SyncDaemons { settings, link: Some(up), ..SyncDaemons::default() };
        assert_eq!(daemons.link_error(), None);
        daemons.link = Some(down);
        assert!(daemons.link_error().unwrap().contains("sync0 is down"));
        assert_eq!(up.binding(), down.binding());
    }
}
