//! What a set of health checks needs from the process that runs them: capabilities for its sockets, and TLS.

use std::fs;

use caps::{Capability, CapsHashSet};
use serde::{Deserialize, Serialize};
use socket2::{Domain, Socket, Type};
use vrrpd_model::config::Probe;
use vrrpd_model::config::virtual_server::Checker;

/// The first Linux version in which binding a socket to an interface needs no capability.
const UNPRIVILEGED_BIND_TO_DEVICE: (u32, u32) = (5, 7);
/// The first Linux version in which `CAP_NET_RAW` is sufficient to set a socket's firewall mark.
const MARK_WITH_NET_RAW: (u32, u32) = (5, 17);
/// The default of `net.ipv4.ip_unprivileged_port_start`.
const FIRST_UNPRIVILEGED_PORT: u16 = 1024;

/// A summary of the features that a set of health checks or probes uses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckNeeds {
    reads_replies: bool,
    uses_tls: bool,
    sends_icmp: bool,
    sets_mark: bool,
    binds_interface: bool,
    lowest_source_port: Option<u16>,
}

impl CheckNeeds {
    /// Summarizes health checks of real servers.
    pub fn of_checks<'c>(checks: impl IntoIterator<Item = &'c Checker>) -> Self {
        checks.into_iter().map(Self::of_check).fold(Self::default(), Self::merge)
    }

    /// Summarizes `probe` lines of `vrrp_script` blocks.
    pub fn of_probes<'p>(probes: impl IntoIterator<Item = &'p Probe>) -> Self {
        let of_probe = |probe: &Probe| Self {
            reads_replies: !matches!(probe, Probe::Tcp(_)),
            uses_tls: matches!(probe, Probe::Http(http) if http.tls),
            sends_icmp: matches!(probe, Probe::Ping(_)),
            binds_interface: probe.interfaces().next().is_some(),
            ..Self::default()
        };
        probes.into_iter().map(of_probe).fold(Self::default(), Self::merge)
    }

    fn of_check(check: &Checker) -> Self {
        let Some(connection) = check.connection() else { return Self::default() };
        let sends_icmp = matches!(check, Checker::Ping(_));
        Self {
            reads_replies: !matches!(check, Checker::Tcp(_)),
            uses_tls: matches!(check, Checker::Http(http) if http.tls),
            sends_icmp,
            sets_mark: connection.fwmark != 0,
            binds_interface: connection.interface.is_some(),
            lowest_source_port: connection.source_port.filter(|port| *port != 0 && !sends_icmp),
        }
    }

    /// Returns the needs of both sets together.
    #[must_use]
    pub fn merge(self, other: Self) -> Self {
        Self {
            reads_replies: self.reads_replies || other.reads_replies,
            uses_tls: self.uses_tls || other.uses_tls,
            sends_icmp: self.sends_icmp || other.sends_icmp,
            sets_mark: self.sets_mark || other.sets_mark,
            binds_interface: self.binds_interface || other.binds_interface,
            lowest_source_port: self.lowest_source_port.into_iter().chain(other.lowest_source_port).min(),
        }
    }

    /// Whether a check parses data from the network. `TCP_CHECK` and `probe tcp` only connect.
    pub fn reads_replies(self) -> bool {
        self.reads_replies
    }

    /// Whether a check is an `SSL_GET` or an `https` probe.
    pub fn uses_tls(self) -> bool {
        self.uses_tls
    }

    /// Returns the capabilities that the checks' sockets need on the running kernel.
    pub fn capabilities(self) -> CapsHashSet {
        let mut capabilities = self.capabilities_on(crate::os::kernel_version(), first_unprivileged_port());
        if self.binds_interface && are_sockets_bound_to_a_device() {
            capabilities.insert(Capability::CAP_NET_RAW);
        }
        capabilities
    }

    fn capabilities_on(self, kernel: (u32, u32), first_unprivileged_port: u16) -> CapsHashSet {
        let for_mark =
            if kernel >= MARK_WITH_NET_RAW { Capability::CAP_NET_RAW } else { Capability::CAP_NET_ADMIN };
        let has_privileged_port = self.lowest_source_port.is_some_and(|port| port < first_unprivileged_port);
        let capabilities = [
            // `net.ipv4.ping_group_range` may make a raw socket unnecessary, but can change at any time.
            (Capability::CAP_NET_RAW, self.sends_icmp),
            (Capability::CAP_NET_RAW, self.binds_interface && kernel < UNPRIVILEGED_BIND_TO_DEVICE),
            (for_mark, self.sets_mark),
            (Capability::CAP_NET_BIND_SERVICE, has_privileged_port),
        ];
        capabilities.into_iter().filter_map(|(capability, needed)| needed.then_some(capability)).collect()
    }
}

/// Whether new sockets already have a device, as under `ip vrf exec`. Changing it takes `CAP_NET_RAW` on any kernel.
fn are_sockets_bound_to_a_device() -> bool {
    let device = Socket::new(Domain::IPV4, Type::DGRAM, None).and_then(|socket| socket.device());
    !matches!(device, Ok(None))
}

/// Returns the first port that needs no capability, even if the sysctl later returns to its default.
fn first_unprivileged_port() -> u16 {
    let setting = fs::read_to_string("/proc/sys/net/ipv4/ip_unprivileged_port_start").unwrap_or_default();
    setting.trim().parse::<u16>().unwrap_or_default().max(FIRST_UNPRIVILEGED_PORT)
}

#[cfg(test)]
mod tests {
    use Capability::{CAP_NET_ADMIN, CAP_NET_BIND_SERVICE, CAP_NET_RAW};
    use vrrpd_model::config::virtual_server::{Connection, HttpGet, PingCheck, TcpCheck};

    use super::*;

    fn http(connection: Connection) -> Checker {
        Checker::Http(HttpGet { connection, ..HttpGet::default() })
    }

    #[test]
    fn capabilities_depend_on_the_socket_options_and_the_kernel() {
        let plain = Connection::default;
        let mark = http(Connection { fwmark: 7, ..plain() });
        let interface = http(Connection { interface: "eth0".to_owned().try_into().ok(), ..plain() });
        let port = |port| http(Connection { source_port: Some(port), ..plain() });
        let cases = [
            (vec![http(plain())], "4.18.0-553.el8.x86_64", None),
            (vec![mark.clone()], "5.16.20", Some(CAP_NET_ADMIN)),
            (vec![mark], "5.17-rc1", Some(CAP_NET_RAW)),
            (vec![interface.clone()], "5.6.19", Some(CAP_NET_RAW)),
            (vec![interface], "6.1.0-28-arm64", None),
            (vec![port(1024), port(1023), http(plain())], "6.1.0", Some(CAP_NET_BIND_SERVICE)),
            (vec![port(1024), port(0)], "6.1.0", None),
            (vec![Checker::Ping(PingCheck::default())], "6.1.0", Some(CAP_NET_RAW)),
        ];
        for (checks, release, expected) in cases {
            let found = CheckNeeds::of_checks(&checks)
                .capabilities_on(crate::os::parse_kernel_version(release).unwrap(), 1024);
            assert_eq!(found, CapsHashSet::from_iter(expected), "{release}: {checks:?}");
        }
    }

    #[test]
    fn a_tcp_check_reads_no_reply() {
        let tcp = Checker::Tcp(TcpCheck::default());
        assert!(!CheckNeeds::of_checks([&tcp]).reads_replies());
        assert!(CheckNeeds::of_checks([&tcp, &http(Connection::default())]).reads_replies());
    }
}
