//! Problems as people read them, and their collection.

use std::collections::{HashMap, HashSet};
use std::fmt;
use std::path::Path;
use std::sync::Arc;

use vrrpd_model::text::{visible, visible_path};

use super::consequence::{Class, Consequence};
use super::excerpt::Excerpt;
use super::fault::Fault;
use super::keepalived_words::words;
use super::text::{Lines, Position};

/// How bad a problem is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Severity {
    /// Works, but look.
    Warning,
    /// Something of the file does not count.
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

/// A fault with its place, as people read it: `file:line:column: error|warning: what`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// The file as it was named or found.
    pub file: Arc<Path>,
    /// From 1; 0 when the whole file is meant.
    pub line: u32,
    /// From 1, in characters; 0 when the whole file is meant.
    pub column: u32,
    /// How bad it is.
    pub severity: Severity,
    /// Short name of the kind of fault.
    pub code: &'static str,
    /// One sentence.
    pub text: String,
    /// keepalived's own words for it, where tools read them.
    pub keepalived: Option<String>,
    /// What may have been meant.
    pub suggestion: Option<String>,
    /// What follows from it.
    pub consequence: Consequence,
    /// The line and the word in it; `None` when the whole file is meant.
    pub excerpt: Option<Excerpt>,
    /// Another place that has to do with it.
    pub related: Option<Related>,
}

/// A further place, such as the first definition of what is defined twice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Related {
    /// What is there.
    pub label: &'static str,
    /// The file as it was named or found.
    pub file: Arc<Path>,
    /// From 1.
    pub line: u32,
    /// From 1, in characters.
    pub column: u32,
    /// The line and the word in it.
    pub excerpt: Excerpt,
}

impl Problem {
    /// keepalived's fault class, when it reports the fault as one.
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

/// Faults that are kept whatever they are.
const MOST: usize = 10_000;

/// A fault, where it is, and a further place with what is there.
#[derive(Debug)]
struct Found {
    place: Position,
    fault: Fault,
    related: Option<(Position, &'static str)>,
}

/// Collects faults while a configuration is read.
#[derive(Debug, Default)]
pub(super) struct Problems {
    found: Vec<Found>,
    /// Those too that were not kept.
    added: usize,
    consequences: HashSet<Consequence>,
    /// Keywords of which it was said once that they have no effect or are refused.
    /// With the index of what was found, if it was kept.
    told: HashMap<(&'static str, &'static str), Option<usize>>,
    /// Lines with one of these that was not the first.
    told_again: Vec<u32>,
}

impl Problems {
    /// Adds a fault. Beyond [`MOST`] only what changes the verdict is kept: nobody reads that many, and a file that is
    /// no configuration at all must not fill the memory.
    pub(super) fn add(&mut self, place: Position, fault: Fault) {
        self.add_related(place, fault, None);
    }

    /// Whether text is missing, so that what else is wrong would be wrong with something that nobody wrote.
    pub(super) fn read_in_part(&self) -> bool {
        self.consequences.contains(&Consequence::ReadInPart)
    }

    /// How many were added.
    pub(super) fn count(&self) -> usize {
        self.added
    }

    /// Adds a fault with a further place, and what is there.
    pub(super) fn add_related(
        &mut self,
        place: Position,
        fault: Fault,
        related: Option<(Position, &'static str)>,
    ) {
        self.added += 1;
        let consequence = fault.consequence();
        let news = self.consequences.insert(consequence);
        if news || self.found.len() < MOST {
            self.found.push(Found { place, fault, related });
        }
    }

    /// Adds a fault that is told once for each keyword of a block: where it stands first, whatever was judged first.
    pub(super) fn once(&mut self, place: Position, block: &'static str, keyword: &'static str, fault: Fault) {
        let next = self.found.len();
        match self.told.get(&(block, keyword)) {
            None => {
                self.add(place, fault);
                let kept = (self.found.len() > next).then_some(next);
                self.told.insert((block, keyword), kept);
            }
            Some(index) => {
                self.told_again.push(place.line);
                if let Some(found) = index.and_then(|index| self.found.get_mut(index)) {
                    found.place = found.place.min(place);
                }
            }
        }
    }

    /// Takes over what was found by another step of the reading.
    pub(super) fn absorb(&mut self, other: Self) {
        self.added += other.added - other.found.len();
        for Found { place, fault, related } in other.found {
            self.add_related(place, fault, related);
        }
    }

    /// The lines that have to do with one, in rising order; `None` when not all were kept.
    pub(super) fn lines(&self) -> Option<Vec<u32>> {
        let found = self.found.iter().flat_map(|found| {
            let related = found.related.map(|(place, _)| place.line);
            [found.place.line].into_iter().chain(related)
        });
        let mut lines: Vec<u32> = found.chain(self.told_again.iter().copied()).collect();
        lines.sort_unstable();
        (self.added == self.found.len()).then_some(lines)
    }

    /// All problems in the order of the input.
    pub(super) fn into_problems(mut self, lines: &Lines) -> Vec<Problem> {
        self.found.sort_by_key(|found| found.place);
        self.found.into_iter().filter_map(|found| problem(lines, &found)).collect()
    }
}

fn problem(lines: &Lines, found: &Found) -> Option<Problem> {
    let Found { place, fault, related } = found;
    let consequence = fault.consequence();
    let severity = match consequence {
        Consequence::Noted
        | Consequence::NoEffectYet
        | Consequence::Reported(
            Class::Warning | Class::Deprecated | Class::Security | Class::MultipleFiles,
        ) => Severity::Warning,
        _ => Severity::Error,
    };
    let mut remark = remark(lines, *place, fault.code(), &fault.to_string())?;
    if matches!(fault, Fault::CutValue { .. }) {
        remark.excerpt = remark.excerpt.map(Excerpt::redacted);
    }
    Some(Problem {
        severity,
        keepalived: words(fault).map(|words| visible(&words).into_owned()),
        suggestion: fault.suggestion().map(|word| visible(&word).into_owned()),
        consequence,
        related: related.and_then(|(place, label)| elsewhere(lines, place, label)),
        ..remark
    })
}

/// A warning of which nothing follows; `None` when there is no such place.
pub(super) fn remark(lines: &Lines, place: Position, code: &'static str, text: &str) -> Option<Problem> {
    let spot = lines.spot(place)?;
    Some(Problem {
        file: spot.file,
        line: spot.line,
        column: if spot.line == 0 { 0 } else { spot.column },
        severity: Severity::Warning,
        code,
        text: visible(text).into_owned(),
        keepalived: None,
        suggestion: None,
        consequence: Consequence::Noted,
        excerpt: lines.physical(place).and_then(Excerpt::of),
        related: None,
    })
}

fn elsewhere(lines: &Lines, place: Position, label: &'static str) -> Option<Related> {
    let (spot, excerpt) = (lines.spot(place)?, Excerpt::of(lines.physical(place)?)?);
    Some(Related { label, file: spot.file, line: spot.line, column: spot.column, excerpt })
}
