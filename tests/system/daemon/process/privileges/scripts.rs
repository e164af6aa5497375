//! Scripts and agents have the daemon's privileges, whatever the process that starts them has dropped.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;
use std::{fs, thread};

use tempfile::TempDir;

use super::status::Status;
use crate::harness::cli::run_command;
use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::script::executable;

const LIMIT: Duration = Duration::from_secs(60);
const VIP: &str = "10.0.0.100/24";
/// The UID of the user `daemon`.
const DAEMON: u32 = 1;

/// A script that saves its `/proc/PID/status` on every run, in a file named after its first argument.
pub(crate) struct Recorder(TempDir);

impl Recorder {
    pub(crate) fn new() -> Self {
        let directory = TempDir::new().unwrap();
        // An agent's own directory must not be writable by other users.
        let runs = directory.path().join("runs");
        fs::create_dir(&runs).unwrap();
        fs::set_permissions(runs, fs::Permissions::from_mode(0o777)).unwrap();
        fs::set_permissions(directory.path(), fs::Permissions::from_mode(0o755)).unwrap();
        // The last line makes it a resource agent whose service is stopped until it has been started.
        let commands = "cd ${0%/*}/runs\ncat /proc/$$/status > new.$$\nmv new.$$ $1.$$\n\
                        [ $1 != monitor ] || ls start.* || exit 7";
        executable(directory.path(), "record", commands);
        Self(directory)
    }

    /// Replaces `RECORD` in a configuration with the path of the script.
    pub(crate) fn insert_into(&self, configuration: &str) -> String {
        configuration.replace("RECORD", self.0.path().join("record").to_str().unwrap())
    }

    fn runs(&self, name: &str) -> Vec<Status> {
        let paths = fs::read_dir(self.0.path().join("runs")).unwrap().map(|entry| entry.unwrap().path());
        let runs = paths.filter(|path| path.file_stem() == Some(Path::new(name).as_os_str()));
        runs.map(|path| Status(fs::read_to_string(path).unwrap())).collect()
    }

    /// Waits for a run with the argument `name`, and asserts that no run has had fewer privileges than a child of the
    /// main process would. The name `other` stands for the user `daemon`.
    pub(crate) fn assert_unrestricted(&self, lab: &Lab, node: &Node, name: &str) {
        lab.wait(LIMIT, &format!("the script has run as `{name}`"), || !self.runs(name).is_empty());
        let main = Status::of(node.supervisor());
        for run in self.runs(name) {
            let mut same = vec!["CapInh", "CapBnd", "CapAmb", "NoNewPrivs", "Seccomp", "Seccomp_filters"];
            if name == "other" {
                assert!(run.ids("Uid").into_iter().chain(run.ids("Gid")).eq([DAEMON; 2]), "{}", run.0);
                assert!(run.capabilities("CapPrm").is_empty());
            } else {
                same.extend(["Uid", "Gid", "Groups", "CapPrm", "CapEff"]);
            }
            for field in same {
                assert_eq!(run.field(field), main.field(field), "{field} of `{name}`");
            }
        }
    }
}

fn instance(name: &str, number: u8, lines: &str) -> String {
    format!(
        "vrrp_instance {name} {{\ninterface eth0\nvirtual_router_id {number}\nversion 3\nadvert_int 0.2\n\
         virtual_ipaddress {{\n10.0.0.{number}/24\n}}\n{lines}\n}}\n"
    )
}

/// Runs `added`, which is a configuration with scripts, either from the start or after a reload.
fn check(added: &str, names: &[&str], is_reloaded: bool) {
    let (lab, recorder) = (Lab::new(1), Recorder::new());
    let global = "global_defs {\nscript_user root\n}\n";
    let text = recorder.insert_into(&format!("{global}{added}"));
    let plain = format!("{global}{}", instance("web", 100, ""));
    let node = lab.host(1).start(Program::Subject, if is_reloaded { &plain } else { &text });
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address(VIP));
    if is_reloaded {
        assert_eq!(Status::of(node.worker().unwrap()).field("NoNewPrivs"), "1");
        node.write_configuration(&text);
        let (status, output) = run_command(&node, &["reload"]);
        assert_eq!(status, Some(0), "{output}");
    }
    for name in names {
        recorder.assert_unrestricted(&lab, &node, name);
    }
    assert_eq!((node.host().count_removals(VIP), node.count_log("unexpectedly")), (0, 0));
}

#[test]
fn scripts_and_agents_have_the_privileges_of_the_daemon_also_when_a_reload_adds_them() {
    let checks = "vrrp_script own {\nscript \"RECORD own\"\ninterval 20\n}\n\
                  vrrp_script other {\nscript \"RECORD other\"\nuser daemon\ninterval 20\n}\n";
    let tracked = format!("{checks}{}", instance("web", 100, "track_script {\nown\nother\n}"));
    let notified = instance("web", 100, "") + &instance("new", 101, "notify_backup \"RECORD backup\"");
    let service =
        "vrrp_service one {\nagent RECORD\n}\nvrrp_takeover new {\nservices {\naddress\none\n}\n}\n";
    let managed = instance("web", 100, "") + &instance("new", 101, "") + service;
    let cases: [(&str, &[&str]); 3] = [
        (&tracked, &["own", "other"]),
        (&notified, &["backup"]),
        (&managed, &["meta-data", "monitor", "start"]),
    ];
    thread::scope(|scope| {
        for (added, names) in cases {
            for is_reloaded in [false, true] {
                scope.spawn(move || check(added, names, is_reloaded));
            }
        }
    });
}

#[test]
fn the_scripts_of_a_daemon_without_root_inherit_all_its_ambient_capabilities() {
    fails_in_keepalived("the_scripts_of_a_daemon_without_root_inherit_all_its_ambient_capabilities", || {
        let (lab, recorder) = (Lab::new(1), Recorder::new());
        // The VRRP process itself has no use for the last one.
        let caps = "+net_admin,+net_raw,+net_bind_service";
        let wrapper = format!(
            "setpriv --reuid={DAEMON} --regid={DAEMON} --clear-groups --inh-caps {caps} --ambient-caps {caps}"
        );
        let text = recorder.insert_into(&instance("web", 100, "notify_master \"RECORD master\" daemon"));
        let node =
            lab.host(1).start_wrapped(&wrapper.split(' ').collect::<Vec<_>>(), Program::Subject, &text);
        recorder.assert_unrestricted(&lab, &node, "master");
    });
}

#[test]
fn a_private_binary_starts_scripts_and_reads_a_configuration_below_proc() {
    let (lab, recorder, home) = (Lab::new(1), Recorder::new(), TempDir::new().unwrap());
    // Runs a copy that belongs to the user `daemon`, on the configuration as this thread sees it in its sandbox.
    let private = format!(
        r#"install -m 700 -o daemon "$1" "$0/vrrpd" && shift &&
           exec "$0/vrrpd" $(echo "$@" | sed "s|-f |-f /proc/{}/root|")"#,
        nix::unistd::gettid()
    );
    let wrapper = ["sh", "-c", &private, home.path().to_str().unwrap()];
    let text = recorder.insert_into(&instance("web", 100, "notify_backup \"RECORD backup\" root"));
    let node = lab.host(1).start_wrapped(&wrapper, Program::Subject, &text);
    recorder.assert_unrestricted(&lab, &node, "backup");
}
