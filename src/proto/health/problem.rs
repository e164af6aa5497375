//! One current health problem, and the merging of the problems that several instances or processes report.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fmt;

use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantArray};
use vrrpd_model::text::Redacted;
use vrrpd_model::units::Instant;

use super::{Code, Severity};

/// Limit on the length of a problem's cause, in bytes. The cause may quote the output of a script.
const MAX_CAUSE_LEN: usize = 1024;

/// The type of object that a health problem concerns.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, IntoStaticStr, VariantArray,
)]
#[strum(serialize_all = "snake_case")]
pub enum ObjectKind {
    Instance,
    Interface,
    Check,
    TrackFile,
    TrackProcess,
    BfdSession,
    Takeover,
    Service,
    /// Another node, as named in a `fence` block, or the mail server.
    Node,
    VirtualServer,
    RealServer,
    /// A configuration file, or the history file.
    File,
    /// One of vrrpd's own processes: `vrrp`, `checker`, `check_client`, `bfd`, `control` or `etcd`.
    Process,
    SyncGroup,
    /// The default route of an address family, which is its name.
    Route,
}

impl ObjectKind {
    pub const ALL: &[Self] = Self::VARIANTS;

    /// Returns the name used in JSON and in metric labels.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// The object that a health problem concerns.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Object {
    pub kind: ObjectKind,
    /// The name as in the configuration, not escaped.
    pub name: String,
}

/// A current health problem. A node has at most one for each code and object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Problem {
    code: Code,
    severity: Severity,
    object: Object,
    affects: Vec<String>,
    since: Instant,
    cause: Redacted,
    /// `cause` without the name and the `--reason` of an operator, if it has them.
    anonymous_cause: Option<Redacted>,
    /// Whether another process may report a more specific cause for the same problem.
    is_cause_provisional: bool,
    /// What the operator should do, if the code's usual remedy does not apply.
    remedy: Option<String>,
}

impl Problem {
    /// Creates a problem with the usual severity of `code`. `cause` is one line that names the object and is clear by
    /// itself, such as "Interface eth0 is down". It is escaped and truncated here.
    pub fn new(
        code: Code,
        kind: ObjectKind,
        name: impl fmt::Display,
        since: Instant,
        cause: impl fmt::Display,
    ) -> Self {
        Self::with_secrets(code, kind, name, since, &cause.to_string().into())
    }

    /// Like [`Self::new`], but keeps the script output and URL queries in `cause` for trusted clients.
    pub fn with_secrets(
        code: Code,
        kind: ObjectKind,
        name: impl fmt::Display,
        since: Instant,
        cause: &Redacted,
    ) -> Self {
        let cause = cause.visible_within(MAX_CAUSE_LEN);
        let object = Object { kind, name: name.to_string() };
        Self {
            code,
            severity: code.severity(),
            object,
            affects: Vec::new(),
            since,
            cause,
            anonymous_cause: None,
            is_cause_provisional: false,
            remedy: None,
        }
    }

    #[must_use]
    pub fn with_severity(self, severity: Severity) -> Self {
        Self { severity, ..self }
    }

    /// Sets the cause for clients that may not see who gave a command, and why.
    #[must_use]
    pub fn with_anonymous_cause(self, cause: &Redacted) -> Self {
        Self { anonymous_cause: Some(cause.visible_within(MAX_CAUSE_LEN)), ..self }
    }

    /// Returns the cause without the name and the `--reason` of an operator.
    pub fn anonymous_cause(&self) -> &Redacted {
        self.anonymous_cause.as_ref().unwrap_or(&self.cause)
    }

    /// Replaces the usual remedy of the problem's code.
    #[must_use]
    pub fn with_remedy(self, remedy: &str) -> Self {
        Self { remedy: Some(remedy.to_owned()), ..self }
    }

    /// Makes [`merge`] prefer the cause in any other report of this problem.
    #[must_use]
    pub fn with_provisional_cause(self) -> Self {
        Self { is_cause_provisional: true, ..self }
    }

    /// Adds the names of instances or virtual servers that the problem affects.
    #[must_use]
    pub fn affecting(mut self, names: impl IntoIterator<Item: Into<String>>) -> Self {
        self.affects.extend(names.into_iter().map(Into::into));
        self
    }

    pub fn code(&self) -> Code {
        self.code
    }

    pub fn severity(&self) -> Severity {
        self.severity
    }

    pub fn object(&self) -> &Object {
        &self.object
    }

    /// Returns the names of the affected instances and virtual servers. None means that the whole node is affected.
    pub fn affects(&self) -> &[String] {
        &self.affects
    }

    pub fn since(&self) -> Instant {
        self.since
    }

    /// Returns the cause as one line without control characters or secrets.
    pub fn cause(&self) -> &str {
        &self.cause
    }

    /// Returns the cause in both its public and its full form.
    pub fn description(&self) -> &Redacted {
        &self.cause
    }

    /// Returns the remedy that replaces the usual one of the problem's code, if any.
    pub fn special_remedy(&self) -> Option<&str> {
        self.remedy.as_deref()
    }

    /// Combines two reports of the same problem. The more severe one provides the cause, unless that is provisional.
    fn absorb(&mut self, other: Self) {
        if (!other.is_cause_provisional, other.severity) > (!self.is_cause_provisional, self.severity) {
            self.cause = other.cause;
            self.anonymous_cause = other.anonymous_cause;
            self.remedy = other.remedy;
            self.is_cause_provisional = other.is_cause_provisional;
        }
        self.severity = self.severity.max(other.severity);
        self.since = self.since.min(other.since);
        self.affects.extend(other.affects);
    }
}

/// Combines the problems with the same code and object, and sorts them: the most severe first, then the oldest.
pub fn merge(problems: impl IntoIterator<Item = Problem>) -> Vec<Problem> {
    let mut merged = BTreeMap::new();
    for problem in problems {
        match merged.entry((problem.code, problem.object.clone())) {
            Entry::Vacant(entry) => drop(entry.insert(problem)),
            Entry::Occupied(entry) => entry.into_mut().absorb(problem),
        }
    }
    let mut problems: Vec<Problem> = merged.into_values().collect();
    for problem in &mut problems {
        problem.affects.sort();
        problem.affects.dedup();
    }
    problems.sort_by_key(|problem| (Reverse(problem.severity), problem.since));
    problems
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failed_check(name: &str, since: u64, instance: &str) -> Problem {
        let cause = format!("Check {name} fails for {instance}");
        Problem::new(Code::CheckFailed, ObjectKind::Check, name, Instant::from_nanos(since), cause)
            .affecting([instance])
    }

    #[test]
    fn reports_of_one_problem_are_merged_and_the_most_severe_comes_first() {
        let problems = merge([
            failed_check("disk", 1, "web"),
            failed_check("haproxy", 2, "web"),
            failed_check("haproxy", 3, "db").with_severity(Severity::Critical),
        ]);
        let [first, second] = &problems[..] else { panic!("{problems:?}") };
        assert_eq!((first.severity(), first.since()), (Severity::Critical, Instant::from_nanos(2)));
        assert_eq!(first.cause(), "Check haproxy fails for db");
        assert_eq!(first.affects(), ["db", "web"]);
        assert_eq!(second.object().name, "disk");
    }

    #[test]
    fn a_provisional_cause_gives_way_but_its_severity_stays() {
        let provisional =
            failed_check("a", 1, "web").with_severity(Severity::Critical).with_provisional_cause();
        let specific = failed_check("a", 2, "db");
        for reports in [[provisional.clone(), specific.clone()], [specific, provisional]] {
            let merged = &merge(reports)[0];
            assert_eq!((merged.severity(), merged.cause()), (Severity::Critical, "Check a fails for db"));
        }
    }

    #[test]
    fn a_remedy_stays_with_its_cause() {
        let critical =
            failed_check("a", 1, "web").with_severity(Severity::Critical).with_remedy("Repair it.");
        let warning = failed_check("a", 2, "db").with_severity(Severity::Warning).with_remedy("Wait.");
        assert_eq!(merge([warning, critical])[0].remedy.as_deref(), Some("Repair it."));
    }

    #[test]
    fn a_cause_is_escaped_and_bounded() {
        let problem = failed_check(&format!("\u{1b}[2J\n{}", "é".repeat(5000)), 1, "web");
        assert!(problem.cause().starts_with("Check \\x1b[2J\\x0aé"));
        assert!(problem.cause().len() <= MAX_CAUSE_LEN + 3);
    }
}
