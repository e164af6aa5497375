//! Differential test of health checks: vrrpd and keepalived check the same scripted real servers.
//!
//! Each test puts its cases into one configuration and runs each daemon on it under user-mode Linux, where
//! `guest.py` simulates the servers. Both daemons must reach the expected result, unless the case declares a
//! difference. A server that keepalived keeps and vrrpd removes needs an entry in `docs/reference/differences.md`.
//!
//! `KEEPALIVED` selects the keepalived binary; the default is the keepalived on `PATH`.

mod case;
mod http;
mod others;

use std::collections::HashMap;
use std::fs;

use case::{Case, Outcome};
use vrrpd_test_support::keepalived::{self, BuildOptions};

use crate::harness::summary;

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
/// Time limit for all health checks of a daemon to have a result. Only a failing test waits this long.
const TIME_LIMIT_SECONDS: &str = "120";
/// The number of the first health check test case. Each case's server listens on the port with the case's number.
const FIRST_NUMBER: u16 = 2000;

/// The start of every test configuration. Its VRRP instance stays in FAULT, so the node never holds that VIP.
const PREAMBLE: &str = "global_defs {; script_user root; enable_script_security; };\
    vrrp_instance idle {; interface inactive; virtual_router_id 1; virtual_ipaddress {; 10.0.0.2; }; };";

/// Runs the cases in vrrpd and keepalived, and panics with a list of all unexpected results.
fn compare(cases: Vec<Case>) {
    let keepalived = keepalived::path().unwrap();
    let has_regex = BuildOptions::of(&keepalived).contains("REGEX");
    if !has_regex && cases.iter().any(Case::uses_regex) {
        summary::list_test_under(
            "Ran its regex cases without keepalived, because KEEPALIVED lacks that feature",
        );
    }

    let ours: Vec<_> = cases.iter().map(|case| (case, case.expected())).collect();
    let supported = cases.iter().filter(|case| has_regex || !case.uses_regex());
    let theirs: Vec<_> = supported.filter_map(|case| Some((case, case.expected_of_keepalived()?))).collect();
    let mut errors = run(env!("CARGO_BIN_EXE_vrrpd"), &ours);
    errors.extend(run(keepalived.to_str().unwrap(), &theirs));
    let pages = ["docs/reference/differences.md", "docs/dev/differences.md"];
    let differences = pages.map(|page| fs::read_to_string(format!("{ROOT}/{page}")).unwrap()).concat();
    let undocumented =
        cases.iter().filter_map(Case::exception).filter(|title| !differences.contains(&format!("**{title}")));
    errors.extend(undocumented.map(|title| format!("{} has no entry \"{title}\"", pages[0])));
    assert!(errors.is_empty(), "\n{}", errors.join("\n"));
}

/// Runs one daemon under user-mode Linux. Returns a message for each unexpected result, with the log lines
/// about that case.
fn run(daemon: &str, cases: &[(&Case, Outcome)]) -> Vec<String> {
    // guest.py detects that checks are running by the first case, which must pass.
    let first = Case::tcp("TCP_CHECK", "", "");
    let all = [(&first, Outcome::PASS)].into_iter().chain(cases.iter().copied());
    let numbered: Vec<_> = (FIRST_NUMBER..).zip(all).collect();
    let (mut configuration, mut servers) = (PREAMBLE.to_owned(), String::new());
    for (number, (case, expected)) in &numbered {
        configuration += &case.configuration(*number);
        servers += &case.server(*number, *expected != Outcome::Undecided);
    }
    // Not TMPDIR, which the guest may mount over.
    let directory = tempfile::tempdir_in("/tmp").unwrap();
    let files = ["keepalived.conf", "servers"].map(|name| directory.path().join(name));
    fs::write(&files[0], configuration.replace(';', "\n")).unwrap();
    fs::write(&files[1], servers).unwrap();
    let mut guest = vrrpd_test_support::guest::uml();
    guest.args(["python3", &format!("{ROOT}/tests/system/guest/health_checks/guest.py"), daemon]);
    let text = crate::harness::guest::run(guest.args(&files).arg(TIME_LIMIT_SECONDS));

    let outcomes: HashMap<u16, Outcome> = text.lines().filter_map(Outcome::parse).collect();
    let unexpected = numbered.iter().filter(|(number, (_, expected))| outcomes.get(number) != Some(expected));
    let message = |(number, (case, expected)): &(u16, (&Case, Outcome))| {
        let log: Vec<_> = text.lines().filter(|line| line.contains(&format!(":{number}"))).collect();
        let found = outcomes.get(number);
        format!("{daemon}: expected {expected:?}, found {found:?}: {case}\n    {}", log.join("\n    "))
    };
    unexpected.map(message).collect()
}
