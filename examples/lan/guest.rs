//! Runs an example in a guest with one emulated processor whose clock counts its instructions, one nanosecond each: other
//! work on this machine changes no figure, and only the ratios mean something.

use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use super::{contest, say};

/// The first word of an example that measures there.
pub(crate) const INSIDE: &str = "in-the-guest";
/// What a line for the user begins with on the console of the guest.
const ROW: &str = "measured: ok: ";
/// Nobody waits while it sleeps.
const CLOCK: &str = "-smp 1 -icount shift=0,sleep=off -rtc clock=vm";

/// Runs this program there, with both daemons and these words behind [`INSIDE`], and shows what it says by [`row`].
///
/// # Errors
/// Something is missing, or not all could be measured in time.
pub(crate) fn run(words: &str, limit: Duration) -> io::Result<()> {
    let keepalived = contest::keepalived()?;
    let vrrpd = std::env::var_os("VRRPD").map(PathBuf::from);
    if let Some(missing) = vrrpd.as_ref().filter(|vrrpd| !vrrpd.is_file()) {
        return Err(io::Error::other(format!("VRRPD names no program: {}", missing.display())));
    }
    let mut guest = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/guest/run.sh"));
    for (name, program) in [("keepalived", Some(keepalived)), ("vrrpd", vrrpd)] {
        program.into_iter().for_each(|program| with(&mut guest, name, &program));
    }
    guest.env("GUEST_WORDS", words).env("GUEST_LIMIT", limit.as_secs().to_string());
    guest.env("GUEST_OPTIONS", CLOCK);
    let output = guest.arg(std::env::current_exe()?).arg("measured.sh").output()?;
    let console = String::from_utf8_lossy(&output.stdout);
    console.lines().filter_map(|line| line.strip_prefix(ROW)).try_for_each(say)?;
    if output.status.success() {
        return Ok(());
    }
    let end = if console.contains("RC=") {
        "not all could be measured".to_owned()
    } else {
        format!("the guest did not come to its end within {} s", limit.as_secs())
    };
    Err(io::Error::other(format!("{end}\n{}{console}", String::from_utf8_lossy(&output.stderr))))
}

fn with(guest: &mut Command, name: &str, program: &Path) {
    guest.arg("--with").arg(format!("{name}={}", program.display()));
}

/// Says a line for the user, also from inside.
pub(crate) fn row(line: &str) -> io::Result<()> {
    let is_inside = std::env::args().nth(1).is_some_and(|first| first == INSIDE);
    say(&format!("{}{}", if is_inside { ROW } else { "" }, line.trim_end()))
}
