//! Checks configuration files for each of their nodes, and compares the nodes of a cluster.

use std::path::{Path, PathBuf};

use vrrpd_config::lint::{Cluster, Finding, Member, NOTHING_TO_RUN, lint_cluster};
use vrrpd_config::{
    Consequence, FileSource, Level, Problem, Reading, Request, Severity, TooManyIds, read_offline,
};
use vrrpd_model::config::Model;

use super::lints;
use super::report::Report;
use super::template::{self, collapse_templates};
use crate::cli::allow_comments::AllowComments;
use crate::cli::config_node::ConfigNode;
use crate::cli::{NodeFile, Options};
use crate::exit::Exit;

/// The result of checking one node on its own.
struct NodeResult {
    /// The exit status for the problems of reading the configuration, without the lints.
    status: Exit,
    problems: Vec<Problem>,
    model: Option<Model>,
}

/// One run of `--check-config`.
pub(super) struct ConfigChecker<'a> {
    options: &'a Options,
    source: &'a FileSource,
    comments: AllowComments<'a>,
    report: Report,
}

impl<'a> ConfigChecker<'a> {
    pub(super) fn new(options: &'a Options, source: &'a FileSource) -> Self {
        let report = Report::new(options.lint_policy.clone());
        Self { options, source, comments: AllowComments::new(source), report }
    }

    /// Checks each file separately.
    pub(super) fn check_files(mut self, files: &[PathBuf]) -> Report {
        for file in files {
            let config = &self.options.config;
            let own = ConfigNode::new(&config.config_id, config.has_explicit_id, file);
            let nodes = if config.has_explicit_id { vec![own] } else { self.expand(&own) };
            for node in nodes {
                let NodeResult { status, problems, .. } = self.check_node(&node);
                // Unlike the nodes of a cluster, separate files each get their final status.
                let status = self.report.status_with(status, &problems);
                self.report.add_node(node.label(), status, problems);
            }
        }
        self.finish()
    }

    /// Checks the files separately and against each other.
    pub(super) fn check_cluster(mut self, files: &[NodeFile]) -> Report {
        let nodes = match ConfigNode::of_only_file(files) {
            Some(node) => self.expand(&node),
            None => ConfigNode::of_each(files),
        };
        let results: Vec<NodeResult> = nodes.iter().map(|node| self.check_member(node)).collect();
        let cluster = compare(&nodes, &results).unwrap_or_default();
        for (index, (node, result)) in nodes.iter().zip(results).enumerate() {
            for problem in self.locate_for(node, index, &cluster.errors) {
                self.report.add(Problem { severity: Severity::Error, ..problem }, None);
            }
            self.report.add_node(node.label(), result.status, result.problems);
            for problem in self.locate_for(node, index, &cluster.findings) {
                self.report.add(problem, None);
            }
        }
        self.report.set_roles(cluster.roles);
        self.finish()
    }

    fn finish(mut self) -> Report {
        self.report.set_files_read(self.source.files_read());
        self.report
    }

    /// Returns the nodes that share the file of `node`. Too many are an error, and none of them is checked.
    fn expand<'f>(&mut self, node: &ConfigNode<'f>) -> Vec<ConfigNode<'f>> {
        match node.expand(&request(self.options, node), self.source) {
            Ok(nodes) => nodes,
            Err(error) => {
                let mut problem = too_many_ids(node.file(), &error);
                self.refuse_waiver(&mut problem, "no node has been checked");
                self.report.add(problem, None);
                Vec::new()
            }
        }
    }

    fn check_node(&mut self, node: &ConfigNode<'_>) -> NodeResult {
        let request = request(self.options, node);
        let mut reading = read_offline(&request, self.source);
        set_severities(&mut reading);

        // No waiver applies to a template, whose one error stands for all others.
        let mut collapsed = reading.problems.clone();
        if collapse_templates(&mut collapsed, self.source) {
            for problem in collapsed.iter_mut().filter(|problem| problem.code == template::CODE) {
                self.refuse_waiver(problem, "a template cannot be checked");
            }
            return NodeResult { status: reading.exit_status().into(), problems: collapsed, model: None };
        }

        self.apply_waivers(&mut reading);
        let mut warnings = lints::run(&request, self.source, &reading);
        self.remove_allowed(&mut warnings);

        // The class of an error selects the exit status, so only the problems that fail the check may count.
        let mut problems = reading.problems.clone();
        reading.problems.retain(|problem| self.options.lint_policy.fails(problem));
        problems.extend(warnings);
        NodeResult { status: reading.exit_status().into(), problems, model: reading.model }
    }

    /// Like [`Self::check_node`], for a node that is then compared with others.
    fn check_member(&mut self, node: &ConfigNode<'_>) -> NodeResult {
        let mut result = self.check_node(node);
        // A single file may be a fragment, but each file of a cluster is a node's whole configuration.
        for problem in result.problems.iter_mut().filter(|problem| problem.code == NOTHING_TO_RUN) {
            problem.severity = Severity::Error;
        }
        if let Some(model) = &mut result.model {
            model.allowed_lints = self.comments.by_block(&request(self.options, node));
        }
        result
    }

    /// Removes the problems that `--allow` or a comment suppresses, unless they prevent the start.
    fn apply_waivers(&mut self, reading: &mut Reading) {
        for mut problem in std::mem::take(&mut reading.problems) {
            if reading.is_fatal(&problem) {
                self.refuse_waiver(&mut problem, "vrrpd would not start");
            } else if self.is_allowed(&problem) {
                continue;
            }
            reading.problems.push(problem);
        }
    }

    /// Returns those of a cluster's `findings` that belong to the node with this index and are not suppressed.
    fn locate_for(
        &mut self,
        node: &ConfigNode<'_>,
        index: usize,
        findings: &[(usize, Finding)],
    ) -> Vec<Problem> {
        let own = findings.iter().filter(|(of, _)| *of == index).map(|(_, finding)| finding);
        let mut warnings = lints::locate(&request(self.options, node), self.source, own);
        self.remove_allowed(&mut warnings);
        warnings
    }

    /// Removes the problems that `--allow` or a comment suppresses.
    fn remove_allowed(&mut self, problems: &mut Vec<Problem>) {
        problems.retain(|problem| !self.is_allowed(problem));
    }

    fn is_allowed(&mut self, problem: &Problem) -> bool {
        self.options.lint_policy.allows(problem) || self.comments.allow(problem)
    }

    /// Adds to an error that cannot be suppressed why, if the user has tried to.
    fn refuse_waiver(&mut self, problem: &mut Problem, reason: &str) {
        if self.is_allowed(problem) {
            problem.text += &format!("; this error cannot be allowed, because {reason}");
        }
    }
}

fn request<'r>(options: &'r Options, node: &'r ConfigNode<'_>) -> Request<'r> {
    node.select(options.config.request(node.file(), Level::Offline))
}

/// Compares the nodes, if the configuration of each could be read.
fn compare(nodes: &[ConfigNode<'_>], results: &[NodeResult]) -> Option<Cluster> {
    let mut members = Vec::new();
    for (node, result) in nodes.iter().zip(results) {
        members.push(Member { name: node.name(), model: result.model.as_ref()? });
    }
    Some(lint_cluster(&members))
}

/// Makes errors of exactly those problems that fail the check. The reader's severities follow `keepalived -t`.
fn set_severities(reading: &mut Reading) {
    let mut problems = Vec::new();
    for diagnostic in reading.diagnostics() {
        let mut problem = diagnostic.problem().clone();
        let is_fatal = reading.is_fatal(&problem);
        if is_fatal && !diagnostic.fails_check() {
            problem.text += "; with `reload_check_config`, this prevents the start";
        }
        problem.severity =
            if is_fatal || diagnostic.fails_check() { Severity::Error } else { Severity::Warning };
        problems.push(problem);
    }
    reading.problems = problems;
}

fn too_many_ids(file: &Path, error: &TooManyIds) -> Problem {
    Problem {
        file: file.into(),
        line: 0,
        column: 0,
        severity: Severity::Error,
        code: "too-many-ids",
        text: format!("{error}; check each node with `--config-id`"),
        keepalived: None,
        suggestion: None,
        consequence: Consequence::Noted,
        excerpt: None,
        related: None,
    }
}
