//! The JSON types for the health of a node: its verdict and its current problems.

use std::collections::HashSet;

use serde::{Deserialize, Serialize};
use vrrpd_model::text::{Redacted, Secret};
use vrrpd_proto::health::{self, Code, ObjectKind, Severity};

use super::codes::{ProblemCode, ReportedObjectKind};
use super::common::{Timestamp, WallClock};
use super::verdict::Verdict;

/// The current problems of a node, or those that concern the requested instances and virtual servers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Health {
    /// The severity of the worst problem.
    pub verdict: Verdict,
    /// The problems, most severe first, then oldest first.
    pub problems: Vec<Problem>,
}

/// A line of `/v1/events?health=1`, sent when the problems have changed.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct HealthEvent {
    /// The new verdict and all current problems.
    pub(crate) health: Health,
}

/// A current health problem.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Problem {
    /// The stable problem code, such as `check_failed`. A newer daemon may add codes.
    pub code: ProblemCode,
    /// The severity of this problem, which may differ from the usual severity of its code.
    pub severity: Severity,
    /// The object that has the problem.
    pub object: Object,
    /// The names of the affected instances and virtual servers. Empty if the whole node is affected.
    pub affects: Vec<String>,
    /// When the problem began.
    pub since: Timestamp,
    /// What is wrong, in one line that names the object.
    pub cause: String,
    /// `cause` for trusted clients, where it differs.
    #[serde(skip)]
    pub(crate) full_cause: Option<Secret>,
    /// `cause` for clients that may not see who gave a command, where it differs.
    #[serde(skip)]
    pub(crate) anonymous_cause: Option<Redacted>,
    /// What the operator should do.
    pub remedy: String,
}

/// The object that a health problem concerns.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Object {
    /// The type of the object, such as `interface` or `check`.
    pub kind: ReportedObjectKind,
    /// The name of the object.
    pub name: String,
}

impl Health {
    /// Sorts `problems` and derives the verdict from them.
    pub(crate) fn new(mut problems: Vec<Problem>) -> Self {
        problems.sort_by_key(|problem| (std::cmp::Reverse(problem.severity), problem.since));
        let verdict = problems.first().map_or(Verdict::Ok, |worst| worst.severity.into());
        Self { verdict, problems }
    }

    /// Returns the first `limit` problems, plus the first one of every other code, so that thousands of
    /// problems of one kind cannot hide a different one.
    pub(crate) fn listed(&self, limit: usize) -> Vec<&Problem> {
        let mut codes = HashSet::new();
        let all = self.problems.iter().enumerate();
        all.filter(|(index, one)| codes.insert(&one.code) || *index < limit).map(|(_, one)| one).collect()
    }
}

impl Problem {
    /// Creates a problem that has the usual severity of `code` and affects the whole node.
    pub(crate) fn new(code: Code, kind: ObjectKind, name: &str, since: Timestamp, cause: String) -> Self {
        Self {
            code: ProblemCode::Known(code),
            severity: code.severity(),
            object: Object { kind: kind.into(), name: name.to_owned() },
            affects: Vec::new(),
            since,
            cause,
            full_cause: None,
            anonymous_cause: None,
            remedy: remedy(code, kind, name),
        }
    }

    pub(crate) fn of(problem: &health::Problem, clock: WallClock) -> Self {
        let (object, since) = (problem.object(), clock.at(problem.since()));
        let usual = Self::new(problem.code(), object.kind, &object.name, since, problem.cause().to_owned());
        Self {
            severity: problem.severity(),
            affects: problem.affects().to_vec(),
            full_cause: problem.description().full(),
            anonymous_cause: Some(problem.anonymous_cause())
                .filter(|one| *one != problem.description())
                .cloned(),
            remedy: problem.special_remedy().map_or(usual.remedy, str::to_owned),
            ..usual
        }
    }

    /// Returns what identifies the problem from one poll to the next.
    pub(crate) fn key(&self) -> (ProblemCode, Object) {
        (self.code.clone(), self.object.clone())
    }
}

/// Returns the remedy of `code`, with the object's name in its command if that can be pasted into a shell.
fn remedy(code: Code, kind: ObjectKind, name: &str) -> String {
    let is_safe = name.chars().all(|c| c.is_ascii_alphanumeric() || "_-.:@".contains(c));
    match (kind, code) {
        (ObjectKind::Service, _)
        | (ObjectKind::Instance, Code::Maintenance | Code::SwitchoverHold | Code::MovesPaused)
            if is_safe =>
        {
            code.remedy().replace("NAME", name)
        }
        (ObjectKind::Node, _) if is_safe => code.remedy().replace("NODE", name),
        _ => code.remedy().to_owned(),
    }
}
