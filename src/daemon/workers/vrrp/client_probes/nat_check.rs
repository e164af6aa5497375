//! Finds the runs of client probes that this host's own NAT has redirected, as the rules of kube-proxy do.
//!
//! The checker process lacks the privilege to read connection tracking. The lookups can block, so they run on another
//! thread.

use std::future::pending;
use std::io;
use std::net::IpAddr;

use tracing::debug;
use vrrpd_host::resources::blocking::{self, Task};
use vrrpd_proto::track::{ClientRun, ProbeKey};
use vrrpd_sys::kernel::conntrack::{self, Translations};

/// Limit on the runs that wait for a lookup that hangs. Further ones have no result.
const MAX_WAITING: usize = 4096;

/// A run whose flows have been looked up.
pub(in crate::daemon::workers::vrrp) struct CheckedRun {
    pub(super) key: ProbeKey,
    pub(super) run: ClientRun,
    /// A destination whose packets went elsewhere.
    pub(super) redirected: Option<IpAddr>,
}

#[derive(Default)]
pub(super) struct NatCheck {
    waiting: Vec<CheckedRun>,
    lookup: Option<Task<io::Result<Vec<CheckedRun>>>>,
}

impl NatCheck {
    pub(super) fn add(&mut self, runs: Vec<(ProbeKey, ClientRun)>) {
        if self.waiting.len() < MAX_WAITING {
            self.waiting.extend(runs.into_iter().map(|(key, run)| CheckedRun { key, run, redirected: None }));
        }
    }

    /// Waits for checked runs, which keep their order. Cancel-safe.
    pub(super) async fn next(&mut self) -> Vec<CheckedRun> {
        let result = self.look_up_waiting().await;
        result.inspect_err(|error| debug!(%error, "cannot check client probes for NAT")).unwrap_or_default()
    }

    async fn look_up_waiting(&mut self) -> io::Result<Vec<CheckedRun>> {
        if self.lookup.is_none() && !self.waiting.is_empty() {
            let runs = std::mem::take(&mut self.waiting);
            if !conntrack::is_in_use() {
                return Ok(runs);
            }
            self.lookup = Some(blocking::try_spawn(move || Ok(look_up(runs)))?);
        }
        let Some(lookup) = &mut self.lookup else { return pending().await };
        let result = lookup.await;
        self.lookup = None;
        result
    }
}

fn look_up(mut runs: Vec<CheckedRun>) -> Vec<CheckedRun> {
    // A sandbox may forbid the socket. The probes must still work there.
    let Ok(mut translations) = Translations::new() else { return runs };
    for checked in &mut runs {
        let redirected = checked.run.flows.iter().find(|flow| translations.is_redirected(flow));
        checked.redirected = redirected.map(|flow| flow.destination.ip());
    }
    runs
}
