//! Runs `vrrpd simulate`: a failure scenario on the given nodes' configurations.

use std::fs;
use std::path::PathBuf;

use vrrpd_config::{Request, read};
use vrrpd_simulate::scenario::{Node, run_scenario};

use super::Outcome;
use super::message::{MessageFormat, render_problems};
use super::scenario::{Simulation, has_extension};
use crate::exit::Exit;

/// Runs the simulation. The exit status is 0 if all expectations hold, 1 if not, 2 for a usage error, and
/// that of `--check-config` for an unusable file.
pub fn simulate(arguments: &Simulation) -> Outcome {
    let nodes = match arguments.nodes.iter().map(node).collect() {
        Ok(nodes) => nodes,
        Err(outcome) => return outcome,
    };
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

fn node((name, file): &(String, PathBuf)) -> Result<Node, Outcome> {
    let reading = read(&Request { config_id: name, ..Request::offline(file) });
    let status = Exit::from(reading.exit_status());
    let problems = render_problems(&reading.problems, MessageFormat::Short, false);
    let model = reading.for_start().map_err(|refusal| Outcome {
        err: problems,
        status: status.max(refusal.status.into()),
        ..Outcome::default()
    })?;
    Ok(Node { name: name.clone(), model })
}
