//! Runs a test under user-mode Linux, whose kernel has IPVS even if the host's does not.

use std::env;

/// Environment variable that is set inside the guest.
const IN_GUEST: &str = "VRRPD_TEST_IN_GUEST";

pub(crate) fn is_inside() -> bool {
    env::var_os(IN_GUEST).is_some()
}

/// Runs the one test that matches `filter` in a guest, with vrrpd as the peer. `variables` have the form `NAME=VALUE`.
pub(crate) fn run_test(filter: &str, variables: &[String]) {
    let mut guest = vrrpd_test_support::guest::uml();
    guest.args(["env", &format!("{IN_GUEST}=1"), "PEER=vrrpd"]).args(variables);
    let output = guest.arg(env::current_exe().unwrap()).arg(filter).output().unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(output.status.success() && text.contains(" 1 passed"), "{text}");
}
