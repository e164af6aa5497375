//! A daemon that runs as root can use the processes and files of other users, although it drops capabilities.

use std::fs;
use std::path::Path;
use std::time::Duration;

use nix::sys::signal::Signal;
use tempfile::TempDir;

use crate::harness::lab::Lab;
use crate::harness::node::Program;
use crate::harness::protocol::{HIGH, Protocol};
use crate::harness::script::{executable, home, make_private};

const LIMIT: Duration = Duration::from_secs(30);
const VIP: &str = "10.0.0.100/24";
const SETPRIV: &str = "exec setpriv --reuid=daemon";

fn tracking(command: &str) -> String {
    let instance = Protocol::V3.configuration(1, HIGH, &["track_script {\ncheck\n}"]);
    format!("vrrp_script check {{\nscript \"{command}\"\ntimeout 3\n}}\n{instance}")
}

/// Returns a configuration whose check changes its user with `switch`. Its first run hangs, and writes `query.pid`.
fn hanging_once(home: &Path, switch: &str) -> String {
    let query = executable(home, "query", "[ -e $0.pid ] && exit\necho $$ > $0.pid\nexec sleep 600");
    tracking(executable(home, "check", &format!("{switch} {}\nexit", query.display())).to_str().unwrap())
}

#[test]
fn a_timeout_ends_a_check_that_has_changed_its_user() {
    for switch in [SETPRIV, "su daemon -s /bin/bash -c"] {
        let (lab, home) = (Lab::new(1), home());
        let node = lab.host(1).start(Program::Vrrpd, &hanging_once(home.path(), switch));
        lab.wait(LIMIT, "a later run succeeds", || node.has_address(VIP));
        let pid = fs::read_to_string(home.path().join("query.pid")).unwrap();
        lab.wait(LIMIT, switch, || fs::read_link(format!("/proc/{}/exe", pid.trim())).is_err());
        assert_eq!(node.count_log("Cannot send"), 0);
    }
}

#[test]
fn a_check_that_cannot_be_killed_is_logged() {
    let (lab, home) = (Lab::new(1), home());
    let wrapper = ["setpriv", "--bounding-set=-kill"];
    let node = lab.host(1).start_wrapped(&wrapper, Program::Vrrpd, &hanging_once(home.path(), SETPRIV));
    lab.wait(LIMIT, "the warning", || node.count_log("Cannot send SIGTERM to process group") > 0);
}

#[test]
fn a_check_opens_the_file_of_another_user() {
    let (lab, home) = (Lab::new(1), home());
    let file = home.path().join("ready");
    fs::write(&file, "").unwrap();
    let node = lab.host(1).start(Program::Subject, &tracking(&format!("<{}", file.display())));
    lab.wait(LIMIT, "the check succeeds", || node.has_address(VIP));
}

#[test]
fn a_dump_is_written_below_the_directory_of_another_user() {
    let (lab, home) = (Lab::new(1), home());
    let dumps = home.path().join("dumps");
    fs::create_dir(&dumps).unwrap();
    let wrapper = ["env", &format!("TMPDIR={}", dumps.display())];
    let node =
        lab.host(1).start_wrapped(&wrapper, Program::Subject, &Protocol::V3.configuration(1, HIGH, &[]));
    lab.wait(LIMIT, "the node is MASTER", || node.has_address(VIP));
    node.signal(Signal::SIGUSR1);
    lab.wait(LIMIT, "the dump", || dumps.join("keepalived.data").exists());
}

#[test]
fn a_log_file_is_continued_after_its_rotation_for_another_user() {
    let (lab, directory) = (Lab::new(1), TempDir::new().unwrap());
    let option = format!("--log-file={}/daemon.log", directory.path().display());
    let node = lab.host(1).start_with(Program::Vrrpd, &Protocol::V3.configuration(1, HIGH, &[]), &[&option]);
    lab.wait(LIMIT, "the node is MASTER", || node.has_address(VIP));
    let [new, log] = ["new", "daemon_vrrp.log"].map(|name| directory.path().join(name));
    fs::write(&new, "").unwrap();
    make_private(&new);
    fs::rename(new, &log).unwrap();
    node.host().unplug();
    lab.wait(LIMIT, "the new file is used", || fs::read_to_string(&log).unwrap().contains("FAULT"));
}
