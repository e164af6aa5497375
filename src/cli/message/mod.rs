//! Renders configuration problems in the formats of `--message-format`.

mod ci;
#[cfg(test)]
mod common_errors_tests;
mod human;
mod json;
mod log;
mod short;

use std::ffi::OsStr;

use vrrpd_config::Problem;

/// The output format for configuration problems, selected with `--message-format`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageFormat {
    /// The source line, with the error underlined.
    Human,
    /// `file:line:column: error|warning: message`.
    Short,
    /// One JSON object on each line.
    Json,
    /// `(file: Line n) message`, as keepalived's `-t` prints it.
    Log,
    /// SARIF 2.1.0.
    Sarif,
    /// GitHub Actions annotations.
    GitHub,
    /// A GitLab Code Quality report.
    GitLab,
}

impl MessageFormat {
    /// Whether the format is for a CI system, and so goes to stdout.
    pub(super) fn is_for_ci(self) -> bool {
        matches!(self, Self::Sarif | Self::GitHub | Self::GitLab)
    }

    pub(super) fn from_name(name: &OsStr) -> Option<Self> {
        match name.to_str() {
            Some("human") => Some(Self::Human),
            Some("short") => Some(Self::Short),
            Some("json") => Some(Self::Json),
            Some("log") => Some(Self::Log),
            Some("sarif") => Some(Self::Sarif),
            Some("github") => Some(Self::GitHub),
            Some("gitlab") => Some(Self::GitLab),
            _ => None,
        }
    }
}

/// Renders `problems`. `colours` only affects [`MessageFormat::Human`].
pub fn render_problems(problems: &[Problem], format: MessageFormat, colours: bool) -> String {
    match format {
        MessageFormat::Human => human::render(problems, colours),
        MessageFormat::Short => problems.iter().map(short::render).collect(),
        MessageFormat::Json => problems.iter().map(json::render).collect(),
        MessageFormat::Log => problems.iter().map(log::render).collect(),
        MessageFormat::Sarif => ci::sarif(problems),
        MessageFormat::GitHub => ci::github(problems),
        MessageFormat::GitLab => ci::gitlab(problems),
    }
}
