//! Tests of `MISC_CHECK` with real processes.

use std::fs;
use std::path::{Path, PathBuf};

use tempfile::TempDir;
use vrrpd_model::config::{Model, TlsClient};
use vrrpd_proto::balancer::{ProbeKind, ServerProbe};

use super::*;
use crate::checker::ProbeContext;
use crate::checker::run_probe;
use crate::checker::test_support::{LONG, PASSED, SHORT, target};
use crate::script::{own_account, write_executable};

/// Writes a script, and returns a command that passes it `directory` as its argument.
fn program(directory: &Path, text: &str) -> Command {
    let path = directory.join("check.sh");
    write_executable(&path, text);
    let argv = [&path, &directory.to_owned()].map(|path: &PathBuf| path.to_str().unwrap().to_owned());
    Command { argv: argv.to_vec(), account: Some(own_account()) }
}

fn failed(end: ScriptEnd) -> Outcome {
    Outcome::Failed(end.into())
}

async fn run(command: Command, timeout: Duration, dynamic: bool) -> Outcome {
    let kind = ProbeKind::Misc { command: Box::new(command), timeout, dynamic };
    let probe = ServerProbe { target: target("127.0.0.1:0".parse().unwrap()), kind };
    run_probe(&probe, &ProbeContext::new(ScriptPermissions::default(), TlsClient::default())).await
}

#[tokio::test]
async fn the_exit_status_is_the_verdict_or_the_weight() {
    let directory = TempDir::new().unwrap();
    let weight = |weight| Outcome::Passed { weight: Some(weight) };
    let with_output =
        CheckFailure::Script { end: ScriptEnd::Exited(3), output: Some(Secret::new("no route")) };
    assert_eq!(with_output.reason().reveal(), "exited with status 3: no route");
    let cases = [
        ("exit 0", PASSED, PASSED),
        ("exit 1", failed(ScriptEnd::Exited(1)), failed(ScriptEnd::Exited(1))),
        ("exit 2", failed(ScriptEnd::Exited(2)), weight(0)),
        ("echo no route >&2; exit 3", Outcome::Failed(with_output), weight(1)),
        ("exit 255", failed(ScriptEnd::Exited(255)), weight(253)),
        ("kill -9 $$", failed(ScriptEnd::Killed(9)), failed(ScriptEnd::Killed(9))),
    ];
    for (text, plain, dynamic) in cases {
        let command = program(directory.path(), &format!("#!/bin/sh\n{text}\n"));
        assert_eq!(run(command.clone(), LONG, false).await, plain, "{text}");
        assert_eq!(run(command, LONG, true).await, dynamic, "{text}, dynamic");
    }
}

#[tokio::test]
async fn a_missing_command_is_reported_for_a_script_without_a_header() {
    let directory = TempDir::new().unwrap();
    let command = program(directory.path(), "/nonexistent\n");
    assert_eq!(run(command, LONG, false).await, Outcome::CommandNotFound);
}

#[tokio::test]
async fn with_strict_script_exec_a_script_that_cannot_be_executed_fails() {
    let mut model = Model::default();
    model.global.strict_script_exec = true;
    let programs = Programs::new(ScriptPermissions::of(&model));

    let directory = TempDir::new().unwrap();
    for text in ["#!/nonexistent\n", "/nonexistent\n"] {
        let outcome = check(&program(directory.path(), text), LONG, true, &programs).await.unwrap();
        assert!(matches!(outcome, Outcome::Failed(_)), "{text}: {outcome:?}");
    }
}

#[tokio::test]
async fn script_is_terminated_on_timeout() {
    let directory = TempDir::new().unwrap();
    let command = program(directory.path(), "#!/bin/sh\nexec sleep 600\n");
    assert_eq!(run(command, SHORT, false).await, failed(ScriptEnd::TimedOut(SHORT)));
}

#[tokio::test]
async fn script_that_cannot_run_has_an_unknown_result() {
    let command = Command { argv: vec!["/nonexistent".to_owned()], account: Some(own_account()) };
    let unknown = Outcome::Unknown("/nonexistent does not exist".to_owned());
    assert_eq!(run(command, LONG, false).await, unknown);
}

/// Checks that cancelling a `MISC_CHECK` kills its script. The test detects the exit through a FIFO that the script
/// holds open.
#[tokio::test]
async fn script_of_a_dropped_probe_is_killed() {
    let directory = TempDir::new().unwrap();
    let fifo = directory.path().join("fifo");
    nix::unistd::mkfifo(&fifo, nix::sys::stat::Mode::S_IRWXU).unwrap();
    let command = program(
        directory.path(),
        "#!/bin/sh\ntrap '' TERM\nexec >$1/fifo\necho here\nsleep 600\nsleep 600\n",
    );
    let task = tokio::spawn(run(command, LONG, false));
    let first_line = blocking::spawn_or_run(move || {
        let mut fifo = std::io::BufReader::new(fs::File::open(fifo).unwrap());
        let mut line = String::new();
        std::io::BufRead::read_line(&mut fifo, &mut line).unwrap();
        (line, fifo)
    });
    let (line, mut fifo) = first_line.await;
    assert_eq!(line, "here\n");
    task.abort();
    let rest =
        blocking::spawn_or_run(move || std::io::Read::read_to_end(&mut fifo, &mut Vec::new()).unwrap());
    assert_eq!(tokio::time::timeout(LONG, rest).await.expect("it ends"), 0);
}
