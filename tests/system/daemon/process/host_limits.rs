//! Hosts with low resource limits, old kernels or interface aliases that are not UTF-8.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::process::Command;
use std::time::Duration;

use tempfile::TempDir;

use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::{Host, Program};
use crate::harness::pair::wait_for_vip;
use crate::harness::protocol::{HIGH, Protocol};
use crate::harness::script::write_executable;
use crate::harness::seccomp::{OLD_IPV6, lacking};

const LIMIT: Duration = Duration::from_secs(8);

/// Number of instances. Each has its own link and therefore its own socket.
const INSTANCES: usize = 60;

/// Creates the links and returns a configuration in which instance N owns 10.9.2.N, sends from 10.9.0.N and
/// contains `line`.
fn many_instances(host: &Host, line: &str) -> String {
    let mut text = String::from("global_defs {\n    script_user root\n}\n");
    for number in 1..=INSTANCES {
        host.ip(&format!("link add link eth0 name own{number} type macvlan mode bridge"));
        host.ip(&format!("address add 10.9.0.{number}/32 dev own{number}"));
        host.ip(&format!("link set own{number} up"));
        text += &format!(
            "vrrp_instance i{number} {{\n interface own{number}\n virtual_router_id {number}\n priority 255\n \
             unicast_src_ip 10.9.0.{number}\n unicast_peer {{\n 10.9.1.{number}\n }}\n virtual_ipaddress {{\n \
             10.9.2.{number}/32\n }}\n {line}\n}}\n"
        );
    }
    text
}

#[test]
fn the_soft_limit_of_open_files_is_raised_but_not_for_scripts() {
    let lab = Lab::new(1);
    let directory = TempDir::with_prefix("vrrpd-lab-").unwrap();
    let (script, received) = (directory.path().join("hook"), directory.path().join("limits"));
    // The daemon disables transparent huge pages for itself, but programs that a script starts may need them.
    let huge = "$(grep THP_enabled /proc/self/status)";
    let text = format!("#!/bin/sh\necho $(ulimit -Sn) $(ulimit -Hn) {huge} >> {}\n", received.display());
    write_executable(&script, &text);
    let text = many_instances(&lab.host(1), &format!("notify_master {}", script.display()));
    let node = lab.host(1).start_wrapped(&["prlimit", "--nofile=48:4096"], Program::Subject, &text);
    let holds_all_vips = || {
        let addresses = node.host().namespace().addresses();
        (1..=INSTANCES).all(|number| addresses.contains(&format!("10.9.2.{number}/32")))
    };
    lab.wait(LIMIT, "all instances are MASTER", holds_all_vips);
    let received = || fs::read_to_string(&received).unwrap_or_default();
    lab.wait(LIMIT, "all notify scripts have run", || received().lines().count() == INSTANCES);
    let own = fs::read_to_string("/proc/self/status").unwrap();
    let huge = own.lines().find(|line| line.starts_with("THP_enabled")).unwrap_or_default();
    let wanted: Vec<&str> = ["48", "4096"].into_iter().chain(huge.split_whitespace()).collect();
    assert!(received().lines().all(|line| line == wanted.join(" ")), "{}", received());
}

#[test]
fn exceeding_the_hard_limit_of_open_files_is_logged() {
    fails_in_keepalived("exceeding_the_hard_limit_of_open_files_is_logged", || {
        let lab = Lab::new(1);
        let text = many_instances(&lab.host(1), "");
        let node = lab.host(1).start_wrapped(&["prlimit", "--nofile=48:48"], Program::Subject, &text);
        lab.wait(LIMIT, "the cause is logged", || node.count_log("LimitNOFILE=") > 0);
        lab.wait(LIMIT, "the other instances are MASTER", || node.has_address("10.9.2.1/32"));
    });
}

#[test]
fn a_kernel_without_the_newer_ipv6_socket_options_is_supported() {
    fails_in_keepalived("a_kernel_without_the_newer_ipv6_socket_options_is_supported", || {
        let lab = Lab::new(1);
        for lines in [&[][..], &["use_vmac"]] {
            let text = Protocol::V3Ipv6.configuration(1, HIGH, lines);
            let node = lab.host(1).start_wrapped(&lacking(OLD_IPV6), Program::Subject, &text);
            wait_for_vip(&lab, &node, Protocol::V3Ipv6);
            assert!(node.stop(LIMIT).success());
        }
    });
}

#[test]
fn a_non_utf8_alias_hides_neither_the_interface_nor_its_removal() {
    let lab = Lab::new(1);
    let host = lab.host(1);
    let alias = |alias: &[u8]| {
        let mut command = Command::new("ip");
        command.args(["link", "set", "eth0", "alias"]).arg(OsStr::from_bytes(alias));
        assert!(host.namespace().inside(move || command.status()).unwrap().success());
    };
    alias(b"B\xfcro");
    let node = host.start(Program::Subject, &Protocol::V3.configuration(1, HIGH, &["use_vmac"]));
    wait_for_vip(&lab, &node, Protocol::V3);
    alias(b"Stra\xdfe");
    host.unplug();
    lab.wait(LIMIT, "FAULT", || {
        node.count_log("Entering FAULT STATE") == 1 && !node.has_address("10.0.0.100/24")
    });
}
