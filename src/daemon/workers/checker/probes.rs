//! The health check probes that are in progress. `TCP_CHECK`, the most common kind, runs without a task per
//! probe.

use std::collections::HashMap;
use std::future::pending;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::{AbortHandle, Id, JoinSet};
use vrrpd_model::units::Instant;
use vrrpd_proto::balancer::{CheckId, Outcome, Probe, ProbeKind};
use vrrpd_sys::checker::{self, ProbeContext, begin_connection, connection_outcome};
use vrrpd_sys::kernel::{self, Connections};

/// The result of one probe.
pub(super) type ProbeResult = (CheckId, Outcome);

/// All running probes.
pub(super) struct Probes {
    connections: Connections<Duration>,
    tasks: JoinSet<Outcome>,
    running: HashMap<CheckId, AbortHandle>,
    /// Maps each running probe task to its health check. Cancelled tasks have no entry.
    ids: HashMap<Id, CheckId>,
    /// Health check probe results that the checker's event loop has not collected yet.
    results: Vec<ProbeResult>,
}

impl Probes {
    /// Creates an empty set of running health check probes. Must be called within the tokio runtime.
    pub(super) fn new() -> io::Result<Self> {
        let (tasks, running, ids) = Default::default();
        Ok(Self { connections: Connections::new()?, tasks, running, ids, results: Vec::new() })
    }

    /// Starts a probe for check `id`.
    pub(super) fn start(&mut self, id: CheckId, probe: &Arc<Probe>, context: &ProbeContext) {
        if probe.kind == ProbeKind::Tcp {
            match begin_connection(&probe.target, context) {
                Ok(socket) => {
                    let (now, timeout) = (kernel::now(), probe.target.timeout);
                    self.connections.add(now, id.0, socket, now + timeout, timeout);
                }
                Err(outcome) => self.results.push((id, outcome)),
            }
            return;
        }
        let (probe, context) = (probe.clone(), context.clone());
        let task = self.tasks.spawn(async move { checker::run_probe(&probe, &context).await });
        self.ids.insert(task.id(), id);
        self.running.insert(id, task);
    }

    /// Cancels the running probe of health check `id`.
    pub(super) fn cancel(&mut self, id: CheckId) {
        self.connections.remove(id.0);
        if let Some(task) = self.running.remove(&id) {
            self.ids.remove(&task.id());
            task.abort();
        }
    }

    /// Aborts all probe tasks.
    pub(super) fn abort_all(&mut self) {
        self.tasks.abort_all();
    }

    /// Returns the time by which [`Self::take_results`] must be called to handle connection timeouts.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.connections.deadline()
    }

    /// Waits until a probe may have a result. Cancel-safe.
    pub(super) async fn next(&mut self) {
        if !self.results.is_empty() {
            return;
        }
        loop {
            let (task, outcome) = tokio::select! {
                // An error is ignored because it would repeat; the connection attempts still end by their
                // timeouts.
                Ok(()) = self.connections.ready() => return,
                Some(ended) = self.tasks.join_next_with_id() => match ended {
                    Ok((task, outcome)) => (task, outcome),
                    // Without a result the check would never be scheduled again.
                    Err(error) => (error.id(), Outcome::Unknown("the health check was aborted by an internal error".to_owned())),
                },
                else => return pending().await,
            };
            // Skip cancelled probes, of which there may be many.
            if let Some(id) = self.ids.remove(&task) {
                self.running.remove(&id);
                return self.results.push((id, outcome));
            }
        }
    }

    /// Takes the results of all completed probes.
    pub(super) fn take_results(&mut self) -> Vec<ProbeResult> {
        let mut results = std::mem::take(&mut self.results);
        let connected = self.connections.take_completed(kernel::now()).into_iter();
        results.extend(
            connected.map(|(id, timeout, result)| (CheckId(id), connection_outcome(timeout, result))),
        );
        results
    }
}

#[cfg(test)]
mod tests {
    use std::net::UdpSocket;

    use vrrpd_model::config::TlsClient;
    use vrrpd_proto::balancer::Target;
    use vrrpd_sys::script::ScriptPermissions;

    use super::*;

    #[tokio::test]
    async fn cancelled_probes_do_not_delay_others() {
        let server = UdpSocket::bind("127.0.0.1:0").unwrap();
        let to = server.local_addr().unwrap();
        let target = Target {
            address: to.ip(),
            port: to.port(),
            source: None,
            source_port: 0,
            interface: None,
            fwmark: 0,
            timeout: Duration::from_millis(50),
        };
        let kind = ProbeKind::Udp { payload: Vec::new(), reply: None, min_reply: 0, max_reply: 0 };
        let probe = Arc::new(Probe { target, kind });
        let context = ProbeContext::new(ScriptPermissions::default(), TlsClient::default());
        let mut probes = Probes::new().unwrap();
        for id in 0..100 {
            probes.start(CheckId(id), &probe, &context);
            probes.cancel(CheckId(id));
        }
        probes.start(CheckId(7), &probe, &context);
        probes.next().await;
        assert_eq!(probes.take_results(), [(CheckId(7), Outcome::Passed { weight: None })]);
        assert!(probes.running.is_empty() && probes.ids.is_empty());
    }
}
