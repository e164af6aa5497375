//! `vrrpd upgrade`: a new binary takes over in the same process, without a failover.

use std::net::TcpListener;
use std::process::Command;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use vrrpd_test_support::sandbox;

use crate::harness::capture::Capture;
use crate::harness::cli::{run_command, spawn_command};
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::pair::wait_for_vip;
use crate::harness::protocol::{HIGH, LOW, Protocol};
use crate::harness::script::executable;

const LIMIT: Duration = Duration::from_secs(10);
const VERSION: &str = concat!("vrrpd v", env!("CARGO_PKG_VERSION"));
/// The version of the patched binary. It must have the same length as [`VERSION`].
const NEXT: &str = "vrrpd v9.9.9";

/// Replaces the node's binary with the output of a shell command, by an atomic rename as package managers do.
fn install(node: &Node, made_by: &str) {
    let script = format!("{made_by} > new && chmod 755 new && mv new vrrpd");
    let made = Command::new("sh").args(["-c", &script]).current_dir(node.directory()).status().unwrap();
    assert!(made.success());
}

/// Replaces the node's vrrpd binary with a copy whose version string is patched to [`NEXT`].
fn install_next(node: &Node) {
    install_as_version(node, NEXT);
}

/// Replaces the node's vrrpd binary with a copy whose version string is patched to `version`.
fn install_as_version(node: &Node, version: &str) {
    let (now, next) = (env!("CARGO_PKG_VERSION").replace('.', "\\."), version.trim_start_matches("vrrpd v"));
    install(node, &format!("LC_ALL=C sed 's/{now}/{next}/g' vrrpd"));
}

#[test]
fn an_upgrade_from_a_daemon_older_than_2_0_0_is_refused_and_leaves_it_running() {
    let (lab, vip) = (Lab::new(1), Protocol::V3.vip());
    let node = lab.host(1).start_copy(&Protocol::V3.configuration(1, HIGH, &[]), &[]);
    node.wait_for_log("Startup complete");
    node.stop(LIMIT);
    node.save_binary();
    install_as_version(&node, "vrrpd v1.2.0");
    node.restart_as(&node.directory().join("vrrpd"));
    wait_for_vip(&lab, &node, Protocol::V3);
    let before = (node.worker(), node.host().count_removals(vip));

    node.restore_binary();
    let (status, output) = run_command(&node, &["upgrade"]);

    // With a status above 1, the packages would restart the daemon.
    assert_eq!(status, Some(1), "{output}");
    assert!(output.contains("Install 2.0.0") && output.contains("v1.2.0 is still running"), "{output}");
    assert_eq!((node.worker(), node.host().count_removals(vip)), before);
}

#[test]
fn a_downgrade_to_a_binary_older_than_2_0_0_is_refused() {
    let lab = Lab::new(1);
    let node = lab.host(1).start_copy(&Protocol::V3.configuration(1, HIGH, &[]), &[]);
    node.wait_for_log("Startup complete");
    let hello = r#"{"version":"vrrpd v1.2.0","dismisses":true,"resumes_scripts":true}"#;
    executable(node.directory(), "script", &format!("echo '{hello}'"));
    install(&node, "cat script");

    let (status, output) = run_command(&node, &["upgrade"]);
    assert!(status == Some(1) && output.contains("v1.2.0 is too old to take over"), "{output}");
}

#[test]
fn an_upgrade_is_invisible_to_the_peer() {
    let protocol = Protocol::V2;
    let lab = Lab::new(2);
    let capture = Capture::start(&lab);
    let master = lab.host(1).start_copy(&protocol.configuration(1, HIGH, &[]), &[]);
    wait_for_vip(&lab, &master, protocol);
    let backup = lab.host(2).start(Program::Peer, &protocol.configuration(2, LOW, &[]));
    lab.wait(LIMIT, "node 2 is BACKUP", || backup.count_log("Entering BACKUP STATE") > 0);
    let (supervisor, worker) = (master.supervisor(), master.worker());
    install_next(&master);
    let (status, output) = run_command(&master, &["upgrade"]);
    assert_eq!((status, output), (Some(0), format!("Now running {NEXT} (previously {VERSION})\n")));
    assert_ne!(master.worker(), worker, "another worker holds the VIP");
    assert_eq!(
        std::fs::read_to_string(master.directory().join("parent.pid")).unwrap(),
        format!("{supervisor}\n")
    );
    let holds_vip = || master.has_address("10.0.0.100/24") && backup.count_log("Entering MASTER STATE") == 0;
    lab.assert_holds(protocol.master_down(LOW), "node 1 holds the VIP, node 2 is BACKUP", holds_vip);
    assert_eq!(master.host().count_removals("10.0.0.100/24"), 0, "the address was never away");
    let frames = capture.frames();
    frames.assert_valid(protocol);
    assert_eq!(frames.of(2).count(), 0, "{frames:#?}");
    assert!(frames.longest_gap(1) < Duration::from_millis(1500), "{frames:#?}");
    assert!(frames.of(1).all(|advert| advert.priority != 0), "{frames:#?}");
    assert_eq!(run_command(&master, &["status"]).0, Some(0));
    assert!(master.stop(LIMIT).success());
    lab.wait(LIMIT, "node 2 holds the VIP", || backup.has_address("10.0.0.100/24"));
}

/// Shell commands that write a broken vrrpd binary to stdout, each with the error that `vrrpd upgrade` must report.
const UNUSABLE: [(&str, &str); 5] = [
    // A version without `upgrade`. Only eight bytes are patched, because the optimiser splits the string
    // comparison.
    (
        "LC_ALL=C sed 's/__upgrad/__upgrbd/g' vrrpd",
        "is not a vrrpd binary that supports upgrades (exit status: 0): vrrpd v",
    ),
    ("cat /bin/false", "is not a vrrpd binary that supports upgrades (exit status: 1)"),
    ("cat /bin/yes", "is not a vrrpd binary that supports upgrades"),
    ("printf '\\177ELF'", "cannot execute the installed binary"),
    ("printf '#!/bin/sh\\nexec sleep 60\\n'", "did not respond within 20 s"),
];

#[test]
fn an_unusable_binary_changes_nothing() {
    let lab = Lab::new(1);
    let configuration = Protocol::V3.configuration(1, HIGH, &[]);
    let node = lab.host(1).start_copy(&configuration, &[]);
    wait_for_vip(&lab, &node, Protocol::V3);
    let worker = node.worker();
    let keeps = |what: &str, why: &str| {
        let (status, output) = run_command(&node, &["upgrade"]);
        assert_eq!(status, Some(1), "{what}: {output}");
        assert!(
            output.contains(why) && output.ends_with(&format!("{VERSION} is still running\n")),
            "{what}: {output}"
        );
        assert_eq!(node.worker(), worker, "{what}: the worker keeps the VIP");
    };
    for (program, why) in UNUSABLE {
        node.save_binary();
        install(&node, program);
        keeps(program, why);
        node.restore_binary();
    }
    for (file, why) in [
        ("vrrp_instance web {\n".to_owned(), "daemon.conf:1:1: error:"),
        (format!("instance other\n{configuration}"), "cannot be changed by a reload"),
    ] {
        node.write_configuration(&file);
        keeps(&file, why);
    }
    node.write_configuration(&configuration);
    assert_eq!(run_command(&node, &["upgrade"]).0, Some(0));
    assert_eq!(node.host().count_removals("10.0.0.100/24"), 0, "the address was never away");
}

/// Installs a wrapper around the node's binary, which runs a shell command at the end of the preflight check.
fn install_with_preflight_hook(node: &Node, hook: &str) {
    node.save_binary();
    let directory = node.directory().display();
    let script = format!(
        "#!/bin/bash\ncd {directory}\nif [ \"$1\" = __upgrade ]; then\n./kept \"$@\"\n{hook}\nexit\nfi\n\
         exec -a {directory}/vrrpd {directory}/kept \"$@\"\n"
    );
    std::fs::write(node.directory().join("script"), script).unwrap();
    install(node, "cat script");
}

#[test]
fn after_a_failed_exec_the_old_binary_keeps_the_vip_and_resumes_its_probes() {
    let (lab, vip) = (Lab::new(1), Protocol::V3.vip());
    let listen = || lab.host(1).namespace().inside(|| TcpListener::bind("127.0.0.1:8080")).unwrap();
    let server = listen();
    let check = "vrrp_script web {\nprobe tcp 127.0.0.1:8080\ninterval 0.5\n}\n";
    let instance = Protocol::V3.configuration(1, HIGH, &["track_script {", "web", "}"]);
    let node = lab.host(1).start_copy(&format!("{check}{instance}"), &[]);
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address(vip));
    let worker = node.worker();
    install_with_preflight_hook(&node, "chmod a-x vrrpd");
    let (status, output) = run_command(&node, &["upgrade"]);
    assert!(status == Some(1) && output.contains(&format!("cannot execute {VERSION}")), "{output}");
    assert_eq!(node.host().count_removals(vip), 0, "the VIP was not removed");

    drop(server);
    lab.wait(LIMIT, "the failed probe removes the VIP", || !node.has_address(vip));
    let _server = listen();
    lab.wait(LIMIT, "the node holds the VIP again", || node.has_address(vip));
    assert_eq!((node.worker(), rollback_process(&node)), (worker, None));
    assert!(node.stop(LIMIT).success());
    assert!(!node.has_address(vip));
}

#[test]
fn during_an_upgrade_commands_are_refused_and_sighup_is_left_to_the_new_binary() {
    let lab = Lab::new(1);
    let node = lab.host(1).start_copy(&Protocol::V3.configuration(1, HIGH, &[]), &[]);
    wait_for_vip(&lab, &node, Protocol::V3);
    install_with_preflight_hook(&node, ": > paused; until [ -e resume ]; do sleep 0.02; done");
    let mut upgrade = spawn_command(&node, &["upgrade"]);
    lab.wait(LIMIT, "the new binary has read the configuration", || node.directory().join("paused").exists());
    let added = "10.0.0.101/24";
    node.write_configuration(&Protocol::V3.configuration(
        1,
        HIGH,
        &["virtual_ipaddress_excluded {", added, "}"],
    ));
    node.signal(Signal::SIGHUP);
    for command in ["reload", "upgrade"] {
        let (status, output) = run_command(&node, &[command]);
        assert!(status != Some(0) && output.contains("upgrade is in progress"), "{command}: {output}");
    }
    assert!(!node.has_address(added));
    std::fs::write(node.directory().join("resume"), "").unwrap();
    assert!(upgrade.wait().unwrap().success());
    lab.wait(LIMIT, "the new binary adds the VIP", || node.has_address(added));
}

/// Shell fragments for a fake binary that passes the preflight check but fails to replace the daemon. In each
/// pair, the first runs for the preflight and the second for the upgrade itself.
const FAILING: [(&str, &str); 2] = [
    // The preflight's parsed configuration is truncated.
    ("\"$real\" \"$@\" > said; head -c -10 said; exit", ":"),
    // The new worker is killed before it is ready.
    (
        "exec \"$real\" \"$@\"",
        "(until read -r new < vrrp.pid && [ $new != $old ]; do :; done; kill -9 $new) < /dev/null > /dev/null 2>&1 &",
    ),
];

/// Shell fragments, each with a description, for a fake vrrpd binary that passes the check before an upgrade and then
/// dies during the upgrade.
const DYING: [(&str, &str); 3] = [
    ("exit 1", "at once"),
    ("kill -9 $$", "killed"),
    // The new worker may already have started.
    (
        "(until read -r new < vrrp.pid && [ $new != $old ]; do :; done; kill -9 $$) < /dev/null > /dev/null 2>&1 &",
        "with a worker of its own",
    ),
];

/// Returns the process that stands by to roll back an upgrade of `node`. Its standard output is the state
/// handed to the new binary.
fn rollback_process(node: &Node) -> Option<Pid> {
    std::fs::read_dir("/proc").ok()?.flatten().find_map(|entry| {
        let program = std::fs::read_link(entry.path().join("exe")).ok()?;
        let output = std::fs::read_link(entry.path().join("fd/1")).ok()?;
        let is_match =
            program.starts_with(node.directory()) && output.to_string_lossy().contains("vrrpd upgrade");
        entry.file_name().to_str()?.parse().ok().filter(|_| is_match).map(Pid::from_raw)
    })
}

#[test]
fn a_supervisor_crash_as_the_upgrade_completes_leaves_no_vip_without_a_daemon() {
    let lab = Lab::new(1);
    let node = lab.host(1).start_copy(&Protocol::V3.configuration(1, HIGH, &[]), &[]);
    wait_for_vip(&lab, &node, Protocol::V3);
    node.save_binary();
    let directory = node.directory().display();
    let script = format!(
        "#!/bin/bash\ncd {directory}\nif [ \"$1\" != __upgrade ]; then\n: > paused\nuntil [ -e resume ]; do sleep 0.02; done\nfi\n\
         exec -a {directory}/vrrpd {directory}/kept \"$@\"\n"
    );
    std::fs::write(node.directory().join("script"), script).unwrap();
    install(&node, "cat script");
    let mut upgrade = spawn_command(&node, &["upgrade"]);
    lab.wait(LIMIT, "the new program is paused", || node.directory().join("paused").exists());

    // The supervisor waits a second for a stopped rollback process to exit, which widens the critical moment.
    let rollback = rollback_process(&node).expect("a rollback process");
    kill(rollback, Signal::SIGSTOP).unwrap();
    std::fs::write(node.directory().join("resume"), "").unwrap();
    lab.wait(LIMIT, "the new VRRP process is ready", || node.count_log("Startup complete") == 2);
    node.signal(Signal::SIGKILL);
    kill(rollback, Signal::SIGCONT).unwrap();
    let is_settled = || !node.has_address("10.0.0.100/24") || node.count_log("Upgrade failed") > 0;
    lab.wait(LIMIT, "the VIP is released, or the old version has resumed", is_settled);
    upgrade.wait().unwrap();
}

#[test]
fn notifications_maintenance_and_kernel_state_survive_an_upgrade() {
    let lab = Lab::new(1);
    let directory = sandbox::directory();
    let [hooked, read] = ["hooked", "read"].map(|name| directory.path().join(name));
    let hook = executable(directory.path(), "hook", &format!("echo \"$@\" >> {}", hooked.display()));
    let reader = executable(directory.path(), "reader", &format!("exec cat \"$1\" >> {}", read.display()));
    let instance = |name: &str, vrid: u8, more: &str| {
        format!(
            "vrrp_instance {name} {{\ninterface eth0\nvirtual_router_id {vrid}\npriority 200\nadvert_int 0.2\n{more}\n\
             notify {}\nvirtual_ipaddress {{\n10.0.0.{vrid}/24\n}}\n}}\n",
            hook.display()
        )
    };
    let head = format!(
        "global_defs {{\nvrrp_version 3\nscript_user root\nnotify_fifo {}/fifo\nnotify_fifo_script {}\n\
         @vrrpd metrics 10.0.0.1:9165\n}}\nstatic_routes {{\n10.10.0.0/24 via 10.0.0.77 dev eth0\n}}\n\
         vrrp_sync_group both {{\ngroup {{\none\ntwo\n}}\n}}\n",
        directory.path().display(),
        reader.display()
    );
    let both = instance("one", 101, "") + &instance("two", 102, "use_vmac");
    let text = |file| std::fs::read_to_string(file).unwrap_or_default();
    let node = lab.host(1).start_copy(&format!("{head}{both}{}", instance("three", 103, "")), &[]);
    lab.wait(LIMIT, "all instances are MASTER", || {
        ["101", "102", "103"].iter().all(|end| node.has_address(&format!("10.0.0.{end}/24")))
    });
    assert_eq!(run_command(&node, &["maintenance", "on", "three", "--force"]).0, Some(0));
    let left = |file, words: &str| text(file).lines().filter(|line| line.contains(words)).count() == 2;
    lab.wait(LIMIT, "the script and the FIFO have reported the change", || {
        left(&hooked, "three BACKUP") && left(&read, "\"three\" BACKUP")
    });
    lab.wait(LIMIT, "the notify scripts of the group have run", || {
        ["one MASTER", "two MASTER"].iter().all(|line| text(&hooked).contains(line))
    });
    let (routes, reported) = (node.host().ip_output("route show table all"), node.host().count_events("10."));
    let before = [text(&hooked), text(&read)];

    install_next(&node);
    assert_eq!(run_command(&node, &["upgrade"]).0, Some(0));
    assert_eq!(node.host().ip_output("route show table all"), routes);
    assert_eq!(node.host().count_events("10."), reported, "no address has moved");
    let (_, output) = run_command(&node, &["status"]);
    assert!(output.contains("in maintenance since"), "{output}");
    let (_, output) = run_command(&node, &["why", "one"]);
    assert!(output.contains("BACKUP -> MASTER"), "the history survives the upgrade: {output}");
    assert_eq!([text(&hooked), text(&read)], before, "no notify script ran");

    // An instance that the upgrade removes from the configuration sends priority 0.
    assert_eq!(run_command(&node, &["maintenance", "off", "three"]).0, Some(0));
    lab.wait(LIMIT, "the node holds the VIP again", || node.has_address("10.0.0.103/24"));
    node.write_configuration(&(head + &both));
    assert_eq!(run_command(&node, &["upgrade"]).0, Some(0));
    assert!(!node.has_address("10.0.0.103/24"));
    node.assert_logged("(three) sent 0 priority", 2);
    assert!(node.stop(LIMIT).success());
    assert!(!directory.path().join("fifo").exists(), "the daemon removes the FIFO that it created");
}

#[test]
fn a_stop_during_an_upgrade_stops_the_daemon() {
    let lab = Lab::new(1);
    for log_line in ["Upgrade requested", "Upgrading to", "Resuming MASTER STATE"] {
        let node = lab.host(1).start_copy(&Protocol::V3.configuration(1, HIGH, &[]), &[]);
        wait_for_vip(&lab, &node, Protocol::V3);
        let mut command = spawn_command(&node, &["upgrade"]);
        lab.wait(LIMIT, log_line, || node.count_log(log_line) > 0);
        assert!(node.stop(LIMIT).success(), "{log_line}");
        let status = command.wait().unwrap().code();
        assert!(matches!(status, Some(0 | 1 | 3)), "{log_line}: {status:?}");
        assert!(!node.has_address("10.0.0.100/24"), "{log_line}");
        assert_eq!(
            std::fs::read_dir(node.directory()).unwrap().count(),
            2,
            "{log_line}: the program and its file"
        );
    }
}

/// Upgrade tests that must run alone. They kill a process within milliseconds of its start, which needs an idle CPU.
mod exclusive {
    use super::*;

    #[test]
    fn a_binary_that_fails_after_the_exec_is_rolled_back() {
        let lab = Lab::new(1);
        let node = lab.host(1).start_copy(&Protocol::V2.configuration(1, HIGH, &[]), &[]);
        wait_for_vip(&lab, &node, Protocol::V2);
        for (trial, then) in FAILING {
            node.save_binary();
            let directory = node.directory().display();
            let script = format!(
                "#!/bin/bash\ncd {directory}\nreal={directory}/kept\nold=$(cat vrrp.pid)\n\
             if [ \"$1\" = __upgrade ]; then\n{trial}\nfi\n{then}\nexec -a {directory}/vrrpd \"$real\" \"$@\"\n"
            );
            std::fs::write(node.directory().join("script"), script).unwrap();
            install(&node, "cat script");
            let (status, output) = run_command(&node, &["upgrade"]);
            assert_eq!(status, Some(1), "{output}");
            assert!(output.contains("failed to start") && output.contains("Rolled back to"), "{output}");
            node.restore_binary();
        }
        assert!(node.has_address("10.0.0.100/24"));
        assert_eq!(node.host().count_removals("10.0.0.100/24"), 0, "the address was never away");
        assert_eq!(run_command(&node, &["upgrade"]).0, Some(0));
        assert!(node.stop(LIMIT).success());
    }

    #[test]
    fn a_binary_that_dies_after_the_exec_is_rolled_back() {
        let lab = Lab::new(1);
        for (dies, how) in DYING {
            let node = lab.host(1).start_copy(&Protocol::V2.configuration(1, HIGH, &[]), &[]);
            wait_for_vip(&lab, &node, Protocol::V2);
            let removed = node.host().count_removals("10.0.0.100/24");
            node.save_binary();
            let directory = node.directory().display();
            let script = format!(
                "#!/bin/bash\ncd {directory}\nold=$(cat vrrp.pid)\nif [ \"$1\" != __upgrade ]; then\n{dies}\nfi\n\
             exec -a {directory}/vrrpd {directory}/kept \"$@\"\n"
            );
            std::fs::write(node.directory().join("script"), script).unwrap();
            install(&node, "cat script");
            let (status, output) = run_command(&node, &["upgrade"]);
            assert_eq!(status, Some(1), "{how}: {output}");
            assert!(
                output.contains("exited during its startup") && output.contains("Rolled back to"),
                "{how}: {output}"
            );
            node.restore_binary();
            lab.wait(LIMIT, "the process that was started is dead", || node.exit_status().is_some());
            assert_eq!(run_command(&node, &["status", "--check"]).0, Some(0), "{how}");
            // A further upgrade takes place in the process that the rollback left running.
            assert_eq!(run_command(&node, &["upgrade"]).0, Some(0), "{how}");
            assert_eq!(
                node.host().count_removals("10.0.0.100/24"),
                removed,
                "{how}: the address was never away"
            );
            let daemon = std::fs::read_to_string(node.directory().join("parent.pid")).unwrap();
            let daemon = Pid::from_raw(daemon.trim().parse().unwrap());
            assert_ne!(daemon, node.supervisor(), "{how}");
            kill(daemon, Signal::SIGTERM).unwrap();
            lab.wait(LIMIT, "a stop is a stop", || {
                !node.has_address("10.0.0.100/24") && !node.directory().join("parent.pid").exists()
            });
        }
    }
}

#[test]
fn the_new_binary_reaps_the_children_of_the_previous_one() {
    let (lab, file) = (Lab::new(1), tempfile::NamedTempFile::new().unwrap());
    // These stand for workers that were killed just before the upgrade: one has exited by then, and one has not.
    let wrapper = "sleep 600 & echo $! >$0; sleep 600 & echo $! >>$0; exec \"$@\"";
    let wrapper = ["sh", "-c", wrapper, file.path().to_str().unwrap()];
    let node =
        lab.host(1).start_wrapped(&wrapper, Program::Subject, &Protocol::V3.configuration(1, HIGH, &[]));
    lab.wait(LIMIT, "the daemon has started", || node.count_log("Startup complete") > 0);
    let pids = std::fs::read_to_string(file.path()).unwrap();
    let children: Vec<Pid> = pids.lines().map(|pid| Pid::from_raw(pid.parse().unwrap())).collect();
    kill(children[0], Signal::SIGKILL).unwrap();
    let (status, output) = run_command(&node, &["upgrade"]);
    assert_eq!(status, Some(0), "{output}");
    kill(children[1], Signal::SIGKILL).unwrap();
    lab.wait(LIMIT, "no zombie is left", || children.iter().all(|child| kill(*child, None).is_err()));
}
