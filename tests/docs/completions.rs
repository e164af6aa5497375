//! Generates the completion scripts that the packages install.

use vrrpd::cli::{ProgramName, parse};

use crate::assert_up_to_date;

#[test]
fn the_shell_completions_are_up_to_date() {
    for (shell, file) in [("bash", "vrrpd.bash"), ("zsh", "_vrrpd"), ("fish", "vrrpd.fish")] {
        let script = parse(ProgramName::Vrrpd, ["completions".into(), shell.into()]).unwrap_err().out;
        assert_up_to_date(&format!("packaging/completions/{file}"), &script);
    }
}
