//! Configuration problems as shown to users.

use std::fmt;
use std::path::Path;
use std::sync::Arc;

use vrrpd_model::text::{visible, visible_path};

use super::consequence::{Class, Consequence};
use super::disclosure::{Disclosure, Source};
use super::enforcement::Enforcement;
use super::excerpt::Excerpt;
use super::invalid_probe::InvalidProbe;
use super::problem_kind::ProblemKind;
use super::problems::{Problems, Recorded};
use super::secrets::{HIDDEN, mask, takes_secret};
use super::text::{Lines, Position};
use super::variable_hint;

/// The severity of a configuration problem.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Severity {
    /// The configuration works, but should be reviewed.
    Warning,
    /// Part of the configuration is ignored or rejected.
    Error,
}

impl fmt::Display for Severity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Warning => "warning",
            Self::Error => "error",
        })
    }
}

/// A configuration problem with its source position. It displays as `file:line:column: error|warning: text`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// Path of the file, as given or as matched by an include.
    pub file: Arc<Path>,
    /// Line number, from 1. It is 0 for a problem with the whole file.
    pub line: u32,
    /// Column in characters, from 1. It is 0 for a problem with the whole file.
    pub column: u32,
    /// Whether the problem is a warning or an error.
    pub severity: Severity,
    /// Machine-readable code of the kind of problem.
    pub code: &'static str,
    /// The message, as one line.
    pub text: String,
    /// keepalived's wording of the message, if tools depend on it.
    pub keepalived: Option<String>,
    /// A "did you mean" suggestion.
    pub suggestion: Option<String>,
    /// How the problem affects the configuration test (`-t`), startup and reload.
    pub consequence: Consequence,
    /// The source line with the offending word marked. `None` for a problem with the whole file.
    pub excerpt: Option<Excerpt>,
    /// A second source position that helps to explain the problem.
    pub related: Option<Related>,
}

/// A secondary position of a problem, such as the first of two duplicate definitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Related {
    /// Label for a problem's second source position, such as the first of two duplicate definitions.
    pub label: &'static str,
    /// Path of the file, as given or as matched by an include.
    pub file: Arc<Path>,
    /// Line number, from 1.
    pub line: u32,
    /// Column in characters, from 1.
    pub column: u32,
    /// The source line with the relevant word marked.
    pub excerpt: Excerpt,
}

impl Problem {
    /// Returns keepalived's error class, if keepalived reports this problem as an error.
    pub const fn class(&self) -> Option<Class> {
        match self.consequence {
            Consequence::Reported(class)
            | Consequence::EndsReload(class)
            | Consequence::EndsDaemon(class) => Some(class),
            Consequence::ReadInPart => Some(Class::General),
            _ => None,
        }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:", visible_path(&self.file))?;
        if self.line > 0 {
            write!(f, "{}:{}:", self.line, self.column)?;
        }
        write!(f, " {}: {}", self.severity, self.text)?;
        match &self.suggestion {
            Some(word) => write!(f, "; did you mean `{word}`?"),
            None => Ok(()),
        }
    }
}

/// What is known about a [`Problem`] besides its fields, which are stable API.
#[derive(Clone, Debug)]
pub(super) struct Classification {
    pub(super) enforcement: Enforcement,
    pub(super) disclosure: Disclosure,
}

/// Returns the problems in input order as users see them, and the classification of each.
pub(super) fn classify(found: &Problems, lines: &Lines) -> (Vec<Problem>, Vec<Classification>) {
    let (mut problems, mut classifications) = (Vec::new(), Vec::new());
    for recorded in found.in_input_order() {
        let Some(problem) = problem(lines, recorded) else { continue };
        let source = Source {
            line: problem.excerpt.as_ref().map_or("", |excerpt| &excerpt.line),
            keyword: recorded.keyword,
            is_secret: found.is_secret(recorded.position),
        };
        let disclosure = Disclosure::of(&recorded.kind, &source);
        classifications.push(Classification { enforcement: recorded.enforcement, disclosure });
        problems.push(problem);
    }
    (problems, classifications)
}

fn problem(lines: &Lines, found: &Recorded) -> Option<Problem> {
    let Recorded { position, kind, related, keyword, .. } = found;
    let consequence = kind.consequence();
    let severity = match consequence {
        Consequence::Noted
        | Consequence::NoEffectYet
        | Consequence::Reported(
            Class::Warning | Class::Deprecated | Class::Security | Class::MultipleFiles,
        ) => Severity::Warning,
        _ => Severity::Error,
    };
    let text = variable_hint::message(kind, lines.physical(*position)?).unwrap_or_else(|| kind.to_string());
    let text = match (kind, keyword) {
        (ProblemKind::Expected { .. } | ProblemKind::NodeAddress { .. }, Some(keyword)) => {
            format!("invalid value for `{keyword}`: {text}")
        }
        _ => text,
    };
    let expects_url = matches!(kind, ProblemKind::Probe { .. });
    let mut problem = warning(lines, *position, kind.code(), &text, expects_url)?;
    problem.excerpt = problem.excerpt.map(|excerpt| match kind {
        ProblemKind::CutValue { .. } | ProblemKind::Probe { error: InvalidProbe::Credentials, .. } => {
            excerpt.redacted()
        }
        ProblemKind::UnknownKeyword { word, .. } if word == HIDDEN => excerpt.redacted(),
        // This is a malformed definition, such as `$PASSWORD = value`.
        ProblemKind::UnknownKeyword { word, .. } if word.starts_with('$') => excerpt.without_arguments(),
        ProblemKind::UnknownKeyword { suggestion: Some(meant), .. } if takes_secret(meant) => {
            excerpt.without_arguments()
        }
        _ => excerpt,
    });
    Some(Problem {
        severity,
        keepalived: kind.keepalived_message().map(|words| visible(&words).into_owned()),
        suggestion: kind.suggestion().map(|word| visible(&mask(&word, true)).into_owned()),
        consequence,
        related: related.and_then(|(position, label)| to_related(lines, position, label)),
        ..problem
    })
}

/// Creates a configuration warning that affects neither `-t` nor startup; `None` if `position` is not in `lines`.
/// `expects_url` is passed to [`mask`].
pub(super) fn warning(
    lines: &Lines,
    position: Position,
    code: &'static str,
    text: &str,
    expects_url: bool,
) -> Option<Problem> {
    let physical = lines.physical(position)?;
    Some(Problem {
        file: Arc::clone(physical.file),
        line: physical.number,
        column: if physical.number == 0 { 0 } else { physical.column() },
        severity: Severity::Warning,
        code,
        text: visible(&mask(text, expects_url)).into_owned(),
        keepalived: None,
        suggestion: None,
        consequence: Consequence::Noted,
        excerpt: Excerpt::of(physical),
        related: None,
    })
}

fn to_related(lines: &Lines, position: Position, label: &'static str) -> Option<Related> {
    let physical = lines.physical(position)?;
    let (file, excerpt) = (Arc::clone(physical.file), Excerpt::of(physical)?);
    Some(Related { label, file, line: physical.number, column: physical.column(), excerpt })
}
