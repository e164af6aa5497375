//! Checks that this node can reach the fence devices of its peers, so that a missing route or a wrong password is
//! found before a failover needs them. The result is only reported, and affects no decision.
//!
//! Some devices allow only one login, and some lock an account after a few failed ones. The checks are therefore rare,
//! run one at a time, and give way to any other use of a fence agent.

use std::sync::Arc;
use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::config::{FenceNode, Fences};
use vrrpd_model::units::Instant;

use super::call::{Call, CallResult};
use super::{AgentAction, FenceCommand, FenceProblem};
use crate::takeover::services::CallId;
use crate::track::Outcome;

/// Time between checks of a peer's fence device that works.
const INTERVAL: Duration = Duration::from_secs(3_600);
/// Time between checks of a peer's fence device that is reported as failing.
const FAILING_INTERVAL: Duration = Duration::from_secs(300);
/// Delay before the second check that confirms a failure. The first may have met another node's login.
const CONFIRMATION_DELAY: Duration = Duration::from_secs(10);
/// Delay of a check that could not start, or was cancelled.
const POSTPONEMENT: Duration = Duration::from_secs(5);

/// What the other fence agents of this node allow the checks of the peers' devices to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DeviceUse {
    Free,
    /// The check of this node's own device is running or due soon, so no check of a peer's device starts.
    SelfCheck,
    /// A node is being fenced, so a running check ends too.
    Fencing,
}

/// The periodic `status` checks of the other nodes' fence devices.
#[derive(Clone, Debug, Default)]
pub(super) struct PeerChecks {
    peers: Vec<Peer>,
    call: Option<Call>,
}

#[derive(Clone, Debug)]
struct Peer {
    node: Arc<FenceNode>,
    next_check_at: Instant,
    /// When the first of the current series of failed checks ended.
    failing_since: Option<Instant>,
    problem: Option<FenceProblem>,
}

impl PeerChecks {
    pub(super) fn new(settings: &Fences) -> Self {
        let mut checks = Self::default();
        checks.reconfigure(settings);
        checks
    }

    /// Applies reloaded `fence` blocks. New and changed blocks are due for a check at once.
    pub(super) fn reconfigure(&mut self, settings: &Fences) {
        let previous = std::mem::take(&mut self.peers);
        for node in settings.nodes.iter().filter(|node| node.name != settings.own) {
            let unchanged = previous.iter().find(|peer| peer.node == *node);
            self.peers.push(unchanged.cloned().unwrap_or_else(|| Peer::new(node)));
        }
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        match &self.call {
            Some(call) => Some(call.deadline()),
            None => self.peers.iter().map(|peer| peer.next_check_at).min(),
        }
    }

    /// Returns the fence agent's `status` call in progress, if any.
    pub(super) fn call(&self) -> Option<&Call> {
        self.call.as_ref()
    }

    pub(super) fn problems(&self) -> impl Iterator<Item = &FenceProblem> {
        self.peers.iter().filter_map(|peer| peer.problem.as_ref())
    }

    pub(super) fn poll(
        &mut self,
        now: Instant,
        takeover: &str,
        device_use: DeviceUse,
        next_call: &mut u32,
        out: &mut Vec<FenceCommand>,
    ) {
        if let Some(call) = self.call.take_if(|_| device_use == DeviceUse::Fencing) {
            call.kill(out);
        }
        if let Some(call) = self.call.take_if(|call| call.enforce_timeout(now, out)) {
            self.record_result(now, takeover, &call, CallResult::TimedOut);
        }

        for peer in &mut self.peers {
            if self.call.is_some() || now < peer.next_check_at {
                continue;
            }
            // A result replaces this time.
            peer.next_check_at = now + POSTPONEMENT;
            if device_use == DeviceUse::Free {
                let until = now + peer.node.timeout;
                self.call = Some(Call::begin(&peer.node, AgentAction::Status, until, next_call, out));
            }
        }
    }

    /// Handles the exit of a fence agent. Returns whether it was the one that checks a peer's fence device.
    pub(super) fn handle_exit(&mut self, now: Instant, takeover: &str, id: CallId, outcome: Outcome) -> bool {
        let Some(call) = self.call.take_if(|call| call.is(id)) else { return false };
        self.record_result(now, takeover, &call, call.result(outcome));
        true
    }

    /// Forgets a fence agent that could not be started, so that its check is repeated. Returns `false` if `id` is not
    /// the agent call in progress.
    pub(super) fn postpone(&mut self, id: CallId) -> bool {
        self.call.take_if(|call| call.is(id)).is_some()
    }

    fn record_result(&mut self, now: Instant, takeover: &str, call: &Call, result: CallResult) {
        // A reload may have changed or removed the `fence` block meanwhile.
        let Some(peer) = self.peers.iter_mut().find(|peer| peer.node == *call.node()) else { return };
        match result {
            CallResult::Succeeded | CallResult::Off => peer.record_success(now, takeover),
            CallResult::Failed => {
                peer.record_failure(now, takeover, "the fence agent failed to report its power status")
            }
            CallResult::TimedOut => {
                peer.record_failure(now, takeover, "the fence agent timed out reporting its power status")
            }
        }
    }
}

impl Peer {
    fn new(node: &Arc<FenceNode>) -> Self {
        Self { node: node.clone(), next_check_at: Instant::ZERO, failing_since: None, problem: None }
    }

    fn record_success(&mut self, now: Instant, takeover: &str) {
        self.next_check_at = now + INTERVAL;
        self.failing_since = None;
        if self.problem.take().is_some() {
            info!("({takeover}) fence {}: the fence agent works again", self.node.name);
        }
    }

    fn record_failure(&mut self, now: Instant, takeover: &str, detail: &str) {
        let Some(since) = self.failing_since else {
            self.failing_since = Some(now);
            self.next_check_at = now + CONFIRMATION_DELAY;
            return;
        };

        let name = &self.node.name;
        if self.problem.is_none() {
            warn!("({takeover}) this node may be unable to fence {name}: {detail}");
        }
        self.problem = Some(FenceProblem { since, node: name.clone(), detail: detail.to_owned() });
        self.next_check_at = now + FAILING_INTERVAL;
    }
}
