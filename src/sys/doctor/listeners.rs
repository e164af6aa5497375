//! Lists the TCP and UDP sockets of this network namespace that wait for clients.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::net::IpAddr;

use vrrpd_doctor::Listener;

/// The states of a listening TCP socket and of an unconnected UDP socket.
const LISTEN: &str = "0A";
const UNCONNECTED: &str = "07";
/// Maximum number of sockets to read from one table. The kernel lists listening TCP sockets before all connections.
const MAX_SOCKETS: usize = 20_000;

/// Reads the sockets from procfs, because a netlink request would load a kernel module.
pub fn read() -> BTreeSet<Listener> {
    let mut listeners = BTreeSet::new();
    for (protocol, state) in [("tcp", LISTEN), ("udp", UNCONNECTED)] {
        let tables = ["", "6"].map(|family| File::open(format!("/proc/thread-self/net/{protocol}{family}")));
        for table in tables.into_iter().flatten() {
            let lines = BufReader::new(table).lines().map_while(Result::ok).take(MAX_SOCKETS);
            listeners.extend(lines.filter_map(|line| parse(&line, protocol, state)));
        }
    }
    listeners
}

fn parse(line: &str, protocol: &'static str, state: &str) -> Option<Listener> {
    let mut fields = line.split_whitespace();
    let (address, port) = fields.nth(1)?.split_once(':').filter(|_| fields.nth(1) == Some(state))?;
    // The address is printed as 32-bit words in host byte order.
    let word =
        |start: usize| Some(u32::from_str_radix(address.get(start..start + 8)?, 16).ok()?.to_ne_bytes());
    let address = match address.len() {
        8 => IpAddr::from(word(0)?),
        _ => IpAddr::from(*[word(0)?, word(8)?, word(16)?, word(24)?].as_flattened().first_chunk::<16>()?),
    };
    Some(Listener { address: address.to_canonical(), port: u16::from_str_radix(port, 16).ok()?, protocol })
}
