//! Runs `vrrpd simulate`: a failure scenario on the given nodes' configurations.

use std::collections::BTreeSet;
use std::fs;

use vrrpd_config::{FileSource, Request, Severity, config_ids, read_offline};
use vrrpd_simulate::scenario::{Node, run_scenario};

use super::check::collapse_templates;
use super::input_files::validate_root;
use super::message::{MessageFormat, render_problems};
use super::scenario::{Simulation, has_extension};
use super::{NodeFile, Outcome};
use crate::exit::Exit;

/// Runs the simulation. The exit status is 0 if all expectations hold, 1 if not, 2 for a usage error, and
/// that of `--check-config` for an unusable file.
pub fn simulate(arguments: &Simulation) -> Outcome {
    if let Err(error) = validate_root(arguments.root.as_deref()) {
        return Outcome::usage(error);
    }
    let source = FileSource::new(arguments.root.clone());
    let mut nodes = Vec::new();
    let mut warnings = BTreeSet::new();
    for file in &expand_shared_file(&arguments.nodes, &source) {
        match read_node(file, &source, &mut warnings) {
            Ok(node) => nodes.push(node),
            Err(outcome) => return outcome,
        }
    }
    let outcome = run(nodes, arguments);
    Outcome { err: String::from_iter(warnings) + &outcome.err, ..outcome }
}

fn run(nodes: Vec<Node>, arguments: &Simulation) -> Outcome {
    let report = match run_scenario(nodes, &arguments.plan) {
        Ok(report) => report,
        Err(error) => return Outcome::usage(error),
    };
    let status = if report.is_met() { Exit::Success } else { Exit::Failure };
    let out = if arguments.json { report.json() } else { report.text() };
    if let Some(path) = &arguments.output
        && let Err(error) =
            fs::write(path, if has_extension(path, "svg") { report.svg() } else { report.json() })
    {
        return Outcome { out, ..Outcome::failure(format!("cannot write {}: {error}", path.display())) };
    }
    Outcome { status, ..Outcome::output(out) }
}

/// Replaces a single file with the nodes that it names. As one node, it would lose all their `@ID` lines, and meet
/// `--expect one-owner` in any case.
fn expand_shared_file(files: &[NodeFile], source: &FileSource) -> Vec<NodeFile> {
    if let [only] = files
        && !only.has_explicit_name()
        && let Ok(ids) = config_ids(&Request::offline(only.path()), source)
        && ids.len() > 1
        && ids.iter().all(|id| id != only.name())
    {
        return ids.into_iter().map(|id| NodeFile::named(id, only.path().to_owned())).collect();
    }
    files.to_vec()
}

/// Reads a node's configuration. Ignored lines and includes are added to `warnings`, because the simulation does not
/// cover them.
fn read_node(file: &NodeFile, source: &FileSource, warnings: &mut BTreeSet<String>) -> Result<Node, Outcome> {
    let reading = read_offline(&Request { config_id: file.name(), ..Request::offline(file.path()) }, source);
    let mut status = Exit::from(reading.exit_status());
    let mut problems = reading.problems.clone();
    let is_template = collapse_templates(&mut problems, source);
    match reading.for_start() {
        Ok(model) if !is_template => {
            problems.retain(|problem| {
                problem.severity == Severity::Error || problem.code.starts_with("include-")
            });
            warnings.insert(render_problems(&problems, MessageFormat::Short, false));
            return Ok(Node { name: file.name().to_owned(), model });
        }
        Ok(_) => {}
        Err(refusal) => status = status.max(refusal.status.into()),
    }
    Err(Outcome {
        err: render_problems(&problems, MessageFormat::Short, false),
        status,
        ..Outcome::default()
    })
}
