//! `vrrpd maintenance`: a node stays out of service whatever happens to its peers or to its own processes.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::process::Command;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};

use crate::harness::cli::run_command;
use crate::harness::downloads;
use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};

const LIMIT: Duration = Duration::from_secs(10);
const VIP: &str = "10.0.0.100/24";

fn configuration(name: &str, priority: u8) -> String {
    format!(
        "global_defs {{\nvrrp_version 3\n}}\nvrrp_instance {name} {{\ninterface eth0\n\
         virtual_router_id 51\nadvert_int 0.1\npriority {priority}\nvirtual_ipaddress {{\n10.0.0.100/24\n}}\n}}\n"
    )
}

fn start_single_master(lab: &Lab) -> Node {
    let node = lab.host(1).start(Program::Subject, &configuration("web", 200));
    lab.wait(LIMIT, "node 1 holds the VIP", || node.has_address(VIP));
    node
}

fn run_ok(node: &Node, text: &[&str]) -> String {
    let (status, output) = run_command(node, text);
    assert_eq!(status, Some(0), "{text:?}: {output}");
    output
}

#[test]
fn maintenance_survives_crashes_until_it_is_turned_off() {
    fails_in_keepalived("maintenance_survives_crashes_until_it_is_turned_off", || {
        let lab = Lab::new(2);
        let first = start_single_master(&lab);
        let second = lab.host(2).start(Program::Subject, &configuration("web", 100));
        lab.wait(LIMIT, "node 2 runs", || second.count_log("Startup complete") > 0);
        run_ok(&second, &["wait", "web", "held"]);
        let output = run_ok(&first, &["maintenance", "on", "web", "--reason", "new kernel"]);
        assert!(output.contains("10.0.0.2 is MASTER with priority 100"), "{output}");
        assert!(second.has_address(VIP) && !first.has_address(VIP));
        let stays_out = |what: &str| {
            lab.assert_holds(Duration::from_millis(800), what, || !first.has_address(VIP));
            let output = run_ok(&first, &["status"]);
            assert!(
                output.contains("BACKUP") && output.contains(", by root: new kernel"),
                "{what}: {output}"
            );
        };
        second.kill();
        stays_out("nobody else serves");
        kill(first.worker().unwrap(), Signal::SIGKILL).unwrap();
        lab.wait(LIMIT, "another worker runs", || first.count_log("Startup complete") == 2);
        stays_out("another worker runs");
        first.write_configuration(&configuration("www", 255));
        run_ok(&first, &["reload"]);
        stays_out("it has another name and owns the address");
        first.kill();
        first.restart();
        lab.wait(LIMIT, "another daemon runs", || first.count_log("Startup complete") == 3);
        stays_out("another daemon runs");
        assert_eq!(run_command(&first, &["status", "--check"]).0, Some(2), "the VIP is on no node");
        assert!(run_ok(&first, &["why", "www"]).contains("vrrpd maintenance off www"));
        let file = first.directory().join("vrrp.pid.d/maintenance");
        let text = fs::read_to_string(&file).unwrap();
        assert!(text.contains("new kernel"), "{text}");
        run_ok(&first, &["maintenance", "off", "www"]);
        lab.wait(LIMIT, "node 1 holds the VIP again", || first.has_address(VIP));
        assert!(!file.exists());
    });
}

#[test]
fn maintenance_that_is_rejected_or_cannot_be_stored_changes_nothing() {
    fails_in_keepalived("maintenance_that_is_rejected_or_cannot_be_stored_changes_nothing", || {
        let lab = Lab::new(1);
        let node = start_single_master(&lab);
        let (status, output) = run_command(&node, &["maintenance", "on", "web"]);
        assert_eq!(status, Some(1));
        assert!(output.contains("no node took over") && output.contains("still MASTER"), "{output}");
        assert!(node.has_address(VIP));
        // A directory in place of the temporary file makes the write fail, as a full disk would.
        let file = node.directory().join("vrrp.pid.d/maintenance.new");
        fs::create_dir_all(file.join("full")).unwrap();
        let (status, output) = run_command(&node, &["maintenance", "on", "web"]);
        assert_eq!(status, Some(1));
        assert!(output.contains("nothing was changed. Add --until-boot or --force"), "{output}");
        assert!(node.has_address(VIP));
        fs::remove_dir_all(&file).unwrap();
        run_ok(&node, &["maintenance", "on", "web", "--force", "--for", "2s"]);
        assert!(!node.has_address(VIP));
        lab.wait(LIMIT, "the maintenance expires", || node.has_address(VIP));
    });
}

#[test]
fn maintenance_works_without_a_writable_disk_and_is_stored_later() {
    for option in ["--force", "--until-boot"] {
        let lab = Lab::new(2);
        let first = lab.host(1).start_copy(&configuration("web", 200), &[]);
        lab.wait(LIMIT, "node 1 holds the VIP", || first.has_address(VIP));
        let second = lab.host(2).start(Program::Vrrpd, &configuration("web", 100));
        second.wait_for_log("Startup complete");
        run_ok(&second, &["wait", "web", "held"]);
        let file = first.directory().join("vrrp.pid.d/maintenance");
        let obstacle = file.with_extension("new");
        fs::create_dir_all(obstacle.join("full")).unwrap();

        let output = run_ok(&first, &["maintenance", "on", "web", option]);
        assert!(output.contains("Warning: this change is not stored"), "{output}");
        assert!(second.has_address(VIP) && !first.has_address(VIP));
        let is_reported = || run_ok(&first, &["status"]).contains("state_not_saved");
        assert!(is_reported());
        let (status, output) = run_command(&first, &["upgrade"]);
        assert!(status == Some(1) && output.contains("maintenance file cannot be written"), "{output}");

        fs::remove_dir_all(&obstacle).unwrap();
        lab.wait(LIMIT, "the state is stored", || file.exists() && !is_reported());
        run_ok(&first, &["upgrade"]);
        assert!(run_ok(&first, &["status"]).contains("in maintenance"));
    }
}

#[test]
fn without_nodes_maintenance_does_not_end_beside_a_master_whose_adverts_are_rejected() {
    for (right, wrong) in [("vrrp_version 3", "vrrp_version 2"), ("id 51", "id 52")] {
        let lab = Lab::new(2);
        let master = start_single_master(&lab);
        let healthy = configuration("web", 100);
        let backup = lab.host(2).start(Program::Vrrpd, &healthy);
        backup.wait_for_log("Startup complete");
        run_ok(&backup, &["maintenance", "on", "web"]);
        backup.write_configuration(&healthy.replace(right, wrong).replace("advert_int 0.1", "advert_int 1"));
        run_ok(&backup, &["reload"]);
        lab.wait(LIMIT, "the advice names the mismatch", || {
            let status = run_ok(&backup, &["status"]);
            status.contains("Correct the mismatch") && !status.contains("maintenance off")
        });

        let (status, output) = run_command(&backup, &["maintenance", "off", "web"]);
        assert!(
            status == Some(1) && output.contains("10.0.0.1 is MASTER, but this node rejects"),
            "{output}"
        );
        // The command must not prolong an outage by more than the time until the conflict ends.
        master.kill();
        run_ok(&backup, &["maintenance", "off", "web"]);
        lab.wait(LIMIT, "node 2 takes over", || backup.has_address(VIP));
    }
}

#[test]
fn a_damaged_maintenance_file_is_ignored() {
    fails_in_keepalived("a_damaged_maintenance_file_is_ignored", || {
        let lab = Lab::new(1);
        let node = start_single_master(&lab);
        run_ok(&node, &["maintenance", "on", "web", "--force"]);
        assert!(!node.has_address(VIP));
        node.kill();
        fs::write(node.directory().join("vrrp.pid.d/maintenance"), "{\"form\":1,").unwrap();
        node.restart();
        lab.wait(LIMIT, "the node holds the VIP", || node.has_address(VIP));
        node.assert_logged("no instance is in maintenance", 1);
    });
}

#[test]
fn a_daemon_without_root_stores_maintenance_next_to_its_pid_file() {
    // The documented setup, in a mount namespace whose `/var/lib` only root can write to.
    const SETUP: &str = "mount -t tmpfs -o mode=755 tmpfs /run && mount -t tmpfs -o mode=755 tmpfs /var/lib && \
        install -d -o 65534 /run/vrrp && exec setpriv --reuid=65534 --regid=65534 --clear-groups \
        --inh-caps=+net_admin,+net_raw --ambient-caps=+net_admin,+net_raw \"$@\" -r /run/vrrp/vrrp.pid";
    let lab = Lab::new(1);
    let wrapper = ["env", "-u", "STATE_DIRECTORY", "unshare", "-m", "sh", "-c", SETUP, "sh"];
    let node = lab.host(1).start_wrapped(&wrapper, Program::Subject, &configuration("web", 200));
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address(VIP));
    let run = |arguments: &[&str]| {
        let mut command = Command::new("nsenter");
        command.args(["-m", "-t", &node.supervisor().to_string()]);
        // Unlike nsenter, setpriv can execute a binary below a directory that only root may enter.
        command.args(["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"]);
        command.args([env!("CARGO_BIN_EXE_vrrpd"), "-r", "/run/vrrp/vrrp.pid"]);
        let output = command.args(arguments).output().unwrap();
        assert!(output.status.success(), "{arguments:?}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    let output = run(&["maintenance", "on", "web", "--force", "--release"]);
    assert!(
        output.contains("a reboot ends maintenance") && output.contains("/run/vrrp/vrrp.pid.d/"),
        "{output}"
    );
    assert!(run(&["status"]).contains("in maintenance"));
}

#[test]
fn the_state_directory_can_be_entered_despite_the_daemons_umask() {
    const SETUP: &str = "mount -t tmpfs -o mode=755 tmpfs /var/lib && exec \"$@\"";
    fails_in_keepalived("the_state_directory_can_be_entered_despite_the_daemons_umask", || {
        let lab = Lab::new(1);
        let wrapper = ["env", "-u", "STATE_DIRECTORY", "unshare", "-m", "sh", "-c", SETUP, "sh"];
        let node = lab.host(1).start_wrapped(&wrapper, Program::Subject, &configuration("web", 200));
        lab.wait(LIMIT, "the node holds the VIP", || node.has_address(VIP));
        // Without the search permission, a root that lacks CAP_DAC_OVERRIDE could store nothing there.
        let directory = format!("/proc/{}/root/var/lib/vrrpd", node.supervisor());
        lab.wait(LIMIT, "the directory has mode 755", || {
            fs::metadata(&directory).is_ok_and(|metadata| metadata.mode() & 0o777 == 0o755)
        });
    });
}

fn keep_maintenance_across_versions() {
    let (released, current) = (downloads::last_release(), env!("CARGO_BIN_EXE_vrrpd").as_ref());
    let lab = Lab::new(1);
    let node = lab.host(1).start_copy_of(&released, &configuration("web", 200), &[]);
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address(VIP));
    run_ok(&node, &["maintenance", "on", "web", "--force", "--reason", "new kernel"]);
    let edit = |name, lines| node.write_configuration(&configuration(name, 200).replace("id 51", lines));
    let assert_kept = |step: &str| {
        let output = run_ok(&node, &["status"]);
        assert!(output.contains("new kernel") && !node.has_address(VIP), "{step}: {output}");
    };
    let restart = || {
        let starts = node.count_log("Startup complete");
        node.stop(LIMIT);
        node.restart();
        lab.wait(LIMIT, "another daemon runs", || node.count_log("Startup complete") > starts);
    };
    node.install_binary(current);
    edit("one", "id 51\nuse_vmac");
    restart();
    assert_kept("a start with the file of the last release");
    edit("two", "id 52");
    run_ok(&node, &["reload"]);
    assert_kept("a reload");
    for (binary, name, lines) in [(released.as_path(), "three", "id 53"), (current, "four", "id 54")] {
        node.install_binary(binary);
        edit(name, lines);
        run_ok(&node, &["upgrade"]);
        assert_kept(&format!("an upgrade to {}", binary.display()));
    }
    edit("five", "id 55");
    restart();
    assert_kept("a restart");
}

mod last_release {
    use super::*;

    #[test]
    fn maintenance_from_a_released_version_follows_a_recreated_instance() {
        keep_maintenance_across_versions();
    }
}
