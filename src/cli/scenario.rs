//! The arguments of `vrrpd simulate` and `--simulate`.
//!
//! Doc comments on the fields of `ScenarioFlags` are user-visible help texts.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use clap::{Args, ValueHint};
use vrrpd_simulate::scenario::{Kind, Plan};

use super::Outcome;
use super::input_files::{NodeFile, name_nodes};

/// The parsed arguments of `vrrpd simulate`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Simulation {
    /// The name and configuration file of each node.
    pub(super) nodes: Vec<NodeFile>,
    /// The directory below which absolute includes are resolved.
    pub(super) root: Option<PathBuf>,
    pub(super) plan: Plan,
    /// The file to which the simulation report is written. Its extension selects SVG or JSON.
    pub(super) output: Option<PathBuf>,
    pub(super) json: bool,
}

#[derive(Debug, Args)]
pub(super) struct ScenarioFlags {
    /// The configuration of each node, or - for standard input. A node is named after its file, unless it is given as
    /// NAME=FILE
    #[arg(value_name = "FILE", value_hint = ValueHint::FilePath)]
    files: Vec<OsString>,
    /// Look for absolute `include` paths below DIR
    #[arg(long, value_name = "DIR", value_hint = ValueHint::DirPath)]
    root: Option<OsString>,
    /// Length of the simulation [default: until one minute after the last event]
    #[arg(long = "for", value_name = "DURATION")]
    length: Option<OsString>,
    /// Power off a node
    #[arg(long, value_name = "NODE@TIME[+DURATION]")]
    kill: Vec<OsString>,
    /// Kill all of a node's vrrpd processes, which leaves its VIPs in place
    #[arg(long, value_name = "NODE@TIME[+DURATION]")]
    crash: Vec<OsString>,
    /// Shut down a node's daemon gracefully
    #[arg(long, value_name = "NODE@TIME[+DURATION]")]
    stop: Vec<OsString>,
    /// Freeze a node, like a paused virtual machine
    #[arg(long, value_name = "NODE@TIME[+DURATION]")]
    freeze: Vec<OsString>,
    /// Drop all packets between two nodes
    #[arg(long, value_name = "NODE-NODE@TIME[+DURATION]")]
    cut: Vec<OsString>,
    /// Set the result of a vrrp_script: NAME=fail|ok@NODE@TIME[+DURATION]. By default all scripts succeed
    #[arg(long, value_name = "EVENT")]
    script: Vec<OsString>,
    /// Cut or restore the path of a bfd_instance: NAME=down|up@NODE@TIME[+DURATION]. By default all paths are up. BFD
    /// sessions between simulated nodes also depend on the simulated network
    #[arg(long, value_name = "EVENT")]
    bfd: Vec<OsString>,
    /// Fail or restore a real server, for one node or for all: IP:PORT=fail|ok[@NODE]@TIME[+DURATION]
    #[arg(long, value_name = "EVENT")]
    server: Vec<OsString>,
    /// Exit with status 1 unless the condition is met. For VIPs: one-owner, unserved<DURATION,
    /// unanswered<DURATION or master=NODE@TIME, each with the optional prefix "INSTANCE.". For virtual servers:
    /// traffic=IP:PORT@TIME or no-server<DURATION
    #[arg(long, value_name = "CONDITION")]
    expect: Vec<OsString>,
    /// Also write the result to FILE, as a diagram (.svg) or as JSON (.json)
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    output: Option<OsString>,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

impl ScenarioFlags {
    /// Validates the arguments.
    ///
    /// # Errors
    /// A usage error.
    pub(super) fn into_simulation(self) -> Result<Simulation, Outcome> {
        let text = |arg: OsString| arg.to_string_lossy().into_owned();
        let lists = [
            (Kind::Kill, self.kill),
            (Kind::Crash, self.crash),
            (Kind::Stop, self.stop),
            (Kind::Freeze, self.freeze),
            (Kind::Cut, self.cut),
            (Kind::Script, self.script),
            (Kind::Bfd, self.bfd),
            (Kind::Server, self.server),
        ];
        let events =
            lists.into_iter().flat_map(|(kind, args)| args.into_iter().map(move |arg| (kind, text(arg))));
        let plan = Plan {
            events: events.collect(),
            length: self.length.map(text),
            expectations: self.expect.into_iter().map(text).collect(),
        };
        if self.files.is_empty() {
            return Err(Outcome::usage(
                "no configuration files given; name one for each node, as in `vrrpd simulate a.conf b.conf`",
            ));
        }
        let output = self.output.map(PathBuf::from);
        if let Some(path) =
            output.as_ref().filter(|path| !has_extension(path, "svg") && !has_extension(path, "json"))
        {
            let message = format!("--output {}: the file name must end in .svg or .json", path.display());
            return Err(Outcome::usage(message));
        }
        let nodes = name_nodes(&self.files).map_err(Outcome::usage)?;
        let root = self.root.map(PathBuf::from);
        Ok(Simulation { nodes, root, plan, output, json: self.json })
    }
}

pub(super) fn has_extension(path: &Path, wanted: &str) -> bool {
    path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case(wanted))
}
