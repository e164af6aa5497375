//! Records what weakens the result of a passing test, for the summary of `tests/run.sh`.

use std::fs::OpenOptions;
use std::io::{self, Write as _};
use std::{env, thread};

/// Environment variable that names the file from which `tests/run.sh` takes the lines of its summary.
const NOTES_FILE: &str = "VRRPD_TEST_NOTES";

/// Lists the current test under `heading` in the summary. Call it on the test's own thread, which has the test's name.
pub(crate) fn list_test_under(heading: &str) {
    let thread = thread::current();
    let test = thread.name().expect("the thread of a test has its name");
    let line = format!("{heading}\t{test}\n");

    match env::var_os(NOTES_FILE) {
        Some(path) => {
            let mut file = OpenOptions::new().append(true).open(path).unwrap();
            file.write_all(line.as_bytes()).unwrap();
        }
        // Unlike `eprint!`, this bypasses libtest's output capture.
        None => io::stderr().write_all(line.as_bytes()).unwrap(),
    }
}
