//! Reports the mistakes in the command of a health check or another script, and tells those that defeat the command from
//! harmless ones.

use vrrpd_host::script::file_name;
use vrrpd_model::config::Account;

use super::line::Line;
use super::script::{command_line, find_shell_syntax, looks_like_argument};
use super::shell_syntax::{ShellSyntax, shell_syntax};
use crate::problem_kind::ProblemKind;
use crate::source::lookalike_in_command;

/// Reports the mistakes in a `script` or `misc_path` line. Returns whether it certainly has shell syntax.
pub(super) fn examine(line: &mut Line<'_, '_>) -> bool {
    report_dropped_arguments(line);
    examine_command_line(line)
}

/// Reports the mistakes in the line of a script that is no health check. `account` is the user that follows the command.
pub(super) fn examine_script(line: &mut Line<'_, '_>, account: Option<&Account>) {
    // On a real host, the account has been looked up.
    if !line.context.host.is_real() && account.is_some_and(looks_like_argument) {
        let what = "runs its script as the user that the second word names; put a command with arguments in double quotes";
        line.report(
            line.rest().position,
            ProblemKind::BrokenCommand { keyword: line.keyword, what: what.to_owned() },
        );
    }
    examine_command_line(line);
}

/// Reports lookalike characters and shell syntax. Returns whether the command certainly has shell syntax.
fn examine_command_line(line: &mut Line<'_, '_>) -> bool {
    let rest = line.rest();
    let Some(command) = command_line(rest) else { return false };
    if let Some(found) = lookalike_in_command(&command) {
        let problem = if found.may_be_data {
            ProblemKind::Lookalike { what: found.what }
        } else {
            ProblemKind::LookalikeInCommand { what: found.what }
        };
        line.report(rest.position, problem);
    }

    // `<FILE` tests whether the file is readable.
    let is_file_test = line.keyword == "script" && command.starts_with('<');
    let Some(syntax) = find_shell_syntax(rest).filter(|_| !is_file_test) else { return false };
    match essential_syntax(&command) {
        Some(found) => {
            line.report(
                rest.position,
                ProblemKind::BrokenCommand { keyword: line.keyword, what: found.warning() },
            );
        }
        None => line.warn(rest.position, syntax.warning()),
    }
    syntax.sure
}

/// Finds the shell syntax without which a command does not do what its author meant.
fn essential_syntax(command: &str) -> Option<ShellSyntax> {
    let words: Vec<&str> = command.split_whitespace().collect();
    // The output of these programs is their only effect.
    let only_prints = words.first().is_some_and(|program| matches!(file_name(program), "echo" | "printf"));
    if only_prints && !command.contains("/dev/null") {
        return shell_syntax(command).filter(|found| found.sure);
    }
    shell_syntax(&essential_words(&words).join(" ")).filter(ShellSyntax::changes_result)
}

/// The command line is one word, so arguments outside its quotes are dropped.
fn report_dropped_arguments(line: &mut Line<'_, '_>) {
    let has_several_words = line.command().ok().flatten().is_some_and(|command| command.account.is_some());
    let Some(dropped @ [first, ..]) = line.arguments().get(1..).filter(|_| has_several_words) else { return };

    let what = "takes one argument and ignores the rest; put a command with arguments in double quotes";
    let words: Vec<&str> = dropped.iter().map(|word| &**word).collect();
    // A notify script takes its user in this position.
    if matches!(essential_words(&words)[..], [] | ["root"]) {
        line.warn(first.position, what);
    } else {
        line.report(
            first.position,
            ProblemKind::BrokenCommand { keyword: line.keyword, what: what.to_owned() },
        );
    }
}

/// Returns `words` without what leaves the exit status of a command unchanged: redirections, and a trailing `exit`, `;`
/// or `&`.
fn essential_words<'w>(words: &[&'w str]) -> Vec<&'w str> {
    let mut kept = Vec::new();
    let mut rest = without_trailing_exit(words).iter().copied();
    while let Some(word) = rest.next() {
        let operator = word.trim_start_matches(|c: char| c.is_ascii_digit() || c == '&');
        if !operator.starts_with(['<', '>']) {
            kept.push(word);
            continue;
        }

        let file = match operator.trim_start_matches(['<', '>', '&']) {
            "" => rest.next().unwrap_or_default(),
            file => file,
        };
        // Another command may follow without a space, as in `2>&1|logger`.
        kept.extend(file.find([';', '|', '&']).map(|start| &file[start..]));
    }
    if let Some(last) = kept.last_mut() {
        *last = last.trim_end_matches([';', '&']);
    }
    kept.retain(|word| !word.is_empty());
    kept
}

fn without_trailing_exit<'a, 'w>(mut words: &'a [&'w str]) -> &'a [&'w str] {
    loop {
        words = match words {
            [rest @ .., "&&", "exit", "0"] | [rest @ .., "&&" | "||", "exit"] => rest,
            [rest @ .., "||", "exit", status] if *status != "0" => rest,
            [rest @ .., "exit", "$?"] | [rest @ .., "exit"]
                if rest.last().is_some_and(|word| word.ends_with(';')) =>
            {
                rest
            }
            _ => return words,
        };
    }
}
