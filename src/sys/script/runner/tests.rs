//! Tests of track scripts with real processes.

use std::fs;
use std::num::NonZeroU32;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::sys::signal::kill;
use nix::unistd::Pid;
use tempfile::TempDir;
use tokio::time::{sleep, timeout};
use vrrpd_model::config::{Account, Command, Model};
use vrrpd_model::units::Weight;

use super::*;
use crate::script::{own_account, write_executable};

const A: ScriptId = ScriptId(1);
const B: ScriptId = ScriptId(2);
const LIMIT: Duration = Duration::from_secs(30);

/// A temporary directory with scripts, and a runner that runs them as the current user.
struct Fixture {
    directory: TempDir,
    runner: Runner,
}

impl Fixture {
    fn new() -> Self {
        Self { directory: tempfile::tempdir().unwrap(), runner: Runner::default() }
    }

    /// Whether no track script is running and every result has been reported.
    fn is_idle(&self) -> bool {
        self.runner.ready.is_empty() && self.runner.runs.is_empty()
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Writes an executable with the content `text`, and returns a track script that runs it on the test directory.
    fn script(&self, name: &str, text: &str) -> VrrpScript {
        let path = self.path(name);
        write_executable(&path, text);
        let argv = [&path, &self.directory.path().to_owned()].map(|part| part.to_str().unwrap().to_owned());
        check(Test::Run(Command { argv: argv.to_vec(), account: Some(own_account()) }))
    }

    async fn ended(&mut self) -> (ScriptId, Outcome) {
        let (id, outcome, _) = self.ended_with_output().await;
        (id, outcome)
    }

    async fn ended_with_output(&mut self) -> (ScriptId, Outcome, Option<String>) {
        loop {
            let progress = timeout(LIMIT, self.runner.next()).await.expect("a run ends in time");
            if let Progress::Ended(id, outcome, output) = progress {
                return (id, outcome, output.map(|output| output.reveal().to_owned()));
            }
        }
    }

    async fn outcome_of(&mut self, text: &str) -> Outcome {
        let script = self.script("check.sh", text);
        self.runner.run(A, &script, true);
        self.ended().await.1
    }

    /// Waits for the PID that a script writes to the file `name`.
    async fn process(&self, name: &str) -> Pid {
        let path = self.path(name);
        until(|| fs::read_to_string(&path).ok()?.trim().parse().ok().map(Pid::from_raw)).await
    }
}

fn check(test: Test) -> VrrpScript {
    VrrpScript {
        name: "chk".to_owned(),
        test,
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

/// Polls `found` until it returns a value. Panics after a timeout.
async fn until<T>(mut found: impl FnMut() -> Option<T>) -> T {
    let started = Instant::now();
    loop {
        if let Some(found) = found() {
            return found;
        }
        assert!(started.elapsed() < LIMIT, "in time");
        sleep(Duration::from_millis(2)).await;
    }
}

/// Whether the process is gone, or is a zombie that its new parent has not reaped.
fn is_gone(process: Pid) -> bool {
    let state = fs::read_to_string(format!("/proc/{process}/stat"));
    kill(process, None) == Err(Errno::ESRCH) || state.is_ok_and(|text| text.contains(") Z "))
}

#[tokio::test]
async fn exit_statuses_and_fatal_signals_are_reported() {
    let mut lab = Fixture::new();
    assert_eq!(lab.outcome_of("#!/bin/sh\nexit 0\n").await, Outcome::Exited(0));
    assert_eq!(lab.outcome_of("#!/bin/sh\nexit 3\n").await, Outcome::Exited(3));
    assert_eq!(lab.outcome_of("#!/bin/sh\nkill -9 $$\n").await, Outcome::Killed(9));
    assert!(lab.is_idle());
}

#[tokio::test]
async fn with_strict_script_exec_a_script_that_cannot_be_executed_fails() {
    let mut model = Model::default();
    model.global.strict_script_exec = true;
    let mut lab = Fixture::new();
    lab.runner.set_permissions(ScriptPermissions::of(&model));
    assert_eq!(lab.outcome_of("#!/nonexistent\n").await, Outcome::NotStarted);
    assert_eq!(lab.outcome_of("/nonexistent\n").await, Outcome::Exited(127));

    // As in keepalived, a script that validation has disabled stays without effect.
    let missing = Command { argv: vec!["/nonexistent".to_owned()], account: Some(own_account()) };
    lab.runner.run(B, &check(Test::Run(missing)), true);
    assert_eq!(lab.ended().await, (B, Outcome::Refused));
}

#[tokio::test]
async fn every_failed_run_reports_its_standard_error() {
    let mut lab = Fixture::new();
    for (text, status, want) in [
        ("echo noise; echo refused >&2; exit 7", 7, Some("refused")),
        ("echo warning >&2", 0, None),
        ("echo first >&2; yes | head -c 3000000 >&2; echo last >&2; exit 1", 1, Some("first ... last")),
        ("echo early >&2; exec 2>&-; sleep 0.1; exit 2", 2, Some("early")),
    ] {
        let script = lab.script("check.sh", &format!("#!/bin/sh\n{text}\n"));
        lab.runner.run(A, &script, false);
        assert_eq!(
            lab.ended_with_output().await,
            (A, Outcome::Exited(status), want.map(str::to_owned)),
            "{text}"
        );
    }
}

/// A check often restarts the service that it tests. That service must be able to log for as long as it runs, whether the
/// worker exits after the check or during it.
#[test]
fn a_background_process_can_write_after_the_worker_has_exited() {
    for is_still_running in [false, true] {
        let runtime = || tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let mut lab = Fixture::new();
        let gate = lab.path("gate");
        nix::unistd::mkfifo(&gate, nix::sys::stat::Mode::S_IRWXU).unwrap();
        let service = "(read x <$1/gate; head -c 3000000 /dev/zero >&2; echo $? >$1/status) &";
        let end = if is_still_running { "wait" } else { "exit 0" };
        let script = lab.script("check.sh", &format!("#!/bin/sh\n{service}\necho $! >$1/child\n{end}\n"));
        runtime().block_on(async {
            lab.runner.run(A, &script, true);
            let pipe = fs::read_link(format!("/proc/{}/fd/2", lab.process("child").await)).unwrap();
            let has_pipe = |process: fs::DirEntry| {
                let end = process.path().join("fd/2");
                fs::read_link(&end).is_ok_and(|to| to == pipe)
                    && fs::symlink_metadata(&end).is_ok_and(|link| link.permissions().readonly())
            };
            until(|| fs::read_dir("/proc").unwrap().flatten().any(has_pipe).then_some(())).await;
        });
        runtime().block_on(async {
            open_gate(&gate).await;
            let read_status = || fs::read_to_string(lab.path("status")).ok().filter(|text| !text.is_empty());
            assert_eq!(until(read_status).await, "0\n");
        });
    }
}

#[tokio::test]
async fn a_text_without_an_interpreter_runs_in_a_shell() {
    assert_eq!(Fixture::new().outcome_of("exit 4\n").await, Outcome::Exited(4));
}

#[tokio::test]
async fn start_failure_is_reported() {
    let mut lab = Fixture::new();
    assert_eq!(lab.outcome_of("#!/nonexistent/interpreter\n").await, Outcome::Refused);
    // A missing program is detected before any attempt to start it.
    let argv = vec!["/nonexistent".to_owned()];
    lab.runner.run(A, &check(Test::Run(Command { argv, account: None })), true);
    assert_eq!(lab.ended().await, (A, Outcome::Refused));
    assert!(lab.is_idle());
}

#[tokio::test]
async fn a_script_that_prints_endlessly_is_killed_like_any_other() {
    let mut lab = Fixture::new();
    let script = lab.script("yes.sh", "#!/bin/sh\necho $$ >$1/self\nexec yes\n");
    lab.runner.run(A, &script, true);
    lab.process("self").await;
    lab.runner.kill(A, Signal::Term);
    assert_eq!(lab.ended().await, (A, Outcome::Killed(15)));
}

#[tokio::test]
async fn a_hung_script_dies_with_its_children() {
    let mut lab = Fixture::new();
    let script = lab.script(
        "hang.sh",
        "#!/bin/sh\nsh -c 'trap \"\" TERM; echo $$ >$0/child; while :; do sleep 60; done' $1 &\nwait\n",
    );
    lab.runner.run(A, &script, true);
    let child = lab.process("child").await;
    assert!(!is_gone(child));
    lab.runner.kill(A, Signal::Term);
    assert_eq!(lab.ended().await, (A, Outcome::Killed(15)));
    // The child ignores SIGTERM: the rest of the group is killed when the leader is gone.
    until(|| is_gone(child).then_some(())).await;
}

#[tokio::test]
async fn a_script_that_ignores_the_first_signal_falls_to_the_second() {
    let mut lab = Fixture::new();
    let script = lab.script(
        "stubborn.sh",
        "#!/bin/sh\ntrap '' TERM\nsleep 600 & echo $! >$1/child\nwhile :; do sleep 600; done\n",
    );
    lab.runner.run(A, &script, true);
    let child = lab.process("child").await;
    lab.runner.kill(A, Signal::Term);
    lab.runner.kill(A, Signal::Kill);
    assert_eq!(lab.ended().await, (A, Outcome::Killed(9)));
    until(|| is_gone(child).then_some(())).await;
}

#[tokio::test]
async fn background_process_survives_and_does_not_delay_the_result() {
    let mut lab = Fixture::new();
    let text = "#!/bin/sh\nsleep 600 &\necho $! >$1/child\nexit 0\n";
    assert_eq!(lab.outcome_of(text).await, Outcome::Exited(0));
    let child = lab.process("child").await;
    assert!(!is_gone(child));
    lab.runner.kill(A, Signal::Kill);
    assert!(!is_gone(child), "the run is over, so nothing is signalled");
    kill(child, Number::SIGKILL).unwrap();
}

#[tokio::test]
async fn a_second_run_waits_for_its_turn_and_other_checks_do_not() {
    let mut lab = Fixture::new();
    let slow = lab.script("slow.sh", "#!/bin/sh\necho x >>$1/runs\nread x <$1/gate\n");
    let fast = lab.script("fast.sh", "#!/bin/sh\nexit 7\n");
    let gate = lab.path("gate");
    nix::unistd::mkfifo(&gate, nix::sys::stat::Mode::S_IRWXU).unwrap();
    lab.runner.run(A, &slow, true);
    lab.runner.run(A, &slow, true);
    lab.runner.run(B, &fast, true);
    assert_eq!(lab.ended().await, (B, Outcome::Exited(7)));
    open_gate(&gate).await;
    assert_eq!(lab.ended().await, (A, Outcome::Exited(0)));
    assert_eq!(fs::read_to_string(lab.path("runs")).unwrap(), "x\n", "one run");
    assert!(lab.is_idle());
}

async fn open_gate(gate: &Path) {
    let open = || OpenOptions::new().write(true).custom_flags(libc::O_NONBLOCK).open(gate).ok();
    let mut writer = until(open).await;
    io::Write::write_all(&mut writer, b"go\n").unwrap();
}

/// Checks that a test for a readable `/dev/tcp` path gives the same result as `/bin/sh`. Only bash supports these.
#[tokio::test]
async fn a_network_address_as_a_path_is_left_to_the_shell() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let path = format!("/dev/tcp/127.0.0.1/{}", listener.local_addr().unwrap().port());
    let shell = std::process::Command::new("/bin/sh").args(["-c", &format!("<{path}")]).status().unwrap();
    let mut lab = Fixture::new();
    lab.runner.run(A, &check(Test::Readable(path)), true);
    assert_eq!(lab.ended().await, (A, Outcome::Exited(shell.code().unwrap())));
}

#[test]
fn network_path_is_resolved_before_privileges_are_dropped() {
    let mut model =
        Model { scripts: vec![check(Test::Readable("/dev/tcp/192.0.2.1/80".into()))], ..Model::default() };
    assert!(
        !ScriptPermissions::of(&model).runs_unchecked_as_root(),
        "there is no file that others could change"
    );
    model.global.script_user = Some(Account { user: "daemon".to_owned(), group: None });
    for (path, executes) in [("/dev/tcp/192.0.2.1/80", true), ("/dev/udp/192.0.2.1/53", true), ("/a", false)]
    {
        model.scripts = vec![check(Test::Readable(path.to_owned()))];
        let cleared = ScriptPermissions::of(&model);
        assert_eq!(
            [cleared.has_vrrp_scripts(), cleared.has_vrrp_scripts_of_others()],
            [executes; 2],
            "{path}"
        );
    }
}

#[tokio::test]
async fn a_path_is_readable_when_it_opens() {
    let mut lab = Fixture::new();
    let (file, fifo) = (lab.path("file"), lab.path("fifo"));
    fs::write(&file, "").unwrap();
    nix::unistd::mkfifo(&fifo, nix::sys::stat::Mode::S_IRWXU).unwrap();
    for (path, want) in [(file, 0), (fifo, 0), (lab.path("missing"), 1)] {
        lab.runner.run(A, &check(Test::Readable(path.to_str().unwrap().to_owned())), true);
        assert_eq!(lab.ended().await, (A, Outcome::Exited(want)), "{}", path.display());
    }
}
