//! Tests a configuration with vrrpd and keepalived, in a network namespace with a few interfaces.

use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use vrrpd::config::{Level, Reading, Request, read};
use vrrpd_test_support::command::run;
use vrrpd_test_support::keepalived::{self, BuildOptions, Release};
use vrrpd_test_support::{namespace, sandbox};

use super::probes::{Probe, known_differences};

/// The `--config-id` of vrrpd and keepalived, which `@ID` lines in a configuration are matched against.
const ID: &str = "node1";

/// In seconds. keepalived 2.4.3 can hang on an input that crashes 2.2.7.
const KEEPALIVED_TIMEOUT: &str = "20";
/// The exit status of `timeout` after it has sent SIGKILL.
const TIMED_OUT: i32 = 137;

/// The network namespace in which configurations are tested. It disappears when the creating thread ends.
pub(crate) struct Lab {
    keepalived: PathBuf,
    release: Release,
}

impl Lab {
    /// Moves the calling thread into a new namespace with `eth0`, `eth1` and two macvlans on `eth0`.
    pub(crate) fn new() -> Self {
        let keepalived = keepalived::path().unwrap();
        let release = Release::of(&keepalived);
        sandbox::enter();
        namespace::enter_new_network();
        run("ip", &["link", "add", "eth0", "type", "veth", "peer", "name", "eth1"]);
        for (name, mode) in [("mv0", "private"), ("mvb0", "bridge")] {
            run("ip", &["link", "add", name, "link", "eth0", "type", "macvlan", "mode", mode]);
        }
        run("ip", &["link", "set", "eth0", "up"]);
        run("ip", &["link", "set", "eth1", "up"]);
        Self { keepalived, release }
    }

    pub(crate) fn build_options(&self) -> BuildOptions {
        BuildOptions::of(&self.keepalived)
    }

    /// Returns whether vrrpd and keepalived have the expected results for the test configuration `name`.
    ///
    /// The results must be equal, unless they differ on purpose or are a known difference of keepalived
    /// 2.2.7.
    pub(crate) fn expects(&self, name: &str, theirs: i32, equal: bool, on_purpose: bool) -> bool {
        let usual = equal != on_purpose;
        match known_differences::in_2_2_7(name).filter(|_| self.release == Release::Debian12) {
            Some(status) => theirs == status && !usual,
            None => usual,
        }
    }

    /// Writes the files of a test configuration to a temporary directory.
    pub(crate) fn write_files(&self, probe: &Probe) -> tempfile::TempDir {
        let directory = tempfile::tempdir().unwrap();
        for (name, text) in &probe.files {
            let path = directory.path().join(name);
            match name.strip_suffix('/') {
                Some(_) => std::fs::create_dir_all(path).unwrap(),
                None => {
                    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
                    let text = text.replace("@D@", &directory.path().display().to_string());
                    std::fs::write(&path, text).unwrap();
                    let mode = if name.ends_with(".sh") { 0o755 } else { 0o644 };
                    std::fs::set_permissions(&path, PermissionsExt::from_mode(mode)).unwrap();
                }
            }
        }
        directory
    }

    /// Returns the exit status of `keepalived -t`, or the negated number of the signal that killed it. A keepalived
    /// that hangs is killed.
    pub(crate) fn keepalived(&self, main: &Path, strict: bool) -> i32 {
        let state = tempfile::tempdir().unwrap();
        let mut command = Command::new("timeout");
        command.args(["--foreground", "--signal=KILL", KEEPALIVED_TIMEOUT]).arg(&self.keepalived);
        command.arg("-t").arg("-f").arg(main).arg("-i").arg(ID);
        for (option, file) in [("-p", "pid"), ("-r", "vrrp"), ("-c", "checkers")] {
            command.arg(option).arg(state.path().join(file));
        }
        if strict {
            command.arg("-e");
        }
        let status = command.stdout(Stdio::null()).stderr(Stdio::null()).status().unwrap();
        match status.code() {
            Some(TIMED_OUT) => -libc::SIGKILL,
            Some(code) => code,
            None => -status.signal().unwrap_or(1),
        }
    }

    /// Reads the configuration as `vrrpd -t` does.
    pub(crate) fn ours(&self, main: &Path, strict: bool) -> Reading {
        read(&Request {
            file: main,
            config_id: ID,
            has_explicit_id: true,
            strict_includes: strict,
            level: Level::Host,
            vrrp_only: false,
            namespace: None,
        })
    }
}
