//! The JSON types for the health of a node: its verdict and its current problems.

use serde::{Deserialize, Serialize};
use vrrpd_proto::health::{self, Severity};

use super::common::{Timestamp, WallClock};

/// The current problems of a node, or those that concern the requested instances and virtual servers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Health {
    pub verdict: Verdict,
    /// The problems, most severe first, then oldest first.
    pub problems: Vec<Problem>,
}

/// The severity of the worst problem.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    #[default]
    Ok,
    Warning,
    Critical,
}

/// A current health problem.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Problem {
    /// The stable problem code, such as `check_failed`. A newer daemon may send codes that are unknown here.
    pub code: String,
    pub severity: Severity,
    pub object: Object,
    /// The names of the affected instances and virtual servers. Empty if the whole node is affected.
    pub affects: Vec<String>,
    pub since: Timestamp,
    /// What is wrong, in one line that names the object.
    pub cause: String,
    /// What the operator should do.
    pub remedy: String,
}

/// The object that a health problem concerns.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Object {
    /// The type of the object, such as `interface` or `check`.
    pub kind: String,
    pub name: String,
}

impl Health {
    /// Sorts `problems` and derives the verdict from them.
    pub(crate) fn new(mut problems: Vec<Problem>) -> Self {
        problems.sort_by_key(|problem| (std::cmp::Reverse(problem.severity), problem.since));
        let verdict = problems.first().map_or(Verdict::Ok, |worst| worst.severity.into());
        Self { verdict, problems }
    }
}

impl Verdict {
    /// Returns the first word of a monitoring plugin's output.
    pub fn label(self) -> &'static str {
        match self {
            Self::Ok => "OK",
            Self::Warning => "WARNING",
            Self::Critical => "CRITICAL",
        }
    }

    /// Returns the exit status of a monitoring plugin.
    pub fn exit_status(self) -> u8 {
        match self {
            Self::Ok => 0,
            Self::Warning => 1,
            Self::Critical => 2,
        }
    }
}

impl From<Severity> for Verdict {
    fn from(severity: Severity) -> Self {
        match severity {
            Severity::Warning => Self::Warning,
            Severity::Critical => Self::Critical,
        }
    }
}

impl Problem {
    pub(crate) fn of(problem: &health::Problem, clock: WallClock) -> Self {
        let object = problem.object();
        Self {
            code: problem.code().as_str().to_owned(),
            severity: problem.severity(),
            object: Object { kind: object.kind.as_str().to_owned(), name: object.name.clone() },
            affects: problem.affects().to_vec(),
            since: clock.at(problem.since()),
            cause: problem.cause().to_owned(),
            remedy: problem.code().remedy().to_owned(),
        }
    }
}
