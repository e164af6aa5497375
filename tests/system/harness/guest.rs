//! Runs the current test again in a guest, whose kernel has IPVS and VRF even if the host's does not.

use std::path::Path;
use std::process::Command;
use std::{env, thread};

use vrrpd_test_support::guest::{self, Machine};
use vrrpd_test_support::sandbox;

/// Environment variable that is set inside the guest.
const IN_GUEST: &str = "VRRPD_TEST_IN_GUEST";
/// The environment variables that a guest inherits.
const INHERITED: [&str; 4] = ["CARGO_TARGET_DIR", "KEEPALIVED", "PEER", "SEEDS"];

pub(crate) fn is_inside() -> bool {
    env::var_os(IN_GUEST).is_some()
}

/// Calls `test` under user-mode Linux. On the host, this boots a guest that runs the current test again.
pub(crate) fn in_uml(test: impl FnOnce()) {
    if is_inside() { test() } else { rerun_in_uml() }
}

/// Runs the current test under user-mode Linux, where [`is_inside`] is true.
pub(crate) fn rerun_in_uml() {
    rerun(guest::uml());
}

/// Calls `test` on the kernel of a Debian suite. On the host, this boots a guest that runs the current test again.
pub(crate) fn on_kernel(suite: &str, test: impl FnOnce()) {
    if is_inside() { test() } else { rerun(guest::on_kernel(suite)) }
}

/// Like [`on_kernel`], in a guest that has these QEMU `devices`, which are separated by spaces.
pub(crate) fn on_kernel_with_devices(suite: &str, devices: &str, test: impl FnOnce()) {
    if is_inside() {
        return test();
    }
    let mut command = guest::on_kernel(suite);
    command.env("GUEST_DEVICES", devices);
    rerun(command);
}

/// Runs the current test in the guest that `command` boots.
fn rerun(mut command: Command) {
    command.args(["env", &format!("{IN_GUEST}=1")]);
    command.args(INHERITED.iter().filter_map(|name| Some(format!("{name}={}", env::var(name).ok()?))));
    let text = run(command.arg(env::current_exe().unwrap()).args(["--exact", &current_test()]));
    assert!(text.contains(" 1 passed"), "{text}");
}

/// Runs `scenario` in a guest, where its function `run_test` runs the current test. `variables` are shell
/// assignments for that test.
pub(crate) fn rerun_in_scenario(
    machine: Machine,
    scenario: &str,
    programs: &[(&str, &Path)],
    variables: &str,
) {
    let test = format!("{IN_GUEST}=1 {variables} daemon --nocapture --exact {}", current_test());
    let text = run(guest::scenario(machine, scenario, programs).env("GUEST_WORDS", test));
    assert!(text.contains(" 1 passed"), "{text}");
}

/// Runs a command that boots a guest, and returns its output. Panics if it fails.
pub(crate) fn run(command: &mut Command) -> String {
    // A guest has the user database of its host.
    sandbox::enter();
    let output = command.output().unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(output.status.success(), "{text}");
    text
}

/// Returns the name of the test. Call it on the test's own thread.
pub(super) fn current_test() -> String {
    thread::current().name().expect("the thread of a test has its name").to_owned()
}
