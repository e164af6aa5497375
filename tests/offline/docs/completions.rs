//! Generates the completion scripts that the packages install.

use vrrpd::cli::{ProgramName, parse};

pub(crate) fn script(shell: &str) -> String {
    parse(ProgramName::Vrrpd, ["completions".into(), shell.into()]).unwrap_err().out
}
