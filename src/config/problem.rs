//! Configuration problems as shown to users, and their collection during reading.

use std::collections::HashSet;
use std::fmt;
use std::path::Path;
use std::sync::Arc;

use vrrpd_model::text::{visible, visible_path};

use super::consequence::{Class, Consequence};
use super::excerpt::Excerpt;
use super::impact::Impact;
use super::invalid_probe::InvalidProbe;
use super::problem_kind::ProblemKind;
use super::secrets::{Disclosure, HIDDEN, Source, mask, takes_secret};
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

/// Maximum number of configuration problems that are stored unconditionally.
const MAX_PROBLEMS: usize = 10_000;

/// A recorded problem with its position and an optional labelled second position.
#[derive(Debug)]
struct Recorded {
    position: Position,
    kind: ProblemKind,
    related: Option<(Position, &'static str)>,
    /// The keyword of the statement that has the problem, if it is known.
    keyword: Option<&'static str>,
    impact: Impact,
}

/// What is known about a [`Problem`] besides its fields, which are stable API.
#[derive(Clone, Debug)]
pub(super) struct Classification {
    pub(super) impact: Impact,
    pub(super) disclosure: Disclosure,
}

/// Collects problems while a configuration is read.
#[derive(Debug, Default)]
pub(super) struct Problems {
    found: Vec<Recorded>,
    /// Number of problems added, including those that were not stored.
    added: usize,
    consequences: HashSet<Consequence>,
    impacts: HashSet<Impact>,
    /// The keywords that have a problem with their arguments.
    invalid_keywords: HashSet<&'static str>,
    /// The logical lines whose values are secret according to the keyword tables.
    secret_lines: HashSet<u32>,
}

impl Problems {
    /// Records a configuration problem. After [`MAX_PROBLEMS`], only problems with a new [`Consequence`] or
    /// [`Impact`] are stored, so that a file of garbage cannot exhaust memory.
    pub(super) fn add(&mut self, position: Position, kind: ProblemKind) {
        self.add_related(position, kind, None);
    }

    /// Keeps the values on the line of `position` out of public messages.
    pub(super) fn mark_secret(&mut self, position: Position) {
        self.secret_lines.insert(position.line);
    }

    /// Whether part of the text could not be read. Other problems may then be spurious.
    pub(super) fn is_incomplete(&self) -> bool {
        self.consequences.contains(&Consequence::ReadInPart)
    }

    /// Returns the phrase for a block without a value for `keyword`, whose line may have been rejected.
    pub(super) fn describe_missing(&self, keyword: &str) -> String {
        let valid = if self.invalid_keywords.contains(keyword) { " valid" } else { "" };
        format!("has no{valid} `{keyword}`")
    }

    pub(super) fn count(&self) -> usize {
        self.added
    }

    /// Adds a problem with a labelled second position.
    pub(super) fn add_related(
        &mut self,
        position: Position,
        kind: ProblemKind,
        related: Option<(Position, &'static str)>,
    ) {
        self.record(Recorded { position, impact: Impact::of(&kind), kind, related, keyword: None });
    }

    /// Like [`Self::add_related`], for a problem that does not have the usual impact of its kind.
    pub(super) fn add_with_impact(
        &mut self,
        position: Position,
        kind: ProblemKind,
        related: Option<(Position, &'static str)>,
        impact: Impact,
    ) {
        self.record(Recorded { position, kind, related, keyword: None, impact });
    }

    /// Adds a problem with the arguments of `keyword`, so that its message can name the keyword.
    pub(super) fn add_for_keyword(
        &mut self,
        position: Position,
        kind: ProblemKind,
        keyword: &'static str,
        impact: Impact,
    ) {
        self.record(Recorded { position, kind, related: None, keyword: Some(keyword), impact });
    }

    fn record(&mut self, found: Recorded) {
        self.added += 1;
        self.invalid_keywords.extend(found.keyword);
        let consequence = found.kind.consequence();
        let is_new_consequence = self.consequences.insert(consequence);
        let is_new_impact = self.impacts.insert(found.impact);
        if is_new_consequence || is_new_impact || self.found.len() < MAX_PROBLEMS {
            self.found.push(found);
        }
    }

    /// Refines each reference to an undefined block that follows it. `definition` gets the block's kind and name.
    pub(super) fn find_later_definitions(
        &mut self,
        definition: impl Fn(&'static str, &str) -> Option<Position>,
    ) {
        for found in &mut self.found {
            if let ProblemKind::Undefined { kind, name, .. } = &found.kind
                && let Some(position) = definition(kind, name).filter(|position| *position > found.position)
            {
                found.kind = ProblemKind::DefinedLater { kind, name: name.clone() };
                found.related = Some((position, "defined here"));
            }
        }
    }

    /// Adds the problems that another stage of reading the configuration has collected.
    pub(super) fn absorb(&mut self, other: Self) {
        self.added += other.added - other.found.len();
        self.secret_lines.extend(other.secret_lines);
        for found in other.found {
            self.record(found);
        }
    }

    /// Returns the sorted numbers of all lines that a problem refers to, or `None` if some problems were not
    /// stored.
    pub(super) fn lines(&self) -> Option<Vec<u32>> {
        let found = self.found.iter().flat_map(|found| {
            let related = found.related.map(|(position, _)| position.line);
            [found.position.line].into_iter().chain(related)
        });
        let mut lines: Vec<u32> = found.collect();
        lines.sort_unstable();
        (self.added == self.found.len()).then_some(lines)
    }

    /// Returns all problems in input order.
    pub(super) fn into_problems(self, lines: &Lines) -> Vec<Problem> {
        self.into_classified(lines).0
    }

    /// Keeps only the read errors of an incomplete text. Other problems may be caused by the missing part.
    pub(super) fn retain_read_errors(&mut self) {
        self.found.retain(|found| {
            matches!(found.kind.consequence(), Consequence::ReadInPart | Consequence::IncludeFailed)
        });
    }

    /// Returns all problems in input order, and the classification of each.
    pub(super) fn into_classified(mut self, lines: &Lines) -> (Vec<Problem>, Vec<Classification>) {
        self.found.sort_by_key(|found| found.position);
        let classify = |found: &Recorded| {
            let problem = problem(lines, found)?;
            let source = Source {
                line: problem.excerpt.as_ref().map_or("", |excerpt| &excerpt.line),
                keyword: found.keyword,
                is_secret: self.secret_lines.contains(&found.position.line),
            };
            let disclosure = Disclosure::of(&found.kind, &source);
            Some((problem, Classification { impact: found.impact, disclosure }))
        };
        self.found.iter().filter_map(classify).unzip()
    }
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
