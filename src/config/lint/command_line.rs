//! Recognizes what a configured command line does. It never reads the program, which need not exist on this host.

use vrrpd_host::script::{commands, file_name};

const SHELLS: [&str; 4] = ["sh", "bash", "dash", "ash"];
/// Commands that succeed whatever the command before them has done.
const SUCCEEDING: [&str; 5] = ["true", ":", "echo", "printf", "logger"];
/// Programs that succeed for any input, also an empty one.
const FILTERS: [&str; 8] = ["wc", "cat", "head", "tail", "tee", "cut", "sort", "tr"];
const DAEMON_NAMES: [&str; 2] = ["keepalived", "vrrpd"];

/// The program and the arguments of a health check or a notify script.
#[derive(Clone, Copy)]
pub(super) struct CommandLine<'m> {
    argv: &'m [String],
}

impl<'m> CommandLine<'m> {
    pub(super) fn new(argv: &'m [String]) -> Self {
        Self { argv }
    }

    /// Returns the name of the program, without its directory.
    pub(super) fn program(self) -> &'m str {
        self.argv.first().map_or("", |program| file_name(program))
    }

    pub(super) fn words(self) -> &'m [String] {
        self.argv
    }

    /// Returns the argument of `sh -c`.
    pub(super) fn shell_text(self) -> Option<&'m str> {
        match self.argv {
            [_, option, text, ..] if option == "-c" && SHELLS.contains(&self.program()) => Some(text),
            _ => None,
        }
    }

    /// Returns the words of the command that runs first.
    fn first_command(self) -> Vec<String> {
        match self.shell_text() {
            Some(_) => commands(self.argv).into_iter().next().unwrap_or_default(),
            None => self.argv.to_vec(),
        }
    }

    /// Explains why the exit status is 0 even if the service has failed. The reason quotes no argument.
    pub(super) fn why_it_cannot_fail(self) -> Option<String> {
        if let [program, verb, ..] = self.argv
            && file_name(program) == "systemctl"
            && matches!(verb.as_str(), "is-enabled" | "show")
        {
            return Some(format!("`systemctl {verb}` does not test whether the unit runs"));
        }

        let text = self.shell_text()?.trim().trim_end_matches(';');
        if text.ends_with('&') {
            return Some("it runs in the background".to_owned());
        }
        if finds_itself(text) {
            return Some("the pattern matches the check's own command line".to_owned());
        }

        let (before, last) = text.split_at(text.rfind(['|', ';', '&'])? + 1);
        let (before, last) = without_final_redirection(before, last)?;
        if is_nested(last) || may_end_early(before) || names_daemon(text) {
            return None;
        }

        let mut words = last.split_whitespace();
        let program = file_name(words.next()?);
        if before.ends_with("||") || before.ends_with(';') {
            let exits_with_0 = program == "exit" && words.next() == Some("0");
            if exits_with_0 {
                return Some("it ends with `exit 0`".to_owned());
            }
            return SUCCEEDING.contains(&program).then(|| format!("it ends with `{program}`"));
        }

        let is_plain_pipeline = before.ends_with('|') && !before.contains("&&");
        (is_plain_pipeline && FILTERS.contains(&program))
            .then(|| format!("a pipeline has the exit status of its last command, `{program}`"))
    }

    /// Whether the command terminates processes, as `killall` does without `-0`.
    pub(super) fn kills_processes(self) -> bool {
        let words = self.first_command();
        let [program, arguments @ ..] = &words[..] else { return false };
        let selects_signal = |word: &String| {
            let is_harmless_option = matches!(word.as_str(), "-q" | "-x" | "-f" | "-e" | "-9" | "-15");
            word.starts_with('-') && !is_harmless_option
        };
        matches!(file_name(program), "killall" | "pkill") && !arguments.iter().any(selects_signal)
    }

    /// Returns the words of the command that tests a process with the signal 0, if the whole command line fails with it.
    pub(super) fn null_signal_command(self) -> Option<Vec<String>> {
        let candidates = match self.shell_text() {
            Some(text) if fails_with_any_command(text) => commands(self.argv),
            Some(_) => return None,
            None => vec![self.argv.to_vec()],
        };
        candidates.into_iter().find(|words| sends_null_signal(words))
    }

    /// Returns the name of the process or systemd unit whose presence the command tests.
    pub(super) fn tested_process(self) -> Option<String> {
        let words = self.first_command();
        let [program, arguments @ ..] = &words[..] else { return None };
        let mut operands = arguments.iter().filter(|word| !word.starts_with('-'));
        let name = match file_name(program) {
            "pidof" | "pgrep" | "killall" | "pkill" => operands.next()?,
            "systemctl" if matches!(operands.next()?.as_str(), "is-active" | "status") => operands.next()?,
            _ => return None,
        };
        Some(name.trim_end_matches(".service").to_owned())
    }

    /// Returns the service that the command line does nothing but `action`, such as `stop`, to.
    pub(super) fn service_of(self, action: &str) -> Option<&'m str> {
        let service = match (self.program(), self.argv) {
            ("systemctl", [_, verb, unit]) | ("service", [_, unit, verb]) if verb == action => unit,
            _ => return None,
        };
        Some(service.trim_end_matches(".service"))
    }
}

fn sends_null_signal(words: &[String]) -> bool {
    let [program, arguments @ ..] = words else { return false };
    let program = file_name(program);
    // For `pkill`, `-s 0` selects a session.
    let has_short_option = program != "pkill";
    let is_null_option =
        |word: &String| matches!(word.as_str(), "-0" | "--signal=0") || (has_short_option && word == "-s0");
    let is_null_pair =
        |pair: &[String]| pair[1] == "0" && (pair[0] == "--signal" || (has_short_option && pair[0] == "-s"));

    matches!(program, "killall" | "pkill" | "kill")
        && (arguments.iter().any(is_null_option) || arguments.windows(2).any(is_null_pair))
}

/// Whether a shell command is a chain with `&&`, which only `|| exit` with a failing status may follow.
fn fails_with_any_command(text: &str) -> bool {
    let text = text.trim().trim_end_matches(';');
    let (chain, otherwise) = text.split_once("||").unwrap_or((text, "exit"));
    let keeps_failure = match otherwise.split_whitespace().collect::<Vec<_>>()[..] {
        ["exit"] => true,
        ["exit", status] => status != "0",
        _ => false,
    };
    keeps_failure && !chain.contains([';', '|', '!'])
}

/// Moves the split before the last command if it has landed in a redirection such as `2>&1`.
fn without_final_redirection<'t>(before: &'t str, last: &'t str) -> Option<(&'t str, &'t str)> {
    let Some(rest) = before.strip_suffix(">&") else { return Some((before, last)) };
    Some(rest.split_at(rest.rfind(['|', ';', '&'])? + 1))
}

/// Whether the end of a shell command is still inside quotes, a substitution or a group.
fn is_nested(end: &str) -> bool {
    let has_open_quote = ['"', '\''].into_iter().any(|quote| end.matches(quote).count() % 2 == 1);
    has_open_quote || end.contains([')', '`', '}'])
}

fn may_end_early(text: &str) -> bool {
    shell_words(text).any(|word| matches!(word, "exit" | "exec" | "set"))
}

/// Whether a shell command may stop the daemon, and thereby fail over without an exit status.
fn names_daemon(text: &str) -> bool {
    shell_words(text).any(|word| {
        let name = file_name(word).split('.').next().unwrap_or_default();
        DAEMON_NAMES.contains(&name)
    })
}

pub(super) fn shell_words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| c.is_whitespace() || "|&;()<>{}`'\"".contains(c)).filter(|word| !word.is_empty())
}

/// Whether `text` is like `ps aux | grep haproxy`, or has a `pgrep -f` for which the shell must wait.
fn finds_itself(text: &str) -> bool {
    let words =
        text.split_whitespace().filter(|word| !word.contains('>') && !matches!(*word, "/dev/null" | "-q"));
    match words.map(file_name).collect::<Vec<_>>()[..] {
        ["ps", "aux" | "ax" | "-ef" | "-aux", "|", "grep", name]
        | ["ps", "aux" | "ax" | "-ef" | "-aux", "|", "grep", name, "||", "exit", _]
        | ["pgrep", "-f", name, "||", "exit", _]
        | ["pgrep", "-f", name, "&&", "exit", "0", ..] => name.chars().all(char::is_alphanumeric),
        _ => false,
    }
}
