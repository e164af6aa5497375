//! `-t` and `--check-config`: read the configuration, print every problem, and return keepalived's exit
//! status.

use std::collections::HashSet;
use std::fs::OpenOptions;
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use vrrpd_config::lint::{Member, lint_cluster};
use vrrpd_config::{Level, Problem, Request, Severity, read};
use vrrpd_control::text::count;
use vrrpd_model::config::Model;
use vrrpd_model::text::visible;
use vrrpd_model::units::any_bytes::bytes_of;

use super::lint_policy::{invalid_patterns, locate};
use super::message::{MessageFormat, render_problems};
use super::stream::Stream;
use super::{Options, Outcome};
use crate::exit::Exit;

/// Runs `-t`, which checks the configuration against this host. `options_status` is the exit status caused by
/// invalid options alone.
///
/// Problems go to stderr or are appended to `log`, which is created with mode 0600 and must not be a symlink.
/// The default format is keepalived's, because tools parse it.
pub fn config_test(options: &Options, options_status: Exit, log: Option<&Path>) -> Exit {
    let log = match log.map(|path| (path.display(), open_log(path))) {
        None => None,
        Some((path, Ok(file))) => Some((path, file)),
        Some((path, Err(error))) => {
            return Outcome::failure(format!("Unable to open config-test log file {path}: {error}")).print();
        }
    };
    let request = options.config.request(&options.file, Level::Host);
    let mut reading = read(&request);
    if options.name.is_installed_as_keepalived() {
        reading.assume_keepalived_name();
    }
    let mut problems = reading.problems.clone();
    let patterns = reading.model.as_ref().map(invalid_patterns).unwrap_or_default();
    problems.extend(locate(&request, patterns.iter()));
    let status = match Exit::from(reading.exit_status()) {
        Exit::Success | Exit::Permission if options_status == Exit::Reported => Exit::Reported,
        status => status,
    };
    let color = log.is_none() && Stream::Stderr.terminal().color;
    let text = render_problems(&problems, options.message_format.unwrap_or(MessageFormat::Log), color);
    let Some((path, mut file)) = log else { return Stream::Stderr.print(&text, status) };
    match file.write_all(&bytes_of(&text)) {
        Ok(()) => status,
        Err(error) => Outcome::failure(format!("cannot write to {path}: {error}")).print().max(status),
    }
}

/// Runs `--check-config`, which checks each file separately without inspecting this host. Returns the highest
/// exit status.
pub fn check_config(options: &Options, files: &[PathBuf]) -> Exit {
    let (status, found) = check_files(options, files);
    report(options, &found, status)
}

/// Checks each configuration file separately. Returns the exit status and the problems found.
pub(super) fn check_files(options: &Options, files: &[PathBuf]) -> (Exit, Vec<Problem>) {
    let (mut status, mut found) = (Exit::Success, Vec::new());
    for file in files {
        let (file_status, problems, _) = check_file(options, &options.config.request(file, Level::Offline));
        status = status.max(options.lint_policy.status(file_status, &problems));
        found.extend(problems);
    }
    (status, found)
}

/// Reads and lints one configuration file. The returned exit status does not reflect `--deny` yet.
fn check_file(options: &Options, request: &Request<'_>) -> (Exit, Vec<Problem>, Option<Model>) {
    let mut reading = read(request);
    let status = reading.exit_status().into();
    options.lint_policy.run_lints(request, reading.model.as_ref(), &mut reading.problems);
    (status, reading.problems, reading.model)
}

/// Runs `--check-config --cluster`, which checks the nodes' files separately and against each other. Also
/// prints the expected master of each instance, unless the output format is machine-readable.
pub fn check_cluster(options: &Options, nodes: &[(String, PathBuf)]) -> Exit {
    let (status, problems, roles) = check_nodes(options, nodes);
    let status = report(options, &problems, status);
    if !options.message_format.is_some_and(|format| format.is_for_ci() || format == MessageFormat::Json) {
        return Stream::Stdout.print(&roles, status);
    }
    status
}

/// Returns the exit status and the problems of a cluster's files, and a description of each instance's
/// expected master.
pub(super) fn check_nodes(options: &Options, nodes: &[(String, PathBuf)]) -> (Exit, Vec<Problem>, String) {
    let (mut status, mut problems, mut models) = (Exit::Success, Vec::new(), Vec::new());
    let requests = nodes
        .iter()
        .map(|(name, file)| Request { config_id: name, ..options.config.request(file, Level::Offline) });
    for request in requests.clone() {
        let (file_status, mut found, model) = check_file(options, &request);
        // The lint `weight-too-small` guesses the peers' priorities. The cluster check repeats it with the
        // real ones.
        found.retain(|problem| problem.code != "weight-too-small");
        status = status.max(file_status);
        problems.push(found);
        models.extend(model);
    }
    let mut roles = String::new();
    if models.len() == nodes.len() {
        let members = nodes.iter().zip(&models).map(|((name, _), model)| Member { name, model });
        let cluster = lint_cluster(&members.collect::<Vec<_>>());
        for (node, request) in requests.enumerate() {
            let findings = cluster.findings.iter().filter(|(of, _)| *of == node).map(|(_, finding)| finding);
            options.lint_policy.add_findings(&request, findings, &mut problems[node]);
            let errors = cluster.errors.iter().filter(|(of, _)| *of == node).map(|(_, finding)| finding);
            let errors = options.lint_policy.errors(&request, errors);
            if !errors.is_empty() && status == Exit::Success {
                status = Exit::Reported;
            }
            problems[node].splice(0..0, errors);
        }
        roles.extend(cluster.roles.iter().map(|role| format!("{}\n", visible(role))));
    }
    let problems = problems.concat();
    (options.lint_policy.status(status, &problems), problems, roles)
}

/// Prints the problems, and returns `status` unless that fails.
fn report(options: &Options, found: &[Problem], status: Exit) -> Exit {
    let terminal = Stream::Stderr.is_terminal();
    let format =
        options.message_format.unwrap_or(if terminal { MessageFormat::Human } else { MessageFormat::Short });
    // CI formats go to stdout, so that they can be redirected to a file. Diagnostics for people and editors
    // go to stderr.
    let stream = if format.is_for_ci() { Stream::Stdout } else { Stream::Stderr };
    let mut text = render_problems(found, format, stream.terminal().color);
    if matches!(format, MessageFormat::Human | MessageFormat::Short) {
        text += &summary(found);
    }
    if let (MessageFormat::Human, Some(first)) = (format, found.first()) {
        text.extend(["\nRun `vrrpd explain ", first.code, "` for more information.\n"]);
    }
    stream.print(&text, status)
}

/// Returns a line that counts the errors and warnings in a configuration, or an empty string if there are at most 20.
fn summary(found: &[Problem]) -> String {
    const MANY: usize = 20;
    if found.len() <= MANY {
        return String::new();
    }
    let errors = found.iter().filter(|problem| problem.severity == Severity::Error).count();
    let files: HashSet<&Path> = found.iter().map(|problem| &*problem.file).collect();
    let (errors, warnings) = (count(errors, "error"), count(found.len() - errors, "warning"));
    format!("{errors} and {warnings} in {}\n", count(files.len(), "file"))
}

fn open_log(path: &Path) -> io::Result<std::fs::File> {
    OpenOptions::new().append(true).create(true).mode(0o600).custom_flags(libc::O_NOFOLLOW).open(path)
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;

    use super::*;
    use crate::cli::{ProgramName, parse};

    #[test]
    fn a_rejected_file_is_not_read_for_its_comments() {
        let directory = tempfile::tempdir().unwrap();
        let (pipe, main) = (directory.path().join("pipe"), directory.path().join("keepalived.conf"));
        // Opening the FIFO would block forever, because it has no writer.
        nix::unistd::mkfifo(&pipe, nix::sys::stat::Mode::S_IRUSR).unwrap();
        std::fs::write(&main, "include pipe\n").unwrap();
        let options =
            parse(ProgramName::of(None), ["--check-config".into()] as [OsString; 1]).unwrap().options;
        let (status, problems) = check_files(&options, &[pipe, main]);
        let codes: Vec<_> = problems.iter().map(|problem| problem.code).collect();
        assert_eq!(
            (status, codes),
            (Exit::Permission, vec!["no-main-file", "include-unread", "nothing-to-run"])
        );
    }

    #[test]
    fn many_problems_are_counted_at_the_end() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("keepalived.conf");
        let counted = |lines: usize| {
            std::fs::write(&file, "wrong\n".repeat(lines)).unwrap();
            summary(&read(&Request::offline(&file)).problems)
        };
        assert_eq!(counted(20), "");
        assert_eq!(counted(3_000), "3000 errors and 0 warnings in 1 file\n");
    }
}
