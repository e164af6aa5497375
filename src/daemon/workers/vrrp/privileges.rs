//! Which capabilities the worker keeps: those that its configuration needs, and no others.
//!
//! What it executes as root has all of them again, as with keepalived: a hook may do what it wants.

use std::io;

use caps::{CapSet, Capability, CapsHashSet};
use nix::sys::prctl::get_no_new_privs;
use tracing::debug;

use crate::daemon::ipc::vrrp::WorkerConfig;

/// What a worker needs to run this.
pub(in crate::daemon) fn needed<S>(config: &WorkerConfig<S>) -> CapsHashSet {
    let WorkerConfig { model, permissions, fifos, .. } = config;
    let (process, dumps) = (&model.global.process, &model.global.dumps);
    let names_a_dump = [&dumps.state, &dumps.stats, &dumps.json].into_iter().any(Option::is_some);
    let calls_agents = model.takeovers.iter().any(|one| !one.above.is_empty() || !one.below.is_empty());
    let named = [
        // Addresses, routes, firewall; adverts, ARP.
        (Capability::CAP_NET_ADMIN, true),
        (Capability::CAP_NET_RAW, true),
        // To end scripts that take too long.
        (Capability::CAP_KILL, permissions.run_as_others() || calls_agents),
        // FIFOs and files, and the folders of dumps, are those of other users.
        (Capability::CAP_DAC_OVERRIDE, !fifos.is_empty() || names_a_dump),
        (Capability::CAP_DAC_READ_SEARCH, !model.track_files.is_empty()),
        // What others run is hidden from us where /proc is mounted so, and whose agents they are everywhere.
        (Capability::CAP_SYS_PTRACE, !model.track_processes.is_empty() || calls_agents),
        // `max_auto_priority` raises a worker that runs, `vrrp_no_swap` locks what it will take.
        (Capability::CAP_SYS_NICE, process.max_auto_priority.is_some()),
        (Capability::CAP_IPC_LOCK, process.no_swap),
    ];
    named.into_iter().filter_map(|(capability, needed)| needed.then_some(capability)).collect()
}

/// Gives up everything that this does not need. Before the process has threads, which have capabilities of their own.
pub(in crate::daemon) fn keep_needed<S>(config: &WorkerConfig<S>) {
    let runs_anything = config.permissions.run_anything() || !config.model.takeovers.is_empty();
    if runs_anything && get_no_new_privs().unwrap_or(true) {
        // Nothing that we execute could have more than we keep.
        return;
    }
    if let Err(error) = keep(&needed(config)) {
        debug!("all privileges stay: {error}");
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
