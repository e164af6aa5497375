//! Runs vrrpd and keepalived in a network namespace with the interfaces that the test configurations use, and
//! with those files in a private `/etc/keepalived`.

use std::path::{Path, PathBuf};
use std::process::Command;

use vrrpd::config::{Level, Request, read};
use vrrpd_test_support::command::run;
use vrrpd_test_support::keepalived::{self, Release};
use vrrpd_test_support::{namespace, sandbox};

use super::corpus;

/// The `--config-id` of vrrpd and keepalived, which `@ID` lines in a configuration are matched against.
pub(crate) const ID: &str = "node1";
/// The mount point of the private tmpfs that holds the corpus.
pub(crate) const DIRECTORY: &str = "/etc/keepalived";
/// The interfaces that the test configurations name, as veth pairs with an address on each end.
const VETH_PAIRS: &[[(&str, &str); 2]] = &[
    [("eth0", "192.0.2.1/24"), ("eth1", "192.0.2.65/24")],
    [("eth2", "198.51.100.1/24"), ("eth3", "198.51.100.65/24")],
    [("eth0.100", "10.100.0.1/24"), ("eth0.200", "10.200.0.1/24")],
];
/// Timeout for one configuration test.
const TIMEOUT_SECONDS: &str = "20";
/// Lowest exit status by which `timeout(1)` reports that its command did not exit normally.
const ABNORMAL_STATUS: i32 = 124;

/// The namespaces in which configurations are tested. Only the creating thread and the threads that it starts
/// are inside them.
pub(crate) struct Lab {
    pub(crate) keepalived: PathBuf,
    pub(crate) release: Release,
}

/// The result of one configuration test.
pub(crate) struct CheckResult {
    /// The exit status, or `None` after a crash or a timeout.
    pub(crate) status: Option<i32>,
    pub(crate) text: String,
}

impl Lab {
    /// Moves the calling thread into new network and mount namespaces and sets them up.
    pub(crate) fn new() -> Self {
        let keepalived = std::path::absolute(keepalived::path().unwrap()).unwrap();
        let release = Release::of(&keepalived);
        sandbox::enter();
        std::fs::create_dir_all(DIRECTORY).unwrap();
        run("mount", &["-t", "tmpfs", "tmpfs", DIRECTORY]);
        // Keep FIFOs, tracked files and pid files off the host too.
        run("mount", &["-t", "tmpfs", "tmpfs", "/run"]);
        let all = format!("{}/.", corpus::directory().display());
        run("cp", &["-r", &all, DIRECTORY]);
        std::fs::create_dir(format!("{DIRECTORY}/samples")).unwrap();
        // keepalived requires key files that only their owner can read, and git does not store that mode.
        run("chmod", &["600", &format!("{DIRECTORY}/scripts/hmac.key")]);
        enter_network();
        Self { keepalived, release }
    }

    /// Runs `keepalived -t` on a file.
    pub(crate) fn keepalived(&self, file: &Path) -> CheckResult {
        let mut command = with_timeout(&self.keepalived);
        for (option, name) in [("-p", "pid"), ("-r", "vrrp"), ("-c", "checkers"), ("-b", "bfd")] {
            command.args([option, &format!("{DIRECTORY}/{name}")]);
        }
        answer(command.arg("-t").arg("-f").arg(file))
    }

    /// Runs `vrrpd -t` on a file.
    pub(crate) fn vrrpd(&self, file: &Path) -> CheckResult {
        let mut command = with_timeout(Path::new(env!("CARGO_BIN_EXE_vrrpd")));
        let mut answer = answer(command.args(["-t", "--message-format", "json", "-f"]).arg(file));
        // `vrrpd -t` also fails for an unsupported feature or a missing namespace, which `keepalived -t`
        // accepts. Use the keepalived-compatible status in those cases.
        let refuses =
            |text: &str| ["\"not-supported-yet\"", "cannot be entered"].iter().any(|why| text.contains(why));
        if answer.status == Some(5) && refuses(&answer.text) {
            let request = Request {
                file,
                config_id: ID,
                has_explicit_id: true,
                strict_includes: false,
                level: Level::Host,
                vrrp_only: false,
                namespace: None,
            };
            answer.status = Some(read(&request).keepalived_status().into());
        }
        answer
    }
}

/// Moves the calling thread into a new network namespace with the corpus's interfaces.
pub(crate) fn enter_network() {
    namespace::enter_new_network();
    run("ip", &["link", "set", "lo", "up"]);
    let mut number = 0;
    for [(one, one_address), (other, other_address)] in VETH_PAIRS {
        run("ip", &["link", "add", one, "type", "veth", "peer", "name", other]);
        for (name, address) in [(one, one_address), (other, other_address)] {
            // With a fixed MAC address, the link-local address is the same in every namespace.
            number += 1;
            run("ip", &["link", "set", name, "address", &format!("02:00:00:00:00:{number:02x}"), "up"]);
            run("ip", &["address", "add", address, "dev", name]);
        }
    }
}

fn with_timeout(program: &Path) -> Command {
    let mut command = Command::new("timeout");
    command.args(["-s", "KILL", TIMEOUT_SECONDS]).arg(program).args(["-i", ID]);
    command.env("DIFFERENTIAL_VRID", "51").current_dir(DIRECTORY);
    command
}

fn answer(command: &mut Command) -> CheckResult {
    let output = command.output().unwrap();
    let status = output.status.code().filter(|status| *status < ABNORMAL_STATUS);
    CheckResult { status, text: String::from_utf8_lossy(&output.stderr).into_owned() }
}
