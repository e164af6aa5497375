//! Keyword tables, and how statements are dispatched through them.

use std::sync::OnceLock;

use vrrpd_model::config::Command;
use vrrpd_model::text::nearest;

use super::line::{Line, LineResult};
use crate::context::Context;
use crate::draft::{Located, Seen};
use crate::problem_kind::ProblemKind;
use crate::tree::{Shape, Shapes, Statement};

/// Whether a keyword is implemented.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Status {
    /// The keyword is implemented.
    #[serde(rename = "works")]
    Effective,
    /// The keyword is parsed and validated but has no effect. Using it causes one warning.
    NoEffectYet,
    /// The keyword is recognized but not implemented, and the daemon refuses to start with it.
    Refused,
}

/// A keyword as listed in the documentation.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct Listed {
    /// Path of the enclosing block, or `/` for the top level.
    pub block: &'static str,
    /// The keyword's name.
    #[serde(rename = "keyword")]
    pub name: &'static str,
    /// Syntax of the keyword's arguments.
    pub usage: &'static str,
    /// Whether the keyword is implemented.
    pub status: Status,
    /// Why the keyword is unsafe to ignore, if it is unimplemented and prevents startup.
    pub refusal: Option<&'static str>,
}

/// How a keyword without arguments is treated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Bare {
    /// The keyword is valid without arguments.
    Allowed,
    /// A keyword without arguments is reported, and its line is ignored.
    Error,
    /// A keyword without arguments is a fatal error: keepalived exits with status 2.
    Fatal,
}

/// The syntax of a keyword's arguments, with the function that stores them in the block's settings `D`.
pub(super) enum Syntax<D: 'static> {
    /// The keyword takes no arguments, and ignores any that are given.
    Flag(fn(&mut D)),
    /// The keyword takes an optional boolean, which defaults to true.
    Bool(fn(&mut D, bool)),
    /// The keyword takes arguments that its handler parses.
    Words(fn(&mut D, &mut Line<'_, '_>) -> LineResult),
    /// The keyword takes a command line, optionally followed by a user and a group.
    Script(fn(&mut D, Option<Box<Located<Command>>>)),
    /// The keyword opens a block with one list entry per line.
    Entries(fn(&mut D, &mut Line<'_, '_>) -> LineResult),
    /// The keyword opens a block of keywords that update the enclosing block's settings.
    Block(&'static Table<D>),
    /// The keyword opens a block of keywords with its own settings. The handler parses the whole statement.
    Opens(&'static dyn Shapes, fn(&mut D, &Statement, &mut Context<'_>)),
    /// The keyword opens a list block that has a name or its own settings. The handler parses the whole
    /// statement.
    OpensEntries(fn(&mut D, &Statement, &mut Context<'_>)),
}

/// One row of a keyword table.
pub(super) struct Keyword<D: 'static> {
    pub(super) name: &'static str,
    usage: &'static str,
    status: Status,
    takes: Syntax<D>,
    bare: Bare,
    /// The keyword must not be repeated. If it is, the first occurrence applies.
    once: bool,
    /// Called when the keyword's block is opened, before its content is parsed.
    opened: Option<fn(&mut D, &Statement, &mut Context<'_>)>,
}

impl<D> Keyword<D> {
    const fn new(name: &'static str, usage: &'static str, takes: Syntax<D>, bare: Bare) -> Self {
        Self { name, usage, status: Status::Effective, takes, bare, once: false, opened: None }
    }

    pub(super) const fn flag(name: &'static str, set: fn(&mut D)) -> Self {
        Self::new(name, "", Syntax::Flag(set), Bare::Allowed)
    }

    pub(super) const fn boolean(name: &'static str, set: fn(&mut D, bool)) -> Self {
        Self::new(name, "[<bool>]", Syntax::Bool(set), Bare::Allowed)
    }

    /// Declares a keyword with arguments. By default, missing arguments are fatal.
    pub(super) const fn words(
        name: &'static str,
        usage: &'static str,
        set: fn(&mut D, &mut Line<'_, '_>) -> LineResult,
    ) -> Self {
        Self::new(name, usage, Syntax::Words(set), Bare::Fatal)
    }

    /// Declares a non-repeatable keyword that takes a script. By default, a missing script is fatal.
    pub(super) const fn script(name: &'static str, set: fn(&mut D, Option<Box<Located<Command>>>)) -> Self {
        Self::new(name, "<script> [<user> [<group>]]", Syntax::Script(set), Bare::Fatal).non_repeatable()
    }

    pub(super) const fn entries(
        name: &'static str,
        usage: &'static str,
        set: fn(&mut D, &mut Line<'_, '_>) -> LineResult,
    ) -> Self {
        Self::new(name, usage, Syntax::Entries(set), Bare::Allowed)
    }

    pub(super) const fn block(name: &'static str, table: &'static Table<D>) -> Self {
        Self::new(name, "{ ... }", Syntax::Block(table), Bare::Allowed)
    }

    pub(super) const fn opens(
        name: &'static str,
        usage: &'static str,
        shapes: &'static dyn Shapes,
        open: fn(&mut D, &Statement, &mut Context<'_>),
    ) -> Self {
        Self::new(name, usage, Syntax::Opens(shapes, open), Bare::Allowed)
    }

    pub(super) const fn opens_entries(
        name: &'static str,
        usage: &'static str,
        open: fn(&mut D, &Statement, &mut Context<'_>),
    ) -> Self {
        Self::new(name, usage, Syntax::OpensEntries(open), Bare::Allowed)
    }

    /// Makes missing arguments a non-fatal error.
    pub(super) const fn bare_is_error(mut self) -> Self {
        self.bare = Bare::Error;
        self
    }

    /// Allows the keyword without arguments.
    pub(super) const fn bare_is_allowed(mut self) -> Self {
        self.bare = Bare::Allowed;
        self
    }

    /// Makes missing arguments a fatal error.
    pub(super) const fn bare_is_fatal(mut self) -> Self {
        self.bare = Bare::Fatal;
        self
    }

    /// Makes repeating the keyword an error.
    pub(super) const fn non_repeatable(mut self) -> Self {
        self.once = true;
        self
    }

    /// Sets a function to call when the keyword's block is opened, before its content is parsed.
    pub(super) const fn when_opened(mut self, opened: fn(&mut D, &Statement, &mut Context<'_>)) -> Self {
        self.opened = Some(opened);
        self
    }

    /// Marks a keyword that is parsed but has no effect.
    #[expect(dead_code, reason = "all keywords are currently implemented")]
    pub(super) const fn no_effect(mut self) -> Self {
        self.status = Status::NoEffectYet;
        self
    }

    /// Marks an unimplemented keyword that is unsafe to ignore.
    #[expect(dead_code, reason = "all keywords are currently implemented")]
    pub(super) const fn refused(mut self) -> Self {
        self.status = Status::Refused;
        self
    }

    fn shape(&self) -> Shape {
        match &self.takes {
            Syntax::Flag(_) | Syntax::Bool(_) | Syntax::Words(_) => Shape::Line,
            Syntax::Script(_) => Shape::Script,
            Syntax::Entries(_) | Syntax::OpensEntries(_) => Shape::Entries,
            Syntax::Block(table) => Shape::Block(*table),
            Syntax::Opens(shapes, _) => Shape::Block(*shapes),
        }
    }
}

/// The keywords of one block.
pub(super) struct Table<D: 'static> {
    /// Path of the block, or `/` for the top level.
    pub(super) block: &'static str,
    keywords: &'static [Keyword<D>],
    /// Further keywords, shared with other blocks.
    shared: &'static [&'static [Keyword<D>]],
    /// Whether the block as a whole is implemented.
    status: Status,
    reuse_test: Option<fn(&[Statement]) -> bool>,
    /// The table's keywords, indexed by the length of their names.
    by_length: OnceLock<Vec<Vec<&'static Keyword<D>>>>,
}

impl<D> Table<D> {
    pub(super) const fn new(block: &'static str, keywords: &'static [Keyword<D>]) -> Self {
        let by_length = OnceLock::new();
        Self { block, keywords, shared: &[], status: Status::Effective, reuse_test: None, by_length }
    }

    /// Enables caching of the parse result for identical block bodies for which the given predicate returns
    /// true. The block's parser must handle a `SharedBody`.
    pub(super) const fn reuse_test(mut self, are: fn(&[Statement]) -> bool) -> Self {
        self.reuse_test = Some(are);
        self
    }

    /// Adds keywords that are shared with other blocks.
    pub(super) const fn sharing(mut self, shared: &'static [&'static [Keyword<D>]]) -> Self {
        self.shared = shared;
        self
    }

    /// Sets the implementation status of a block that is unimplemented or is nested in an unimplemented
    /// block.
    #[expect(dead_code, reason = "all blocks are currently implemented")]
    pub(super) const fn part_of(mut self, status: Status) -> Self {
        self.status = status;
        self
    }

    fn rows(&self) -> impl Iterator<Item = &'static Keyword<D>> + use<D> {
        self.keywords.iter().chain(self.shared.iter().copied().flatten())
    }

    fn find(&self, name: &str) -> Option<&'static Keyword<D>> {
        // Few keywords have the same length, and a large file needs a lookup for every line.
        let by_length = self.by_length.get_or_init(|| {
            let longest = self.rows().map(|row| row.name.len()).max().unwrap_or_default();
            let of_length = |length| self.rows().filter(|row| row.name.len() == length).collect();
            (0..=longest).map(of_length).collect()
        });
        let first = name.as_bytes().first();
        let has_name = |row: &&Keyword<D>| row.name.as_bytes().first() == first && row.name == name;
        by_length.get(name.len())?.iter().copied().find(has_name)
    }

    pub(super) fn contains(&self, name: &str) -> bool {
        self.find(name).is_some()
    }

    pub(super) fn listed(&self) -> Vec<Listed> {
        let row = |row: &Keyword<D>| Listed {
            block: self.block,
            name: row.name,
            usage: row.usage,
            status: self.status_of(row),
            refusal: (self.status_of(row) == Status::Refused)
                .then_some("the election, the packets or the traffic would change"),
        };
        self.rows().map(row).collect()
    }

    /// Returns a keyword's implementation status. A keyword in an unimplemented block inherits the block's
    /// status.
    fn status_of(&self, row: &Keyword<D>) -> Status {
        if row.status == Status::Effective { self.status } else { row.status }
    }

    /// Returns the block's name for messages.
    fn display_name(&self) -> &'static str {
        if self.block == "/" { "the file's root level" } else { self.block }
    }

    /// Parses all statements of a block into `draft`.
    pub(super) fn apply(
        &'static self,
        statements: &[Statement],
        draft: &mut D,
        seen: &mut Seen,
        context: &mut Context<'_>,
    ) {
        for statement in statements {
            self.statement(statement, draft, seen, context);
        }
    }

    pub(super) fn statement(
        &'static self,
        statement: &Statement,
        draft: &mut D,
        seen: &mut Seen,
        context: &mut Context<'_>,
    ) {
        let word = statement.keyword();
        let stray = statement.block.as_ref().is_some_and(|block| !block.expected) && word.is_empty();
        if stray {
            return;
        }
        let Some(row) = self.find(word) else {
            return context.problems.add(statement.position(), self.unknown(word, context.block_of_keyword));
        };
        if row.once {
            let position = statement.position();
            let first = seen.first(row.name, position);
            if first != position {
                let problem = ProblemKind::Repeated { keyword: word.to_owned() };
                return context.problems.add_related(position, problem, Some((first, "this one counts")));
            }
        }
        self.row(row, statement, draft, seen, context);
    }

    fn unknown(&self, word: &str, home: fn(&str) -> Option<&'static str>) -> ProblemKind {
        let block = self.display_name();
        if let Some(right) = home(word).filter(|right| *right != block) {
            return ProblemKind::Misplaced { word: word.to_owned(), block, right };
        }
        let suggestion = nearest(word, self.rows().map(|row| row.name));
        ProblemKind::UnknownKeyword { word: word.to_owned(), block, suggestion }
    }

    fn row(
        &self,
        row: &'static Keyword<D>,
        statement: &Statement,
        draft: &mut D,
        seen: &mut Seen,
        context: &mut Context<'_>,
    ) {
        // A command line with an unclosed quote has no words either, but is reported separately.
        let alone = statement.words.len() == 1 && statement.rest.is_empty();
        if alone && !self.bare(row, statement, context) {
            return;
        }
        if let Some(opened) = row.opened {
            opened(draft, statement, context);
        }
        let mut line = Line::new(statement, row.name, context);
        let set = match &row.takes {
            Syntax::Flag(set) => {
                set(draft);
                Ok(())
            }
            Syntax::Bool(set) => line.boolean().map(|value| {
                line.idle |= !value;
                set(draft, value);
            }),
            Syntax::Words(set) => set(draft, &mut line),
            Syntax::Script(set) => line.script().map(|command| set(draft, command.map(Box::new))),
            Syntax::Entries(set) => entries(*set, statement, draft, &mut line),
            Syntax::Block(table) => {
                table.apply(statement.children(), draft, seen, line.context);
                Ok(())
            }
            Syntax::Opens(_, open) | Syntax::OpensEntries(open) => {
                open(draft, statement, line.context);
                Ok(())
            }
        };
        match set {
            Ok(()) if !line.idle => self.report_status(row, statement, context),
            Ok(()) => {}
            Err(rejected) => context.problems.add(rejected.position, rejected.problem),
        }
    }

    /// Handles a keyword without arguments. Returns whether it is valid, and reports it otherwise.
    fn bare(&self, row: &Keyword<D>, statement: &Statement, context: &mut Context<'_>) -> bool {
        let keyword = row.name.to_owned();
        let what = if row.usage.starts_with('<') { row.usage } else { "a value" };
        let early = matches!(self.block, "/" | "global_defs");
        match row.bare {
            Bare::Allowed => return true,
            Bare::Error => {
                context.problems.add(statement.position(), ProblemKind::Incomplete { keyword, what })
            }
            Bare::Fatal => {
                context.problems.add(statement.position(), ProblemKind::MissingWord { keyword, what, early })
            }
        }
        false
    }

    fn report_status(&self, row: &'static Keyword<D>, statement: &Statement, context: &mut Context<'_>) {
        let keyword = row.name;
        let problem = match row.status {
            Status::Effective => return,
            Status::NoEffectYet => ProblemKind::NoEffectYet { keyword },
            Status::Refused => ProblemKind::Refused { keyword },
        };
        context.problems.once(statement.position(), self.block, keyword, problem);
    }
}

/// Parses each line of a block as one entry. An invalid entry does not affect the others.
fn entries<D>(
    set: fn(&mut D, &mut Line<'_, '_>) -> LineResult,
    statement: &Statement,
    draft: &mut D,
    line: &mut Line<'_, '_>,
) -> LineResult {
    if let Some(surplus) = statement.words.get(1) {
        let problem =
            ProblemKind::SurplusWord { keyword: statement.keyword().to_owned(), word: surplus.to_string() };
        line.context.problems.add(surplus.position, problem);
    }
    let Some(block) = &statement.block else { return Ok(()) };
    for entry in &block.statements {
        if entry.keyword().is_empty() {
            continue;
        }
        let mut line = Line::new(entry, line.keyword, line.context);
        if let Err(rejected) = set(draft, &mut line) {
            line.context.problems.add(rejected.position, rejected.problem);
        }
    }
    Ok(())
}

impl<D> Shapes for Table<D> {
    fn shape(&self, keyword: &str) -> Option<Shape> {
        self.find(keyword).map(Keyword::shape)
    }

    fn reuse_test(&self) -> Option<fn(&[Statement]) -> bool> {
        self.reuse_test
    }
}
