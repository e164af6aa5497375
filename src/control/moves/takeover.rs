//! Collects the other nodes' reports on a command that the VRRP process has ended.

use std::time::Duration;

use vrrpd_model::units::Instant;
use vrrpd_proto::engine::OperatorReply;

use super::outcome::{Conclusion, enters_maintenance, is_master_again, named_peers, switched_over};
use crate::nodes::{PeerNames, Progress, SwitchoverAnswer, SwitchoverQuery};

/// Limit on the wait for any node's takeover, which may wait indefinitely for a lease or for fencing.
pub(super) const TAKEOVER_TIMEOUT: Duration = Duration::from_secs(300);
/// How long a takeover may be incomplete while no node is working on it. Reports lag behind the adverts.
pub(super) const STUCK_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(super) struct Takeover {
    reply: OperatorReply,
    began: Instant,
    /// When a node was last seen working on the takeover.
    last_activity: Instant,
    /// The last known progress of each election group that has moved.
    progress: Vec<Progress>,
    peers: PeerNames,
    warnings: Vec<String>,
}

impl Takeover {
    /// Whether a command has moved VIPs, names a peer, or has begun a maintenance, of which the other nodes must know
    /// before this one reboots.
    pub(super) fn concerns_peers(reply: &OperatorReply) -> bool {
        !switched_over(reply).is_empty()
            || !named_peers(reply).is_empty()
            || enters_maintenance(reply)
            || is_master_again(reply)
    }

    pub(super) fn new(now: Instant, reply: OperatorReply) -> Self {
        let progress = vec![Progress::Unknown; switched_over(&reply).len()];
        Self {
            reply,
            began: now,
            last_activity: now,
            progress,
            peers: PeerNames::default(),
            warnings: Vec::new(),
        }
    }

    /// `to` is the value of `--to`.
    pub(super) fn query(&self, to: Option<String>) -> SwitchoverQuery {
        SwitchoverQuery::After { moved: switched_over(&self.reply), to, peers: named_peers(&self.reply) }
    }

    /// Records the answer to [`Self::query`], or its timeout.
    pub(super) fn record(&mut self, now: Instant, answer: Option<SwitchoverAnswer>) {
        let Some(SwitchoverAnswer::Progress { takeovers, peers, warnings, .. }) = answer else {
            self.peers = PeerNames::default();
            self.warnings.clear();
            return;
        };
        self.peers = peers;
        self.warnings = warnings;

        if takeovers.iter().any(|one| matches!(one, Progress::Waiting(_))) {
            self.last_activity = now;
        }
        for (last, new) in self.progress.iter_mut().zip(takeovers) {
            // A lost poll must not turn a takeover that is known to be incomplete into a success.
            if new != Progress::Unknown {
                *last = new;
            }
        }
    }

    pub(super) fn needs_another_poll(&self, now: Instant) -> bool {
        self.progress.iter().any(|one| matches!(one, Progress::Waiting(_) | Progress::Stuck(_)))
            && now.since(self.last_activity) < STUCK_TIMEOUT
            && now.since(self.began) < TAKEOVER_TIMEOUT
    }

    pub(super) fn into_conclusion(self) -> Conclusion {
        Conclusion::new(self.reply, self.progress, self.peers).with_warnings(self.warnings)
    }
}
