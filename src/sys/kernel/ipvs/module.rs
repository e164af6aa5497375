//! Loads the `ip_vs` kernel module.

use std::process::{Command, Stdio};

use super::IpvsError;

/// The path of `modprobe` on all distributions, and the kernel's own default.
const MODPROBE: &str = "/sbin/modprobe";
const MODULE: &str = "ip_vs";

/// Runs `modprobe ip_vs` and waits for it.
pub(super) fn load() -> Result<(), IpvsError> {
    let run = Command::new(MODPROBE).arg(MODULE).stdin(Stdio::null()).output();
    let output = run.map_err(|error| IpvsError::Unavailable(format!("{MODPROBE} cannot be run: {error}")))?;
    if output.status.success() {
        return Ok(());
    }
    let stderr = String::from_utf8_lossy(&output.stderr);
    let why = stderr.lines().next().map_or_else(|| output.status.to_string(), |line| line.trim().to_owned());
    Err(IpvsError::Unavailable(format!("{MODPROBE} {MODULE}: {why}")))
}
