//! The checker process's handle to the thread that runs the probes.

use std::os::fd::OwnedFd;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::{io, thread};

use tokio::sync::watch;
use tracing::error;
use vrrpd_model::units::Instant;
use vrrpd_proto::health::Problem;
use vrrpd_sys::checker::{TlsFileRequests, TlsFileSource};

use super::publisher::Publisher;
use super::runner::{Plan, Runner};
use super::runs::Runs;
use crate::daemon::ipc::channel::Sender;
use crate::daemon::ipc::checker::FromChecker;
use crate::daemon::ipc::probes::ProbeList;
use crate::daemon::ipc::vrrp::WorkerConfig;
use crate::daemon::process::context::Context;
use crate::daemon::process::tls_reader::ca_files;
use crate::daemon::process::{heartbeat, signals};
use crate::daemon::workers::checker::client::{ClientFailures, ProcessSettings};

/// The probe thread, which is started for the first check and runs until the process exits.
pub(crate) struct Prober {
    /// The socket to the VRRP process, until the thread takes it.
    socket: Option<OwnedFd>,
    plan: watch::Sender<Plan>,
    tls_files: TlsFileSource,
    client_failures: ClientFailures,
    /// When the thread must next wake up, in nanoseconds. A time in the past means that it hangs.
    wakes_at: Arc<AtomicU64>,
}

impl Prober {
    pub(crate) fn new(socket: OwnedFd) -> Self {
        let wakes_at = Arc::new(AtomicU64::new(Instant::MAX.as_nanos()));
        Self {
            socket: Some(socket),
            plan: watch::Sender::default(),
            tls_files: TlsFileSource::default(),
            client_failures: ClientFailures::of_probes(),
            wakes_at,
        }
    }

    /// Reads the `ca_file` of each probe in `list`, for a process that is about to drop its privileges.
    /// Later reads go to the returned queue.
    pub(crate) fn preload_ca_files(&mut self, list: &ProbeList) -> TlsFileRequests {
        let (source, requests) = TlsFileSource::delegated();
        self.tls_files = source.preloading(ca_files(list.probes()));
        requests
    }

    /// Runs the probes that read replies in a check client from now on, with the process settings of `config`.
    pub(crate) fn use_client(&mut self, config: &WorkerConfig) {
        self.plan.send_modify(|plan| plan.client = Some(ProcessSettings::of(config)));
    }

    /// Returns the health problem of a check client that keeps failing.
    pub(crate) fn problem(&self, now: Instant) -> Option<Problem> {
        self.client_failures.problem(now)
    }

    /// Replaces the probes to run, and confirms that to the supervisor.
    pub(crate) fn configure(
        &mut self,
        list: ProbeList,
        supervisor: &mut Sender<FromChecker>,
    ) -> io::Result<()> {
        let has_probes = !list.is_empty();
        if let Some(socket) = self.socket.take_if(|_| has_probes) {
            self.spawn(socket).context("start the thread for probes")?;
        }
        self.plan.send_modify(|plan| plan.list = list);
        if has_probes {
            supervisor.report(&FromChecker::Probing);
        }
        Ok(())
    }

    fn spawn(&self, socket: OwnedFd) -> io::Result<()> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let runner = {
            let _runtime = runtime.enter();
            let runs = Runs::new(self.tls_files.clone(), self.client_failures.clone());
            Runner::new(runs, Publisher::new(socket)?, self.wakes_at.clone())?
        };
        let plan = self.plan.subscribe();
        // After an error the heartbeat stands still, so the supervisor replaces the process.
        let run = move || {
            if let Err(error) = runtime.block_on(runner.run(plan)) {
                error!("cannot run probes any more: {error}");
            }
        };
        signals::with_all_blocked(|| thread::Builder::new().spawn(run)).map(drop)
    }

    /// Returns the heartbeat of the process at `now`, which stands still if the probe thread hangs.
    ///
    /// With probes, the supervisor's timeout counts from when the next heartbeat is due. A hang then always lasts that
    /// timeout, and its effect on a check does not depend on how old the last heartbeat happened to be.
    pub(crate) fn heartbeat(&self, now: Instant) -> Instant {
        if self.plan.borrow().list.is_empty() {
            return now;
        }
        now.min(Instant::from_nanos(self.wakes_at.load(Ordering::Relaxed))) + heartbeat::INTERVAL
    }
}
