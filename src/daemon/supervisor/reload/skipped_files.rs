//! Keeps a reload from dropping the settings of an included file that still exists.
//!
//! Like keepalived, a plain `include` skips an executable file with only a warning. After `chmod -R 755`, a reload would
//! therefore remove the file's VIPs from one node after another.

use std::path::Path;

use vrrpd_config::{SkipReason, Sources};
use vrrpd_model::text::{quote, visible_path};

use crate::daemon::workers::config_reader::UnusableConfig;

/// Number of files that the error names. Each file also has a warning of its own.
const MAX_NAMED: usize = 8;

/// Fails if the `next` configuration skips an existing file that the `running` one has read.
pub(super) fn check(running: &Sources, next: &Sources) -> Result<(), UnusableConfig> {
    let executable = next.skipped_since(running, SkipReason::Executable);
    if !executable.is_empty() {
        let repair = format!("Run `chmod a-x {}`", shell_words(&executable));
        return Err(error(&executable, "executable files", &repair));
    }

    let special = next.skipped_since(running, SkipReason::NotRegular);
    if !special.is_empty() {
        return Err(error(&special, "directories and special files", "Restore the regular file"));
    }
    Ok(())
}

fn error(paths: &[&Path], kind: &str, repair: &str) -> UnusableConfig {
    let first = paths.first().map(|path| visible_path(path)).unwrap_or_default();
    let files = match paths.len() {
        0 | 1 => first,
        count => format!("{first} and {} more", count - 1),
    };
    UnusableConfig::SkipsFiles(format!(
        "the settings in {files} would be lost, because `include` skips {kind}. {repair} and reload again"
    ))
}

/// Returns the paths as arguments of a command, or a placeholder for one that cannot be printed unchanged.
fn shell_words(paths: &[&Path]) -> String {
    let mut words = Vec::new();
    for path in paths.iter().take(MAX_NAMED) {
        words.push(path.to_str().and_then(quote).unwrap_or("FILE".into()));
    }
    words.join(" ")
}
