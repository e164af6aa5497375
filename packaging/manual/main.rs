//! Writes the documentation as Markdown and HTML into a directory, for the packages or for reading in a browser.
#![allow(clippy::print_stderr, reason = "a command-line tool")]

use std::path::Path;
use std::process::ExitCode;

fn main() -> ExitCode {
    let arguments: Vec<_> = std::env::args_os().skip(1).collect();
    let [destination] = arguments.as_slice() else {
        eprintln!(
            "usage: cargo run -p vrrpd-manual --example html NEW_DIRECTORY    (in the root of the repository)"
        );
        return ExitCode::from(2);
    };
    let destination = Path::new(destination);
    // Requiring a new directory keeps a mistyped path from overwriting the sources.
    match std::fs::create_dir(destination).and_then(|()| vrrpd_manual::install(Path::new("."), destination)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("cannot write the documentation to {}: {error}", destination.display());
            ExitCode::FAILURE
        }
    }
}
