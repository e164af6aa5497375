//! Compares every thread of every process with the table in the documentation.

use std::collections::BTreeSet;
use std::os::unix::fs::{PermissionsExt, chown};
use std::time::Duration;
use std::{fs, thread};

use nix::sys::stat::Mode;
use nix::unistd::{Pid, mkfifo};
use tempfile::TempDir;

use super::documented::{self, Privileges};
use super::status::Status;
use crate::harness::cli::run_command;
use crate::harness::etcd_server::{Etcd, installed};
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};

const LIMIT: Duration = Duration::from_secs(60);
const READER: &str = "Configuration reader";

/// A process's row in the table, its name in the log, the features that add capabilities, and whether it starts scripts.
type Process = (&'static str, &'static str, &'static [&'static str], bool);

const MAIN: Process = ("Main", "", &[], true);
const VRRP: Process = ("VRRP", "VRRP", &[], false);

/// A configuration, and all the processes that run with it. `DIRECTORY` stands for a temporary directory.
struct Case {
    blocks: &'static str,
    instance: &'static str,
    processes: &'static [Process],
}

const CASES: [Case; 7] = [
    Case { blocks: "", instance: "", processes: &[MAIN, VRRP] },
    Case {
        blocks: "global_defs {\nmetrics 127.0.0.1:9165\n}\nbfd_instance peer {\nneighbor_ip 10.0.0.2\n}",
        instance: "",
        processes: &[MAIN, VRRP, ("Control", "Control", &[], false), ("BFD", "BFD", &[], false)],
    },
    Case {
        blocks: "global_defs {\nvrrp_notify_fifo DIRECTORY/fifo\n}\n\
                 vrrp_script check {\nscript /bin/true\nuser nobody\ninterval 5\n}",
        instance: "track_script {\ncheck\n}",
        processes: &[MAIN, ("VRRP", "VRRP", &["Scripts of other users", "Notify FIFOs or dump paths"], true)],
    },
    Case {
        blocks: "vrrp_takeover web {\nlease {\netcd http://10.0.0.3:2379\non_store_loss release\n\
                 user vrrpd\npassword_file DIRECTORY/password\n}\n}",
        instance: "",
        processes: &[
            MAIN,
            (
                "VRRP",
                "VRRP",
                &["`lease`", "`lease`, without scripts", "etcd TLS or login, without scripts"],
                false,
            ),
            ("etcd client", "store", &[], false),
        ],
    },
    Case {
        blocks: "vrrp_script check {\nprobe ping 127.0.0.1\n}",
        instance: "track_script {\ncheck\n}",
        processes: &[MAIN, VRRP, ("Probe checker", "Healthcheck", &["`PING_CHECK` or `probe ping`"], false)],
    },
    // The probe runs whether or not the kernel has IPVS.
    Case {
        blocks: "vrrp_script check {\nprobe http://127.0.0.1/\nweight -1\n}\n\
                 virtual_server 10.0.0.200 80 {\nlb_algo rr\nlb_kind NAT\nprotocol TCP\nreal_server 10.0.0.2 80 {\n}\n}",
        instance: "track_script {\ncheck\n}",
        processes: &[
            MAIN,
            VRRP,
            ("Checker", "Healthcheck", &["Check clients"], false),
            ("Check client", "check client", &[], false),
        ],
    },
    Case {
        blocks: "global_defs {\ncontrol_group root\n}",
        instance: "",
        processes: &[MAIN, (READER, "", &[], false)],
    },
];

impl Case {
    fn has(&self, process: &str) -> bool {
        self.processes.iter().any(|(name, ..)| *name == process)
    }

    fn run(&self) {
        let lab = Lab::new(if self.has("etcd client") { 3 } else { 1 });
        let directory = TempDir::new().unwrap();
        let Self { blocks, instance, .. } = self;
        let text = format!(
            "{blocks}\nvrrp_instance web {{\ninterface eth0\nvirtual_router_id 51\nversion 3\nadvert_int 0.2\n\
             virtual_ipaddress {{\n10.0.0.100/24\n}}\n{instance}\n}}\n"
        );
        let text = text.replace("DIRECTORY", directory.path().to_str().unwrap());
        let _etcd = self.has("etcd client").then(|| {
            // Root needs a capability to read this file.
            let password = directory.path().join("password");
            fs::write(&password, "secret").unwrap();
            fs::set_permissions(&password, fs::Permissions::from_mode(0o600)).unwrap();
            chown(&password, Some(1), None).unwrap();
            let etcd = Etcd::start(&lab, &installed(), &[]);
            etcd.enable_auth("secret");
            etcd
        });
        let node = if self.has(READER) {
            // The reader blocks when it looks up `control_group`.
            let fifo = directory.path().join("group");
            mkfifo(&fifo, Mode::S_IRUSR).unwrap();
            let bind = format!("mount --bind {} /etc/group && exec \"$0\" \"$@\"", fifo.display());
            lab.host(1).start_wrapped(&["unshare", "--mount", "sh", "-c", &bind], Program::Subject, &text)
        } else {
            let node = lab.host(1).start(Program::Subject, &text);
            lab.wait(LIMIT, "the node holds the VIP", || node.has_address("10.0.0.100/24"));
            node
        };
        if self.has("Control") {
            run_command(&node, &["status"]);
        }
        // Every process starts with the privileges of its parent.
        let mut differences = Vec::new();
        node.host().wait(LIMIT, || {
            differences = self.differences(&node);
            differences.is_empty()
        });
        assert!(differences.is_empty(), "{text}{}", differences.join("\n"));
    }

    fn differences(&self, node: &Node) -> Vec<String> {
        let (main, log) = (Status::of(node.supervisor()), node.log());
        let mut missing: BTreeSet<_> = self.processes.iter().map(|(name, ..)| *name).collect();
        let mut differences = Vec::new();
        for pid in node.host().namespace().processes() {
            let Some((name, _, features, starts_scripts)) = self.identify(pid, node, &log) else {
                differences.push(format!("unexpected process {pid}: {}", Status::of(pid).field("Name")));
                continue;
            };
            let documented = Privileges::documented(name, features, *starts_scripts, &main);
            for thread in Status::of_threads(pid) {
                missing.remove(name);
                let actual = Privileges::actual(&thread, &main);
                if actual != documented {
                    differences.push(format!("{name} has {actual:?}, not {documented:?}"));
                }
            }
        }
        differences.extend(missing.into_iter().map(|name| format!("{name} does not run")));
        differences
    }

    fn identify(&self, pid: Pid, node: &Node, log: &str) -> Option<&Process> {
        self.processes.iter().find(|(name, logged, ..)| match *name {
            "Main" => pid == node.supervisor(),
            READER => pid != node.supervisor(),
            _ => {
                log.lines().any(|line| line.ends_with(&format!("Starting {logged} child process, pid={pid}")))
            }
        })
    }
}

#[test]
fn every_thread_has_the_documented_privileges() {
    let tested: BTreeSet<_> = CASES.iter().flat_map(|case| case.processes).map(|(name, ..)| *name).collect();
    assert_eq!(tested, documented::processes());
    thread::scope(|scope| {
        for case in &CASES {
            scope.spawn(move || case.run());
        }
    });
}
