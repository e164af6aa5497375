//! Summarizes the connection table of IPVS, which only procfs provides.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::net::{IpAddr, Ipv4Addr};

use vrrpd_doctor::ConnectionSummary;

/// Maximum number of entries to read, so that a busy load balancer does not delay the report.
const MAX_ENTRIES: usize = 200_000;

/// Returns an empty summary if IPVS is not loaded.
pub(super) fn read() -> ConnectionSummary {
    let mut summary = ConnectionSummary::default();
    let Ok(table) = File::open("/proc/thread-self/net/ip_vs_conn") else { return summary };
    for line in BufReader::new(table).lines().map_while(Result::ok).take(MAX_ENTRIES) {
        add(&mut summary, &line);
    }
    summary
}

/// Adds a line that has the protocol, the address and port of the client, the VIP and the real server, and the state.
fn add(summary: &mut ConnectionSummary, line: &str) {
    let fields: Vec<&str> = line.split_whitespace().collect();
    let [protocol, _, _, _, _, real_server, _, state, ..] = fields[..] else { return };
    match (protocol, state) {
        ("TCP", "SYN_RECV") => summary.half_open.extend(parse_address(real_server)),
        ("UDP", _) => summary.with_udp.extend(parse_address(real_server)),
        _ => {}
    }
}

/// Parses an IPv6 address, or an IPv4 address in hexadecimal.
fn parse_address(text: &str) -> Option<IpAddr> {
    match u32::from_str_radix(text, 16) {
        Ok(bits) => Some(Ipv4Addr::from_bits(bits).into()),
        Err(_) => text.parse().ok(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn handshakes_and_udp_flows_are_listed_by_real_server() {
        let mut summary = ConnectionSummary::default();
        for line in [
            "Pro FromIP   FPrt ToIP     TPrt DestIP   DPrt State       Expires PEName PEData",
            "TCP 0A010302 D3A2 0A000064 0050 0A010102 0050 ESTABLISHED     899",
            "TCP 0A010302 D3A3 0A000064 0050 0A010202 0050 SYN_RECV         59",
            "UDP 0A010302 0202 0A000064 0202 fd00:0002:0000:0000:0000:0000:0000:0002 0202 UDP  299",
        ] {
            add(&mut summary, line);
        }
        assert_eq!(summary.half_open, ["10.1.2.2".parse().unwrap()].into());
        assert_eq!(summary.with_udp, ["fd00:2::2".parse().unwrap()].into());
    }
}
