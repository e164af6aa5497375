//! Reloads that change instances: which VIPs are held afterwards, and which notify scripts run.

use std::fmt::Write as _;
use std::fs;
use std::time::Duration;

use nix::sys::signal::Signal;
use tempfile::TempDir;

use crate::harness::lab::Lab;
use crate::harness::node::Program;
use crate::harness::script::executable;

const LIMIT: Duration = Duration::from_secs(10);
/// Observation time after each step, long enough for an unwanted notify script to run.
const AFTER: Duration = Duration::from_millis(300);

/// One `vrrp_instance` of the configuration.
#[derive(Clone, Copy)]
struct Instance {
    name: &'static str,
    vrid: u8,
    priority: u8,
    interface: &'static str,
    addresses: &'static [&'static str],
    line: &'static str,
}

const A: Instance = Instance {
    name: "A",
    vrid: 51,
    priority: 255,
    interface: "eth0",
    addresses: &["10.0.0.100/24"],
    line: "",
};
const B: Instance = Instance { name: "B", vrid: 52, addresses: &["10.0.0.101/24"], ..A };
const LOWER: Instance = Instance { priority: 254, ..A };
const PASSES: &str = "track_script {\n pass\n}";
const FAILS: &str = "track_script {\n fail\n}";
const TWO: &[&str] = &["10.0.0.100/24", "10.0.0.102/24"];

/// One reload: its description, the new instances, the last octets of the VIPs held afterwards, and the
/// expected notifications. Those are sorted, because the scripts of removed and added instances start
/// concurrently.
type Step = (&'static str, &'static [Instance], &'static [u8], &'static [&'static str]);

#[rustfmt::skip]
const STEPS: &[Step] = &[
    ("one is added", &[A, B], &[100, 101], &["B MASTER 255"]),
    ("a priority falls", &[LOWER, B], &[100, 101], &[]),
    ("an address is added", &[Instance { addresses: TWO, ..A }, B], &[100, 101, 102], &[]),
    ("an address is removed", &[A, B], &[100, 101], &[]),
    ("a timer changes", &[Instance { line: "advert_int 2", ..A }, B], &[100, 101], &[]),
    ("a name changes", &[Instance { name: "C", ..A }, B], &[100, 101], &[]),
    ("a script is added", &[Instance { line: PASSES, ..A }, B], &[100, 101], &[]),
    ("one that fails", &[Instance { line: FAILS, ..LOWER }, B], &[101], &["A FAULT 254"]),
    ("it is removed", &[LOWER, B], &[100, 101], &["A BACKUP 254", "A MASTER 254"]),
    ("a priority rises", &[A, B], &[100, 101], &[]),
    ("the interface changes", &[Instance { interface: "eth1", ..A }, B], &[100, 101], &["A FAULT 255", "A MASTER 255"]),
    ("one is removed", &[Instance { interface: "eth1", ..A }], &[100], &["B FAULT 255"]),
];

#[test]
fn notify_scripts_run_only_for_what_a_reload_changes() {
    let (lab, directory) = (Lab::new(1).with_second_link(), TempDir::with_prefix("vrrpd-lab-").unwrap());
    let received = directory.path().join("heard");
    let notify =
        executable(directory.path(), "hook", &format!("echo \"$2 $3 $4\" >> {}", received.display()));
    let configuration = |instances: &[Instance]| {
        let mut text = "global_defs {\n script_user root\n}\n".to_owned();
        for name in ["pass", "fail"] {
            let program = if name == "pass" { "/usr/bin/true" } else { "/usr/bin/false" };
            let _ = writeln!(text, "vrrp_script {name} {{\n script {program}\n interval 1\n}}");
        }
        for Instance { name, vrid, priority, interface, addresses, line } in instances {
            let _ = writeln!(
                text,
                "vrrp_instance {name} {{\n interface {interface}\n virtual_router_id {vrid}\n priority {priority}\n \
                 notify {}\n {line}\n virtual_ipaddress {{\n{}\n }}\n}}",
                notify.display(),
                addresses.join("\n")
            );
        }
        text
    };
    let take = || {
        let text = fs::read_to_string(&received).unwrap_or_default();
        let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
        lines.sort();
        lines
    };

    let node = lab.host(1).start(Program::Subject, &configuration(&[A]));
    lab.wait(LIMIT, "the first instance is MASTER", || take() == ["A MASTER 255"]);
    for (what, instances, held, hears) in STEPS {
        fs::write(&received, "").unwrap();
        node.write_configuration(&configuration(instances));
        node.signal(Signal::SIGHUP);
        let holds = |last: u8| node.has_address(&format!("10.0.0.{last}/24")) == held.contains(&last);
        let as_wanted = || (100..=102).all(holds) && take() == *hears;
        lab.wait(LIMIT, what, as_wanted);
        lab.assert_holds(AFTER, what, as_wanted);
    }
}
