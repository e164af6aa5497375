//! A checker process that only runs probes. It is unprivileged, so the supervisor replaces it when a reload needs IPVS.

use std::io;

use vrrpd_sys::checker::TlsFileRequests;
use vrrpd_sys::kernel::{self, DeadlineTimer};
use vrrpd_sys::process_settings;
use vrrpd_sys::seccomp::Profile;

use super::prober::Prober;
use crate::daemon::ipc::channel::{Receiver, Sender};
use crate::daemon::ipc::checker::{FromChecker, ProbeSetup, ToChecker};
use crate::daemon::ipc::state_file::StateWriter;
use crate::daemon::process::context::Context;
use crate::daemon::process::heartbeat;
use crate::daemon::process::signals::{Signalled, Signals};

/// Applies the scheduling settings, then drops root. Must run before any thread starts.
pub(super) fn confine(setup: &ProbeSetup) -> io::Result<()> {
    process_settings::apply_scheduling("checker", &setup.scheduling);
    setup.confinement.apply(&setup.privileges.capabilities(), Profile::Probes)
}

/// Answers the supervisor until the process must exit.
pub(super) async fn run(
    prober: &mut Prober,
    mut tls_requests: TlsFileRequests,
    receiver: &mut Receiver<ToChecker>,
    sender: &mut Sender<FromChecker>,
    heartbeat_file: &StateWriter,
) -> io::Result<()> {
    let mut signals = Signals::new().context("receive signals")?;
    let mut timer = DeadlineTimer::new().context("create a timer")?;
    loop {
        let now = kernel::now();
        heartbeat_file.heartbeat(prober.heartbeat(now));
        timer.set(Some(now + heartbeat::INTERVAL)).context("set the timer")?;
        let message = tokio::select! {
            biased;
            message = receiver.next() => message.context("receive a message from the supervisor")?,
            signal = signals.next() => match signal {
                Signalled::Terminate | Signalled::Interrupt => None,
                Signalled::Hangup | Signalled::Dump(_) => continue,
            },
            paths = tls_requests.next() => {
                sender.report(&FromChecker::ReadTlsFiles(paths));
                continue;
            }
            // If the supervisor has exited, the receiver reports that.
            _ = sender.flush(), if sender.is_waiting() => continue,
            result = timer.expired() => {
                result.context("wait for the timer")?;
                continue;
            }
        };
        match message {
            Some(ToChecker::SetProbes(list)) => prober.configure(list, sender)?,
            Some(ToChecker::TlsFiles(paths, files)) => tls_requests.respond(&paths, &files),
            Some(ToChecker::QueryProblems(first)) => {
                sender.report(&FromChecker::Problems { first, problems: Vec::new(), next: None });
            }
            None | Some(ToChecker::Stop | ToChecker::Leave | ToChecker::RemoveAll) => return Ok(()),
            // The other messages concern virtual servers.
            Some(_) => {}
        }
    }
}
