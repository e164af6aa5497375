//! The errors of a configuration, as the supervisor keeps them: to report them as health problems, and to detect the new
//! ones in a reload.

use std::collections::{HashMap, HashSet};

use serde::{Deserialize, Serialize};
use vrrpd_config::lint::{self, failover};
use vrrpd_config::{ConfigDiagnostic, Consequence, Reading, ScriptKind, digest};
use vrrpd_model::text::visible;
use vrrpd_model::units::Instant;
use vrrpd_plan::NewLint;
use vrrpd_proto::health::{Code, ObjectKind, Problem};

use crate::cli::AllowComments;

/// Number of errors that one summary quotes. The others are only counted.
const MAX_QUOTED: usize = 3;
/// Number of files whose errors are reported as health problems.
const MAX_FILES: usize = 20;

/// The harmful errors of one configuration, in file order. Disabled scripts count as errors.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct ConfigErrors {
    entries: Vec<Entry>,
    /// The reader's warnings of the group `failover`, each with its [`source_digest`].
    #[serde(default)]
    lints: Vec<(u64, NewLint)>,
    /// Hash of the text of all configuration files.
    text_digest: u64,
}

/// What another process or version needs to find the errors that an edit has added. It is derived from secrets, and must not reach
/// unprivileged users.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ErrorBaseline {
    /// Hash of the text of all configuration files.
    text: u64,
    /// Two hashes of each error: that of its message, and that of its code and source line, which survives a rewording.
    errors: Vec<u64>,
}

impl ErrorBaseline {
    /// Keeps the errors that the running configuration has too, such as a missing last brace, from preventing a
    /// reload. Unlike new ones, they are no sign of a partly written file.
    pub(crate) fn allow_reload<M>(&self, reading: &mut Reading<M>) {
        let known = self.digests();
        for problem in &mut reading.problems {
            if let Consequence::EndsReload(class) = problem.consequence
                && Entry::of(problem, String::new(), Instant::ZERO).is_among(&known)
            {
                problem.consequence = Consequence::Reported(class);
            }
        }
    }

    fn digests(&self) -> HashSet<u64> {
        self.errors.iter().copied().collect()
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Entry {
    file: String,
    /// The line number, or 0 for an error of the whole file.
    line: u32,
    /// The message without its position. It may quote a secret.
    text: String,
    /// The message for unprivileged users.
    public_text: String,
    /// See [`ErrorBaseline::errors`].
    source_digest: u64,
    /// Whether the error disables a health check, which the VRRP or checker process reports as `check_disabled`.
    is_check: bool,
    /// Whether the node works as intended in spite of the error, so that it is no health problem.
    #[serde(default)]
    is_tolerable: bool,
    /// When a configuration with this error was first read.
    since: Instant,
}

impl Entry {
    fn of(problem: &vrrpd_config::Problem, public_text: String, now: Instant) -> Self {
        Self {
            file: problem.file.display().to_string(),
            line: problem.line,
            text: problem.text.clone(),
            public_text,
            source_digest: source_digest(problem),
            is_check: problem.code == "script" && source_words(problem).any(declares_check),
            is_tolerable: false,
            since: now,
        }
    }

    /// Hashes the message without the name of its block, so that a copy of the block has the same error.
    ///
    /// An upgrade or rollback compares this hash with those in the [`ErrorBaseline`] of another release. It must
    /// therefore be computed from the text, exactly as the last release does.
    fn message_digest(&self) -> u64 {
        let without_name = |kind| Some(self.text.strip_prefix(kind)?.split_once("` ")?.1);
        let of_block = ["vrrp_instance `", "vrrp_sync_group `"].into_iter().find_map(without_name);
        digest([of_block.unwrap_or(&self.text)])
    }

    fn is_among(&self, digests: &HashSet<u64>) -> bool {
        digests.contains(&self.source_digest) || digests.contains(&self.message_digest())
    }

    /// Describes the error without any secret.
    fn describe(&self) -> String {
        let Self { file, line, public_text, .. } = self;
        if *line == 0 { format!("{file}: {public_text}") } else { format!("{file}:{line}: {public_text}") }
    }
}

/// Hashes the code and the source line of a problem.
fn source_digest(problem: &vrrpd_config::Problem) -> u64 {
    digest(source_words(problem).chain([problem.code]))
}

fn source_words(problem: &vrrpd_config::Problem) -> impl Iterator<Item = &str> {
    problem.excerpt.iter().flat_map(|excerpt| excerpt.line.split_whitespace())
}

/// Whether `word` introduces a health check. A problem with the program of a `vrrp_script` points at the block.
fn declares_check(word: &str) -> bool {
    word == "vrrp_script" || ScriptKind::of(word) == Some(ScriptKind::Check)
}

impl ConfigErrors {
    /// Selects the errors of a configuration that was read at `now`.
    pub(crate) fn of<M>(reading: &Reading<M>, now: Instant) -> Self {
        let mut entries = Vec::new();
        for error in reading.diagnostics().filter(ConfigDiagnostic::rejects_reload) {
            let entry = Entry::of(error.problem(), error.public_message(), now);
            entries.push(Entry { is_tolerable: !error.fails_check(), ..entry });
        }
        Self { entries, lints: Vec::new(), text_digest: reading.text_digest() }
    }

    /// Records those of `problems` that belong to the group `failover`, unless a comment allows them.
    pub(crate) fn add_lints(&mut self, problems: &[vrrpd_config::Problem], comments: &mut AllowComments<'_>) {
        for problem in problems {
            if failover::contains(problem.code)
                && !comments.allow(problem)
                && let Some(lint) = lint::find(problem.code)
            {
                // The problem's own text may quote a command line.
                let file = problem.file.display().to_string();
                let text = format!("{}:{}: {}", visible(&file), problem.line, lint.title);
                self.lints.push((source_digest(problem), NewLint::new(problem.code, &file, &text)));
            }
        }
    }

    /// Returns the warnings of [`Self::add_lints`] that `running` does not have.
    pub(crate) fn lints_added_to(&self, running: &Self) -> Vec<NewLint> {
        let known: HashSet<u64> = running.lints.iter().map(|(digest, _)| *digest).collect();
        self.lints
            .iter()
            .filter(|(digest, _)| !known.contains(digest))
            .map(|(_, lint)| lint.clone())
            .collect()
    }

    /// Describes the errors in one line without secrets. Returns `None` if there are none.
    pub(crate) fn summary(&self) -> Option<String> {
        summarize(&self.entries.iter().collect::<Vec<_>>())
    }

    /// Describes the errors that `running` does not have, like [`Self::summary`]. Positions are ignored, because any
    /// edit moves the lines below it. Another occurrence of a known error is not new.
    pub(crate) fn added_to(&self, running: &Self) -> Option<String> {
        self.unknown_to(&running.entries.iter().map(Entry::message_digest).collect())
    }

    /// Returns what an upgrade passes to the new binary for [`Self::added_by_edit`].
    pub(crate) fn baseline(&self) -> ErrorBaseline {
        let errors =
            self.entries.iter().flat_map(|entry| [entry.source_digest, entry.message_digest()]).collect();
        ErrorBaseline { text: self.text_digest, errors }
    }

    /// Like [`Self::added_to`], for a running configuration that another version has read. Unchanged text has no new
    /// errors, whatever this version finds in it.
    pub(crate) fn added_by_edit(&self, running: &ErrorBaseline) -> Option<String> {
        self.unknown_to(&running.digests()).filter(|_| self.is_edited_since(running))
    }

    /// Whether the configuration's text differs from that which another version has read.
    pub(crate) fn is_edited_since(&self, running: &ErrorBaseline) -> bool {
        self.text_digest != running.text
    }

    fn unknown_to(&self, known: &HashSet<u64>) -> Option<String> {
        summarize(&self.entries.iter().filter(|entry| !entry.is_among(known)).collect::<Vec<_>>())
    }

    /// Dates the errors that `running` has too back to their first occurrence.
    pub(crate) fn keep_times(&mut self, running: &Self) {
        let times: HashMap<_, _> = running.entries.iter().map(|entry| (&entry.text, entry.since)).collect();
        for entry in &mut self.entries {
            entry.since = times.get(&entry.text).copied().unwrap_or(entry.since);
        }
    }

    /// Returns one `config_error` for each file with errors that can affect the daemon's behavior.
    pub(crate) fn problems(&self) -> Vec<Problem> {
        let mut files: Vec<(&str, Vec<&Entry>)> = Vec::new();
        for entry in self.entries.iter().filter(|entry| !entry.is_check && !entry.is_tolerable) {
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

    use vrrpd_config::{Level, Request, read};

    use super::*;

    fn errors_in(file: &Path, now: u64) -> ConfigErrors {
        ConfigErrors::of(&read(&Request::offline(file)), Instant::from_nanos(now))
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
    fn an_error_is_new_unless_the_running_configuration_has_it() {
        let running = errors("priorty 5");
        assert_eq!(errors(";;nopreempt;priorty 6").added_to(&running), None, "only the line has moved");
        assert_eq!(errors("").added_to(&running), None);
        assert_eq!(errors("priorty 5;priorty 5").added_to(&running), None);
        assert!(errors("priority ${A}").added_to(&errors("advert_int ${B}")).is_some());
        let other = errors("nopremt");
        assert!(other.added_to(&running).unwrap().contains("nopremt"));
    }

    #[test]
    fn an_upgrade_finds_new_errors_only_in_edited_text() {
        let running = errors("priorty 5").baseline();
        assert_eq!(errors("priorty 5;priorty 5;priorty 6").added_by_edit(&running), None);
        assert!(errors("authentification {;}").added_by_edit(&running).is_some(), "another unknown keyword");
        let found_no_error = ErrorBaseline { errors: Vec::new(), ..running };
        assert_eq!(errors("priorty 5").added_by_edit(&found_no_error), None);
        assert!(errors("nopreempt;priorty 5").added_by_edit(&found_no_error).is_some());
    }

    #[test]
    fn a_known_brace_error_is_recognized_after_its_message_was_reworded() {
        let (_, mut running) = errors_on_host("nopreempt {;}", "");
        for problem in &mut running.problems {
            problem.text = "the wording of another version".to_owned();
        }
        let baseline = ConfigErrors::of(&running, Instant::ZERO).baseline();
        for (lines, is_accepted) in [("nopreempt {;}", true), ("accept {;}", false)] {
            let (_, mut reading) = errors_on_host(lines, "");
            baseline.allow_reload(&mut reading);
            assert_eq!(reading.for_reload().is_ok(), is_accepted, "{lines}");
        }
    }

    /// Returns the errors of an instance with these additional lines and `blocks`, with scripts looked up on this host.
    fn errors_on_host(lines: &str, blocks: &str) -> (ConfigErrors, Reading) {
        let text = format!(
            "global_defs {{;dynamic_interfaces;}};{blocks};vrrp_instance web {{;interface absent0;\
             virtual_router_id 1;{lines};virtual_ipaddress {{;192.0.2.1;}};}};"
        );
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), text.replace(';', "\n")).unwrap();
        let mut request = Request::offline(file.path());
        request.level = Level::Host;
        let reading = read(&request);
        (ConfigErrors::of(&reading, Instant::from_nanos(1)), reading)
    }

    #[test]
    fn a_disabled_script_is_a_new_error() {
        let running = errors_on_host("", "").0;
        let notify = errors_on_host("notify_master /usr/bin/ture", "").0;
        assert!(notify.added_to(&running).unwrap().contains("/usr/bin/ture"));
        let not_executable = errors_on_host("track_script {;c;}", "vrrp_script c {;script /etc/group;}").0;
        assert!(not_executable.added_to(&running).unwrap().contains("/etc/group"));
    }

    #[test]
    fn no_argument_or_user_of_a_script_is_quoted() {
        for (lines, blocks) in [
            ("notify_master /bin/true https://u:hunter3@example.invalid/x", ""),
            ("notify_master /bin/true -u hunter3", ""),
            ("notify_master \"PW=hunter3 /bin/true\"", ""),
            ("notify_master \"/bin/true 'hunter3\"", ""),
            ("notify_master /bin/true;https://u:hunter3@example.invalid/x", ""),
            ("track_script {;c;}", "vrrp_script c {;script \"PW=hunter3 /bin/true\";}"),
            ("track_script {;\"/bin/true -phunter3\";}", ""),
            ("track_script {;\"PW=hunter3 /bin/true\";}", ""),
            ("notify_master \"/bin/true \\;-phunter3 \\;hunter3\"", ""),
            ("track_script {;c;}", "vrrp_script c {;script /bin/true;user hunter3;}"),
        ] {
            let (errors, reading) = errors_on_host(lines, blocks);
            let omitted = reading.model.unwrap().omitted_scripts;
            let text = format!("{} {:?} {omitted:?}", errors.summary().unwrap(), errors.problems());
            assert!(!text.contains("hunter3"), "{text}");
        }
    }

    #[test]
    fn defaults_and_settings_that_cannot_apply_are_no_errors() {
        let running = errors_on_host("", "").0;
        for (lines, blocks) in [
            ("", "virtual_server 192.0.2.1 80 {;real_server 192.0.2.2 80 {;};}"),
            ("", "virtual_server 192.0.2.1 80 {;lb_algo rr;lb_kind NAT;protocol UDP;}"),
            ("virtual_ipaddress_excluded {;fe80::1/64 dev absent0 scope link;}", ""),
            ("virtual_rules {;from 192.0.2.0/24 table 7;}", ""),
            ("state MASTER;priority 100;nopreempt", ""),
            ("version 3;authentication {;auth_type PASS;auth_pass x;}", ""),
        ] {
            let (errors, reading) = errors_on_host(lines, blocks);
            assert!(!reading.problems.is_empty(), "{lines}{blocks}");
            assert_eq!(errors.added_to(&running), None, "{lines}{blocks}");
            assert_eq!(errors.problems(), [], "{lines}{blocks}");
        }
    }

    #[test]
    fn an_error_that_passes_the_check_rejects_a_reload_but_is_no_health_problem() {
        let errors = errors("priority 100;nb_get_retry 3");
        assert!(errors.added_to(&ConfigErrors::default()).is_some());
        assert_eq!(errors.problems(), []);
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
        assert_eq!(errors("include /absent.d/*.conf").problems(), []);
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
