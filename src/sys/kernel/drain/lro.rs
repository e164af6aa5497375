//! Keeps large receive offload (LRO) from corrupting forwarded segments.
//!
//! An adapter with LRO merges segments into packets that cannot be sent again. The kernel turns LRO off when it routes or
//! bridges packets, but not for the `fwd` statement of nftables. vrrpd does that for as long as it forwards. An empty chain
//! in a table of its own names each such adapter, so that a later process can turn LRO on again.

use std::io;
use std::os::fd::OwnedFd;

use netlink_packet_route::link::{InfoKind, LinkAttribute, LinkInfo, LinkMessage};
use rustc_hash::FxHashMap;
use socket2::{Domain, Socket, Type};
use tracing::{debug, info, warn};
use vrrpd_host::netlink::RouteNetlinkMessage::NewLink;
use vrrpd_host::netlink::{link_infos, parent_of, request_links};
use vrrpd_model::config::FirewallTable;
use vrrpd_model::units::{IfIndex, IfName};

use crate::kernel::netlink::{Requests, link_of, request_link};
use crate::kernel::nftables::{Netdev, Table, Transactions, list_chains, may_have_tables};
use crate::kernel::sys::{ethtool_driver, ethtool_flags, set_ethtool_flags};

/// `ETH_FLAG_LRO`.
const LRO: u32 = 1 << 15;
/// The driver that is known to change LRO without resetting its adapter. Others, such as ixgbe, lose their link.
const SWITCHABLE_DRIVER: &str = "vmxnet3";
/// The driver that reports as LRO, before Linux 5.14, an offload whose packets can be forwarded.
const HARMLESS_DRIVER: &str = "virtio_net";

/// Why an interface cannot forward segments.
#[derive(Debug, thiserror::Error)]
enum LroError {
    #[error(
        "{0} has large receive offload (LRO), which would corrupt them; run `ethtool -K {0} lro off` on every node \
         at each boot, and note that the command can reset the link"
    )]
    Enabled(IfName),
    #[error("large receive offload (LRO) of {0} would corrupt them, and cannot be turned off: {1}")]
    NotDisabled(IfName, io::Error),
}

/// The adapters whose LRO is off because this node forwards.
#[derive(Default)]
pub(super) struct Lro {
    /// Whether each interface that has been examined can forward.
    examined: FxHashMap<IfIndex, bool>,
    /// The adapters that this process has changed, in case another program deletes the table.
    disabled: Vec<IfName>,
    /// The name of the table, if that may exist.
    table: Option<String>,
}

impl Lro {
    /// Makes [`Self::restore`] also undo the changes of an earlier process.
    pub(super) fn inherit(&mut self, settings: &FirewallTable) {
        self.table.get_or_insert_with(|| table_name(settings));
    }

    /// Turns LRO off for `interface` where that is safe. Returns whether it can forward, and logs the reason if not.
    pub(super) fn disable(&mut self, interface: IfIndex, name: &IfName, settings: &FirewallTable) -> bool {
        if let Some(&can_forward) = self.examined.get(&interface) {
            return can_forward;
        }

        let adapters = adapters_with_lro(interface).unwrap_or_else(|error| {
            debug!(%error, "cannot determine whether {name} has LRO");
            Vec::new()
        });
        let result = self.disable_all(adapters, settings);
        if let Err(error) = &result {
            warn!("stopping the forwarding of TCP segments on {name}, because {error}");
        }
        self.examined.insert(interface, result.is_ok());
        result.is_ok()
    }

    fn disable_all(&mut self, adapters: Vec<Adapter>, settings: &FirewallTable) -> Result<(), LroError> {
        if let Some(adapter) = adapters.iter().find(|adapter| !adapter.is_switchable()) {
            return Err(LroError::Enabled(adapter.name.clone()));
        }
        for Adapter { name, .. } in adapters {
            if let Err(error) = self.record(&name, settings).and_then(|()| set_lro(&name, false)) {
                return Err(LroError::NotDisabled(name, error));
            }
            info!("turned off large receive offload (LRO) on {name} while TCP connections are forwarded");
        }
        Ok(())
    }

    fn record(&mut self, adapter: &IfName, settings: &FirewallTable) -> io::Result<()> {
        let table = Table { family: Netdev, name: self.table.get_or_insert_with(|| table_name(settings)) };
        Transactions::new()?
            .commit(&[table.create(), table.chain(adapter.as_str())])
            .map_err(io::Error::other)?;
        self.disabled.push(adapter.clone());
        Ok(())
    }

    /// Turns LRO on again wherever it has been turned off.
    pub(super) fn restore(&mut self) {
        let Self { disabled, table, .. } = std::mem::take(self);
        if let Some(table) = table
            && let Err(error) = restore_recorded(&table, disabled)
        {
            warn!(
                "cannot turn large receive offload (LRO) on again; see `nft list table netdev {table}`: {error}"
            );
        }
    }
}

/// Turns LRO on again wherever an earlier VRRP process has turned it off.
pub fn restore_lro(settings: &FirewallTable) {
    let mut lro = Lro::default();
    lro.inherit(settings);
    lro.restore();
}

fn table_name(settings: &FirewallTable) -> String {
    format!("{}_lro", settings.name)
}

/// Turns LRO on for `adapters` and for those that the table names, and deletes the table.
fn restore_recorded(name: &str, mut adapters: Vec<IfName>) -> io::Result<()> {
    if !may_have_tables() {
        return Ok(());
    }
    // A host without netfilter has no table.
    let Ok(mut kernel) = Transactions::new() else { return Ok(()) };
    let table = Table { family: Netdev, name };
    let exists = kernel.query(&table.get()).is_ok();
    if exists {
        let chains = list_chains()?.into_iter().filter(|chain| chain.table == name);
        adapters.extend(chains.filter_map(|chain| IfName::new(&chain.name)));
    }

    for adapter in adapters {
        if let Err(error) = set_lro(&adapter, true) {
            warn!("cannot turn large receive offload (LRO) on again for {adapter}: {error}");
        }
    }
    if exists { kernel.commit(&[table.delete()]).map_err(io::Error::other) } else { Ok(()) }
}

struct Adapter {
    name: IfName,
    driver: String,
}

impl Adapter {
    fn is_switchable(&self) -> bool {
        self.driver == SWITCHABLE_DRIVER
    }
}

/// Returns an adapter whose LRO would keep this node from forwarding segments on `interface`. It may block.
pub fn adapter_with_fixed_lro(interface: IfIndex) -> Option<IfName> {
    let adapters = adapters_with_lro(interface).ok()?;
    adapters.into_iter().find(|adapter| !adapter.is_switchable()).map(|adapter| adapter.name)
}

/// Returns the adapters through which `interface` receives, and whose LRO is on and harmful.
fn adapters_with_lro(interface: IfIndex) -> io::Result<Vec<Adapter>> {
    let socket = ioctl_socket()?;
    let mut adapters = Vec::new();
    for name in adapters_of(interface, &mut Requests::new()?)? {
        if ethtool_flags(&socket, &name)? & LRO != 0 {
            adapters.push(Adapter { driver: ethtool_driver(&socket, &name).unwrap_or_default(), name });
        }
    }
    adapters.retain(|adapter| adapter.driver != HARMLESS_DRIVER);
    Ok(adapters)
}

/// Returns the lowest interfaces below `interface`, or else the interface itself. The ports of a bridge never have LRO.
fn adapters_of(interface: IfIndex, requests: &mut Requests) -> io::Result<Vec<IfName>> {
    let NewLink(link) = requests.get(request_link(interface))? else { return Ok(Vec::new()) };
    let lower = match (kind_of(&link), parent_of(&link).and_then(IfIndex::new)) {
        (Some(InfoKind::Bond | InfoKind::Team), _) => ports_of(interface, requests)?,
        (Some(InfoKind::Vlan | InfoKind::MacVlan | InfoKind::IpVlan), Some(parent)) => vec![parent],
        _ => return Ok(link_of(&link).map(|link| link.name).into_iter().collect()),
    };

    let mut adapters = Vec::new();
    for interface in lower {
        adapters.extend(adapters_of(interface, requests)?);
    }
    Ok(adapters)
}

fn ports_of(bond: IfIndex, requests: &mut Requests) -> io::Result<Vec<IfIndex>> {
    let mut ports = Vec::new();
    for reply in requests.dump(&request_links())? {
        if let NewLink(link) = reply
            && link.attributes.contains(&LinkAttribute::Controller(bond.get()))
        {
            ports.extend(IfIndex::new(link.header.index));
        }
    }
    Ok(ports)
}

fn kind_of(link: &LinkMessage) -> Option<&InfoKind> {
    link_infos(link).iter().find_map(|info| if let LinkInfo::Kind(kind) = info { Some(kind) } else { None })
}

fn set_lro(adapter: &IfName, is_on: bool) -> io::Result<()> {
    let socket = ioctl_socket()?;
    let flags = ethtool_flags(&socket, adapter)?;
    set_ethtool_flags(&socket, adapter, if is_on { flags | LRO } else { flags & !LRO })
}

fn ioctl_socket() -> io::Result<OwnedFd> {
    Ok(Socket::new(Domain::IPV4, Type::DGRAM, None)?.into())
}
