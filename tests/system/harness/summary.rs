//! Records what weakens the result of a passing test, for the summary of `tests/run.sh`.

use std::env;
use std::fs::OpenOptions;
use std::io::{self, Write as _};

use crate::harness::guest;

/// Environment variable that names the file from which `tests/run.sh` takes the lines of its summary.
const NOTES_FILE: &str = "VRRPD_TEST_NOTES";

/// Lists the current test under `heading` in the summary. Call it on the test's own thread, which has the test's name.
pub(crate) fn list_test_under(heading: &str) {
    assert!(!guest::is_inside(), "a guest cannot write to the summary; record this on the host: {heading}");
    let line = format!("{heading}\t{}\n", guest::current_test());

    match env::var_os(NOTES_FILE) {
        Some(path) => {
            let mut file = OpenOptions::new().append(true).open(path).unwrap();
            file.write_all(line.as_bytes()).unwrap();
        }
        // Unlike `eprint!`, this bypasses libtest's output capture.
        None => io::stderr().write_all(line.as_bytes()).unwrap(),
    }
}
