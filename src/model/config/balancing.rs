//! Settings from `global_defs` and `SSL` that apply to all virtual servers.

use std::collections::BTreeMap;
use std::fmt;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::NetlinkBuffers;
use super::virtual_server::Protocol;
use crate::text::Secret;
use crate::units::IfName;

/// Global settings for IPVS and health checks.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Balancing {
    /// `lvs_timeouts`: IPVS connection timeouts.
    pub timeouts: ConnectionTimeouts,
    /// `lvs_flush`: flush the IPVS table at startup.
    pub flush_at_start: bool,
    /// `lvs_flush_on_stop`: how the IPVS table is cleaned up at shutdown.
    pub at_stop: TableAtStop,
    /// `lvs_sync_daemon`: IPVS connection synchronization.
    pub sync_daemon: Option<SyncDaemon>,
    /// `nftables_ipvs`: firewall marks for virtual server groups.
    pub marks: FirewallMarks,
    /// `rs_init_notifies`: run `notify_up` for real servers that are up at startup.
    pub notify_at_start: bool,
    /// `checker_log_all_failures`: the default for a health check's `log_all_failures`.
    pub log_all_failures: bool,
    /// `no_checker_emails`: send mail for a health check result only if it changes the state of the real
    /// server.
    pub real_server_mails_only: bool,
    /// The `SSL` block: TLS client settings for `SSL_GET`.
    pub tls: TlsClient,
    /// Netlink receive buffer sizes: `lvs_netlink_cmd_rcv_bufs` and `lvs_netlink_monitor_rcv_bufs`.
    pub netlink: NetlinkBuffers,
    /// The VIPs of all VRRP instances. Set only in the checker process's copy of the model, which has no instances.
    pub instance_vips: Vec<IpAddr>,
}

/// Idle timeouts of IPVS connections. `None` leaves the kernel's value unchanged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConnectionTimeouts {
    /// `tcp`: timeout of established TCP connections.
    pub tcp: Option<Duration>,
    /// `tcpfin`: timeout of TCP connections after a FIN.
    pub tcp_fin: Option<Duration>,
    /// `udp`: timeout of UDP flows.
    pub udp: Option<Duration>,
}

/// How the IPVS table is cleaned up at shutdown.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum TableAtStop {
    /// The default IPVS cleanup at shutdown: remove the real servers one by one, then their virtual servers.
    #[default]
    Emptied,
    /// `lvs_flush_on_stop VS`: remove each virtual server together with its real servers.
    ServicesRemoved,
    /// `lvs_flush_on_stop`: flush the whole table, including entries that other programs added.
    Flushed,
}

/// Settings of the kernel's IPVS connection sync daemon. `None` selects the kernel's default.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SyncDaemon {
    /// The interface that carries the sync traffic.
    pub interface: IfName,
    /// `inst`: the `vrrp_instance` whose state selects the master or the backup sync daemon. Without one,
    /// both run.
    pub instance: Option<String>,
    /// `id`: the sync ID. Only sync daemons with the same ID exchange connections.
    pub id: Option<u8>,
    /// `maxlen`: maximum datagram size in bytes.
    pub max_length: Option<u16>,
    /// `port`: UDP port.
    pub port: Option<u16>,
    /// `ttl`: TTL of the sync datagrams.
    pub ttl: Option<u8>,
    /// `group`: multicast address.
    pub group: Option<IpAddr>,
}

impl SyncDaemon {
    /// The kernel's default for `port`.
    pub const DEFAULT_PORT: u16 = 8848;
    /// The kernel's default for `ttl`.
    pub const DEFAULT_TTL: u8 = 1;
    /// The kernel's default for `group`.
    pub const DEFAULT_GROUP: IpAddr = IpAddr::V4(Ipv4Addr::new(224, 0, 0, 81));

    /// Creates sync daemon settings for `interface` with default options.
    pub fn on(interface: IfName) -> Self {
        Self { interface, instance: None, id: None, max_length: None, port: None, ttl: None, group: None }
    }
}

/// Assigned firewall marks, by virtual server group name and protocol.
pub type Given = BTreeMap<(String, Protocol), u32>;

/// Firewall marks that combine the addresses of a `virtual_server_group` into one IPVS service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FirewallMarks {
    /// `nftables_ipvs`: name of the nftables table. `None` disables the marks.
    pub table: Option<String>,
    /// `nftables_ipvs_priority`: chain priority, relative to the standard `filter` priority.
    pub priority: i32,
    /// `nftables_ipvs_start_fwmark`: the first firewall mark to assign, never 0.
    pub first: u32,
    /// The firewall mark of each virtual server group and protocol. Empty if `table` is `None`.
    pub given: Given,
}

impl FirewallMarks {
    /// Default name of the nftables table.
    pub const TABLE: &str = "keepalived_ipvs";

    /// Assigns firewall marks to virtual server groups. A group keeps its mark from `before`, or gets the next unused
    /// one.
    pub fn give(&mut self, groups: impl Iterator<Item = (String, Protocol)>, before: &Given) {
        let mut next = before.values().max().map_or(self.first, |last| last.saturating_add(1));
        self.given.clear();
        for group in groups {
            self.given.entry(group).or_insert_with_key(|group| {
                before.get(group).copied().unwrap_or_else(|| {
                    let mark = next;
                    next = next.saturating_add(1);
                    mark
                })
            });
        }
    }

    /// Reassigns the firewall marks so that virtual server groups keep those they had `before` a reload. IPVS
    /// identifies existing connections by the mark.
    pub fn keep(&mut self, before: &Self) {
        if before.first == self.first {
            let mut groups: Vec<_> = std::mem::take(&mut self.given).into_iter().collect();
            groups.sort_unstable_by_key(|(_, mark)| *mark);
            self.give(groups.into_iter().map(|(group, _)| group), &before.given);
        }
    }
}

impl Default for FirewallMarks {
    fn default() -> Self {
        Self { table: None, priority: -1, first: 1000, given: BTreeMap::new() }
    }
}

/// TLS client settings. All files are in PEM format.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TlsClient {
    /// `ca`: path of the CA certificates that verify the server.
    pub ca: Option<String>,
    /// `certificate`: path of the client certificate.
    pub certificate: Option<String>,
    /// `key`: path of the client's private key.
    pub key: Option<String>,
    /// `password`: passphrase of the private key.
    pub password: Option<String>,
}

/// Shows only whether there is a passphrase.
impl fmt::Debug for TlsClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { ca, certificate, key, password } = self;
        f.debug_struct("TlsClient")
            .field("ca", ca)
            .field("certificate", certificate)
            .field("key", key)
            .field("password", &password.as_deref().map(Secret::new))
            .finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debug_output_of_tls_settings_has_no_passphrase() {
        let settings = TlsClient {
            key: Some("/etc/client.key".to_owned()),
            password: Some("hunter2".to_owned()),
            ..TlsClient::default()
        };
        let text = format!("{settings:?} {settings:#?}");
        assert!(text.contains("/etc/client.key") && !text.contains("hunter2"), "{text}");
    }

    #[test]
    fn a_group_keeps_its_mark_over_a_reload() {
        let group = |name: &str| (name.to_owned(), Protocol::Tcp);
        let given = |names: [&str; 3], before: Option<&FirewallMarks>| {
            let mut marks = FirewallMarks::default();
            marks.give(names.into_iter().map(group), &Given::new());
            if let Some(before) = before {
                marks.keep(before);
            }
            marks
        };
        let first = given(["a", "b", "b"], None);
        assert_eq!(first.given, Given::from([(group("a"), 1000), (group("b"), 1001)]));
        // Like keepalived, continue after the highest mark used so far.
        let second = given(["d", "b", "c"], Some(&first));
        assert_eq!(second.given, Given::from([(group("d"), 1002), (group("b"), 1001), (group("c"), 1003)]));
        let moved = FirewallMarks { first: 5, ..first };
        assert_eq!(given(["b", "b", "b"], Some(&moved)).given, Given::from([(group("b"), 1000)]));
    }
}
