//! The result of `--check-config`: each problem once, the exit status, and the last line of the output.

use std::collections::{BTreeSet, HashMap};
use std::path::Path;
use std::sync::Arc;

use vrrpd_config::{Problem, Severity, lint};
use vrrpd_control::text::count;
use vrrpd_model::text::visible;

use super::template;
use crate::cli::LintPolicy;
use crate::cli::message::{Diagnostic, MessageFormat, render_diagnostics};
use crate::cli::stream::Stream;
use crate::exit::Exit;

/// What makes the problems of two nodes the same problem.
#[derive(PartialEq, Eq, Hash)]
enum Identity {
    Template(Arc<Path>),
    Other { file: Arc<Path>, line: u32, column: u32, text: String },
}

impl Identity {
    fn of(problem: &Problem) -> Self {
        let file = problem.file.clone();
        if problem.code == template::CODE {
            return Self::Template(file);
        }
        Self::Other { file, line: problem.line, column: problem.column, text: problem.text.clone() }
    }
}

/// The problems that `--check-config` has found in all files and nodes.
#[derive(Default)]
pub(super) struct Report {
    policy: LintPolicy,
    diagnostics: Vec<Diagnostic>,
    indexes: HashMap<Identity, usize>,
    /// The highest exit status of a node.
    node_status: Exit,
    /// One line for each virtual router of a cluster, which names its expected master.
    roles: Vec<String>,
    files_read: usize,
    nodes_checked: usize,
}

impl Report {
    pub(super) fn new(policy: LintPolicy) -> Self {
        Self { policy, ..Self::default() }
    }

    /// Adds the result of one node.
    pub(super) fn add_node(&mut self, name: Option<&str>, status: Exit, problems: Vec<Problem>) {
        self.nodes_checked += 1;
        self.node_status = self.node_status.max(status);
        for problem in problems {
            self.add(problem, name);
        }
    }

    /// Adds a problem, or only its `node` if another node has the same problem.
    pub(super) fn add(&mut self, problem: Problem, node: Option<&str>) {
        let index = *self.indexes.entry(Identity::of(&problem)).or_insert(self.diagnostics.len());
        if index == self.diagnostics.len() {
            let fails_check = self.policy.fails(&problem);
            self.diagnostics.push(Diagnostic::new(problem, fails_check));
        }
        if let Some(node) = node {
            self.diagnostics[index].add_node(node);
        }
    }

    pub(super) fn set_roles(&mut self, roles: Vec<String>) {
        self.roles = roles;
    }

    pub(super) fn set_files_read(&mut self, files_read: usize) {
        self.files_read = files_read;
    }

    pub(super) fn problems(&self) -> impl Iterator<Item = &Problem> {
        self.diagnostics.iter().map(Diagnostic::problem)
    }

    pub(super) fn roles(&self) -> String {
        self.roles.iter().map(|role| format!("{}\n", visible(role))).collect()
    }

    pub(super) fn status(&self) -> Exit {
        self.status_with(self.node_status, self.problems())
    }

    /// Returns 5 if `status` is 0 although one of `problems` fails the check, else `status`.
    pub(super) fn status_with<'p>(
        &self,
        status: Exit,
        problems: impl IntoIterator<Item = &'p Problem>,
    ) -> Exit {
        let fails = problems.into_iter().any(|problem| self.policy.fails(problem));
        if status == Exit::Success && fails { Exit::Reported } else { status }
    }

    /// Prints the report, and returns the exit status.
    pub(super) fn print(&self, format: Option<MessageFormat>) -> Exit {
        let is_terminal = Stream::Stderr.is_terminal();
        let format = format.unwrap_or(if is_terminal { MessageFormat::Human } else { MessageFormat::Short });
        // CI formats go to stdout, so that they can be redirected to a file. Diagnostics for people and editors
        // go to stderr.
        let stream = if format.is_for_ci() { Stream::Stdout } else { Stream::Stderr };
        let mut text = render_diagnostics(&self.diagnostics, format, stream.terminal().color);
        if let (MessageFormat::Human, Some(first)) = (format, self.problems().next()) {
            text.extend(["\nRun `vrrpd explain ", first.code, "` for more information.\n"]);
        }
        let mut status = stream.print(&text, self.status());

        if !self.roles.is_empty() && !format.is_for_ci() && format != MessageFormat::Json {
            status = Stream::Stdout.print(&self.roles(), status);
        }
        if !matches!(format, MessageFormat::Human | MessageFormat::Short) {
            return status;
        }
        if self.status() != Exit::Success {
            return stream.print(&self.describe_failure(), status);
        }
        if is_terminal && status == Exit::Success {
            status = stream.print(&self.describe_success(), status);
        }
        match self.describe_predicted_outages() {
            Some(line) => stream.print(&line, status),
            None => status,
        }
    }

    /// Returns the last line of a check that has passed, if `--deny failover` would have failed it.
    fn describe_predicted_outages(&self) -> Option<String> {
        let number = self.problems().filter(|problem| lint::failover::contains(problem.code)).count();
        (number > 0).then(|| {
            let warnings = count(number, "warning");
            format!("Clients can lose service because of {warnings}; add `--deny failover` to make the check fail\n")
        })
    }

    fn describe_failure(&self) -> String {
        let failing = self.problems().filter(|problem| self.policy.fails(problem));
        let (errors, warnings): (Vec<&Problem>, Vec<&Problem>) =
            failing.partition(|problem| problem.severity == Severity::Error);

        let mut causes = Vec::new();
        if !errors.is_empty() {
            causes.push(count(errors.len(), "error"));
        }
        if !warnings.is_empty() {
            causes.push(format!("{} that `--deny` matches", count(warnings.len(), "warning")));
        }
        let causes = causes.join(" and ");
        if !errors.is_empty() {
            return format!("Check failed because of {causes}\n");
        }
        let codes: BTreeSet<&str> = warnings.iter().map(|warning| warning.code).collect();
        // These codes stand for errors too, which the option would hide.
        let is_risky = lint::READING.iter().any(|lint| codes.contains(lint.code));
        let codes = Vec::from_iter(codes).join(",");
        if is_risky {
            return format!(
                "Check failed because of {causes}; correct the configuration, or add `# vrrpd: allow {codes}` to each \
                 such line (`--allow` would also hide errors with the same code)\n"
            );
        }
        format!("Check failed because of {causes}; correct the configuration, or use `--allow {codes}`\n")
    }

    fn describe_success(&self) -> String {
        let warnings = match self.diagnostics.len() {
            0 => String::new(),
            number => format!(" with {}", count(number, "warning")),
        };
        let (files, nodes) = (count(self.files_read, "file"), count(self.nodes_checked, "node"));
        format!("Check passed{warnings}: read {files} for {nodes}\n")
    }
}
