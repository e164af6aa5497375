//! Drops the capabilities that the VRRP process does not need for its configuration.
//!
//! Scripts that run as root regain all capabilities on `execve`, as they have them under keepalived.

use std::io;

use caps::{CapSet, Capability, CapsHashSet};
use nix::sys::prctl::get_no_new_privs;
use tracing::debug;

use crate::daemon::ipc::vrrp::WorkerConfig;

/// The capabilities that the VRRP process needs to run `config`.
pub(in crate::daemon) fn needed<S>(config: &WorkerConfig<S>) -> CapsHashSet {
    let WorkerConfig { model, permissions, fifos, .. } = config;
    let (process, dumps) = (&model.global.process, &model.global.dumps);
    let names_a_dump = [&dumps.state, &dumps.stats, &dumps.json].into_iter().any(Option::is_some);
    let calls_agents = model.takeovers.iter().any(|one| !one.above.is_empty() || !one.below.is_empty());
    let named = [
        // Addresses, routes and the firewall; adverts and ARP.
        (Capability::CAP_NET_ADMIN, true),
        (Capability::CAP_NET_RAW, true),
        // To kill scripts of other users on a timeout.
        (Capability::CAP_KILL, permissions.run_as_others() || calls_agents),
        // FIFOs, dump files and dump directories may belong to other users.
        (Capability::CAP_DAC_OVERRIDE, !fifos.is_empty() || names_a_dump),
        (Capability::CAP_DAC_READ_SEARCH, !model.track_files.is_empty()),
        // To see other users' processes when /proc is mounted with `hidepid`, and to read the environment of
        // orphaned agents.
        (Capability::CAP_SYS_PTRACE, !model.track_processes.is_empty() || calls_agents),
        // `max_auto_priority` raises the priority at run time, and `vrrp_no_swap` locks future allocations.
        (Capability::CAP_SYS_NICE, process.max_auto_priority.is_some()),
        (Capability::CAP_IPC_LOCK, process.no_swap),
    ];
    named.into_iter().filter_map(|(capability, needed)| needed.then_some(capability)).collect()
}

/// Drops all capabilities that `config` does not need. Must run before any thread starts, because
/// capabilities are per thread.
//=> drop_unneeded
pub(in crate::daemon) fn keep_needed<S>(config: &WorkerConfig<S>) {
    let runs_anything = config.permissions.run_anything() || !config.model.takeovers.is_empty();
    if runs_anything && get_no_new_privs().unwrap_or(true) {
        // With `no_new_privs`, scripts could not regain the dropped capabilities.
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
