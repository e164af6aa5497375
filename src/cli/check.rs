//! `-t` and `--check-config`: read, print every problem, answer with keepalived's exit status.

use std::collections::HashSet;
use std::fs::OpenOptions;
use std::io::{self, IsTerminal, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use vrrpd_config::lint::{Member, judge};
use vrrpd_config::{Level, Problem, Request, Severity, read};
use vrrpd_model::text::visible;

use super::judging::placed;
use super::message::{self, MessageFormat};
use super::outcome::print;
use super::{Options, exit, patterns};

/// Checks the configuration of a daemon on this host; `options_status` is what the options alone come to.
///
/// Reports go to stderr, or are appended to `log`, which is made with mode 0600 and never reached through a link. They
/// have keepalived's form, which tools read, unless another one is asked for.
pub fn config_test(options: &Options, options_status: u8, log: Option<&Path>) -> u8 {
    let mut to: Box<dyn Write> = match log.map(open_log).transpose() {
        Ok(Some(file)) => Box::new(file),
        Ok(None) => Box::new(io::stderr()),
        Err(error) => {
            let path = log.unwrap_or(Path::new("")).display();
            print(&mut io::stderr(), &format!("Unable to open config-test log file {path}: {error}\n"));
            return exit::FATAL;
        }
    };
    let request = request(options, &options.file, Level::Host);
    let reading = read(&request);
    let mut problems = reading.problems.clone();
    let patterns = reading.model.as_ref().map(patterns::findings).unwrap_or_default();
    problems.extend(placed(&request, patterns.iter()));
    let terminal = log.is_none() && io::stderr().is_terminal();
    tell(&mut to, terminal, MessageFormat::Log, options, &problems);
    match reading.exit_status() {
        exit::OK | exit::PERMISSION if options_status == exit::REPORTED => exit::REPORTED,
        status => status,
    }
}

/// Checks each file by itself, offline; the highest exit status wins.
pub fn check_config(options: &Options, files: &[PathBuf]) -> u8 {
    let (status, found) = judged(options, files);
    report(options, &found);
    status
}

/// What is found in each file by itself.
pub(super) fn judged(options: &Options, files: &[PathBuf]) -> (u8, Vec<Problem>) {
    let (mut status, mut found) = (exit::OK, Vec::new());
    for file in files {
        let request = request(options, file, Level::Offline);
        let reading = read(&request);
        let mut problems = reading.problems.clone();
        options.judging.judge(&request, reading.model.as_ref(), &mut problems);
        status = status.max(options.judging.status(reading.exit_status(), &problems));
        found.extend(problems);
    }
    (status, found)
}

/// Checks the files of some nodes, each by itself and all together. Who would serve goes to stdout where no document does.
pub fn check_cluster(options: &Options, nodes: &[(String, PathBuf)]) -> u8 {
    let (status, problems, roles) = judged_together(options, nodes);
    report(options, &problems);
    if !options.message_format.is_some_and(|format| format.is_document() || format == MessageFormat::Json) {
        print(&mut io::stdout(), &roles);
    }
    status
}

/// What is found in the files of some nodes, and who would serve.
pub(super) fn judged_together(options: &Options, nodes: &[(String, PathBuf)]) -> (u8, Vec<Problem>, String) {
    let (mut status, mut problems, mut models) = (exit::OK, Vec::new(), Vec::new());
    let options_of = |name: &str| Options { config_id: name.to_owned(), ..options.clone() };
    for (name, file) in nodes {
        let options = options_of(name);
        let request = request(&options, file, Level::Offline);
        let reading = read(&request);
        let mut found = reading.problems.clone();
        options.judging.judge(&request, reading.model.as_ref(), &mut found);
        // The others say whether it is.
        found.retain(|problem| problem.code != "weight-too-small");
        status = status.max(reading.exit_status());
        problems.push(found);
        models.extend(reading.model);
    }
    let mut roles = String::new();
    if models.len() == nodes.len() {
        let members = nodes.iter().zip(&models).map(|((name, _), model)| Member { name, model });
        let cluster = judge(&members.collect::<Vec<_>>());
        for (node, (name, file)) in nodes.iter().enumerate() {
            let findings = cluster.findings.iter().filter(|(of, _)| *of == node).map(|(_, finding)| finding);
            options.judging.place(
                &request(&options_of(name), file, Level::Offline),
                findings,
                &mut problems[node],
            );
        }
        cluster.roles.iter().for_each(|role| roles.extend([&visible(role), "\n"]));
    }
    let problems = problems.concat();
    (options.judging.status(status, &problems), problems, roles)
}

fn report(options: &Options, found: &[Problem]) {
    let terminal = io::stderr().is_terminal();
    let usual = if terminal { MessageFormat::Human } else { MessageFormat::Short };
    // Pipelines keep a document, people and editors read what goes by.
    let is_document = options.message_format.is_some_and(MessageFormat::is_document);
    let mut to: Box<dyn Write> = if is_document { Box::new(io::stdout()) } else { Box::new(io::stderr()) };
    tell(&mut to, terminal, usual, options, found);
    if [MessageFormat::Human, MessageFormat::Short].contains(&options.message_format.unwrap_or(usual)) {
        print(&mut to, &count(found));
    }
}

/// What a reader needs to know of more problems than he can count; empty for fewer.
fn count(found: &[Problem]) -> String {
    const MANY: usize = 20;
    if found.len() <= MANY {
        return String::new();
    }
    let errors = found.iter().filter(|problem| problem.severity == Severity::Error).count();
    let files: HashSet<&Path> = found.iter().map(|problem| &*problem.file).collect();
    let several = |count: usize, what: &str| format!("{count} {what}{}", if count == 1 { "" } else { "s" });
    let (errors, warnings) = (several(errors, "error"), several(found.len() - errors, "warning"));
    format!("{errors} and {warnings} in {}\n", several(files.len(), "file"))
}

fn request<'a>(options: &'a Options, file: &'a Path, level: Level) -> Request<'a> {
    Request {
        file,
        config_id: &options.config_id,
        strict_includes: options.strict_includes,
        level,
        vrrp_only: options.vrrp_only,
        namespace: options.namespace.as_deref(),
    }
}

fn tell(to: &mut dyn Write, terminal: bool, usual: MessageFormat, options: &Options, problems: &[Problem]) {
    let format = options.message_format.unwrap_or(usual);
    // An empty NO_COLOR counts as unset, see no-color.org.
    let colours = terminal && std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty());
    print(to, &message::told(problems, format, colours));
}

fn open_log(path: &Path) -> io::Result<std::fs::File> {
    OpenOptions::new().append(true).create(true).mode(0o600).custom_flags(libc::O_NOFOLLOW).open(path)
}

/// Tells what is to be known of the options.
pub fn warn(warnings: &[String]) {
    warnings.iter().for_each(|line| print(&mut io::stderr(), &format!("{line}\n")));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_problems_are_counted_at_the_end() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("keepalived.conf");
        let counted = |lines: usize| {
            std::fs::write(&file, "wrong\n".repeat(lines)).unwrap();
            count(&read(&Request::offline(&file)).problems)
        };
        assert_eq!(counted(20), "");
        assert_eq!(counted(3_000), "3000 errors and 0 warnings in 1 file\n");
    }
}
