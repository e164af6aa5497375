//! A configuration problem together with what `--check-config` knows about it.

use std::collections::BTreeSet;

use vrrpd_config::{Problem, Severity};
use vrrpd_model::text::visible;

/// Number of nodes that one message names. The others are only counted.
const MAX_NAMED_NODES: usize = 8;

/// A problem, the nodes that have it, and its effect on the check.
pub(in crate::cli) struct Diagnostic {
    problem: Problem,
    /// Empty unless several nodes share the configuration.
    nodes: BTreeSet<String>,
    fails_check: bool,
}

impl Diagnostic {
    pub(in crate::cli) fn new(problem: Problem, fails_check: bool) -> Self {
        Self { problem, nodes: BTreeSet::new(), fails_check }
    }

    pub(in crate::cli) fn add_node(&mut self, name: &str) {
        self.nodes.insert(name.to_owned());
    }

    pub(in crate::cli) fn problem(&self) -> &Problem {
        &self.problem
    }

    pub(super) fn nodes(&self) -> &BTreeSet<String> {
        &self.nodes
    }

    pub(super) fn is_failing_warning(&self) -> bool {
        self.fails_check && self.problem.severity == Severity::Warning
    }

    /// Returns the problem with its nodes and its effect in the message, for formats that have no fields for them.
    pub(super) fn annotated(&self) -> Problem {
        let mut problem = self.problem.clone();
        if !self.nodes.is_empty() {
            let mut names: Vec<_> =
                self.nodes.iter().take(MAX_NAMED_NODES).map(|name| visible(name)).collect();
            if self.nodes.len() > MAX_NAMED_NODES {
                names.push(format!("and {} more", self.nodes.len() - MAX_NAMED_NODES).into());
            }
            problem.text += &format!(" (on {})", names.join(", "));
        }
        if self.is_failing_warning() {
            problem.text += &format!("; this fails the check without `--allow {}`", problem.code);
        }
        problem
    }
}
