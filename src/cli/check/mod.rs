//! `-t` and `--check-config`: read the configuration, print every problem, and return an exit status.

mod checker;
mod config_test;
mod lints;
mod report;
mod template;
#[cfg(test)]
mod tests;

use std::path::PathBuf;

use vrrpd_config::FileSource;

use self::checker::ConfigChecker;
pub use self::config_test::config_test;
pub(crate) use self::lints::invalid_patterns;
use self::report::Report;
pub(super) use self::template::collapse_templates;
use super::input_files::validate_root;
use super::{NodeFile, Options, Outcome};
use crate::exit::Exit;

/// Runs `--check-config`, which checks each file separately without inspecting this host. Returns the highest
/// exit status.
pub fn check_config(options: &Options, files: &[PathBuf]) -> Exit {
    run(options, |checker| checker.check_files(files))
}

/// Runs `--check-config --cluster`, which checks the nodes' files separately and against each other. Also
/// prints the expected master of each instance, unless the output format is machine-readable.
pub fn check_cluster(options: &Options, files: &[NodeFile]) -> Exit {
    run(options, |checker| checker.check_cluster(files))
}

fn run(options: &Options, check: impl FnOnce(ConfigChecker<'_>) -> Report) -> Exit {
    if let Err(error) = validate_root(options.root.as_deref()) {
        return Outcome::usage(error).print();
    }
    let source = FileSource::new(options.root.clone());
    check(ConfigChecker::new(options, &source)).print(options.message_format)
}
