//! Records how far one probe has got, which its result alone does not show.

use std::net::SocketAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};

use vrrpd_proto::balancer::Target;
use vrrpd_proto::track::{Flow, FlowProtocol, ProbePath};

use crate::checker::socket::peer;

/// The trace of the latest run of one probe. It outlasts the attempts that a timeout cancels.
#[derive(Debug, Default)]
pub(super) struct Trace(Mutex<Steps>);

#[derive(Debug, Default)]
struct Steps {
    flows: Vec<Flow>,
    is_connected: bool,
}

impl Trace {
    pub(super) fn clear(&self) {
        *self.steps() = Steps::default();
    }

    /// Records that packets are sent from `source` to `target`.
    pub(super) fn record_flow(&self, protocol: FlowProtocol, source: Option<SocketAddr>, target: &Target) {
        if let Some(source) = source {
            let mut steps = self.steps();
            steps.flows.push(Flow { protocol, source, destination: peer(target) });
            // A redirect needs another connection.
            steps.is_connected = false;
        }
    }

    /// Records that the server has accepted the TCP connection.
    pub(super) fn record_connection(&self) {
        self.steps().is_connected = true;
    }

    pub(super) fn flows(&self) -> Vec<Flow> {
        self.steps().flows.clone()
    }

    /// Returns the addresses of the last TCP connection or UDP datagram.
    pub(super) fn last_path(&self) -> Option<ProbePath> {
        let flow = *self.steps().flows.last().filter(|flow| flow.protocol != FlowProtocol::Echo)?;
        // Without the IPv6 scope, which is valid only on this host.
        let destination = SocketAddr::new(flow.destination.ip(), flow.destination.port());
        Some(ProbePath { source: flow.source.ip(), destination })
    }

    pub(super) fn is_connected(&self) -> bool {
        self.steps().is_connected
    }

    fn steps(&self) -> MutexGuard<'_, Steps> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
