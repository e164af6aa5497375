//! The command line: parses keepalived's options and vrrpd's subcommands, and runs every mode other than the daemon.
//!
//! keepalived's options are split by `getopt`, because clap cannot reproduce `getopt_long`. Everything from a subcommand on is
//! parsed by clap.

mod allow_comments;
mod check;
mod command;
mod completion;
mod config_node;
mod default_file;
mod denial;
mod doctor;
mod drain_wait;
mod duration;
mod explain;
mod flags;
mod format;
mod genhash;
mod getopt;
mod help;
mod info;
mod input_files;
mod interruption;
mod invocation;
mod keepalived;
mod lint_policy;
mod message;
mod options;
mod outcome;
mod program_name;
mod progress;
mod query;
mod scenario;
mod simulate;
mod stream;
mod subcommand;
#[cfg(test)]
mod tests;

pub(crate) use allow_comments::AllowComments;
pub(crate) use check::invalid_patterns;
pub use check::{check_cluster, check_config, config_test};
pub use command::run_command;
pub use completion::Completion;
pub use default_file::DefaultFile;
pub use doctor::run_doctor;
pub use format::{FormatArgs, format_config};
pub use genhash::Genhash;
pub use input_files::NodeFile;
pub use invocation::{Action, Invocation, implied_option, parse};
pub use lint_policy::LintPolicy;
pub use message::{MessageFormat, render_problems};
pub use options::{ConfigOptions, Options};
pub use outcome::{Outcome, warn};
pub use program_name::ProgramName;
pub use query::run_query;
pub use scenario::Simulation;
pub use simulate::simulate;
pub use subcommand::{DoctorRequest, Query, definition, examples};
