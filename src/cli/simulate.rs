//! Runs `vrrpd simulate`: a failure scenario on the given nodes' configurations.

use std::collections::BTreeSet;
use std::fs;

use vrrpd_config::{FileSource, Request, Severity, TooManyIds, read_offline};
use vrrpd_simulate::scenario::{Node, run_scenario};

use super::check::collapse_templates;
use super::config_node::ConfigNode;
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
    let configured = match find_nodes(&arguments.nodes, &source) {
        Ok(configured) => configured,
        Err(error) => return Outcome::usage(format!("{error}; select the nodes with NAME=FILE")),
    };
    let mut nodes = Vec::new();
    let mut warnings = BTreeSet::new();
    for node in &configured {
        match read_node(node, &source, &mut warnings) {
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
fn find_nodes<'f>(files: &'f [NodeFile], source: &FileSource) -> Result<Vec<ConfigNode<'f>>, TooManyIds> {
    let Some(only) = ConfigNode::of_only_file(files) else { return Ok(ConfigNode::of_each(files)) };
    let nodes = only.expand(&request(&only), source)?;
    let is_named_after_an_id = nodes.iter().any(|node| node.name() == only.name());
    Ok(if is_named_after_an_id { vec![only] } else { nodes })
}

fn request<'r>(node: &'r ConfigNode<'_>) -> Request<'r> {
    node.select(Request::offline(node.file()))
}

/// Reads a node's configuration. Ignored lines and includes are added to `warnings`, because the simulation does not
/// cover them.
fn read_node(
    node: &ConfigNode<'_>,
    source: &FileSource,
    warnings: &mut BTreeSet<String>,
) -> Result<Node, Outcome> {
    let reading = read_offline(&request(node), source);
    let mut status = Exit::from(reading.exit_status());
    let mut problems = reading.problems.clone();
    let is_template = collapse_templates(&mut problems, source);
    match reading.for_start() {
        Ok(model) if !is_template => {
            problems.retain(|problem| {
                problem.severity == Severity::Error || problem.code.starts_with("include-")
            });
            warnings.insert(render_problems(&problems, MessageFormat::Short, false));
            return Ok(Node { name: node.config_id().to_owned(), model });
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
