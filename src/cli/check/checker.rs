//! Checks configuration files for each of their nodes, and compares the nodes of a cluster.

use std::path::{Path, PathBuf};

use vrrpd_config::lint::{Cluster, Finding, Member, lint_cluster};
use vrrpd_config::{
    Consequence, FileSource, Level, Problem, Reading, Request, Severity, TooManyIds, config_ids, read_offline,
};
use vrrpd_model::config::Model;

use super::lints;
use super::report::Report;
use super::template::collapse_templates;
use crate::cli::allow_comments::AllowComments;
use crate::cli::{NodeFile, Options};
use crate::exit::Exit;

/// The name of the second node of a file with only one ID. No ID can contain a space.
const UNNAMED_NODE: &str = "the unnamed node";

/// A node for which a configuration is read.
struct Node<'a> {
    name: String,
    config_id: String,
    file: &'a Path,
    /// Whether other nodes use the same file, so that a problem must name its nodes.
    shares_file: bool,
}

impl<'a> Node<'a> {
    fn new(id: &str, file: &'a Path, shares_file: bool) -> Self {
        Self { name: id.to_owned(), config_id: id.to_owned(), file, shares_file }
    }

    fn label(&self) -> Option<&str> {
        self.shares_file.then_some(&self.name)
    }
}

/// The result of checking one node on its own.
struct NodeResult {
    /// The exit status before `--deny` is applied.
    status: Exit,
    problems: Vec<Problem>,
    model: Option<Model>,
}

/// One run of `--check-config`.
pub(super) struct ConfigChecker<'a> {
    options: &'a Options,
    source: FileSource,
    report: Report,
}

impl<'a> ConfigChecker<'a> {
    pub(super) fn new(options: &'a Options) -> Self {
        let report = Report::new(options.lint_policy.clone());
        Self { options, source: FileSource::new(options.root.clone()), report }
    }

    /// Checks each file separately.
    pub(super) fn check_files(mut self, files: &[PathBuf]) -> Report {
        for file in files {
            let own = Node::new(&self.options.config.config_id, file, false);
            let nodes = if self.options.has_config_id { vec![own] } else { self.nodes_named_in(own) };
            for node in nodes {
                let NodeResult { status, problems, .. } = self.check_node(&node);
                self.report.add_node(node.label(), status, problems);
            }
        }
        self.finish()
    }

    /// Checks the files separately and against each other.
    pub(super) fn check_cluster(mut self, files: &[NodeFile]) -> Report {
        let nodes = self.nodes_of_cluster(files);
        let results: Vec<NodeResult> = nodes.iter().map(|node| self.check_node(node)).collect();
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

    fn nodes_of_cluster<'f>(&mut self, files: &'f [NodeFile]) -> Vec<Node<'f>> {
        if let [only] = files
            && !only.has_explicit_name()
        {
            return self.nodes_named_in(Node::new(only.name(), only.path(), false));
        }
        let mut nodes = Vec::new();
        for file in files {
            let users = files.iter().filter(|other| other.path().as_os_str() == file.path().as_os_str());
            nodes.push(Node::new(file.name(), file.path(), users.count() > 1));
        }
        nodes
    }

    /// Returns the nodes that the `@ID` conditions in the file of `default` name, or `default` if there are none.
    fn nodes_named_in<'f>(&mut self, default: Node<'f>) -> Vec<Node<'f>> {
        let ids = match config_ids(&self.request(&default), &self.source) {
            Ok(ids) if ids.is_empty() => return vec![default],
            Ok(ids) => ids,
            Err(error) => {
                self.report.add(too_many_ids(default.file, &error), None);
                return Vec::new();
            }
        };
        let mut nodes: Vec<Node<'_>> = ids.iter().map(|id| Node::new(id, default.file, true)).collect();
        if let [id] = &ids[..] {
            // The ID also replaces `$_INSTANCE`, so this host's own name is the best choice.
            let config_id = if default.config_id == *id { format!("not-{id}") } else { default.config_id };
            nodes.push(Node { config_id, ..Node::new(UNNAMED_NODE, default.file, true) });
        }
        nodes
    }

    fn request<'r>(&'r self, node: &'r Node<'_>) -> Request<'r> {
        Request { config_id: &node.config_id, ..self.options.config.request(node.file, Level::Offline) }
    }

    fn check_node(&self, node: &Node<'_>) -> NodeResult {
        let request = self.request(node);
        let mut reading = read_offline(&request, &self.source);
        promote_fatal_warnings(&mut reading);
        self.remove_allowed(&mut reading.problems);
        let status = reading.exit_status().into();
        if collapse_templates(&mut reading.problems, &self.source) {
            return NodeResult { status, problems: reading.problems, model: None };
        }

        let mut warnings = lints::run(&request, &self.source, &reading);
        self.remove_allowed(&mut warnings);
        reading.problems.extend(warnings);
        NodeResult { status, problems: reading.problems, model: reading.model }
    }

    /// Returns those of a cluster's `findings` that belong to the node with this index and are not suppressed.
    fn locate_for(&self, node: &Node<'_>, index: usize, findings: &[(usize, Finding)]) -> Vec<Problem> {
        let own = findings.iter().filter(|(of, _)| *of == index).map(|(_, finding)| finding);
        let mut warnings = lints::locate(&self.request(node), &self.source, own);
        self.remove_allowed(&mut warnings);
        warnings
    }

    /// Removes the warnings that `--allow` or a comment suppresses.
    fn remove_allowed(&self, problems: &mut Vec<Problem>) {
        let mut comments = AllowComments::new(&self.source);
        let mut is_allowed =
            |problem: &Problem| self.options.lint_policy.allows(problem) || comments.allow(problem);
        problems.retain(|problem| problem.severity == Severity::Error || !is_allowed(problem));
    }
}

/// Compares the nodes, if the configuration of each could be read.
fn compare(nodes: &[Node<'_>], results: &[NodeResult]) -> Option<Cluster> {
    let mut members = Vec::new();
    for (node, result) in nodes.iter().zip(results) {
        members.push(Member { name: &node.name, model: result.model.as_ref()? });
    }
    Some(lint_cluster(&members))
}

/// Turns the warnings with which the daemon would not start into errors, so that they cannot be suppressed.
fn promote_fatal_warnings(reading: &mut Reading) {
    for mut problem in std::mem::take(&mut reading.problems) {
        if problem.severity == Severity::Warning && reading.is_fatal(&problem) {
            problem.severity = Severity::Error;
            problem.text += "; with `reload_check_config`, this prevents the start";
        }
        reading.problems.push(problem);
    }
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
