//! Collects the problems that are found while a configuration is read.

use std::collections::HashSet;

use super::consequence::Consequence;
use super::enforcement::Enforcement;
use super::problem_kind::ProblemKind;
use super::text::Position;

/// Maximum number of configuration problems that are stored unconditionally.
const MAX_PROBLEMS: usize = 10_000;

/// A recorded problem with its position and an optional labelled second position.
#[derive(Debug)]
pub(super) struct Recorded {
    pub(super) position: Position,
    pub(super) kind: ProblemKind,
    pub(super) related: Option<(Position, &'static str)>,
    /// The keyword of the statement that has the problem, if it is known.
    pub(super) keyword: Option<&'static str>,
    pub(super) enforcement: Enforcement,
}

/// Collects problems while a configuration is read.
#[derive(Debug, Default)]
pub(super) struct Problems {
    found: Vec<Recorded>,
    /// Number of problems added, including those that were not stored.
    added: usize,
    consequences: HashSet<Consequence>,
    enforcements: HashSet<Enforcement>,
    /// The keywords that have a problem with their arguments.
    invalid_keywords: HashSet<&'static str>,
    /// The logical lines whose values are secret according to the keyword tables.
    secret_lines: HashSet<u32>,
}

impl Problems {
    /// Records a configuration problem. After [`MAX_PROBLEMS`], only problems with a new [`Consequence`] or
    /// [`Enforcement`] are stored, so that a file of garbage cannot exhaust memory.
    pub(super) fn add(&mut self, position: Position, kind: ProblemKind) {
        self.add_related(position, kind, None);
    }

    /// Keeps the values on the line of `position` out of public messages.
    pub(super) fn mark_secret(&mut self, position: Position) {
        self.secret_lines.insert(position.line);
    }

    pub(super) fn is_secret(&self, position: Position) -> bool {
        self.secret_lines.contains(&position.line)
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
        self.record(Recorded { position, enforcement: Enforcement::of(&kind), kind, related, keyword: None });
    }

    /// Like [`Self::add_related`], for a problem that is not enforced as its kind usually is.
    pub(super) fn add_with_enforcement(
        &mut self,
        position: Position,
        kind: ProblemKind,
        related: Option<(Position, &'static str)>,
        enforcement: Enforcement,
    ) {
        self.record(Recorded { position, kind, related, keyword: None, enforcement });
    }

    /// Adds a problem with the arguments of `keyword`, so that its message can name the keyword.
    pub(super) fn add_for_keyword(
        &mut self,
        position: Position,
        kind: ProblemKind,
        keyword: &'static str,
        enforcement: Enforcement,
    ) {
        self.record(Recorded { position, kind, related: None, keyword: Some(keyword), enforcement });
    }

    fn record(&mut self, found: Recorded) {
        self.added += 1;
        self.invalid_keywords.extend(found.keyword);
        let consequence = found.kind.consequence();
        let is_new_consequence = self.consequences.insert(consequence);
        let is_new_enforcement = self.enforcements.insert(found.enforcement);
        if is_new_consequence || is_new_enforcement || self.found.len() < MAX_PROBLEMS {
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

    /// Keeps only the read errors of an incomplete text. Other problems may be caused by the missing part.
    pub(super) fn retain_read_errors(&mut self) {
        self.found.retain(|found| {
            matches!(found.kind.consequence(), Consequence::ReadInPart | Consequence::IncludeFailed)
        });
    }

    /// Returns the stored problems in input order.
    pub(super) fn in_input_order(&self) -> Vec<&Recorded> {
        let mut found: Vec<&Recorded> = self.found.iter().collect();
        found.sort_by_key(|found| found.position);
        found
    }
}
