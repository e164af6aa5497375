//! The work of `vrrpd --simulate` grows linearly with the size of the configuration. It is measured as allocated
//! bytes, which do not depend on the speed or load of the machine.

use std::net::Ipv4Addr;

use vrrpd_config::{Request, read};
use vrrpd_simulate::scenario::{Kind, Node, Plan, run_scenario};

use super::harness::models::instance;

/// Concatenates `block` for `count` different addresses in the network `network.0.0.0/8`.
fn repeat(count: u32, network: u32, block: impl Fn(u32, Ipv4Addr) -> String) -> String {
    (1..=count).map(|number| block(number, Ipv4Addr::from((network << 24) + number))).collect()
}

fn virtual_server(address: Ipv4Addr, real_servers: &str) -> String {
    format!(
        "virtual_server {address} 80 {{\n lb_kind NAT\n protocol TCP\n delay_loop 5\n alpha\n{real_servers}}}\n"
    )
}

fn real_server(address: Ipv4Addr, check: &str) -> String {
    format!(" real_server {address} 80 {{\n {check}\n }}\n")
}

/// Returns the bytes allocated for a failover and failback between two nodes, and for its text and SVG reports.
fn work(configuration: impl Fn(u8) -> String) -> u64 {
    let directory = tempfile::tempdir().unwrap();
    let nodes = [("a", 150), ("b", 100)].map(|(name, priority)| {
        let file = directory.path().join(name);
        std::fs::write(&file, configuration(priority)).unwrap();
        Node { name: name.to_owned(), model: read(&Request::offline(&file)).for_start().unwrap() }
    });
    let events = vec![(Kind::Kill, "a@8s+6s".to_owned())];
    let plan = Plan { events, length: Some("25s".to_owned()), expectations: vec!["one-owner".to_owned()] };
    let measured = allocation_counter::measure(|| {
        let report = run_scenario(nodes.into(), &plan).unwrap();
        assert!(report.is_met() && !report.text().is_empty() && !report.svg().is_empty());
    });
    measured.bytes_total
}

#[track_caller]
fn assert_linear(configuration: impl Fn(u32, u8) -> String) {
    let [small, large] = [40, 400].map(|count| work(|priority| configuration(count, priority)));
    assert!(large < small * 15, "ten times the size takes {large} bytes instead of {small}");
}

const VIP: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 51);

#[test]
fn work_is_linear_in_the_number_of_addresses() {
    assert_linear(|count, priority| {
        let addresses = repeat(count, 10, |_, address| format!(" {address}/32\n"));
        instance("VI", 51, "eth0", priority, &format!(" virtual_ipaddress_excluded {{\n{addresses} }}\n"))
    });
}

#[test]
fn work_is_linear_in_the_number_of_real_servers() {
    assert_linear(|count, priority| {
        let servers = repeat(count, 10, |_, address| real_server(address, "TCP_CHECK {\n }"));
        instance("VI", 51, "eth0", priority, "") + &virtual_server(VIP, &servers)
    });
}

#[test]
fn work_is_linear_in_the_number_of_virtual_servers() {
    assert_linear(|count, priority| {
        let server = real_server(Ipv4Addr::new(10, 0, 0, 1), "TCP_CHECK {\n }");
        instance("VI", 51, "eth0", priority, "")
            + &repeat(count, 11, |_, address| virtual_server(address, &server))
    });
}

#[test]
fn work_is_linear_in_the_number_of_bfd_sessions() {
    assert_linear(|count, priority| {
        // The nodes monitor different networks, so their sessions are paired with each other.
        let sessions = repeat(count, priority.into(), |number, address| {
            format!("bfd_instance s{number} {{\n neighbor_ip {address}\n min_rx 1000\n min_tx 1000\n}}\n")
        });
        let servers = repeat(count, 10, |number, address| {
            real_server(address, &format!("BFD_CHECK {{\n name s{number}\n }}"))
        });
        sessions + &instance("VI", 51, "eth0", priority, "") + &virtual_server(VIP, &servers)
    });
}
