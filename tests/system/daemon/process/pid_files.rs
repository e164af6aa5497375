//! Pid files and the files named after them: when they exist, which daemon owns them, and when they are
//! removed.

use std::fs;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use nix::fcntl::{FcntlArg, fcntl};
use nix::sys::signal::{Signal, kill};
use tempfile::TempDir;

use crate::harness::cli::run_command;
use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::protocol::{HIGH, Protocol};

const LIMIT: Duration = Duration::from_secs(20);
const VIP: &str = "10.0.0.100/24";
const EMPTY_POOL: &str = "virtual_server 10.0.0.200 53 {\n lb_algo rr\n lb_kind NAT\n protocol UDP\n}\n";

fn instance(lines: &[&str]) -> String {
    Protocol::V3.configuration(1, HIGH, lines)
}

fn wait_for_startup(lab: &Lab, node: &Node) {
    lab.wait(LIMIT, "startup", || node.count_log("Startup complete") > 0);
}

/// Reloads with `--force`, because a virtual server without real servers is an error.
fn reload(node: &Node, configuration: &str) {
    node.write_configuration(configuration);
    let (status, output) = run_command(node, &["reload", "--force"]);
    assert_eq!(status, Some(0), "{output}");
}

#[test]
fn the_checker_pid_file_exists_from_the_first_virtual_server_block_until_the_stop() {
    let lab = Lab::new(1);
    let node = lab.host(1).start(Program::Subject, &instance(&[]));
    lab.wait(LIMIT, "the VIP", || node.has_address(VIP));
    assert_eq!(node.checker(), None);
    reload(&node, &(instance(&[]) + EMPTY_POOL));
    lab.wait(LIMIT, "the pid file", || node.checker().is_some());
    let first = node.checker().unwrap();
    reload(&node, &instance(&[]));
    let (status, output) = run_command(&node, &["status", "--check"]);
    assert_eq!(status, Some(0), "an idle checker process is not a problem: {output}");
    kill(first, Signal::SIGKILL).expect("the checker process still runs");
    lab.wait(LIMIT, "a new checker process", || node.checker().is_some_and(|next| next != first));
    assert!(node.stop(LIMIT).success());
    assert!(!node.directory().join("checkers.pid").exists());
}

#[test]
fn the_checker_pid_file_is_written_at_startup_as_keepalived_writes_it() {
    for (option, servers, expected) in
        [("-B", EMPTY_POOL, true), ("--all", "", true), ("-P", EMPTY_POOL, false)]
    {
        let lab = Lab::new(1);
        let node = lab.host(1).start_with(Program::Subject, &(instance(&[]) + servers), &[option]);
        wait_for_startup(&lab, &node);
        assert_eq!(node.checker().is_some(), expected, "{option}");
    }
}

#[test]
fn a_vrrp_daemon_and_a_checker_daemon_share_a_configuration_and_default_paths() {
    let lab = Lab::new(1);
    let host = lab.host(1);
    let text = instance(&["no_accept"]) + EMPTY_POOL;
    let vrrp = host.start_with(Program::Subject, &text, &["-P"]);
    lab.wait(LIMIT, "the VIP", || vrrp.has_address(VIP));
    let (worker, firewall) = (vrrp.worker(), host.output("nft list tables"));
    assert!(firewall.contains("keepalived"), "{firewall}");
    let [r, c] = ["vrrp.pid", "checkers.pid"].map(|name| vrrp.directory().join(name).display().to_string());
    let options = ["-C", "-r", &r, "-c", &c];
    let checker = host.start_with(Program::Subject, &text, &options);
    wait_for_startup(&lab, &checker);
    let checker_pid = vrrp.checker();
    assert!(checker_pid.is_some());
    assert!(run_command(&vrrp, &["status"]).1.contains("VI_1"));
    let (status, output) = run_command(&vrrp, &["-C", "status"]);
    assert!(status == Some(0) && !output.contains("VI_1"), "{output}");
    let (_, log) = host.run_alongside(Program::Subject, &text, &["-C", "-c", &c]);
    assert!(log.contains("daemon is already running"), "{log}");

    assert!(checker.stop(LIMIT).success());
    assert_eq!(run_command(&vrrp, &["-C", "status"]).0, Some(3), "-C does not reach the VRRP daemon");
    assert_eq!(checker.count_log("nftables table of a previous"), 0);
    assert_eq!((vrrp.worker(), host.output("nft list tables")), (worker, firewall));
    assert!(run_command(&vrrp, &["status"]).1.contains("VI_1"));
    assert!(["vrrp.pid.state", "vrrp.pid.inventory"].iter().all(|name| vrrp.directory().join(name).exists()));

    let checker = host.start_with(Program::Subject, &text, &options);
    wait_for_startup(&lab, &checker);
    let checker_pid = vrrp.checker();
    assert!(vrrp.stop(LIMIT).success());
    assert_eq!(run_command(&vrrp, &["status"]).0, Some(0), "the only daemon is found without -C");
    assert_eq!(run_command(&vrrp, &["-P", "status"]).0, Some(3), "-P does not reach the checker daemon");
    let next = host.start_with(Program::Subject, &text, &["-P", "-r", &r, "-c", &c]);
    lab.wait(LIMIT, "the VIP again", || next.has_address(VIP));
    assert_eq!(vrrp.checker(), checker_pid);
}

/// Creates a pid file directory on disk rather than on tmpfs, which makes the daemon keep its state in `/dev/shm`.
fn directory_on_disk() -> TempDir {
    TempDir::with_prefix_in("pid", "/var/tmp").unwrap()
}

fn start_in(lab: &Lab, number: usize, directory: &Path) -> Node {
    let pid_file = directory.join("vrrp.pid").display().to_string();
    let node = lab.host(number).start_with(Program::Subject, &instance(&[]), &["-r", &pid_file]);
    wait_for_startup(lab, &node);
    node
}

fn files_in_shared_memory(directory: &TempDir) -> Vec<PathBuf> {
    let name = directory.path().file_name().unwrap().to_str().unwrap();
    let paths = fs::read_dir("/dev/shm").unwrap().map(|entry| entry.unwrap().path());
    let mut found: Vec<_> = paths.filter(|path| path.to_str().unwrap().contains(name)).collect();
    found.sort();
    found
}

#[test]
fn files_in_shared_memory_are_removed_once_their_daemon_cannot_be_restarted() {
    let (lab, deleted_lab) = (Lab::new(4), Lab::new(1));
    let [running, restartable, without_directory, without_namespace] = [(); 4].map(|()| directory_on_disk());
    let _running = start_in(&lab, 1, running.path());
    drop(start_in(&lab, 2, restartable.path()));
    drop(start_in(&lab, 3, without_directory.path()));
    drop(start_in(&deleted_lab, 1, without_namespace.path()));
    let all = [&running, &restartable, &without_directory, &without_namespace];
    let before = all.map(files_in_shared_memory);
    assert!(before.iter().all(|files| files.len() >= 2), "{before:?}");
    drop(deleted_lab);
    fs::remove_dir_all(running.path()).unwrap();
    fs::remove_dir_all(without_directory.path()).unwrap();

    let other = lab.host(4).start(Program::Subject, &instance(&[]));
    wait_for_startup(&lab, &other);
    assert_eq!(all.map(files_in_shared_memory), [before[0].clone(), before[1].clone(), vec![], vec![]]);

    assert!(start_in(&lab, 2, restartable.path()).stop(LIMIT).success());
    assert_eq!(files_in_shared_memory(&restartable), [] as [PathBuf; 0]);
}

#[test]
fn another_user_cannot_imitate_a_running_daemon() {
    fails_in_keepalived("another_user_cannot_imitate_a_running_daemon", || {
        let lab = Lab::new(1);
        let node = lab.host(1).start_wrapped(&["env"], Program::Subject, &instance(&[]));
        wait_for_startup(&lab, &node);
        node.kill();
        // A process of `nobody` that is named like a daemon has the stale pid, and read locks on both files.
        let files = ["parent.pid", "vrrp.pid"].map(|name| node.directory().join(name));
        let program = node.directory().join("keepalived");
        assert!(Command::new("install").arg("/bin/sleep").arg(&program).status().unwrap().success());
        let mut command = Command::new(program);
        let mut imitation = node.host().namespace().inside(|| command.arg("60").uid(65_534).spawn()).unwrap();
        let _locks = files.each_ref().map(|path| {
            fs::write(path, format!("{}\n", imitation.id())).unwrap();
            let file = fs::File::open(path).unwrap();
            let l_type = libc::F_RDLCK as i16;
            let whole = libc::flock { l_type, l_whence: 0, l_start: 0, l_len: 0, l_pid: 0 };
            fcntl(&file, FcntlArg::F_OFD_SETLK(&whole)).unwrap();
            file
        });
        let is_alive = || run_command(&node, &["-p", files[0].to_str().unwrap(), "--alive"]).0 == Some(0);
        assert!(!is_alive());
        node.restart();
        node.assert_logged("Startup complete", 2);
        assert!(is_alive());
        imitation.kill().unwrap();
        imitation.wait().unwrap();
    });
}
