//! Drops the capabilities that the VRRP process does not need for its configuration.
//!
//! Scripts that run as root regain all capabilities on `execve`, as they have them under keepalived.

use std::io;

use caps::{CapSet, CapsHashSet};
use nix::sys::prctl::get_no_new_privs;
use tracing::debug;

use crate::daemon::ipc::vrrp::WorkerConfig;

/// Drops all capabilities that `config` does not need. Must run before any thread starts, because
/// capabilities are per thread.
pub(crate) fn drop_unneeded<S>(config: &WorkerConfig<S>) {
    let runs_anything =
        config.permissions.run_anything() || !config.model.without_servers().takeovers.is_empty();
    if runs_anything && get_no_new_privs().unwrap_or(true) {
        // With `no_new_privs`, scripts could not regain the dropped capabilities.
        return;
    }
    if let Err(error) = keep(&config.capabilities()) {
        debug!("cannot drop capabilities: {error}");
    }
}

fn keep(needed: &CapsHashSet) -> io::Result<()> {
    let have = caps::read(None, CapSet::Permitted).map_err(io::Error::other)?;
    let kept = have.intersection(needed).copied().collect();
    for set in [CapSet::Effective, CapSet::Permitted] {
        caps::set(None, set, &kept).map_err(io::Error::other)?;
    }
    Ok(())
}
