//! Runs scripts as another user. The tests need root and fail without it.
//!
//! They run one at a time, because a script cannot be executed while the child of another test has it open for writing.

#![allow(clippy::print_stdout, reason = "it is its own test harness")]

use std::env;
use std::ffi::OsString;
use std::fs;
use std::num::NonZeroU32;
use std::os::unix::fs::{PermissionsExt, chown};
use std::path::Path;
use std::time::Duration;

use tokio::runtime::Builder;
use tokio::time::timeout;
use vrrpd::config::model::{Account, Command, Test, VrrpScript};
use vrrpd::units::Weight;
use vrrpd_proto::engine::ScriptId;
use vrrpd_proto::track::{Outcome, Signal};
use vrrpd_sys::script::{Progress, Runner};

const CHECK: ScriptId = ScriptId(1);
const TIMEOUT: Duration = Duration::from_secs(10);

type Case = (&'static str, fn(&Path));

fn main() {
    let cases: [Case; 5] = [
        ("a_script_runs_with_user_groups_and_arguments", a_script_runs_with_user_groups_and_arguments),
        ("dangerous_variables_do_not_reach_a_script", dangerous_variables_do_not_reach_a_script),
        ("a_text_without_an_interpreter_runs_in_a_shell", a_text_without_an_interpreter_runs_in_a_shell),
        ("a_first_run_of_another_user_may_open_stderr", a_first_run_of_another_user_may_open_stderr),
        ("a_hung_script_of_another_user_dies", a_hung_script_of_another_user_dies),
    ];
    for (name, case) in cases {
        let directory = tempfile::tempdir_in("/tmp").expect("a temporary directory");
        fs::set_permissions(directory.path(), fs::Permissions::from_mode(0o755)).expect("root");
        chown(directory.path(), Some(1), Some(1)).expect("these tests need root");
        case(directory.path());
        println!("test {name} ... ok");
    }
}

fn a_script_runs_with_user_groups_and_arguments(directory: &Path) {
    let text = "#!/bin/sh\n{ id -u; id -g; id -G; echo \"$#:$2\"; grep SigBlk /proc/self/status; } >$1/output\nexit 3\n";
    assert_eq!(run(directory, text, Some("sys"), None), Outcome::Exited(3));
    let output = fs::read_to_string(directory.join("output")).expect("written by the script");
    let fields: Vec<&str> = output.split_whitespace().collect();
    assert_eq!(fields[..2], ["1", "3"], "user daemon, group sys: {output}");
    assert!(!fields.contains(&"0"), "none of root's groups: {output}");
    assert!(output.contains("2:a b\n"), "{output}");
    assert!(output.ends_with("SigBlk:\t0000000000000000\n"), "{output}");
}

fn dangerous_variables_do_not_reach_a_script(directory: &Path) {
    assert!(env::var_os("LD_LIBRARY_PATH").is_some(), "cargo sets it, so there is something to remove");
    let text = "#!/bin/sh\n/usr/bin/env >$1/output\n";
    assert_eq!(run(directory, text, None, None), Outcome::Exited(0));
    let output = fs::read_to_string(directory.join("output")).expect("written by the script");
    let inherited = output.lines().any(|line| line.starts_with("PATH="));
    let dangerous =
        output.lines().any(|line| line.starts_with("LD_LIBRARY_PATH=/") || line.starts_with("LD_PRELOAD="));
    assert!(inherited && !dangerous, "{output}");
}

fn a_text_without_an_interpreter_runs_in_a_shell(directory: &Path) {
    assert_eq!(run(directory, "test \"$2\" = 'a b' && exit 4\n", None, None), Outcome::Exited(4));
}

fn a_first_run_of_another_user_may_open_stderr(directory: &Path) {
    let text = "#!/bin/sh\necho failed >/dev/stderr && echo again >>/dev/stderr && exit 5\n";
    assert_eq!(run(directory, text, None, None), Outcome::Exited(5));
}

fn a_hung_script_of_another_user_dies(directory: &Path) {
    let text = "#!/bin/sh\nsleep 600 &\nwait\n";
    assert_eq!(run(directory, text, None, Some(Signal::Term)), Outcome::Killed(15));
}

/// Runs `text` as a script of the user `daemon`, optionally sends it a signal, and returns its outcome.
fn run(directory: &Path, text: &str, group: Option<&str>, signal: Option<Signal>) -> Outcome {
    let path = directory.join("check.sh");
    fs::write(&path, text).expect("a script");
    fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).expect("a mode");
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
