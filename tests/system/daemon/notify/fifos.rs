//! Notify FIFOs: which lines they receive and when, with a reader, without one, and with one that stalls.

use std::fs::{self, File};
use std::io::{Read as _, Write as _};
use std::os::unix::fs::{FileTypeExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::sys::signal::Signal;
use tempfile::TempDir;

use crate::harness::frames::losing_advert;
use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::protocol::{HIGH, Protocol};
use crate::harness::script::executable;
use crate::harness::wire::Wire;

const LIMIT: Duration = Duration::from_secs(6);
/// How long a test waits to show that no further line arrives.
const QUIET: Duration = Duration::from_millis(800);

/// Creates a temporary directory for FIFOs and logs that all users can read.
pub(crate) fn public_directory() -> TempDir {
    let directory = TempDir::new().unwrap();
    fs::set_permissions(directory.path(), fs::Permissions::from_mode(0o755)).unwrap();
    directory
}

pub(crate) fn configuration(global: &[String], lines: &[&str]) -> String {
    let global: Vec<&str> = global.iter().map(String::as_str).collect();
    let instance = Protocol::V3.configuration(1, HIGH, lines);
    format!("global_defs {{\n    {}\n}}\n{instance}", global.join("\n    "))
}

/// A non-blocking FIFO reader that accumulates everything it has read.
pub(crate) struct Reader {
    file: File,
    text: String,
}

impl Reader {
    pub(crate) fn open(path: &Path) -> Self {
        let file = File::options().read(true).custom_flags(libc::O_NONBLOCK).open(path).unwrap();
        Self { file, text: String::new() }
    }

    pub(crate) fn lines(&mut self) -> Vec<String> {
        let mut bytes = Vec::new();
        // The read ends with `WouldBlock`, because the FIFO still has a writer.
        let _ = self.file.read_to_end(&mut bytes);
        self.text.push_str(std::str::from_utf8(&bytes).unwrap());
        self.text.lines().map(str::to_owned).collect()
    }
}

fn line(state: &str) -> String {
    format!("INSTANCE \"VI_1\" {state} {HIGH}")
}

fn lines(states: &[&str]) -> Vec<String> {
    states.iter().map(|state| line(state)).collect()
}

#[test]
fn fifos_need_no_reader_and_get_a_line_for_each_change() {
    let directory = public_directory();
    let paths: [PathBuf; 2] = ["all", "vrrp"].map(|name| directory.path().join(name));
    let global = [
        format!("notify_fifo {}", paths[0].display()),
        format!("vrrp_notify_fifo {} daemon", paths[1].display()),
    ];
    let lab = Lab::new(1);
    let node = lab.host(1).start(Program::Subject, &configuration(&global, &[]));
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address("10.0.0.100/24"));
    for (path, owner) in paths.iter().zip([0, 1]) {
        let found = fs::metadata(path).unwrap();
        assert!(found.file_type().is_fifo());
        assert_eq!(found.permissions().mode() & 0o777, 0o600);
        assert_eq!(std::os::unix::fs::MetadataExt::uid(&found), owner);
    }
    let mut readers = paths.clone().map(|path| Reader::open(&path));
    let mut wait = |states: &[&str]| {
        for reader in &mut readers {
            lab.wait(LIMIT, "a line for each state", || reader.lines() == lines(states));
        }
    };
    wait(&["BACKUP", "MASTER"]);
    Wire::new(&lab.bridge, "br0").send(&losing_advert(1));
    wait(&["BACKUP", "MASTER", "MASTER_RX_LOWER_PRI"]);
    node.host().unplug();
    wait(&["BACKUP", "MASTER", "MASTER_RX_LOWER_PRI", "FAULT"]);
    node.stop(LIMIT);
    wait(&["BACKUP", "MASTER", "MASTER_RX_LOWER_PRI", "FAULT", "STOP"]);
    assert!(paths.iter().all(|path| !path.exists()), "the daemon removes the FIFOs that it created");
}

#[test]
fn an_existing_fifo_is_kept_and_a_regular_file_is_rejected() {
    let directory = public_directory();
    let (fifo, file) = (directory.path().join("fifo"), directory.path().join("file"));
    nix::unistd::mkfifo(&fifo, nix::sys::stat::Mode::S_IRWXU).unwrap();
    fs::write(&file, "kept").unwrap();
    let global = [format!("notify_fifo {}", fifo.display()), format!("vrrp_notify_fifo {}", file.display())];
    let lab = Lab::new(1);
    let node = lab.host(1).start(Program::Subject, &configuration(&global, &[]));
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address("10.0.0.100/24"));
    let mut reader = Reader::open(&fifo);
    lab.wait(LIMIT, "both lines", || reader.lines() == lines(&["BACKUP", "MASTER"]));
    node.assert_logged("is not a fifo we own - not using", 1);
    node.stop(LIMIT);
    assert!(fs::metadata(&fifo).unwrap().file_type().is_fifo());
    assert_eq!(fs::read_to_string(&file).unwrap(), "kept");
}

/// Writes a FIFO script that logs its arguments and every line it reads. Returns the paths of the script and
/// its log.
fn reader_script(directory: &Path) -> (PathBuf, PathBuf) {
    let log = directory.join("log");
    let text = format!(
        "echo \"started $*\" >>{log}\nfor last; do :; done\nwhile read -r line; do echo \"$line\" >>{log}; done <$last",
        log = log.display()
    );
    (executable(directory, "reader", &text), log)
}

fn reading_node(lab: &Lab, directory: &Path, lines: &[&str]) -> (Node, PathBuf, String) {
    let (script, log) = reader_script(directory);
    let fifo = directory.join("fifo");
    let global = [
        format!("vrrp_notify_fifo {}", fifo.display()),
        format!("vrrp_notify_fifo_script \"{} word\"", script.display()),
        "fifo_write_vrrp_states_on_reload".to_owned(),
    ];
    let text = configuration(&global, lines);
    let node = lab.host(1).start(Program::Subject, &text);
    (node, log, format!("started word {}", fifo.display()))
}

fn read_lines(log: &Path) -> Vec<String> {
    fs::read_to_string(log).unwrap_or_default().lines().map(str::to_owned).collect()
}

#[test]
fn the_script_reads_the_fifo_and_is_started_again_by_a_reload() {
    let directory = public_directory();
    let lab = Lab::new(1);
    let (node, log, started) = reading_node(&lab, directory.path(), &[]);
    let before = [vec![started.clone()], lines(&["BACKUP", "MASTER"])].concat();
    lab.wait(LIMIT, "the script reads", || read_lines(&log) == before);
    node.signal(Signal::SIGHUP);
    lab.wait(LIMIT, "the script starts again", || {
        read_lines(&log).iter().filter(|line| **line == started).count() == 2
    });
    node.host().unplug();
    lab.wait(LIMIT, "the second script reads the FIFO", || read_lines(&log).last() == Some(&line("FAULT")));
}

#[test]
fn a_reload_writes_the_current_states_if_configured() {
    fails_in_keepalived("a_reload_writes_the_current_states_if_configured", || {
        let directory = public_directory();
        let lab = Lab::new(1);
        let (node, log, started) = reading_node(&lab, directory.path(), &[]);
        let start = [vec![started.clone()], lines(&["BACKUP", "MASTER"])].concat();
        lab.wait(LIMIT, "the script reads", || read_lines(&log) == start);
        node.signal(Signal::SIGHUP);
        let master = |log: &Path| read_lines(log).iter().filter(|output| **output == line("MASTER")).count();
        lab.wait(LIMIT, "MASTER again", || master(&log) == 2);
    });
}

#[test]
fn a_reload_writes_the_states_of_sync_groups_as_keepalived_does() {
    for program in [Program::Peer, Program::Subject] {
        let directory = public_directory();
        let lab = Lab::new(1);
        let fifo = directory.path().join("fifo");
        let global =
            [format!("vrrp_notify_fifo {}", fifo.display()), "fifo_write_vrrp_states_on_reload".to_owned()];
        let second = "vrrp_instance VI_2 {\ninterface eth0\nvirtual_router_id 52\nversion 3\nadvert_int 0.1\n\
                      virtual_ipaddress {\n10.0.0.101/24\n}\n}\nvrrp_sync_group both {\ngroup {\nVI_1\nVI_2\n}\n}\n";
        // A FIFO that exists already outlasts a reload.
        nix::unistd::mkfifo(&fifo, nix::sys::stat::Mode::S_IRWXU).unwrap();
        let mut reader = Reader::open(&fifo);
        let mut count = || reader.lines().iter().filter(|line| *line == "GROUP \"both\" MASTER 0").count();

        let node = lab.host(1).start(program, &(configuration(&global, &[]) + second));
        lab.wait(LIMIT * 5, "the group is MASTER", || count() == 1);
        node.signal(Signal::SIGHUP);
        lab.wait(LIMIT * 5, "the group's state is written again", || count() == 2);
    }
}

#[test]
fn the_fifo_script_receives_the_stop() {
    fails_in_keepalived("the_fifo_script_receives_the_stop", || {
        let directory = public_directory();
        let lab = Lab::new(1);
        let (node, log, _) = reading_node(&lab, directory.path(), &[]);
        lab.wait(LIMIT, "the script reads", || read_lines(&log).last() == Some(&line("MASTER")));
        node.stop(LIMIT);
        assert_eq!(
            read_lines(&log).last(),
            Some(&line("STOP")),
            "the daemon waits until the script has read STOP"
        );
    });
}

#[test]
fn a_fifo_script_that_exits_at_shutdown_is_no_error() {
    let directory = public_directory();
    let lab = Lab::new(1);
    let fifo = directory.path().join("fifo");
    let text = "while read -r line; do case $line in *STOP*) exit 0;; esac; done <$1";
    let script = executable(directory.path(), "reader", text);
    let global = [
        format!("vrrp_notify_fifo {}", fifo.display()),
        format!("vrrp_notify_fifo_script {}", script.display()),
    ];
    let node = lab.host(1).start(Program::Subject, &configuration(&global, &[]));
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address("10.0.0.100/24"));
    node.stop(LIMIT);
    assert_eq!(node.count_log("exited unexpectedly ("), 0, "{}", node.log());
}

#[test]
fn the_fifo_and_its_script_survive_a_worker_crash() {
    fails_in_keepalived("the_fifo_and_its_script_survive_a_worker_crash", || {
        let directory = public_directory();
        let lab = Lab::new(1);
        let (node, log, started) = reading_node(&lab, directory.path(), &[]);
        lab.wait(LIMIT, "the script reads", || read_lines(&log).last() == Some(&line("MASTER")));
        let worker = node.worker().unwrap();
        nix::sys::signal::kill(worker, Signal::SIGKILL).unwrap();
        lab.wait(LIMIT, "another worker", || node.worker().is_some_and(|now| now != worker));
        node.host().unplug();
        lab.wait(LIMIT, "the same script reads on", || read_lines(&log).last() == Some(&line("FAULT")));
        assert_eq!(read_lines(&log).iter().filter(|line| **line == started).count(), 1);
        node.stop(LIMIT);
        assert!(!directory.path().join("fifo").exists());
    });
}

#[test]
fn a_stalled_reader_blocks_no_advert_and_gets_its_lines_later() {
    fails_in_keepalived("a_stalled_reader_blocks_no_advert_and_gets_its_lines_later", || {
        let directory = public_directory();
        let fifo = directory.path().join("fifo");
        let global = [format!("vrrp_notify_fifo {}", fifo.display())];
        let lab = Lab::new(1);
        let node = lab.host(1).start(Program::Subject, &configuration(&global, &[]));
        lab.wait(LIMIT, "the node holds the VIP", || node.has_address("10.0.0.100/24"));
        let mut reader = Reader::open(&fifo);
        // Fill the FIFO from a second writer.
        let mut filler = File::options().write(true).custom_flags(libc::O_NONBLOCK).open(&fifo).unwrap();
        let junk = [&[b'x'; 99][..], b"\n"].concat();
        while filler.write(&junk).is_ok() {}
        while filler.write(b"\n").is_ok() {}
        node.host().unplug();
        lab.wait(LIMIT, "FAULT", || node.count_log("Entering FAULT STATE") == 1);
        node.host().plug();
        lab.wait(LIMIT, "the node holds the VIP again", || node.has_address("10.0.0.100/24"));
        let last = |reader: &mut Reader| {
            let lines = reader.lines();
            lines.into_iter().filter(|line| line.starts_with("INSTANCE")).collect::<Vec<_>>()
        };
        let all = lines(&["BACKUP", "MASTER", "FAULT", "BACKUP", "MASTER"]);
        lab.wait(LIMIT, "every line", || last(&mut reader).ends_with(&all[2..]));
    });
}

#[test]
fn priority_changes_are_written_if_configured() {
    let directory = public_directory();
    let (fifo, check) = (directory.path().join("fifo"), directory.path().join("up"));
    fs::write(&check, "").unwrap();
    let script = executable(directory.path(), "check", &format!("test -e {}", check.display()));
    let global = [format!("vrrp_notify_fifo {}", fifo.display()), "vrrp_notify_priority_changes".to_owned()];
    let text = format!(
        "vrrp_script check {{\n    script {}\n    interval 1\n    weight 10\n    user root\n}}\n{}",
        script.display(),
        configuration(&global, &["track_script {\n check\n }"])
    );
    let lab = Lab::new(1);
    let node = lab.host(1).start(Program::Subject, &text);
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address("10.0.0.100/24"));
    let mut reader = Reader::open(&fifo);
    let raised = |state: &str| format!("INSTANCE \"VI_1\" {state} {}", HIGH + 10);
    let first = [line("BACKUP"), raised("BACKUP_PRIORITY"), raised("MASTER")];
    lab.wait(LIMIT, "the script's weight takes effect", || reader.lines() == first);
    fs::remove_file(&check).unwrap();
    lab.wait(LIMIT, "the priority change is reported", || {
        reader.lines().last() == Some(&line("MASTER_PRIORITY"))
    });
    lab.assert_holds(QUIET, "once", || reader.lines().len() == 4);
}

#[test]
fn a_fifo_script_that_fails_is_logged_without_its_arguments() {
    let directory = public_directory();
    let lab = Lab::new(1);
    let global = [
        format!("vrrp_notify_fifo {}", directory.path().join("fifo").display()),
        "vrrp_notify_fifo_script \"/bin/false --token hunter2\"".to_owned(),
    ];
    let node = lab.host(1).start(Program::Vrrpd, &configuration(&global, &[]));
    node.wait_for_log("FIFO script /bin/false of /");
    node.wait_for_log("exited unexpectedly");
}
