//! Runs a benchmark in a QEMU guest with one emulated CPU whose clock advances one nanosecond per instruction.
//!
//! Other load on the host does not affect the results there, but only their ratios are meaningful.

use std::io;
use std::time::Duration;

use vrrpd_test_support::command::print_line;
use vrrpd_test_support::{guest, keepalived};

use crate::contestant::vrrpd;

/// Prefix that marks a console line of the QEMU guest as a result, which the host prints.
const ROW: &str = "measured: ok: ";
/// QEMU options that derive the guest's clock from its instruction count, and skip the time in which it is idle.
const CLOCK: &str = "-smp 1 -icount shift=0,sleep=off -rtc clock=vm";

/// Returns whether this process runs in the guest, where `tests/guest/scenarios/measured.sh` sets `IN_GUEST`.
pub(crate) fn is_inside() -> bool {
    std::env::var_os("IN_GUEST").is_some()
}

/// Runs this program with `arguments` in a guest that has both daemons, and shows the lines that it passes to [`row`].
pub(crate) fn run(arguments: &str, timeout: Duration) -> io::Result<()> {
    let mut command = guest::scenario(
        guest::Machine::Qemu,
        "measured.sh",
        &[("keepalived", &keepalived::path()?), ("vrrpd", &vrrpd()?)],
    );
    command.env("GUEST_WORDS", arguments).env("GUEST_LIMIT", timeout.as_secs().to_string());
    let output = command.env("GUEST_OPTIONS", CLOCK).output()?;
    let console = String::from_utf8_lossy(&output.stdout);
    console.lines().filter_map(|line| line.strip_prefix(ROW)).try_for_each(print_line)?;
    if output.status.success() {
        return Ok(());
    }
    let reason = if console.contains("RC=") {
        "some measurements failed".to_owned()
    } else {
        format!("the guest did not finish within {} s", timeout.as_secs())
    };
    Err(io::Error::other(format!("{reason}\n{}{console}", String::from_utf8_lossy(&output.stderr))))
}

/// Prints a line of results, on the host or in the guest.
pub(crate) fn row(line: &str) -> io::Result<()> {
    print_line(&format!("{}{}", if is_inside() { ROW } else { "" }, line.trim_end()))
}
