//! Dump files requested by signal. They must be complete, readable by keepalived's consumers, and harmless to
//! the daemon.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use nix::sys::signal::Signal;
use nix::unistd::Pid;

use crate::harness::dump_readers::{
    Counters, exporter_reads_data, exporter_reads_stats, monitors_read_json, vyos_waits_for,
};
use crate::harness::frames::junk;
use crate::harness::lab::Lab;
use crate::harness::node::Node;
use crate::harness::node::Program::{Peer, Subject, Vrrpd};
use crate::harness::protocol::{HIGH, LOW, Protocol};
use crate::harness::wire::Wire;

/// keepalived's signal numbers, which scripts hard-code.
pub(crate) const DATA: i32 = 10;
const STATS: i32 = 12;
pub(crate) const JSON: i32 = 36;
const STATS_CLEAR: i32 = 63;

const SECONDS: Duration = Duration::from_secs(10);

/// A configuration whose two instances use every feature that monitoring tools read from the dumps.
const CONFIGURATION: &str = "
global_defs {
    script_user root
}
vrrp_script chk_ok {
    script /usr/bin/true
    interval 1
    weight 5
}
vrrp_instance WEB {
    interface eth0
    virtual_router_id 51
    priority 150
    version 3
    advert_int 0.3
    garp_master_delay 2
    virtual_ipaddress {
        10.0.0.100/24
        10.0.0.101/32 dev lo
    }
    virtual_ipaddress_excluded {
        2001:db8::100/64
    }
    track_script {
        chk_ok
    }
    notify /usr/bin/true
}
vrrp_instance DB {
    interface eth0
    virtual_router_id 52
    version 3
    advert_int 0.3
    unicast_src_ip 10.0.0.1
    unicast_peer {
        10.0.0.9
    }
    virtual_ipaddress {
        10.0.0.102/24
    }
}
";

impl Node {
    /// Sends a signal to the process `to`, waits until `file` is complete, and returns its content.
    fn dump_of_process(&self, to: Pid, signal: i32, file: &str) -> String {
        vyos_waits_for(self.directory(), file, || send(to, signal));
        fs::read_to_string(self.file(file)).unwrap()
    }

    /// Sends a signal to the supervisor, waits until `file` is complete, and returns its content.
    pub(crate) fn dumps(&self, signal: i32, file: &str) -> String {
        self.dump_of_process(self.supervisor(), signal, file)
    }

    fn file(&self, name: &str) -> PathBuf {
        self.directory().join(name)
    }
}

/// Sends a signal by number, because nix has no names for real-time signals.
fn send(to: Pid, signal: i32) {
    let sent = Command::new("kill").args([format!("-{signal}"), to.to_string()]).status().unwrap();
    assert!(sent.success());
}

/// keepalived runs the same configuration in a second test network, and both dumps must parse to the same
/// values.
#[test]
fn monitors_parse_our_dumps_like_those_of_keepalived() {
    let read = |program| {
        let lab = Lab::new(1);
        let node = lab.host(1).start(program, CONFIGURATION);
        lab.wait(SECONDS, "both instances are MASTER", || node.count_log("Entering MASTER STATE") == 2);
        let (instances, scripts) = exporter_reads_data(&node.dumps(DATA, "keepalived.data"));
        let stats = exporter_reads_stats(&node.dumps(STATS, "keepalived.stats"));
        assert!(instances.keys().eq(stats.keys()), "the scrape fails: {instances:?} {stats:?}");
        let json = monitors_read_json(&node.dumps(JSON, "keepalived.json"));
        (instances, scripts, stats, json)
    };
    let (ours, theirs) = (read(Subject), read(Peer));
    assert_eq!(ours.0["WEB"].state, "MASTER");
    assert_eq!(ours.0["WEB"].addresses.len(), 2);
    assert_eq!(ours.0, theirs.0);
    assert_eq!(ours.1, theirs.1);
    assert_eq!(ours.2["DB"]["Became master"], 1);
    assert!(ours.2["DB"].keys().eq(theirs.2["DB"].keys()) || theirs.2["DB"].len() < ours.2["DB"].len());
    let keys = |json: &[serde_json::Value], part: &str| {
        json.iter()
            .map(|one| one[part].as_object().unwrap().keys().cloned().collect())
            .collect::<Vec<Vec<_>>>()
    };
    let of = |json: &[serde_json::Value], key: &str| -> Vec<_> {
        json.iter().map(|one| one["data"][key].clone()).collect()
    };
    for missing in keys(&theirs.3, "data").iter().zip(keys(&ours.3, "data")) {
        assert!(missing.0.iter().all(|key| missing.1.contains(key)), "{missing:?}");
    }
    for key in ["iname", "ifp_ifname", "vrid", "state", "effective_priority", "vips", "evips", "garp_delay"] {
        assert_eq!(of(&ours.3, key), of(&theirs.3, key), "{key}");
    }
}

#[test]
fn an_advert_counts_as_sent_only_if_a_copy_has_left() {
    let instance = |name: &str, vrid: u8, lines: &str| {
        format!(
            "vrrp_instance {name} {{\ninterface eth0\nvirtual_router_id {vrid}\nversion 3\nadvert_int 0.1\n{lines}\n\
             virtual_ipaddress {{\n10.0.0.{vrid}/24\n}}\n}}\n"
        )
    };
    let configuration = instance("multicast", 101, "")
        + &instance("blocked", 102, "unicast_peer {\n10.0.0.8\n10.0.0.9\n}")
        + &instance("partly", 103, "unicast_peer {\n10.0.0.7\n10.0.0.8\n10.0.0.9\n}");
    let lab = Lab::new(1);
    lab.host(1).output(
        "nft add table ip block ; add chain ip block adverts { type filter hook output priority 0 ; } ; \
         add rule ip block adverts meta l4proto 112 ip daddr != 10.0.0.7 drop",
    );
    let node = lab.host(1).start(Vrrpd, &configuration);
    lab.wait(SECONDS, "all instances are MASTER", || node.count_log("Entering MASTER STATE") == 3);

    let sent = || {
        let stats = exporter_reads_stats(&node.dumps(STATS, "keepalived.stats"));
        ["multicast", "blocked", "partly"].map(|name| stats[name]["Advertisements/Sent"])
    };
    lab.wait(SECONDS, "several adverts", || sent()[2] >= 3);
    assert_eq!(sent()[..2], [0, 0]);
}

#[test]
fn both_processes_handle_dump_signals_and_clearing_resets_the_counters() {
    let lab = Lab::new(1);
    let node = lab.host(1).start(Subject, CONFIGURATION);
    lab.wait(SECONDS, "both instances are MASTER", || node.count_log("Entering MASTER STATE") == 2);
    let worker = node.worker().unwrap();
    assert_eq!(
        exporter_reads_data(&node.dump_of_process(worker, DATA, "keepalived.data")).0["WEB"].state,
        "MASTER"
    );
    let masters = |text: &str| exporter_reads_stats(text)["WEB"]["Became master"];
    assert_eq!(masters(&node.dump_of_process(worker, STATS, "keepalived.stats")), 1);
    assert_eq!(masters(&node.dumps(STATS_CLEAR, "keepalived.stats")), 1);
    assert_eq!(masters(&node.dumps(STATS, "keepalived.stats")), 0);
    let parent = node.dumps(DATA, "keepalived_parent.data");
    assert!(parent.starts_with("------< Global definitions >------\n"), "{parent}");
    let mode = fs::metadata(node.file("keepalived.data")).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    node.assert_logged("Printing and clearing VRRP stats for process(", 1);
}

/// Signals that request a state dump must not terminate a daemon that is still starting.
#[test]
fn dump_signals_during_the_start_terminate_no_process() {
    let lab = Lab::new(1);
    let node = lab.host(1).start(Subject, CONFIGURATION);
    lab.wait(SECONDS, "the daemon starts", || node.count_log("Starting") > 0);
    for signal in [DATA, STATS, JSON, STATS_CLEAR] {
        send(node.supervisor(), signal);
    }
    lab.wait(SECONDS, "both instances are MASTER", || node.count_log("Entering MASTER STATE") == 2);
    assert!(node.exit_status().is_none());
}

#[test]
fn a_failed_dump_is_logged_and_keeps_the_old_file() {
    let lab = Lab::new(1);
    let named = |path: &str| {
        CONFIGURATION.replace("script_user root", &format!("script_user root\n    state_dump_file {path}"))
    };
    let node = lab.host(1).start(Subject, &named("old.data"));
    lab.wait(SECONDS, "both instances are MASTER", || node.count_log("Entering MASTER STATE") == 2);
    // A symbolic link is replaced, and its target is not modified.
    fs::write(node.file("shadow"), "secret").unwrap();
    symlink(node.file("shadow"), node.file("old.data")).unwrap();
    node.dumps(DATA, "old.data");
    assert_eq!(fs::read_to_string(node.file("shadow")).unwrap(), "secret");
    assert!(fs::symlink_metadata(node.file("old.data")).unwrap().is_file());

    node.write_configuration(&named("/nonexistent/new.data"));
    node.signal(Signal::SIGHUP);
    lab.wait(SECONDS, "the reload completes", || node.count_log("Reload complete") == 1);
    send(node.supervisor(), DATA);
    let error = "/nonexistent/new.data: No such file or directory";
    lab.wait(SECONDS, "the log names the file", || node.count_log(error) == 1);
    node.assert_logged("Entering MASTER STATE", 2);
    assert!(fs::metadata(node.file("old.data")).unwrap().len() > 0);
}

#[test]
fn the_configuration_is_logged_on_request() {
    let lab = Lab::new(1);
    let configuration = Protocol::V2Pass.configuration(1, HIGH, &[]);
    let node = lab.host(1).start_with(Subject, &configuration, &["-d"]);
    lab.wait(SECONDS, "the process runs", || node.count_log("Entering BACKUP STATE") == 1);
    for line in ["------< Global definitions >------", " VRRP Instance = VI_1", "   Virtual Router ID = 51"] {
        node.assert_logged(&format!(": {line}"), 1);
    }
    assert_eq!(node.count_log("secret1"), 0);
}

/// Invalid packets that keepalived drops without counting them.
const UNCOUNTED: &[&str] = &["another interval"];

#[test]
fn vrrpv2_error_counters_match_those_of_keepalived() {
    assert_same_counters(Protocol::V2Pass);
}

#[test]
fn vrrpv3_error_counters_match_those_of_keepalived() {
    assert_same_counters(Protocol::V3);
}

/// Sends the same invalid packets to vrrpd and keepalived, and compares their error counters.
fn assert_same_counters(protocol: Protocol) {
    let lab = Lab::new(3);
    let master = lab.host(1).start(Peer, &protocol.configuration(1, HIGH, &[]));
    lab.wait(SECONDS, "a master holds the VIP", || master.has_address(protocol.vip()));
    let ours = lab.host(2).start(Subject, &protocol.configuration(2, LOW, &[]));
    let theirs = lab.host(3).start(Peer, &protocol.configuration(2, LOW, &[]));
    let nodes = [(2, &ours), (3, &theirs)];
    for (_, node) in nodes {
        lab.wait(SECONDS, "the node is BACKUP", || node.count_log("Entering BACKUP STATE") == 1);
    }
    let wire = Wire::new(&lab.bridge, "br0");
    let mut differ = Vec::new();
    let mut before = nodes.map(|(_, node)| errors(node));
    let kinds = junk(protocol, 2).into_iter().zip(junk(protocol, 3));
    for ((what, to_ours), (_, to_theirs)) in kinds {
        wire.send(&to_ours);
        wire.send(&to_theirs);
        // The first dump request may be handled before the packet, if both are queued.
        drop(nodes.map(|(_, node)| errors(node)));
        let now = nodes.map(|(_, node)| errors(node));
        let counted = [0, 1].map(|which| increments(&before[which], &now[which]));
        if counted[0] != counted[1] && !UNCOUNTED.contains(&what) {
            differ.push(format!("{what}: {:?}, keepalived {:?}", counted[0], counted[1]));
        }
        before = now;
    }
    assert!(differ.is_empty(), "{protocol:?}:\n{}", differ.join("\n"));
    master.stop(SECONDS);
    for (_, node) in nodes {
        let received =
            || exporter_reads_stats(&node.dumps(STATS, "keepalived.stats"))["VI_1"]["Priority Zero/Received"];
        lab.wait(SECONDS, "the release is counted", || received() == 1);
    }
}

/// Returns the error counters of the instance.
fn errors(node: &Node) -> Counters {
    let mut all = exporter_reads_stats(&node.dumps(STATS, "keepalived.stats"));
    let mut counters = all.remove("VI_1").unwrap();
    counters.retain(|key, _| key.contains("Errors/"));
    counters
}

fn increments(before: &Counters, now: &Counters) -> BTreeMap<String, u64> {
    let increments = now.iter().map(|(key, count)| (key.clone(), count - before.get(key).unwrap_or(&0)));
    increments.filter(|(_, count)| *count > 0).collect()
}
