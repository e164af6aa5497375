//! Loads the `ip_vs` kernel module.

use std::process::{Command, Stdio};

/// The path of `modprobe` on all distributions, and the kernel's own default.
const MODPROBE: &str = "/sbin/modprobe";
const MODULE: &str = "ip_vs";

/// Loads it and waits until that is done.
///
/// # Errors
/// Why it cannot be loaded, in words.
pub(super) fn load() -> Result<(), String> {
    let run = Command::new(MODPROBE).arg(MODULE).stdin(Stdio::null()).output();
    let output = run.map_err(|error| format!("{MODPROBE} cannot be run: {error}"))?;
    if output.status.success() {
        return Ok(());
    }
    let said = String::from_utf8_lossy(&output.stderr);
    let why = said.lines().next().map_or_else(|| output.status.to_string(), |line| line.trim().to_owned());
    Err(format!("{MODPROBE} {MODULE}: {why}"))
}
