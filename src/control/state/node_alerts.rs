//! The results of polling the other nodes that the control process sends to the supervisor, and the alerts that the
//! supervisor has raised because of them.

use std::collections::HashMap;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use vrrpd_model::units::Instant;
use vrrpd_proto::vrrp::NodeAlert;

use super::identity::Identity;
use crate::api::{Conflict, WallClock};

/// What one periodic poll of all nodes has shown.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PollRound {
    pub conditions: Vec<NodeCondition>,
    /// The nodes that gave no valid reply.
    pub unknown: Vec<IpAddr>,
    /// The alerts that must not end if they are raised, even if `conditions` lacks them.
    pub unresolved: Vec<(Identity, NodeAlert)>,
}

/// A condition that raises an alert if it lasts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeCondition {
    /// The instance of this node that raises the alert.
    pub instance: Identity,
    pub kind: NodeAlert,
    /// The other node, unless `nodes` lists none.
    pub peer: Option<IpAddr>,
    pub sentence: String,
    /// What to do, if the usual remedy of the problem does not apply.
    pub remedy: Option<String>,
}

/// An alert about other nodes that is currently raised.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RaisedAlert {
    pub condition: NodeCondition,
    /// When a poll first showed the condition.
    pub since: Instant,
}

/// The raised alerts of each instance, as the supervisor has last reported them.
#[derive(Debug, Default)]
pub struct RaisedAlerts(HashMap<Identity, Vec<RaisedAlert>>);

impl RaisedAlerts {
    pub fn set(&mut self, mut alerts: Vec<RaisedAlert>) {
        // An outage is shown as a problem, but is no conflict with another host.
        alerts.retain(|alert| !alert.condition.kind.is_outage());
        alerts.sort_by_key(|alert| alert.condition.kind);
        self.0 = HashMap::new();
        for alert in alerts {
            self.0.entry(alert.condition.instance).or_default().push(alert);
        }
    }

    pub(crate) fn kinds(&self, instance: Identity) -> impl Iterator<Item = NodeAlert> {
        self.0.get(&instance).into_iter().flatten().map(|alert| alert.condition.kind)
    }

    /// Returns the alerts of an instance in the JSON form of conflicts.
    pub(super) fn conflicts(&self, instance: Identity, clock: WallClock) -> impl Iterator<Item = Conflict> {
        self.0.get(&instance).into_iter().flatten().map(move |RaisedAlert { condition, since }| Conflict {
            kind: condition.kind.code().to_owned().into(),
            with: condition.peer.map(|peer| peer.to_string()).unwrap_or_default(),
            since: clock.at(*since),
            detail: condition.sentence.clone(),
        })
    }
}
