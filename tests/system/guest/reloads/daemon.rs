//! The daemon under test, with a notify script that logs when it starts and when it finishes.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::{Child, Command};
use std::time::{Duration, Instant};

const BINARY: &str = env!("CARGO_BIN_EXE_vrrpd");
// The guest's /run is empty and private.
const CONFIG: &str = "/run/test.conf";
const LOG: &str = "/run/test.log";
const CHECKER_PID_FILE: &str = "/run/test.checkers";
const CALLS: &str = "/run/test.calls";
/// Path of the notify script, which is called as `SCRIPT up|down NAME [SECONDS]`.
pub(crate) const SCRIPT: &str = "/run/notify";
const TIMEOUT: Duration = Duration::from_secs(90);

pub(crate) struct Daemon {
    process: Child,
}

impl Daemon {
    /// Starts the daemon with an empty list of script calls.
    pub(crate) fn start(config: &str, options: &[&str]) -> Self {
        // DOWN scripts are slow, so that they would finish last if they ran next to UP scripts.
        let script = format!(
            "#!/bin/sh\necho start $1 $2 >> {CALLS}\n[ $1 = up ] || sleep 0.3\n[ -z \"$3\" ] || sleep $3\n\
             echo end $1 $2 >> {CALLS}\n"
        );
        fs::write(SCRIPT, script).unwrap();
        fs::set_permissions(SCRIPT, fs::Permissions::from_mode(0o755)).unwrap();
        fs::write(CALLS, "").unwrap();
        write_config(config);
        let log = fs::File::create(LOG).unwrap();
        let mut command = Command::new(BINARY);
        command.args(["-n", "-l", "-D", "-f", CONFIG, "-c", CHECKER_PID_FILE]).args(options);
        let daemon = Self { process: command.stdout(log.try_clone().unwrap()).stderr(log).spawn().unwrap() };
        wait_for("the start", || log_text().contains("Startup complete"));
        daemon
    }

    /// Reloads with `--force`, so that a generated configuration is applied like at a start, even if it has errors.
    pub(crate) fn reload(&self, config: &str) {
        write_config(config);
        self.command(&["reload", "--force"]);
    }

    pub(crate) fn command(&self, args: &[&str]) {
        let output = Command::new(BINARY).args(args).output().unwrap();
        assert!(output.status.success(), "{args:?} of {}: {output:?}\n{}", self.process.id(), log_text());
    }

    pub(crate) fn stop(mut self) {
        signal("TERM", &self.process.id().to_string());
        assert!(self.process.wait().unwrap().success(), "{}", log_text());
    }
}

pub(crate) fn kill_checker_process() {
    signal("KILL", fs::read_to_string(CHECKER_PID_FILE).unwrap().trim());
}

fn signal(name: &str, pid: &str) {
    assert!(Command::new("busybox").args(["kill", "-s", name, pid]).status().unwrap().success());
}

fn write_config(config: &str) {
    fs::write(CONFIG, format!("global_defs {{\nscript_user root\nenable_script_security\n}}\n{config}"))
        .unwrap();
}

pub(crate) fn log_text() -> String {
    fs::read_to_string(LOG).unwrap()
}

/// Returns one line for each start and each end of a notify script, such as `end up NAME`.
pub(crate) fn calls() -> Vec<String> {
    fs::read_to_string(CALLS).unwrap().lines().map(ToOwned::to_owned).collect()
}

/// Polls `condition`; returns whether it became true in time.
pub(crate) fn eventually(mut condition: impl FnMut() -> bool) -> bool {
    let deadline = Instant::now() + TIMEOUT;
    while !condition() {
        if Instant::now() > deadline {
            return false;
        }
        std::thread::sleep(Duration::from_millis(100));
    }
    true
}

pub(crate) fn wait_for(what: &str, condition: impl FnMut() -> bool) {
    assert!(eventually(condition), "timeout waiting for {what}: {:?}\n{}", calls(), log_text());
}
