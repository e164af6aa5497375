//! Renders configuration problems in the formats of `--message-format`.

mod ci;
mod diagnostic;
mod human;
mod json;

use std::cell::LazyCell;
use std::ffi::OsStr;

use clap::ValueEnum;
use vrrpd_config::{Problem, Severity};
use vrrpd_model::text::visible_path;

pub(super) use self::diagnostic::Diagnostic;

/// The output format for configuration problems, selected with `--message-format`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
#[value(rename_all = "lower")]
pub enum MessageFormat {
    /// Shows the line of the configuration file, with the error underlined.
    Human,
    /// `file:line:column: error|warning: message [code]`.
    Short,
    /// One JSON object on each line.
    Json,
    /// `(file: Line n) message`, as keepalived's `-t` prints it.
    Log,
    /// SARIF 2.1.0, the JSON format for static analysis results.
    Sarif,
    /// GitHub Actions annotations.
    GitHub,
    /// A GitLab Code Quality report.
    GitLab,
}

impl MessageFormat {
    /// Whether the message format is for a CI system. Such output goes to stdout instead of stderr.
    pub(super) fn is_for_ci(self) -> bool {
        matches!(self, Self::Sarif | Self::GitHub | Self::GitLab)
    }

    pub(super) fn from_name(name: &OsStr) -> Option<Self> {
        Self::from_str(name.to_str()?, false).ok()
    }
}

/// Renders configuration errors and warnings in the given format. `colours` only affects [`MessageFormat::Human`].
pub fn render_problems(problems: &[Problem], format: MessageFormat, colours: bool) -> String {
    let diagnostics: Vec<_> =
        problems.iter().map(|problem| Diagnostic::new(problem.clone(), false)).collect();
    render_diagnostics(&diagnostics, format, colours)
}

/// Like [`render_problems`], with the nodes of each problem and its effect on `--check-config`.
pub(super) fn render_diagnostics(diagnostics: &[Diagnostic], format: MessageFormat, colours: bool) -> String {
    let problems = LazyCell::new(|| diagnostics.iter().map(Diagnostic::annotated).collect::<Vec<_>>());
    match format {
        MessageFormat::Human => human::render(&problems, colours),
        MessageFormat::Short => {
            problems.iter().map(|problem| format!("{problem} [{}]\n", problem.code)).collect()
        }
        MessageFormat::Json => diagnostics.iter().map(json::render).collect(),
        MessageFormat::Log => problems.iter().map(log_line).collect(),
        MessageFormat::Sarif => ci::sarif(&problems),
        MessageFormat::GitHub => ci::github(&problems),
        MessageFormat::GitLab => ci::gitlab(diagnostics),
    }
}

/// Renders one configuration problem in the format of keepalived's `-t`, which tools parse. If tools search for keepalived's
/// wording of the problem, that wording precedes vrrpd's.
fn log_line(problem: &Problem) -> String {
    let line = if problem.line > 0 { format!(": Line {}", problem.line) } else { String::new() };
    let severity = if problem.severity == Severity::Warning { "WARNING - " } else { "" };
    let keepalived = problem.keepalived.as_ref().map(|text| format!("{text} - ")).unwrap_or_default();
    format!("({}{line}) {severity}{keepalived}{}\n", visible_path(&problem.file), ci::text(problem))
}

#[cfg(test)]
mod tests;
