//! Checks the configurations and the vrrpd commands in code blocks.

use std::fs;
use std::process::Command;

use pulldown_cmark::{CodeBlockKind, Event, Tag, TagEnd};
use vrrpd::cli::{ProgramName, parse};
use vrrpd::exit::Exit;
use vrrpd_manual::{Page, plain_text};

use super::assert_each_page;

/// Returns the language and the content of each code block. The language is empty if none is given.
fn code_blocks(page: &Page) -> Vec<(String, String)> {
    let mut blocks = Vec::new();
    let mut events = page.events();
    while let Some(event) = events.next() {
        if let Event::Start(Tag::CodeBlock(kind)) = event {
            let language = match kind {
                CodeBlockKind::Fenced(language) => language.into_string(),
                CodeBlockKind::Indented => String::new(),
            };
            blocks.push((language, plain_text(&mut events, |end| end == TagEnd::CodeBlock)));
        }
    }
    blocks
}

/// Without a language, a configuration would escape the next test.
#[test]
fn every_code_block_has_a_language() {
    assert_each_page(|page| {
        let unmarked = code_blocks(page).into_iter().filter(|(language, _)| language.is_empty());
        unmarked
            .map(|(_, code)| format!("no language for \"{}\"", code.lines().next().unwrap_or_default()))
            .collect()
    });
}

#[test]
fn every_configuration_passes_the_check_without_a_warning() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("keepalived.conf");
    let violation = |(_, configuration): (String, String)| {
        fs::write(&file, configuration).unwrap();
        let mut check = Command::new(env!("CARGO_BIN_EXE_vrrpd"));
        let output = check.args(["check", "--deny", "warnings"]).arg(&file).output().unwrap();
        (!output.status.success()).then(|| String::from_utf8_lossy(&output.stderr).trim_end().to_owned())
    };
    assert_each_page(|page| {
        code_blocks(page)
            .into_iter()
            .filter(|(language, _)| language == "conf")
            .filter_map(violation)
            .collect()
    });
}

#[test]
fn every_vrrpd_command_is_valid() {
    let violation = |arguments: Vec<String>| {
        let outcome = parse(ProgramName::Vrrpd, arguments.iter().map(Into::into)).err()?;
        (outcome.status != Exit::Success)
            .then(|| format!("vrrpd {}: {}", arguments.join(" "), outcome.err.trim_end()))
    };
    assert_each_page(|page| {
        let sessions = code_blocks(page).into_iter().filter(|(language, _)| language == "console");
        sessions.flat_map(|(_, session)| vrrpd_commands(&session)).filter_map(violation).collect()
    });
}

/// Returns the arguments of each `vrrpd` command that follows a prompt in `session`.
fn vrrpd_commands(session: &str) -> Vec<Vec<String>> {
    let is_argument = |word: &&str| !word.starts_with(['#', '|', '>', '&']) && !word.starts_with("2>");
    let arguments = |line: &str| {
        let command = line.strip_prefix(['$', '#'])?.trim_start();
        let arguments = command.strip_prefix("sudo ").unwrap_or(command).strip_prefix("vrrpd ")?;
        // Text between quotes is one argument, so its spaces are replaced before the split.
        let parts = arguments.split(';').next()?.split(['"', '\'']).enumerate();
        let unquoted: String = parts
            .map(|(index, part)| if index % 2 == 1 { part.replace(' ', "_") } else { part.to_owned() })
            .collect();
        Some(unquoted.split_whitespace().take_while(is_argument).map(str::to_owned).collect())
    };
    session.replace("\\\n", " ").lines().filter_map(arguments).collect()
}

#[test]
fn commands_are_found_between_their_output_and_comments() {
    let session = "# vrrpd maintenance on --reason 'new disk' \\\n web  # why\nvrrpd is output\n$ sudo vrrpd status | cat\n";
    assert_eq!(
        vrrpd_commands(session),
        [vec!["maintenance", "on", "--reason", "new_disk", "web"], vec!["status"]]
    );
}
