//! The `vrrpd_*` metrics of virtual servers and real servers.

use std::collections::HashSet;

use super::exposition::Exposition;
use super::series::MAX_SERIES;
use crate::api::{RealServer, RealServerState, VirtualServer, VirtualServerState};

/// Writes the metrics of all virtual servers. Returns the number of real servers omitted because of the
/// series limit.
pub(super) fn write(out: &mut Exposition, servers: &[VirtualServer], error: Option<&str>) -> usize {
    if servers.is_empty() && error.is_none() {
        return 0;
    }

    let help =
        "Whether the checker process responds and can use IPVS. If not, virtual server metrics are omitted.";
    out.gauge("vrrpd_balancing_up", help).sample(&[], u8::from(error.is_none()));
    write_virtual_servers(out, servers);

    let reals = distinct_real_servers(servers);
    let exported = reals.len().min(MAX_SERIES);
    write_real_servers(out, &reals[..exported]);
    reals.len() - exported
}

fn write_virtual_servers(out: &mut Exposition, servers: &[VirtualServer]) {
    let help = "Whether the virtual server has quorum and is in the IPVS table.";
    let mut family = out.gauge("vrrpd_virtual_server_up", help);
    for server in servers {
        family.sample(&[("virtual_server", &server.name)], u8::from(server.state == VirtualServerState::Up));
    }

    let help = "Total weight of the real servers that are up.";
    let mut family = out.gauge("vrrpd_virtual_server_weight", help);
    for server in servers {
        family.sample(&[("virtual_server", &server.name)], server.quorum.weight);
    }

    let help = "Total weight of real servers that the quorum requires.";
    let mut family = out.gauge("vrrpd_virtual_server_quorum", help);
    for server in servers {
        family.sample(&[("virtual_server", &server.name)], server.quorum.needed);
    }

    let help = "Whether the sorry server receives the traffic.";
    let mut family = out.gauge("vrrpd_virtual_server_sorry", help);
    for server in servers {
        let is_used = server.sorry_server.as_ref().is_some_and(|sorry| sorry.used);
        family.sample(&[("virtual_server", &server.name)], u8::from(is_used));
    }
}

/// A real server as a member of one virtual server.
struct Member<'a> {
    server: &'a VirtualServer,
    real: &'a RealServer,
}

impl Member<'_> {
    fn labels(&self) -> [(&'static str, &str); 2] {
        [("virtual_server", &self.server.name), ("real_server", &self.real.address)]
    }
}

/// Returns the real servers, except those that would repeat the labels of an earlier one.
fn distinct_real_servers(servers: &[VirtualServer]) -> Vec<Member<'_>> {
    let mut seen = HashSet::new();
    let mut members = Vec::new();
    for server in servers {
        for real in &server.real_servers {
            if seen.insert((&server.name, &real.address)) {
                members.push(Member { server, real });
            }
        }
    }
    members
}

fn write_real_servers(out: &mut Exposition, members: &[Member<'_>]) {
    let help = "Whether the real server passes its health checks and is not drained.";
    let mut family = out.gauge("vrrpd_real_server_up", help);
    for member in members {
        if member.real.state != RealServerState::Unchecked {
            family.sample(&member.labels(), u8::from(member.real.state == RealServerState::Up));
        }
    }

    let help = "The IPVS weight of the real server, or 0 if it is not in the IPVS table.";
    let mut family = out.gauge("vrrpd_real_server_weight", help);
    for member in members {
        family.sample(&member.labels(), member.real.weight.unwrap_or(0));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::{Quorum, SorryServer, Timestamp};

    #[test]
    fn lost_quorum_and_a_failed_real_server_are_exported() {
        let since = Timestamp(chrono::DateTime::default());
        let real = |address: &str, state: &str, weight| RealServer {
            address: address.to_owned(),
            state: state.to_owned().into(),
            since,
            weight,
            configured_weight: 2,
            forwarding: "nat".to_owned(),
            admin_override: None,
            checks: Vec::new(),
        };
        let server = VirtualServer {
            name: "10.0.0.100:80/tcp".to_owned(),
            state: VirtualServerState::Down,
            since,
            scheduler: "rr".to_owned(),
            forwarding: "nat".to_owned(),
            quorum: Quorum { reached: false, weight: 2, needed: 3, hysteresis: 0 },
            suspended: false,
            sorry_server: Some(SorryServer { address: "10.0.0.9:80".to_owned(), used: true }),
            ipvs_error: None,
            real_servers: vec![
                real("a", "up", Some(2)),
                real("b", "down", None),
                real("c", "unchecked", None),
            ],
        };
        let mut out = Exposition::default();
        assert_eq!(write(&mut out, &[server], None), 0);
        let text = out.into_text();
        let samples: Vec<&str> = text.lines().filter(|line| !line.starts_with('#')).collect();
        let server = |name: &str, value| {
            format!("vrrpd_virtual_server_{name}{{virtual_server=\"10.0.0.100:80/tcp\"}} {value}")
        };
        let real = |name: &str, real: &str, value| {
            format!(
                "vrrpd_real_server_{name}{{virtual_server=\"10.0.0.100:80/tcp\",real_server=\"{real}\"}} {value}"
            )
        };
        let expected = [
            "vrrpd_balancing_up 1".to_owned(),
            server("up", 0),
            server("weight", 2),
            server("quorum", 3),
            server("sorry", 1),
            real("up", "a", 1),
            real("up", "b", 0),
            real("weight", "a", 2),
            real("weight", "b", 0),
            real("weight", "c", 0),
        ];
        assert_eq!(samples, expected);
        let mut out = Exposition::default();
        write(&mut out, &[], Some("no ip_vs"));
        assert!(out.into_text().ends_with("\nvrrpd_balancing_up 0\n"));
    }
}
