//! The daemon does not dump the routing table, which delays adverts on a router with a full BGP table.

use std::fs;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use tempfile::NamedTempFile;

use crate::harness::lab::Lab;
use crate::harness::node::Program;
use crate::harness::protocol::{HIGH, Protocol};

const LIMIT: Duration = Duration::from_secs(30);
const GLOBAL_DEFS: &str = "global_defs {\nvrrp_netlink_monitor_rcv_bufs 100000\n}\n";
const ROUTES: &str = "virtual_routes {
    0.0.0.0/0 via 10.0.0.8 dev eth0
    0.0.0.0/0 via 10.0.0.9 dev eth0
    add 10.7.0.0/16 via 10.0.0.9 table 7
    2001:db8:7::/48 src 2001:db8::7 dev eth0
}";

#[test]
fn address_changes_route_updates_and_a_stop_cause_no_route_dump() {
    let lab = Lab::new(1);
    let host = lab.host(1);
    let add_source = || {
        host.ip("address add 2001:db8::7/64 dev eth0 nodad");
        lab.wait(LIMIT, "the route has its source", || {
            host.ip_output("-6 route").contains("src 2001:db8::7")
        });
    };
    let trace = NamedTempFile::new().unwrap();
    let strace = ["strace", "-D", "-f", "-e", "trace=sendto,sendmsg", "-o", trace.path().to_str().unwrap()];
    let configuration = GLOBAL_DEFS.to_owned() + &Protocol::V3.configuration(1, HIGH, &[ROUTES]);
    let node = host.start_wrapped(&strace, Program::Vrrpd, &configuration);
    add_source();

    // While the VRRP process is paused, these updates would overflow its socket.
    let updates = NamedTempFile::new().unwrap();
    let lines: Vec<_> =
        (1..2_000).map(|metric| format!("route add 10.9.0.0/16 dev eth0 metric {metric}\n")).collect();
    fs::write(&updates, lines.concat()).unwrap();
    let worker = node.worker().unwrap();
    kill(worker, Signal::SIGSTOP).unwrap();
    host.ip(&format!("-batch {}", updates.path().display()));
    kill(worker, Signal::SIGCONT).unwrap();

    host.ip("address del 2001:db8::7/64 dev eth0");
    add_source();
    node.stop(LIMIT);
    assert_eq!(host.ip_output("route show table all proto 18"), "");

    let trace = fs::read_to_string(&trace).unwrap();
    let count_dumps =
        |kind| trace.lines().filter(|line| line.contains(kind) && line.contains("NLM_F_DUMP")).count();
    assert_ne!(count_dumps("RTM_GETLINK"), 0, "strace does not decode netlink: {trace}");
    assert_eq!(count_dumps("RTM_GETROUTE"), 0);
}
