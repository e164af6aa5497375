//! The errors of a configuration, as the supervisor keeps them: to report them as health problems, and to detect the new
//! ones in a reload.

use std::collections::HashMap;
use std::hash::Hash;

use serde::{Deserialize, Serialize};
use vrrpd_config::Severity;
use vrrpd_model::units::Instant;
use vrrpd_proto::health::{Code, ObjectKind, Problem};

/// Number of errors that one summary quotes. The others are only counted.
const MAX_QUOTED: usize = 3;
/// Number of files whose errors are reported as health problems.
const MAX_FILES: usize = 20;
/// Codes of errors with which vrrpd still does what the configuration asks for.
const HARMLESS_CODES: [&str; 2] = ["line-too-long", "listed-twice"];
/// A configuration line that contains one of these may contain a secret. `$` may expand to one.
const SECRET_LINES: [&str; 6] = ["pass", "secret", "key", "auth", "token", "$"];
/// A message that contains one of these may quote a word from a block that holds secrets.
const SECRET_BLOCKS: [&str; 4] = ["authentication", "auth_hmac", "SSL", "params"];

/// The errors of one configuration, in file order.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct ConfigErrors(Vec<Entry>);

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Entry {
    file: String,
    /// The line number, or 0 for an error of the whole file.
    line: u32,
    code: String,
    /// The message without its position.
    text: String,
    /// Whether `text` may quote a password or key, and must not be shown to unprivileged users.
    is_sensitive: bool,
    /// False for a disabled script that `vrrpd check` reports only as a warning.
    is_error: bool,
    /// Whether the entry is reported as `config_error`.
    is_health_problem: bool,
    /// When a configuration with this error was first read.
    since: Instant,
}

impl Entry {
    fn of(problem: &vrrpd_config::Problem, now: Instant) -> Option<Self> {
        let is_error = problem.severity == Severity::Error;
        let is_script = problem.code == "script";
        if !is_error && !is_script {
            return None;
        }
        let line = problem.excerpt.as_ref().map(|excerpt| excerpt.line.to_lowercase()).unwrap_or_default();
        // The VRRP and checker processes report these as `check_disabled`.
        let is_check =
            is_script && line.split_whitespace().any(|word| matches!(word, "vrrp_script" | "misc_path"));
        let suggestion = problem.suggestion.as_ref().map(|word| format!(" (did you mean `{word}`?)"));
        Some(Self {
            file: problem.file.display().to_string(),
            line: problem.line,
            code: problem.code.to_owned(),
            text: problem.text.clone() + &suggestion.unwrap_or_default(),
            is_sensitive: SECRET_LINES.iter().any(|word| line.contains(word))
                || SECRET_BLOCKS.iter().any(|block| problem.text.contains(block)),
            is_error,
            is_health_problem: !is_check && !HARMLESS_CODES.contains(&problem.code),
            since: now,
        })
    }

    /// Describes the error without any secret.
    fn describe(&self) -> String {
        let Self { file, line, code, text, .. } = self;
        let position = if *line == 0 { file.clone() } else { format!("{file}:{line}") };
        if self.is_sensitive {
            format!("{position}: {code} (details hidden because the line may contain a secret)")
        } else {
            format!("{position}: {text}")
        }
    }
}

impl ConfigErrors {
    /// Selects the errors among the `problems` of a configuration that was read at `now`.
    pub(crate) fn of(problems: &[vrrpd_config::Problem], now: Instant) -> Self {
        Self(problems.iter().filter_map(|problem| Entry::of(problem, now)).collect())
    }

    fn errors(&self) -> impl Iterator<Item = &Entry> {
        self.0.iter().filter(|entry| entry.is_error)
    }

    /// Describes the errors in one line without secrets. Returns `None` if there are none.
    pub(crate) fn summary(&self) -> Option<String> {
        summarize(&self.errors().collect::<Vec<_>>())
    }

    /// Describes the errors that `running` does not have, like [`Self::summary`]. Positions are ignored, because any
    /// edit moves the lines below it. A further occurrence of a known error is new.
    pub(crate) fn added_to(&self, running: &Self) -> Option<String> {
        self.surplus(running.errors().map(|entry| entry.text.as_str()), |entry| &entry.text)
    }

    /// Returns the code of each error. Unlike the messages, the codes are the same in every version.
    pub(crate) fn codes(&self) -> Vec<String> {
        self.errors().map(|entry| entry.code.clone()).collect()
    }

    /// Like [`Self::added_to`], for a running configuration of which only the [`Self::codes`] are known.
    pub(crate) fn added_to_codes(&self, running: &[String]) -> Option<String> {
        self.surplus(running.iter().map(String::as_str), |entry| &entry.code)
    }

    /// Describes the errors that are left when each of the `known` keys has canceled one error with that key.
    fn surplus<'a>(
        &'a self,
        known: impl Iterator<Item = &'a str>,
        key: impl Fn(&'a Entry) -> &'a str,
    ) -> Option<String> {
        let mut known = count(known);
        let is_new = |entry: &&'a Entry| {
            let left = known.entry(key(entry)).or_default();
            let is_new = *left == 0;
            *left = left.saturating_sub(1);
            is_new
        };
        summarize(&self.errors().filter(is_new).collect::<Vec<_>>())
    }

    /// Dates the errors that `running` has too back to their first occurrence.
    pub(crate) fn keep_times(&mut self, running: &Self) {
        let times: HashMap<_, _> = running.0.iter().map(|entry| (&entry.text, entry.since)).collect();
        for entry in &mut self.0 {
            entry.since = times.get(&entry.text).copied().unwrap_or(entry.since);
        }
    }

    /// Returns one `config_error` for each file with errors that can affect the daemon's behavior.
    pub(crate) fn problems(&self) -> Vec<Problem> {
        let mut files: Vec<(&str, Vec<&Entry>)> = Vec::new();
        for entry in self.0.iter().filter(|entry| entry.is_health_problem) {
            if let Some((_, entries)) = files.iter_mut().find(|(file, _)| *file == entry.file) {
                entries.push(entry);
            } else if files.len() < MAX_FILES {
                files.push((&entry.file, vec![entry]));
            }
        }
        let problem = |(file, entries): (&str, Vec<&Entry>)| {
            let since = entries.iter().map(|entry| entry.since).min()?;
            let cause = format!("The running configuration has errors: {}", summarize(&entries)?);
            Some(Problem::new(Code::ConfigError, ObjectKind::File, file, since, cause))
        };
        files.into_iter().filter_map(problem).collect()
    }
}

fn count<T: Eq + Hash>(items: impl Iterator<Item = T>) -> HashMap<T, usize> {
    let mut counts = HashMap::new();
    for item in items {
        *counts.entry(item).or_default() += 1;
    }
    counts
}

fn summarize(entries: &[&Entry]) -> Option<String> {
    let mut parts: Vec<_> = entries.iter().take(MAX_QUOTED).map(|entry| entry.describe()).collect();
    if entries.len() > MAX_QUOTED {
        parts.push(format!("and {} more", entries.len() - MAX_QUOTED));
    }
    (!parts.is_empty()).then(|| parts.join("; "))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use vrrpd_config::{Request, read};

    use super::*;

    fn errors_in(file: &Path, now: u64) -> ConfigErrors {
        ConfigErrors::of(&read(&Request::offline(file)).problems, Instant::from_nanos(now))
    }

    /// Returns the errors of an instance with these additional lines, which `;` separates.
    fn errors_at(lines: &str, now: u64) -> ConfigErrors {
        let text = format!(
            "vrrp_instance web {{;interface eth0;virtual_router_id 1;{lines};virtual_ipaddress {{;192.0.2.1;}};}};"
        );
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), text.replace(';', "\n")).unwrap();
        errors_in(file.path(), now)
    }

    fn errors(lines: &str) -> ConfigErrors {
        errors_at(lines, 1)
    }

    #[test]
    fn an_error_is_new_unless_the_running_configuration_has_it_as_often() {
        let running = errors("priorty 5");
        assert_eq!(errors(";;nopreempt;priorty 6").added_to(&running), None, "only the line has moved");
        assert_eq!(errors("").added_to(&running), None);
        let again = errors("priorty 5;priorty 5").added_to(&running).unwrap();
        assert!(again.contains(":5: ") && !again.contains(":4: "), "{again}");
        let other = errors("nopremt");
        assert!(other.added_to(&running).unwrap().contains("nopremt"));
        assert_eq!(other.added_to_codes(&running.codes()), None);
        assert!(other.added_to_codes(&[]).is_some());
    }

    #[test]
    fn the_health_problem_quotes_the_first_errors_and_keeps_its_time() {
        let mut reloaded = errors_at("one;two;three;four;five", 9);
        reloaded.keep_times(&errors("five"));
        let [problem] = &reloaded.problems()[..] else { panic!("{reloaded:?}") };
        let cause = problem.cause();
        assert!(cause.contains(&format!("{}:4: ", problem.object().name)), "{cause}");
        assert!(cause.contains("`three`") && !cause.contains("four") && cause.ends_with("and 2 more"));
        assert_eq!(problem.since(), Instant::from_nanos(1));
    }

    #[test]
    fn no_secret_is_quoted() {
        for lines in [
            "authentication {;auth_type PASS;auth_pass=hunter2;}",
            "authentication {;auth_type PASS;auth_pass x;hunter2;}",
            "auth_hmac {;key hunter2 1;}",
            "$WORD=hunter2;priority $WORD",
        ] {
            let errors = errors(lines);
            let text = errors.summary().unwrap() + errors.problems()[0].cause();
            assert!(!text.contains("hunter2"), "{text}");
        }
    }

    #[test]
    fn warnings_and_the_examples_are_no_health_problem() {
        assert_eq!(errors("authentication {;auth_type PASS;auth_pass longer-than-eight;}").problems(), []);
        let examples = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/examples")).unwrap();
        let files: Vec<_> = examples.map(|entry| entry.unwrap().path()).collect();
        let files: Vec<_> =
            files.iter().filter(|file| file.extension().is_some_and(|one| one == "conf")).collect();
        assert!(!files.is_empty());
        for file in files {
            assert_eq!(errors_in(file, 1).problems(), []);
        }
    }
}
