//! Compatibility with the last release: an upgrade with a rollback, a restart after a crash, and a shared lease.
//!
//! The upgraded daemon has virtual servers, a BFD session, a lease, an instance in maintenance and a drained real
//! server, so every stored format is written by one version and read by the other. The upgrade tests need IPVS and run
//! under user-mode Linux.

use std::fs;
use std::net::TcpListener;
use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::Duration;

use tempfile::TempDir;
use vrrpd_test_support::sandbox;

use crate::harness::cli::run_command;
use crate::harness::cluster::{self, ADDRESS};
use crate::harness::etcd_server::{self, Etcd};
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::script::executable;
use crate::harness::{downloads, guest};

/// Time limit for each wait in a test. It is long because the user-mode Linux guest has one slow CPU.
const TIMEOUT: Duration = Duration::from_secs(90);
/// How long the test watches for an interrupted BFD session. It exceeds the BFD detection time of 5 s.
const OBSERVATION: Duration = Duration::from_secs(7);
const LEASED_VIP: &str = "10.0.0.100/24";
const MAINTENANCE_VIP: &str = "10.0.0.101/24";
/// The expected IPVS table in the upgrade test, where the second real server is drained and the third is down.
const TABLE: [&str; 5] = [
    "-A -t 10.0.0.100:80 -s wrr",
    "-A -u 10.0.0.100:53 -s rr",
    "-a -t 10.0.0.100:80 -r 10.0.0.2:81 -m -w 3",
    "-a -t 10.0.0.100:80 -r 10.0.0.2:82 -m -w 0",
    "-a -u 10.0.0.100:53 -r 10.0.0.2:53 -m -w 1",
];

mod last_release {
    use super::*;

    #[test]
    fn an_upgrade_and_a_rollback_preserve_all_state() {
        guest::in_uml(upgrade_and_roll_back);
    }

    #[test]
    fn after_a_crash_another_version_resumes_and_removes_the_obsolete_vip() {
        resume_after_crash();
    }

    #[test]
    fn neither_an_upgrade_from_the_released_version_nor_a_rollback_removes_a_lease() {
        refuse_to_remove_lease();
    }

    #[test]
    fn the_released_version_and_this_build_share_a_lease_in_both_roles() {
        share_lease();
    }
}

/// Only the inventory names the VIP that has left the configuration, and only the state file lets the master resume.
fn resume_after_crash() {
    const KEPT: &str = "10.0.0.100/24";
    const OBSOLETE: &str = "10.0.0.101/24";
    let instance = |vrid: u8, vip: &str| {
        format!(
            "vrrp_instance V{vrid} {{\ninterface eth0\nvirtual_router_id {vrid}\nadvert_int 2\n\
             virtual_ipaddress {{\n{vip}\n}}\n}}\n"
        )
    };
    let (released, current) = (downloads::last_release(), Path::new(env!("CARGO_BIN_EXE_vrrpd")));
    for (crashed, next) in [(released.as_path(), current), (current, &released)] {
        let lab = Lab::new(1);
        let node = lab.host(1).start_copy_of(crashed, &(instance(51, KEPT) + &instance(52, OBSOLETE)), &[]);
        lab.wait(TIMEOUT, "the node holds both VIPs", || {
            node.has_address(KEPT) && node.has_address(OBSOLETE)
        });
        node.kill();
        node.write_configuration(&instance(51, KEPT));
        node.restart_as(next);
        node.assert_logged("Startup complete", 2);
        lab.wait(OBSERVATION, "the obsolete VIP is removed", || node.host().count_removals(OBSOLETE) == 1);
        lab.assert_holds(Duration::from_secs(1), "the other VIP stays", || {
            node.host().count_removals(KEPT) == 0
        });
    }
}

fn upgrade_and_roll_back() {
    let released = downloads::last_release();
    let site = Site::start(&released);
    let current = Path::new(env!("CARGO_BIN_EXE_vrrpd"));
    let notifications = site.notifications();
    let lease = site.etcd.lease();
    for (step, binary) in [("upgrade", current), ("rollback", &released), ("second upgrade", current)] {
        site.switch_to(binary);
        site.lab.assert_holds(OBSERVATION, &format!("{step}: the VIPs are unchanged"), || {
            assert_eq!(site.table(), TABLE, "{step}");
            site.node.has_address(LEASED_VIP) && !site.node.has_address(MAINTENANCE_VIP)
        });
        assert_eq!(site.node.host().count_removals(LEASED_VIP), 0, "{step}");
        assert_eq!(site.router.count_log("Entering Down"), 0, "{step}: the BFD session stays up");
        assert_eq!(site.etcd.lease(), lease, "{step}: the lease is kept, not acquired again");
        assert_eq!(site.notifications(), notifications, "{step}: no notify script runs");
        let status = site.command(&["status"]);
        assert!(status.contains("kernel update") && status.contains("disk swap"), "{step}: {status}");
    }

    // This build can revoke what the released version stored, and cleans up after it.
    site.command(&["maintenance", "off", "spare"]);
    site.command(&["server", "10.0.0.100:80", "10.0.0.2:82", "ready"]);
    site.lab.wait(TIMEOUT, "the maintenance and the drain end", || {
        site.node.has_address(MAINTENANCE_VIP)
            && site.table().iter().any(|line| line.ends_with(":82 -m -w 1"))
    });
    assert!(site.node.stop(TIMEOUT).success());
    assert!(!site.node.has_address(LEASED_VIP));
    assert_eq!(site.table(), [""; 0]);
    assert_eq!(site.etcd.lease(), None);
}

fn refuse_to_remove_lease() {
    let (lab, released) = (Lab::new(1), downloads::last_release());
    let text = cluster::configuration(150, "release");
    let node = lab.host(1).start_copy_of(&released, &text, &[]);
    node.wait_for_log("Startup complete");
    for binary in [env!("CARGO_BIN_EXE_vrrpd").into(), released] {
        node.install_binary(&binary);
        node.write_configuration(text.split("vrrp_takeover").next().unwrap());
        let (status, output) = run_command(&node, &["upgrade"]);
        assert!(status == Some(1) && output.contains("has been edited"), "{output}");
        node.write_configuration(&text);
        assert_eq!(run_command(&node, &["upgrade"]).0, Some(0));
    }
}

fn share_lease() {
    let binaries = [downloads::last_release(), env!("CARGO_BIN_EXE_vrrpd").into()];
    let lab = Lab::new(3);
    let etcd = Etcd::start(&lab, &etcd_server::installed(), &[]);
    let start = |index: usize, priority| {
        let text = cluster::configuration(priority, "release");
        let text = text.replace(" http://10.0.0.4:2379 http://10.0.0.5:2379", "");
        lab.host(index + 1).start_copy_of(&binaries[index], &text, &[])
    };
    let released = start(0, 150);
    lab.wait(TIMEOUT, "the released version holds the VIP", || released.has_address(ADDRESS));
    let current = start(1, 100);

    let waits_for_lease = |node| run_command(node, &["why", "web"]).1.contains("holds the lease");
    for (master, backup) in [(&released, &current), (&current, &released)] {
        // Without adverts, only the lease keeps the backup from taking the VIP.
        let lease = etcd.lease();
        backup.host().output("nft add table ip deaf");
        backup.host().output("nft add chain ip deaf input { type filter hook input priority 0 ; }");
        backup.host().output("nft add rule ip deaf input ip protocol vrrp drop");
        lab.wait(TIMEOUT, "the backup waits for the lease", || waits_for_lease(backup));
        lab.assert_holds(Duration::from_secs(2), "one master", || {
            master.has_address(ADDRESS) && !backup.has_address(ADDRESS)
        });
        assert_eq!(etcd.lease(), lease);
        backup.host().output("nft delete table ip deaf");
        lab.wait(TIMEOUT, "the backup receives adverts", || !waits_for_lease(backup));

        let (status, output) = run_command(master, &["switchover", "web"]);
        assert_eq!(status, Some(0), "{output}");
        lab.wait(TIMEOUT, "the VIP has moved", || {
            backup.has_address(ADDRESS) && !master.has_address(ADDRESS)
        });
        assert!(etcd.lease().is_some_and(|new| Some(new) != lease));
    }
}

/// The daemon under test on node 1. Node 2 has its BFD neighbor and its real servers, node 3 etcd.
struct Site {
    node: Node,
    router: Node,
    etcd: Etcd,
    files: TempDir,
    lab: Lab,
}

impl Site {
    fn start(binary: &Path) -> Self {
        let lab = Lab::new(3);
        let files = sandbox::directory();
        let etcd = Etcd::start(&lab, &etcd_server::installed(), &[]);
        for port in [81, 82] {
            let listener = lab.host(2).namespace().inside(|| TcpListener::bind(("10.0.0.2", port)).unwrap());
            // Health checks would fill the accept queue.
            thread::spawn(move || listener.incoming().for_each(drop));
        }
        let router = lab.host(2).start(Program::Vrrpd, &bfd_instance("10.0.0.1"));
        let log = files.path().join("notifications");
        let script = executable(files.path(), "notify", &format!("echo \"$@\" >> {}", log.display()));
        let node = lab.host(1).start_copy_of(binary, &configuration(&script), &[]);
        let site = Self { node, router, etcd, files, lab };

        site.lab.wait(TIMEOUT, "both instances are MASTER", || {
            site.node.has_address(LEASED_VIP) && site.node.has_address(MAINTENANCE_VIP)
        });
        site.command(&["maintenance", "on", "spare", "--force", "--reason", "kernel update"]);
        site.command(&["server", "10.0.0.100:80", "10.0.0.2:82", "drain", "--reason", "disk swap"]);
        site.lab.wait(TIMEOUT, "the IPVS table is complete", || site.table() == TABLE);
        site.lab.wait(TIMEOUT, "the notify scripts have run", || {
            let notifications = site.notifications();
            ["web MASTER", "quorum up", "83 down"].iter().all(|line| notifications.contains(line))
        });
        assert!(site.etcd.lease().is_some());
        site
    }

    /// Installs `binary` and runs `vrrpd upgrade`.
    fn switch_to(&self, binary: &Path) {
        let installed = self.node.directory().join("vrrpd");
        self.node.install_binary(binary);
        self.command(&["upgrade"]);
        let runs_it = |pid_file: &str| {
            let pid = fs::read_to_string(self.node.directory().join(pid_file)).unwrap_or_default();
            // The link of a replaced binary ends in " (deleted)".
            fs::read_link(format!("/proc/{}/exe", pid.trim())).is_ok_and(|running| running == installed)
        };
        self.lab.wait(TIMEOUT, "every process runs the installed binary", || {
            ["parent.pid", "vrrp.pid", "checkers.pid", "bfd.pid"].into_iter().all(runs_it)
        });
    }

    /// Runs a subcommand of the installed binary, which must succeed, and returns its output.
    fn command(&self, arguments: &[&str]) -> String {
        let mut command = Command::new(self.node.directory().join("vrrpd"));
        command.arg("-r").arg(self.node.directory().join("vrrp.pid")).args(arguments);
        let output = command.output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(output.status.success(), "{arguments:?}: {text}");
        text
    }

    fn table(&self) -> Vec<String> {
        let mut lines: Vec<_> = self.node.host().output("ipvsadm -Sn").lines().map(str::to_owned).collect();
        lines.sort();
        lines
    }

    fn notifications(&self) -> String {
        fs::read_to_string(self.files.path().join("notifications")).unwrap_or_default()
    }
}

fn bfd_instance(neighbor: &str) -> String {
    format!("bfd_instance uplink {{\nneighbor_ip {neighbor}\nmin_rx 500\nmin_tx 500\nmultiplier 10\n}}\n")
}

fn configuration(script: &Path) -> String {
    let script = script.display();
    let real_server = |port: u16, weight: u8| {
        format!(
            "real_server 10.0.0.2 {port} {{
                weight {weight}
                notify_up \"{script} {port} up\"
                notify_down \"{script} {port} down\"
                TCP_CHECK {{
                    connect_timeout 30
                    retry 0
                }}
            }}\n"
        )
    };
    let real_servers = [real_server(81, 3), real_server(82, 1), real_server(83, 1)].concat();
    let bfd_instance = bfd_instance("10.0.0.2");
    format!(
        "global_defs {{
            script_user root
        }}
        {bfd_instance}
        vrrp_instance web {{
            interface eth0
            state BACKUP
            nopreempt
            virtual_router_id 51
            advert_int 2
            notify {script}
            track_bfd {{
                uplink
            }}
            virtual_ipaddress {{
                {LEASED_VIP}
            }}
        }}
        vrrp_takeover web {{
            lease {{
                etcd http://10.0.0.3:2379
                ttl 30
                on_store_loss release
            }}
        }}
        vrrp_instance spare {{
            interface eth0
            virtual_router_id 52
            virtual_ipaddress {{
                {MAINTENANCE_VIP}
            }}
        }}
        virtual_server 10.0.0.100 80 {{
            delay_loop 2
            lb_algo wrr
            lb_kind NAT
            protocol TCP
            quorum_up \"{script} quorum up\"
            quorum_down \"{script} quorum down\"
            {real_servers}
        }}
        virtual_server_group dns {{
            10.0.0.100 53
        }}
        virtual_server group dns {{
            lb_algo rr
            lb_kind NAT
            protocol UDP
            real_server 10.0.0.2 53 {{
                BFD_CHECK {{
                    name uplink
                }}
            }}
        }}\n"
    )
}
