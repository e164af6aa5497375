//! Runs scripts as another user.

use std::env;
use std::ffi::OsString;
use std::fs;
use std::num::NonZeroU32;
use std::os::unix::fs::{PermissionsExt, chown};
use std::path::Path;
use std::time::Duration;

use tempfile::TempDir;
use tokio::runtime::Builder;
use tokio::time::timeout;
use vrrpd::config::model::{Account, Command, Test, VrrpScript};
use vrrpd::units::Weight;
use vrrpd_proto::engine::ScriptId;
use vrrpd_proto::track::{Outcome, Signal};
use vrrpd_sys::script::{Progress, Runner};
use vrrpd_test_support::sandbox;

use crate::harness::script::write_executable;

const CHECK: ScriptId = ScriptId(1);
const TIMEOUT: Duration = Duration::from_secs(10);

/// Creates a directory that the user `daemon` owns.
fn daemon_directory() -> TempDir {
    sandbox::enter();
    let directory = tempfile::tempdir_in("/tmp").unwrap();
    fs::set_permissions(directory.path(), fs::Permissions::from_mode(0o755)).unwrap();
    chown(directory.path(), Some(1), Some(1)).unwrap();
    directory
}

#[test]
fn a_script_runs_with_user_groups_and_arguments() {
    let directory = daemon_directory();
    let text = "#!/bin/sh\n{ id -u; id -g; id -G; echo \"$#:$2\"; grep SigBlk /proc/self/status; } >$1/output\nexit 3\n";
    assert_eq!(run(directory.path(), text, Some("sys"), None), Outcome::Exited(3));
    let output = fs::read_to_string(directory.path().join("output")).expect("written by the script");
    let fields: Vec<&str> = output.split_whitespace().collect();
    assert_eq!(fields[..2], ["1", "3"], "user daemon, group sys: {output}");
    assert!(!fields.contains(&"0"), "none of root's groups: {output}");
    assert!(output.contains("2:a b\n"), "{output}");
    assert!(output.ends_with("SigBlk:\t0000000000000000\n"), "{output}");
}

#[test]
fn dangerous_variables_do_not_reach_a_script() {
    let directory = daemon_directory();
    assert!(env::var_os("LD_LIBRARY_PATH").is_some(), "cargo sets it, so there is something to remove");
    let text = "#!/bin/sh\n/usr/bin/env >$1/output\n";
    assert_eq!(run(directory.path(), text, None, None), Outcome::Exited(0));
    let output = fs::read_to_string(directory.path().join("output")).expect("written by the script");
    let inherited = output.lines().any(|line| line.starts_with("PATH="));
    let dangerous =
        output.lines().any(|line| line.starts_with("LD_LIBRARY_PATH=/") || line.starts_with("LD_PRELOAD="));
    assert!(inherited && !dangerous, "{output}");
}

#[test]
fn a_text_without_an_interpreter_runs_in_a_shell() {
    let directory = daemon_directory();
    assert_eq!(run(directory.path(), "test \"$2\" = 'a b' && exit 4\n", None, None), Outcome::Exited(4));
}

#[test]
fn a_first_run_of_another_user_may_open_stderr() {
    let directory = daemon_directory();
    let text = "#!/bin/sh\necho failed >/dev/stderr && echo again >>/dev/stderr && exit 5\n";
    assert_eq!(run(directory.path(), text, None, None), Outcome::Exited(5));
}

#[test]
fn a_hung_script_of_another_user_dies() {
    let directory = daemon_directory();
    let text = "#!/bin/sh\nsleep 600 &\nwait\n";
    assert_eq!(run(directory.path(), text, None, Some(Signal::Term)), Outcome::Killed(15));
}

/// Runs `text` as a script of the user `daemon`, optionally sends it a signal, and returns its outcome.
fn run(directory: &Path, text: &str, group: Option<&str>, signal: Option<Signal>) -> Outcome {
    let path = directory.join("check.sh");
    write_executable(&path, text);
    let runtime = Builder::new_current_thread().enable_all().build().expect("a runtime");
    runtime.block_on(async {
        let mut runner = Runner::default();
        runner.run(CHECK, &check(&path, directory, group), true);
        if let Some(signal) = signal {
            runner.kill(CHECK, signal);
        }
        loop {
            let progress = timeout(TIMEOUT, runner.next()).await.expect("the run ends in time");
            if let Progress::Ended(_, outcome, _) = progress {
                return outcome;
            }
        }
    })
}

fn check(path: &Path, directory: &Path, group: Option<&str>) -> VrrpScript {
    let argv = [path.as_os_str(), directory.as_os_str(), &OsString::from("a b")];
    let argv = argv.map(|argument| argument.to_str().expect("plain text").to_owned()).to_vec();
    let account = Some(Account { user: "daemon".to_owned(), group: group.map(str::to_owned) });
    VrrpScript {
        name: "chk".to_owned(),
        test: Test::Run(Command { argv, account }),
        interval: Duration::from_secs(1),
        timeout: None,
        weight: Weight::FAULT,
        reverse: false,
        rise: NonZeroU32::MIN,
        fall: NonZeroU32::MIN,
        init_fail: false,
        unproven: false,
    }
}
