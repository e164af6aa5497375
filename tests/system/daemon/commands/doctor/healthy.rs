//! `vrrpd doctor` reports nothing on healthy hosts, and lists what it could not check.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::Duration;

use nix::sys::signal::Signal;
use tempfile::NamedTempFile;

use crate::harness::lab::Lab;
use crate::harness::namespace::{Namespace, write_sysctl};
use crate::harness::node::{Node, Program};
use crate::harness::pair::SubjectIs;
use crate::harness::protocol::{HIGH, LOW, Protocol};

const LIMIT: Duration = Duration::from_secs(30);
const CLEAN: &str = "\n0 errors, 0 warnings\n";
const NO_DAEMON: &str = "note: vrrpd does not answer on this node, so only the host was checked; if it failed to start, `vrrpd -t` or `journalctl -u vrrpd` shows why";
const KEEPALIVED_RUNS: &str =
    "note: keepalived is running on this node, so the host and its files were checked for a migration";

#[test]
fn a_rule_for_the_peer_alone_and_a_failover_during_the_run_cause_no_finding() {
    let lab = Lab::new(2);
    let [master, backup] = start_pair(&lab, Protocol::V3, SubjectIs::Backup, &[]);
    let rules = "add table ip f; add chain ip f input { type filter hook input priority 0; policy drop; }; \
                 add rule ip f input ip saddr 10.0.0.1 accept";
    assert!(backup.host().namespace().inside(|| Command::new("nft").arg(rules).status()).unwrap().success());
    // Each probe has a sender address of 0.0.0.0, so the first one shows that the run has begun.
    let counter = "add table arp f; add chain arp f input { type filter hook input priority 0; }; \
                   add rule arp f input arp saddr ip 0.0.0.0 counter";
    assert!(
        master.host().namespace().inside(|| Command::new("nft").arg(counter).status()).unwrap().success()
    );
    thread::scope(|scope| {
        let (host, file) = (backup.host(), configuration_of(&backup));
        let run = scope.spawn(move || doctor(host.namespace(), &["--for", "6s", "-f", &file]));
        lab.wait(LIMIT, "a probe arrives", || {
            !master.host().output("nft list table arp f").contains("packets 0 ")
        });
        master.signal(Signal::SIGTERM);
        let (status, output) = run.join().unwrap();
        assert!(status == Some(0) && output.ends_with(CLEAN), "{output}");
    });
}

#[test]
fn no_example_has_a_finding_on_a_host_without_a_daemon() {
    let lab = Lab::new(1).with_second_link();
    let host = lab.host(1);
    host.namespace().inside(|| write_sysctl("net/ipv4/ip_forward", "1"));
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let entries = fs::read_dir(root.join("examples")).unwrap().map(|entry| entry.unwrap().path());
    let files = entries.filter(|path| path.extension().is_some_and(|extension| extension == "conf"));
    in_parallel(files.chain([root.join("keepalived.conf.example")]), |file| {
        let (status, output) = doctor(host.namespace(), &["-i", "node1", "-f", file.to_str().unwrap()]);
        assert!(status == Some(0) && output.ends_with(CLEAN), "{}:\n{output}", file.display());
        assert!(output.contains(NO_DAEMON), "{output}");
    });
}

#[test]
fn the_routers_of_a_link_are_listed_without_a_configuration_or_their_password() {
    let lab = Lab::new(2);
    let node = lab.host(1).start(Program::Peer, &Protocol::V2Pass.configuration(1, HIGH, &[]));
    lab.wait(LIMIT, "node 1 is MASTER", || node.has_address(Protocol::V2Pass.vip()));
    let host = lab.host(2);
    let options = ["-s", host.namespace_name(), "--interface", "eth0", "--for", "5s"];
    in_parallel([None, Some("--json")], |format| {
        let (status, output) = doctor(&lab.bridge, &[&options[..], format.as_slice()].concat());
        assert!(status == Some(0) && !output.contains("secret"), "{output}");
        if format.is_some() {
            let report: serde_json::Value = serde_json::from_str(&output).unwrap();
            assert_eq!(report["routers"][0]["addresses"], serde_json::json!(["10.0.0.100"]), "{output}");
        } else {
            let line = "Routers on eth0: VRID 51 from 10.0.0.1 (VRRPv2, priority 200, 10.0.0.100)";
            assert_eq!(output, format!("{line}{CLEAN}"));
        }
    });
}

#[test]
fn status_names_keepalived_only_on_the_host_that_runs_it() {
    let lab = Lab::new(2);
    let node = lab.host(1).start(Program::Peer, &Protocol::V3.configuration(1, HIGH, &[]));
    lab.wait(LIMIT, "node 1 is MASTER", || node.has_address(Protocol::V3.vip()));
    for (number, expected) in [(1, "; keepalived is running instead"), (2, ". If it failed to start")] {
        let mut status = Command::new(env!("CARGO_BIN_EXE_vrrpd"));
        status.args(["status", "-r"]).arg(node.directory().join("none.pid"));
        let output = lab.host(number).namespace().inside(|| status.output()).unwrap();
        let message = String::from_utf8(output.stderr).unwrap();
        assert!(message.contains(&format!("vrrpd is not running{expected}")), "{message}");
        assert_eq!(output.status.code(), Some(3));
    }
}

#[test]
fn what_cannot_be_checked_has_status_3_and_is_named() {
    let lab = Lab::new(1);
    let text = Protocol::V3.configuration(1, HIGH, &[]);
    let texts = [
        text.clone(),
        text.replace("eth0", "eth9"),
        format!("net_namespace vrrpd-missing\n{text}"),
        String::new(),
    ];
    let files = texts.map(|text| {
        let file = NamedTempFile::new().unwrap();
        fs::write(file.path(), text).unwrap();
        fs::set_permissions(file.path(), fs::Permissions::from_mode(0o644)).unwrap();
        file
    });
    let [valid, interface, namespace, empty] = files.each_ref().map(|file| file.path().to_str().unwrap());
    let unprivileged = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"].as_slice();
    for (wrapper, arguments, cause) in [
        (unprivileged, ["-f", valid], "requires CAP_NET_RAW"),
        (unprivileged, ["--interface", "eth0"], "requires CAP_NET_RAW"),
        (&[], ["-f", interface], "could not check instance VI_1: interface eth9 does not exist"),
        (&[], ["--interface", "eth9"], "interface eth9 does not exist"),
        (&[], ["-f", namespace], "cannot enter network namespace vrrpd-missing"),
        (&[], ["-f", empty], "has no vrrp_instance"),
        (&[], ["-f", "/nonexistent.conf"], "/nonexistent.conf"),
        (&[], ["--for", "never"], "expected a duration"),
    ] {
        let (status, output) = run(lab.host(1).namespace(), wrapper, &arguments);
        assert!(
            status == Some(3) && output.contains(cause) && !output.contains("ok:"),
            "{arguments:?}:\n{output}"
        );
    }
}

/// Starts node 1 as MASTER and node 2 as BACKUP, both with the extra instance lines.
fn start_pair(lab: &Lab, protocol: Protocol, subject: SubjectIs, lines: &[&str]) -> [Node; 2] {
    let [first, second] = subject.programs();
    // With this interval, a machine that stalls for a second causes no failover.
    let configuration = |number, priority| {
        protocol.configuration(number, priority, lines).replace("advert_int 0.3", "advert_int 1")
    };
    let master = lab.host(1).start(first, &configuration(1, HIGH));
    lab.wait(LIMIT, "node 1 is MASTER", || master.has_address(protocol.vip()));
    let backup = lab.host(2).start(second, &configuration(2, LOW));
    lab.wait(LIMIT, "node 2 is BACKUP", || backup.count_log("Entering BACKUP STATE") > 0);
    if lines.contains(&"use_vmac") {
        lab.wait(LIMIT, "the VMAC is up", || lab.host(2).ip_output("link show up").contains("vrrp.51"));
    }
    [master, backup]
}

fn in_parallel<T: Send>(cases: impl IntoIterator<Item = T>, test: impl Fn(T) + Sync) {
    thread::scope(|scope| {
        for case in cases {
            scope.spawn(|| test(case));
        }
    });
}

fn configuration_of(node: &Node) -> String {
    node.directory().join("daemon.conf").display().to_string()
}

fn doctor(namespace: &Namespace, arguments: &[&str]) -> (Option<i32>, String) {
    run(namespace, &[], arguments)
}

/// Runs `vrrpd doctor` through the command `wrapper`. Returns its exit status and combined output.
fn run(namespace: &Namespace, wrapper: &[&str], arguments: &[&str]) -> (Option<i32>, String) {
    let words = [wrapper, &[env!("CARGO_BIN_EXE_vrrpd"), "doctor"], arguments].concat();
    let output = namespace.inside(|| Command::new(words[0]).args(&words[1..]).output()).unwrap();
    (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

/// Tests that run alone, because they start 16 daemons and 16 runs at once.
mod exclusive {
    use super::*;

    #[test]
    fn healthy_pairs_next_to_keepalived_have_no_findings() {
        use Protocol::{V2Ah, V2Pass, V3, V3Ipv6, V3Ipv6Unicast, V3Unicast};
        use SubjectIs::{Backup, Master};
        let cases: [(Protocol, SubjectIs, &[&str]); 8] = [
            (V2Pass, Master, &[]),
            (V2Ah, Backup, &[]),
            (V3, Master, &["use_vmac", "no_accept"]),
            (V3, Backup, &["use_vmac", "virtual_ipaddress_excluded {\n10.1.0.100/24 dev eth1\n}"]),
            (V3Ipv6, Master, &[]),
            (V3Ipv6, Backup, &["use_vmac"]),
            (V3Unicast, Backup, &[]),
            (V3Ipv6Unicast, Master, &[]),
        ];
        in_parallel(cases, |(protocol, subject, lines)| {
            let lab = Lab::new(2).with_second_link();
            let nodes = start_pair(&lab, protocol, subject, lines);
            in_parallel(nodes.iter().map(|node| (node.host(), configuration_of(node))), |(host, file)| {
                let (status, output) = doctor(host.namespace(), &["-f", &file]);
                let (findings, rest) = output.split_once("\n\nWhat an event on the master costs").unwrap();
                let (_, summary) = rest.rsplit_once("\n\n").unwrap();
                let output = format!("{findings}\n{summary}");
                // The command is not told where the status socket of the daemon is.
                let beside_vrrpd = format!(" is MASTER\n{NO_DAEMON}{CLEAN}");
                let beside_keepalived =
                    format!(" is MASTER\n{KEEPALIVED_RUNS}{CLEAN}This node is ready for vrrpd\n");
                let is_clean = (output.ends_with(&beside_vrrpd) || output.ends_with(&beside_keepalived))
                    && !output.contains("secret");
                assert!(status == Some(0) && is_clean, "{protocol:?} {subject:?} {lines:?}:\n{output}");
            });
        });
    }
}
