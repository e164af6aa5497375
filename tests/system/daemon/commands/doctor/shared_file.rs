//! Wrong names and addresses in a configuration that both nodes share, before the daemon starts.

use std::fs;
use std::process::{Command, Stdio};
use std::thread;

use tempfile::NamedTempFile;

use super::site::{LIMIT, Report, shell};
use crate::harness::lab::Lab;
use crate::harness::node::Program;

const FOREIGN: &str = "foreign-metrics-address";
const UNKNOWN_NAME: &str = "unknown-node-name";
const OFF_LINK: &str = "vip-off-link";
const PREFIX: &str = "vip-prefix-differs";

const SHARED: &str = "\
$VIP=10.0.0.100
$PREFIX=24
$VIP6=2001:db8::100
@lb1 $SELF=10.0.0.1
@lb1 $PRIORITY=150
@^lb1 $SELF=10.0.0.2
@^lb1 $PRIORITY=100
global_defs {
    metrics ${SELF}:9165
    nodes 10.0.0.1:9165 10.0.0.2:9165
}
vrrp_instance web {
    interface eth0
    virtual_router_id 51
    version 3
    advert_int 0.3
    priority ${PRIORITY}
    virtual_ipaddress {
        ${VIP}/${PREFIX}
    }
    virtual_ipaddress_excluded {
        ${VIP6}/64
    }
    client_probe tcp ${VIP}:80
    client_probe tcp [${VIP6}]:80
}
";

/// Replacements in [`SHARED`].
type Edits = &'static [(&'static str, &'static str)];

const OTHER_SUBNET: (&str, &str) = ("=10.0.0.100", "=10.7.0.100");
const HOST_PREFIX: (&str, &str) = ("PREFIX=24", "PREFIX=32");
const OTHER_INTERFACE: (&str, &str) = ("interface eth0", "interface eth1");
const NO_IPV6: (&str, &str) = ("client_probe tcp [${VIP6}]:80", "");

/// A run on one host, and its expected result.
struct Case {
    host: usize,
    edits: Edits,
    codes: &'static [&'static str],
    /// A part of the findings.
    text: &'static str,
}

fn silent(host: usize, edits: Edits) -> Case {
    warns(host, edits, &[], "")
}

fn warns(host: usize, edits: Edits, codes: &'static [&'static str], text: &'static str) -> Case {
    Case { host, edits, codes, text }
}

fn edited(edits: Edits) -> String {
    let mut text = SHARED.to_owned();
    for (old, new) in edits {
        assert!(text.contains(old), "{old}");
        text = text.replace(old, new);
    }
    text
}

fn doctor(lab: &Lab, host: usize, edits: Edits) -> Report {
    let file = NamedTempFile::new().unwrap();
    fs::write(&file, edited(edits)).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_vrrpd"));
    command.args(["doctor", "--json", "--for", "1s", "-i", &format!("lb{host}"), "-f"]).arg(file.path());
    Report::of(lab.host(host).namespace().inside(|| command.stdout(Stdio::piped()).spawn()).unwrap())
}

fn assert_cases(lab: &Lab, cases: &[Case]) {
    thread::scope(|scope| {
        for case in cases {
            scope.spawn(move || {
                let report = doctor(lab, case.host, case.edits);
                let expected = (case.codes.to_vec(), Some(i32::from(!case.codes.is_empty())));
                assert_eq!((report.codes(), report.status), expected, "{:?}: {}", case.edits, report.json);
                report.assert_mentions(case.text);
            });
        }
    });
}

#[test]
fn a_wrong_host_name_or_node_address_is_reported_with_the_name_of_this_node() {
    let partly_renamed: Edits = &[("lb1 $PRIORITY", "old $PRIORITY")];
    assert_cases(
        &Lab::new(2),
        &[
            warns(
                1,
                &[("lb1", "lb1.example.com")],
                &[FOREIGN],
                "name is `lb1`, and the configuration has `@lb1.ex",
            ),
            warns(2, &[("lb1", "lb2")], &[FOREIGN], "10.0.0.1 is not on this host"),
            warns(2, &[("SELF=10.0.0.2", "SELF=10.0.0.9")], &[FOREIGN], "10.0.0.9 is not on this host"),
            warns(2, partly_renamed, &[UNKNOWN_NAME], "`@lb1`, `@old`"),
            silent(2, &[("^lb1", "lb2")]),
            silent(2, &[("${SELF}:", "0.0.0.0:")]),
            silent(2, &[("${SELF}:", "${VIP}:")]),
        ],
    );
}

#[test]
fn a_wrong_interface_address_or_prefix_of_a_probed_vip_is_reported_but_a_routed_vip_is_not() {
    let lab = Lab::new(2).with_second_link();
    shell(lab.host(2).namespace(), "ip route add default via 10.0.0.254; ip route add 10.8.0.0/24 dev eth0");
    shell(lab.host(2).namespace(), "ip -6 address flush dev eth0 scope global");
    assert_cases(
        &lab,
        &[
            warns(1, &[OTHER_SUBNET], &[OFF_LINK], "no route"),
            warns(1, &[OTHER_SUBNET, HOST_PREFIX], &[OFF_LINK], "no route"),
            warns(1, &[("db8::100", "db8:7::100")], &[OFF_LINK], "eth0 has 2001:db8::1/64"),
            warns(1, &[OTHER_INTERFACE, HOST_PREFIX, NO_IPV6], &[OFF_LINK], "set `interface eth0`"),
            warns(1, &[("PREFIX=24", "PREFIX=16")], &[PREFIX], "10.0.0.100/24"),
            warns(2, &[], &[OFF_LINK], "no global IPv6 address"),
            warns(2, &[OTHER_SUBNET, NO_IPV6], &[OFF_LINK], "gateway 10.0.0.254"),
            silent(1, &[HOST_PREFIX]),
            silent(1, &[OTHER_SUBNET, ("client_probe tcp ${VIP}:80", "")]),
            silent(2, &[OTHER_SUBNET, HOST_PREFIX, NO_IPV6]),
            silent(2, &[("=10.0.0.100", "=10.8.0.100"), NO_IPV6]),
        ],
    );
}

#[test]
fn a_correct_pair_has_no_finding_before_and_after_its_first_node_starts() {
    const ROUTED: Edits = &[OTHER_SUBNET, HOST_PREFIX];
    for edits in [&[], ROUTED] {
        let lab = Lab::new(2);
        for host in [1, 2] {
            shell(lab.host(host).namespace(), "ip route add default via 10.0.0.254");
        }
        let cases = [silent(1, edits), silent(2, edits)];
        assert_cases(&lab, &cases);

        let of_lb1 = edited(edits).replace("@lb1 ", "").replace("@^lb1", "#");
        let master = lab.host(1).start(Program::Subject, &of_lb1);
        lab.wait(LIMIT, "node 1 is MASTER", || master.has_address("2001:db8::100/64"));
        assert_cases(&lab, &cases);
    }
}

#[test]
fn a_vip_that_is_the_address_of_a_node_is_reported_with_the_advice_to_choose_another() {
    let lab = Lab::new(2);
    for host in [1, 2] {
        let report = doctor(&lab, host, &[("=10.0.0.100", "=10.0.0.1")]);
        assert_eq!((report.codes(), report.status), (vec!["stray-address"], Some(2)), "{}", report.json);
        report.assert_mentions("choose an unused address as the VIP");
    }
}
