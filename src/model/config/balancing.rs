//! `global_defs` and `SSL`: what concerns all virtual servers.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::NetlinkBuffers;
use super::virtual_server::Protocol;
use crate::units::IfName;

/// How the kernel's table and the checks behave as a whole.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Balancing {
    /// `lvs_timeouts`.
    pub timeouts: ConnectionTimeouts,
    /// `lvs_flush`: whatever the table holds goes before the start.
    pub flush_at_start: bool,
    /// `lvs_flush_on_stop`.
    pub at_stop: TableAtStop,
    /// `lvs_sync_daemon`.
    pub sync_daemon: Option<SyncDaemon>,
    /// `nftables_ipvs`.
    pub marks: FirewallMarks,
    /// `rs_init_notifies`: real servers that are up at the start run `notify_up`.
    pub notify_at_start: bool,
    /// `checker_log_all_failures`, for checks that do not say it themselves.
    pub log_all_failures: bool,
    /// `no_checker_emails`: a check whose real server stays as it was sends no mail.
    pub real_server_mails_only: bool,
    /// `SSL`.
    pub tls: TlsClient,
    /// `lvs_netlink_cmd_rcv_bufs` for answers to requests, `lvs_netlink_monitor_rcv_bufs` for notices.
    pub netlink: NetlinkBuffers,
    /// The VIPs of all VRRP instances. Set only in the checker process's copy of the model, which has no instances.
    pub instance_vips: Vec<IpAddr>,
}

/// How long the kernel remembers connections on which nothing happens; `None` leaves one as it is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConnectionTimeouts {
    /// `tcp`.
    pub tcp: Option<Duration>,
    /// `tcpfin`: TCP after a FIN.
    pub tcp_fin: Option<Duration>,
    /// `udp`.
    pub udp: Option<Duration>,
}

/// How the table is left at a stop.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum TableAtStop {
    /// Real servers go one by one, then their virtual servers.
    #[default]
    Emptied,
    /// `lvs_flush_on_stop VS`: virtual servers go with all that is in them.
    ServicesRemoved,
    /// `lvs_flush_on_stop`: everything goes, whoever put it there.
    Flushed,
}

/// The kernel's daemon that tells another balancer of connections; `None` leaves a number to the kernel.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SyncDaemon {
    /// Where it talks.
    pub interface: IfName,
    /// `inst`: the `vrrp_instance` whose state decides whether it tells or hears; without one it does both.
    pub instance: Option<String>,
    /// `id`: those with the same understand each other.
    pub id: Option<u8>,
    /// `maxlen`: most bytes of a datagram.
    pub max_length: Option<u16>,
    /// `port`: UDP port.
    pub port: Option<u16>,
    /// `ttl`.
    pub ttl: Option<u8>,
    /// `group`: multicast address.
    pub group: Option<IpAddr>,
}

impl SyncDaemon {
    /// One on this interface, everything else as it is when nothing is said.
    pub fn on(interface: IfName) -> Self {
        Self { interface, instance: None, id: None, max_length: None, port: None, ttl: None, group: None }
    }
}

/// The marks of groups, by their names, for each protocol.
pub type Given = BTreeMap<(String, Protocol), u32>;

/// Firewall marks that make one service of the addresses of a `virtual_server_group`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FirewallMarks {
    /// `nftables_ipvs`: name of the nftables table; `None` for no such marks.
    pub table: Option<String>,
    /// `nftables_ipvs_priority`: of its chain, after the kernel's `filter`.
    pub priority: i32,
    /// `nftables_ipvs_start_fwmark`: the first mark, never 0.
    pub first: u32,
    /// Who has which; nobody has one without a table.
    pub given: Given,
}

impl FirewallMarks {
    /// The table's name when none is given.
    pub const TABLE: &str = "keepalived_ipvs";

    /// Gives each of these groups a mark: that which it has in `before`, or the next.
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

    /// Lets groups have the marks that they had `before`: by them the kernel knows their connections.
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

/// What is shown to servers, and who vouches for them: files in PEM.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TlsClient {
    /// `ca`.
    pub ca: Option<String>,
    /// `certificate`.
    pub certificate: Option<String>,
    /// `key`.
    pub key: Option<String>,
    /// `password` of the key.
    pub password: Option<String>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_keeps_its_mark_over_a_reload() {
        let group = |name: &str| (name.to_owned(), Protocol::Tcp);
        let given = |names: [&str; 3], before: Option<&FirewallMarks>| {
            let mut marks = FirewallMarks::default();
            marks.give(names.into_iter().map(group), &Given::new());
            before.into_iter().for_each(|before| marks.keep(before));
            marks
        };
        let first = given(["a", "b", "b"], None);
        assert_eq!(first.given, Given::from([(group("a"), 1000), (group("b"), 1001)]));
        // keepalived goes on counting too.
        let second = given(["d", "b", "c"], Some(&first));
        assert_eq!(second.given, Given::from([(group("d"), 1002), (group("b"), 1001), (group("c"), 1003)]));
        let moved = FirewallMarks { first: 5, ..first };
        assert_eq!(given(["b", "b", "b"], Some(&moved)).given, Given::from([(group("b"), 1000)]));
    }
}
