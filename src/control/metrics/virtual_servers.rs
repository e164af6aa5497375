//! The `vrrpd_*` metrics of virtual servers and real servers.

use std::collections::HashSet;

use super::exposition::Exposition;
use super::series::MAX_SERIES;
use crate::api::{RealServer, VirtualServer};

/// Writes the metrics of all virtual servers. Returns the number of real servers omitted because of the
/// series limit.
pub(super) fn write(out: &mut Exposition, servers: &[VirtualServer], error: Option<&str>) -> usize {
    if servers.is_empty() && error.is_none() {
        return 0;
    }
    let help =
        "Whether the checker process responds and can use IPVS. If not, virtual server metrics are omitted.";
    out.gauge("vrrpd_balancing_up", help).sample(&[], u8::from(error.is_none()));
    let mut gauge = |name, help, value: fn(&VirtualServer) -> u64| {
        let mut family = out.gauge(name, help);
        for server in servers {
            family.sample(&[("virtual_server", &server.name)], value(server));
        }
    };
    let help = "Whether the virtual server has quorum and is in the IPVS table.";
    gauge("vrrpd_virtual_server_up", help, |one| (one.state == "up").into());
    gauge("vrrpd_virtual_server_weight", "Total weight of the real servers that are up.", |one| {
        one.quorum.weight
    });
    gauge("vrrpd_virtual_server_quorum", "Total weight of real servers that the quorum requires.", |one| {
        one.quorum.needed
    });
    gauge("vrrpd_virtual_server_sorry", "Whether the sorry server receives the traffic.", |one| {
        one.sorry_server.as_ref().is_some_and(|sorry| sorry.used).into()
    });
    let mut seen = HashSet::new();
    let all = servers.iter().flat_map(|server| server.real_servers.iter().map(move |real| (server, real)));
    let all: Vec<_> = all.filter(|(server, real)| seen.insert((&server.name, &real.address))).collect();
    let shown = &all[..all.len().min(MAX_SERIES)];
    let mut gauge = |name, help, value: fn(&RealServer) -> Option<u32>| {
        let mut family = out.gauge(name, help);
        for (server, real) in shown {
            let labels = [("virtual_server", server.name.as_str()), ("real_server", &real.address)];
            if let Some(value) = value(real) {
                family.sample(&labels, value);
            }
        }
    };
    let help = "Whether the real server passes its health checks and is not drained.";
    gauge("vrrpd_real_server_up", help, |real| {
        (real.state != "unchecked").then_some((real.state == "up").into())
    });
    let help = "The IPVS weight of the real server, or 0 if it is not in the IPVS table.";
    gauge("vrrpd_real_server_weight", help, |real| Some(real.weight.unwrap_or(0)));
    all.len() - shown.len()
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
            state: state.to_owned(),
            since,
            weight,
            configured_weight: 2,
            forwarding: "nat".to_owned(),
            admin_override: None,
            checks: Vec::new(),
        };
        let server = VirtualServer {
            name: "10.0.0.100:80/tcp".to_owned(),
            state: "down".to_owned(),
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
