//! Generates `docs/reference/commands.md` from the Markdown files here and the clap definitions of the command line.

mod statuses;

use clap::{Arg, Command};
use vrrpd::cli::{ProgramName, definition, examples, parse};

use crate::docs::markdown::{capitalized, fenced, item, wrap};

const TEMPLATE: &str = include_str!("template.md");

/// The start of each paragraph of the help that another section of the manual covers, and the text that replaces it.
const REPEATED_PARAGRAPHS: [(&str, &str); 2] = [
    (
        "The codes of its findings",
        "[Examining a host](#examining-a-host) describes the output and the findings.",
    ),
    (
        "With client_probe, ",
        "With `client_probe`, the command [verifies the move](../guides/client-probes.md), and \
         exits with status 1 if the new master does not answer.",
    ),
];

/// Returns the text of `docs/reference/commands.md` and its manual page.
pub(crate) fn page() -> String {
    let mut program = definition(ProgramName::Vrrpd);
    program.build();
    let status = program.find_subcommand("status").unwrap();
    let selection = list(status.get_arguments().filter(|arg| arg.get_help_heading().is_some()));
    let subcommands: Vec<String> = program.get_subcommands().cloned().map(subcommand).collect();
    let summaries: Vec<String> = program.get_subcommands().map(summary).collect();
    TEMPLATE
        .replace("{{summaries}}", &summaries.join("\n"))
        .replace("{{selection}}", &selection)
        .replace("{{subcommands}}", &subcommands.join("\n\n"))
        .replace("{{reload}}", include_str!("reload.md").trim_end())
        .replace("{{doctor}}", include_str!("doctor.md").trim_end())
        .replace("{{options}}", &options(&program))
}

fn subcommand(mut command: Command) -> String {
    let usage = command.render_usage().to_string();
    let name = command.get_name();
    let mut parts = vec![format!("### vrrpd {name}"), fenced("text", usage.trim_start_matches("Usage: "))];
    let about = command.get_long_about().or(command.get_about()).unwrap().to_string();
    parts.extend(about.split("\n\n").map(paragraph));
    // The options under a heading select the daemon, and are described once for all subcommands.
    let is_own = |arg: &&Arg| arg.get_id() != "help" && arg.get_help_heading().is_none();
    parts.push(list(command.get_arguments().filter(is_own)));
    // An example without arguments adds nothing to the usage line.
    let with_arguments = examples(name).iter().filter(|line| line.split(' ').count() > 2);
    let lines: String = with_arguments.map(|line| format!("$ {line}\n")).collect();
    if !lines.is_empty() {
        parts.push(fenced("console", &lines));
    }
    parts.retain(|part| !part.is_empty());
    parts.join("\n\n")
}

fn summary(command: &Command) -> String {
    item(&format!("`{}`: {}", command.get_name(), sentence(&command.get_about().unwrap().to_string())))
}

/// Converts a paragraph of a subcommand's help. A paragraph that the manual has elsewhere becomes a link.
fn paragraph(help: &str) -> String {
    let repeated = REPEATED_PARAGRAPHS.iter().find(|(start, _)| help.starts_with(start));
    wrap(&repeated.map_or_else(|| sentence(help), |(_, replacement)| (*replacement).to_owned()))
}

/// Lists the daemon's options under the headings of `vrrpd --help`. The first heading is the template's.
fn options(program: &Command) -> String {
    let mut headings: Vec<&str> = Vec::new();
    for heading in program.get_arguments().filter_map(Arg::get_help_heading) {
        if !headings.contains(&heading) {
            headings.push(heading);
        }
    }
    let groups = headings.iter().enumerate().map(|(index, heading)| {
        let options = list(program.get_arguments().filter(|arg| arg.get_help_heading() == Some(heading)));
        if index == 0 { options } else { format!("### {heading}\n\n{options}") }
    });
    groups.collect::<Vec<_>>().join("\n\n")
}

fn list<'a>(arguments: impl Iterator<Item = &'a Arg>) -> String {
    arguments.filter(|arg| !arg.is_hide_set()).map(argument).collect::<Vec<_>>().join("\n")
}

fn argument(arg: &Arg) -> String {
    let short = arg.get_long().and(arg.get_short()).map(|short| format!("-{short}, ")).unwrap_or_default();
    let help = arg.get_help().unwrap().to_string();
    if help.starts_with("With --check-config:") {
        return item(&format!("`{short}{arg}`: With `--check-config`: as for `check`."));
    }
    // Most defaults are part of the help text, because they are not values that clap could parse.
    let (mut help, mut default) = match help.split_once(" [default: ") {
        Some((help, default)) => (help.to_owned(), Some(default.trim_end_matches(']').to_owned())),
        None => (help, None),
    };
    if arg.get_action().takes_values() {
        let values: Vec<String> =
            arg.get_possible_values().iter().map(|value| format!("`{}`", value.get_name())).collect();
        if !values.is_empty() {
            help += &format!(": {}", values.join(", "));
        }
        default = default.or(arg.get_default_values().first().map(|value| value.display().to_string()));
    }
    let default = default.map(|default| sentence(&format!("Default: {default}"))).unwrap_or_default();
    item(&format!("`{short}{arg}`: {} {default}", capitalized(&sentence(&help))))
}

/// Converts plain help text to a Markdown sentence, in which options, paths and patterns are code spans.
fn sentence(help: &str) -> String {
    let mut in_code = false;
    let words = help.split_whitespace().map(|word| {
        let was_in_code = in_code;
        in_code ^= word.matches('`').count() % 2 == 1;
        let bare = word.trim_start_matches('(').trim_end_matches([',', '.', ';', ':', ')']);
        let is_code = bare.starts_with(['-', '/', '+']) || bare.contains(['<', '|', '[', '_', '@', '=']);
        if is_code && !was_in_code && !word.contains('`') {
            word.replacen(bare, &format!("`{bare}`"), 1)
        } else {
            word.to_owned()
        }
    });
    format!("{}.", words.collect::<Vec<_>>().join(" ").trim_end_matches('.'))
}

#[test]
fn the_overview_names_every_subcommand() {
    let mut program = definition(ProgramName::Vrrpd);
    program.build();
    for name in program.get_subcommands().map(Command::get_name) {
        assert!(TEMPLATE.contains(&format!(" `{name}`")), "template.md lacks {name}");
    }
}

/// The definition of genhash's options is private to the program, so the template describes them.
#[test]
fn the_template_has_every_option_of_genhash() {
    let help = parse(ProgramName::Vrrpd, ["-T".into(), "-h".into()]).unwrap_err().err;
    let options: Vec<&str> = help.split_whitespace().filter(|word| word.starts_with("--")).collect();
    let section = TEMPLATE.split("\n## ").find(|section| section.starts_with("genhash")).unwrap();
    assert!(options.contains(&"--server"), "{help}");
    for option in options {
        assert!(section.contains(option), "template.md lacks genhash's {option}");
    }
}
