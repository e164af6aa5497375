//! The contents of a plan. They are the JSON of `vrrpd reload --json`, so fields and values are only ever added.

use serde::Serialize;

/// What a reload would do. It contains no password, command line, agent parameter or URL query.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Plan {
    pub changes: Vec<Change>,
    pub impacts: Vec<Impact>,
    /// See [`ClusterFacts::disagreements`](super::ClusterFacts::disagreements).
    pub disagreements: Vec<String>,
    /// The safe order in which to change the nodes, if the order matters.
    pub procedure: Vec<String>,
    /// The changed keywords that take effect only at the next restart.
    pub needs_restart: Vec<&'static str>,
    pub rejection: Option<PlanRejection>,
}

/// An object that is added, removed or changed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Change {
    pub action: ChangeAction,
    /// The type of the object, such as `vip` or `real_server`.
    pub kind: &'static str,
    pub name: String,
    /// The instance, `vrrp_takeover` block or virtual server that contains the object.
    pub parent: Option<String>,
    /// The changed settings, some with their old and new values.
    pub settings: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ChangeAction {
    Add,
    Remove,
    Change,
}

/// A consequence of the reload in the node's current state.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Impact {
    pub kind: ImpactKind,
    /// The name of the instance, service, check or server in the running configuration, unless it is new.
    pub name: String,
    pub message: String,
}

/// The kinds of [`Impact`], the most serious first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ImpactKind {
    ProbeFails,
    SplitBrain,
    /// A VIP, route or server that carries traffic is removed, perhaps only briefly.
    Interruption,
    /// The edit adds a warning for which `vrrpd check --deny failover` fails.
    Lint,
    /// A VIP moves or may move to or from this node.
    VipMove,
    ServiceStop,
    ServiceRestart,
    InstanceRestart,
}

/// Why a reload is rejected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, thiserror::Error)]
#[error("{message}")]
pub struct PlanRejection {
    pub code: RejectionCode,
    pub message: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum RejectionCode {
    /// The configuration cannot be read or applied.
    Configuration,
    NeedsRestart,
    NeedsMaintenance,
    /// No node could hold a VIP.
    Outage,
    /// The edit causes a split brain or skips an included file, or a mistake in it would run a service twice or get
    /// this node fenced.
    NeedsForce,
    /// The plan has warnings, and the command has `--deny warnings`.
    DeniedWarnings,
}

impl Plan {
    /// Creates the plan for a configuration that is rejected before it can be compared with the running one.
    pub fn rejected(code: RejectionCode, message: String) -> Self {
        Self { rejection: Some(PlanRejection { code, message }), ..Self::default() }
    }

    /// Rejects a plan that has warnings, unless it is already rejected for another reason.
    pub fn deny_warnings(&mut self) {
        if self.rejection.is_some() || self.impacts.is_empty() {
            return;
        }
        let message =
            "the plan has warnings. Correct the edit, or accept them by reloading without `--deny warnings`";
        self.rejection =
            Some(PlanRejection { code: RejectionCode::DeniedWarnings, message: message.to_owned() });
    }

    pub(super) fn add_impact(&mut self, kind: ImpactKind, name: &str, message: String) {
        self.impacts.push(Impact { kind, name: name.to_owned(), message });
    }
}
