//! `--simulate`, which runs a failure scenario on the given nodes' configurations. It has its own options.

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};

use clap::{CommandFactory, Parser};
use vrrpd_config::{Request, read};
use vrrpd_simulate::scenario::{Kind, Node, Plan, run_scenario};

use super::message::{MessageFormat, render_problems};
use super::nodes::name_nodes;
use super::{Outcome, getopt};
use crate::exit::Exit;

/// The parsed arguments of `--simulate`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Simulation {
    /// The name and configuration file of each node.
    nodes: Vec<(String, PathBuf)>,
    plan: Plan,
    /// The file to which the simulation report is written. Its extension selects SVG or JSON.
    output: Option<PathBuf>,
    json: bool,
}

#[derive(Debug, Parser)]
#[command(about = "Try a failover before it happens: the real rules on a network in memory")]
#[command(name = "vrrpd", no_binary_name = true, disable_help_flag = true, disable_version_flag = true)]
#[command(override_usage = "vrrpd --simulate [NAME=]FILE... [OPTION...]")]
struct Flags {
    /// Length of the trial [default: a minute after the last event]
    #[arg(long = "for", value_name = "TIME")]
    length: Option<OsString>,
    /// A node loses power; +TIME, here as everywhere: for so long
    #[arg(long, value_name = "NODE@TIME[+TIME]")]
    kill: Vec<OsString>,
    /// Its daemon dies with all processes, and leaves the addresses where they are
    #[arg(long, value_name = "NODE@TIME[+TIME]")]
    crash: Vec<OsString>,
    /// Its daemon is stopped in good order
    #[arg(long, value_name = "NODE@TIME[+TIME]")]
    stop: Vec<OsString>,
    /// The machine stands still
    #[arg(long, value_name = "NODE@TIME[+TIME]")]
    freeze: Vec<OsString>,
    /// Two nodes do not hear each other
    #[arg(long, value_name = "NODE-NODE@TIME[+TIME]")]
    cut: Vec<OsString>,
    /// A vrrp_script has this result; without a word all succeed
    #[arg(long, value_name = "CHECK=fail|ok@NODE@TIME[+TIME]")]
    script: Vec<OsString>,
    /// A bfd_instance has no path; without a word all have one, and packets of nodes that are here find it by the same network
    #[arg(long, value_name = "NAME=down|up@NODE@TIME[+TIME]")]
    bfd: Vec<OsString>,
    /// A real server fails or recovers, as seen from NODE or by default from all nodes
    #[arg(long, value_name = "ADDRESS:PORT=fail|ok[@NODE]@TIME[+TIME]")]
    server: Vec<OsString>,
    /// one-owner, unserved<TIME or master=NODE@TIME, with INSTANCE. before it where it is about one; traffic=ADDRESS:PORT@TIME or
    /// no-server<TIME of virtual servers; else the exit status is 1
    #[arg(long, value_name = "WHAT")]
    expect: Vec<OsString>,
    /// Write a picture (.svg) or JSON (.json) there
    #[arg(long, value_name = "FILE")]
    output: Option<OsString>,
    /// Print JSON
    #[arg(long)]
    json: bool,
    /// Print this help
    #[arg(short = 'h', long)]
    help: bool,
    #[arg(hide = true)]
    operands: Vec<OsString>,
}

/// Parses the arguments after `--simulate`.
///
/// # Errors
/// A usage error, or the help text with status 0.
pub(super) fn parse(args: impl IntoIterator<Item = OsString>) -> Result<Simulation, Outcome> {
    let flags: Flags = getopt::parse(args).map_err(Outcome::usage)?;
    if flags.help {
        return Err(Outcome::output(Flags::command().render_help().to_string()));
    }
    let text = |arg: OsString| arg.to_string_lossy().into_owned();
    let lists = [
        (Kind::Kill, flags.kill),
        (Kind::Crash, flags.crash),
        (Kind::Stop, flags.stop),
        (Kind::Freeze, flags.freeze),
        (Kind::Cut, flags.cut),
        (Kind::Script, flags.script),
        (Kind::Bfd, flags.bfd),
        (Kind::Server, flags.server),
    ];
    let events =
        lists.into_iter().flat_map(|(kind, args)| args.into_iter().map(move |arg| (kind, text(arg))));
    let plan = Plan {
        events: events.collect(),
        length: flags.length.map(text),
        expectations: flags.expect.into_iter().map(text).collect(),
    };
    if flags.operands.is_empty() {
        return Err(Outcome::usage(
            "expected the configurations of some nodes: vrrpd --simulate a.conf b.conf",
        ));
    }
    let output = flags.output.map(PathBuf::from);
    if let Some(path) =
        output.as_ref().filter(|path| !has_extension(path, "svg") && !has_extension(path, "json"))
    {
        let message = format!("--output {}: expected a name that ends in .svg or .json", path.display());
        return Err(Outcome::usage(message));
    }
    let nodes = name_nodes(&flags.operands).map_err(Outcome::usage)?;
    Ok(Simulation { nodes, plan, output, json: flags.json })
}

fn has_extension(path: &Path, wanted: &str) -> bool {
    path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case(wanted))
}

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
