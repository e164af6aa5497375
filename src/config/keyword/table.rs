//! Keyword tables, and how statements are dispatched through them.

use std::ops::RangeInclusive;
use std::sync::OnceLock;
use std::time::Duration;

use vrrpd_model::config::Command;
use vrrpd_model::text::nearest;

use super::check_command;
use super::line::{Line, LineResult, Rejected};
use super::quoting::Quoting;
use super::script_kind::ScriptKind;
use crate::context::Context;
use crate::draft::{Located, Seen};
use crate::enforcement::Enforcement;
use crate::problem_kind::ProblemKind;
use crate::secrets::HIDDEN;
use crate::text::Position;
use crate::tree::{Shape, Shapes, Statement};

/// Whether a keyword is implemented.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Status {
    /// The keyword is implemented.
    #[serde(rename = "works")]
    Effective,
    /// The keyword is parsed and validated but has no effect. No keyword has this status at present.
    NoEffectYet,
    /// The keyword is recognized but not implemented, and the daemon refuses to start with it.
    /// No keyword has this status at present.
    Refused,
}

/// A keyword as listed in the documentation.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct Listed {
    /// Path of the configuration block in which the keyword is allowed, or `/` for the top level.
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

/// What a keyword table declares about a keyword, apart from its parser.
#[derive(Clone, Debug)]
pub(super) struct Declaration {
    listed: Listed,
    script: Option<ScriptKind>,
}

impl Declaration {
    pub(super) fn listed(&self) -> &Listed {
        &self.listed
    }

    pub(super) fn script(&self) -> Option<ScriptKind> {
        self.script
    }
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

/// Parses one configuration line into the settings `D` of its block.
type Parser<D> = fn(&mut D, &mut Line<'_, '_>) -> LineResult;
/// Parses the first argument of a line as seconds, with the keyword's range and precision.
type SecondsParser = fn(&mut Line<'_, '_>) -> Result<Duration, Rejected>;
/// Parses a statement and its nested block into the settings `D` of the enclosing block.
type BlockParser<D> = fn(&mut D, &Statement, &mut Context<'_>);

/// The syntax of a keyword's arguments, with the function that stores them in the block's settings `D`.
pub(super) enum Syntax<D: 'static> {
    /// The keyword takes no arguments, and ignores any that are given.
    Flag(fn(&mut D)),
    /// The keyword takes no arguments. Its handler gets the keyword's position, for use in later error messages.
    FlagAt(fn(&mut D, Position)),
    /// The keyword takes an optional boolean, which defaults to true.
    Bool(fn(&mut D, bool)),
    /// The keyword takes any word.
    Text(fn(&mut D, String)),
    /// The keyword takes an integer from `low` to `high`.
    Number { low: i64, high: i64, set: fn(&mut D, u32) },
    /// The keyword takes a duration.
    Seconds(SecondsParser, fn(&mut D, Duration)),
    /// The keyword takes arguments that its handler parses.
    Words(Parser<D>),
    /// The keyword takes a command line, optionally followed by a user and a group.
    Script(fn(&mut D, Option<Box<Located<Command>>>)),
    /// The keyword opens a block with one list entry per line.
    Entries(Parser<D>),
    /// The keyword opens a block of keywords that update the enclosing block's settings.
    Block(&'static Table<D>),
    /// The keyword opens a block of keywords with its own settings. The handler parses the whole statement.
    Opens(&'static dyn Shapes, BlockParser<D>),
    /// The keyword opens a list block that has a name or its own settings. The handler parses the whole
    /// statement.
    OpensEntries(BlockParser<D>),
}

/// One row of a keyword table.
pub(super) struct Keyword<D: 'static> {
    pub(super) name: &'static str,
    usage: &'static str,
    takes: Syntax<D>,
    bare: Bare,
    /// The keyword must not be repeated. If it is, the first occurrence applies.
    once: bool,
    quoting: Quoting,
    /// Set if the keyword's argument is a command to run.
    script: Option<ScriptKind>,
    /// For a deprecated keyword, the advice in its warning.
    deprecation: Option<&'static str>,
    /// Called when the keyword's block is opened, before its content is parsed.
    opened: Option<BlockParser<D>>,
}

impl<D> Keyword<D> {
    const fn new(name: &'static str, usage: &'static str, takes: Syntax<D>, bare: Bare) -> Self {
        Self {
            name,
            usage,
            takes,
            bare,
            once: false,
            quoting: Quoting::ByUsage,
            script: None,
            deprecation: None,
            opened: None,
        }
    }

    pub(super) const fn flag(name: &'static str, set: fn(&mut D)) -> Self {
        Self::new(name, "", Syntax::Flag(set), Bare::Allowed)
    }

    pub(super) const fn flag_at(name: &'static str, set: fn(&mut D, Position)) -> Self {
        Self::new(name, "", Syntax::FlagAt(set), Bare::Allowed)
    }

    pub(super) const fn boolean(name: &'static str, set: fn(&mut D, bool)) -> Self {
        Self::new(name, "[<bool>]", Syntax::Bool(set), Bare::Allowed)
    }

    pub(super) const fn text(name: &'static str, usage: &'static str, set: fn(&mut D, String)) -> Self {
        Self::new(name, usage, Syntax::Text(set), Bare::Fatal)
    }

    pub(super) const fn number(
        name: &'static str,
        usage: &'static str,
        range: RangeInclusive<i64>,
        set: fn(&mut D, u32),
    ) -> Self {
        Self::new(name, usage, Syntax::Number { low: *range.start(), high: *range.end(), set }, Bare::Fatal)
    }

    pub(super) const fn seconds(name: &'static str, parse: SecondsParser, set: fn(&mut D, Duration)) -> Self {
        Self::new(name, "<seconds>", Syntax::Seconds(parse, set), Bare::Fatal)
    }

    /// Declares a keyword with arguments. By default, missing arguments are fatal.
    pub(super) const fn words(name: &'static str, usage: &'static str, set: Parser<D>) -> Self {
        Self::new(name, usage, Syntax::Words(set), Bare::Fatal)
    }

    /// Declares a non-repeatable keyword with arguments. Missing arguments are a non-fatal error.
    pub(super) const fn unique(name: &'static str, usage: &'static str, set: Parser<D>) -> Self {
        Self::new(name, usage, Syntax::Words(set), Bare::Error).non_repeatable()
    }

    /// Declares a non-repeatable keyword that takes a script. By default, a missing script is fatal.
    pub(super) const fn script(
        name: &'static str,
        kind: ScriptKind,
        set: fn(&mut D, Option<Box<Located<Command>>>),
    ) -> Self {
        let usage = "<script> [<user> [<group>]]";
        let mut row = Self::new(name, usage, Syntax::Script(set), Bare::Fatal).non_repeatable();
        row.script = Some(kind);
        row
    }

    /// Declares a keyword that takes the command of a health check, without a user.
    pub(super) const fn check_command(name: &'static str, set: Parser<D>) -> Self {
        let mut row = Self::words(name, "<command>", set);
        row.script = Some(ScriptKind::Check);
        row
    }

    pub(super) const fn entries(name: &'static str, usage: &'static str, set: Parser<D>) -> Self {
        Self::new(name, usage, Syntax::Entries(set), Bare::Allowed)
    }

    pub(super) const fn block(name: &'static str, table: &'static Table<D>) -> Self {
        Self::new(name, "{ ... }", Syntax::Block(table), Bare::Allowed)
    }

    pub(super) const fn opens(
        name: &'static str,
        usage: &'static str,
        shapes: &'static dyn Shapes,
        open: BlockParser<D>,
    ) -> Self {
        Self::new(name, usage, Syntax::Opens(shapes, open), Bare::Allowed)
    }

    pub(super) const fn opens_entries(name: &'static str, usage: &'static str, open: BlockParser<D>) -> Self {
        Self::new(name, usage, Syntax::OpensEntries(open), Bare::Allowed)
    }

    /// Makes a keyword's missing arguments a non-fatal configuration error.
    pub(super) const fn bare_is_error(mut self) -> Self {
        self.bare = Bare::Error;
        self
    }

    /// Allows the keyword without arguments.
    pub(super) const fn bare_is_allowed(mut self) -> Self {
        self.bare = Bare::Allowed;
        self
    }

    /// Makes a keyword's missing arguments a fatal configuration error.
    pub(super) const fn bare_is_fatal(mut self) -> Self {
        self.bare = Bare::Fatal;
        self
    }

    /// Makes repeating the keyword an error.
    pub(super) const fn non_repeatable(mut self) -> Self {
        self.once = true;
        self
    }

    /// Keeps the keyword's arguments and block out of public messages, although its usage shows no free text.
    pub(super) const fn secret(mut self) -> Self {
        self.quoting = Quoting::Forbidden;
        self
    }

    /// Lets public messages quote the keyword's arguments, although its usage shows free text.
    pub(super) const fn quotable(mut self) -> Self {
        self.quoting = Quoting::Allowed;
        self
    }

    /// Makes each use of the keyword cause a deprecation warning that ends with `advice`.
    pub(super) const fn deprecated(mut self, advice: &'static str) -> Self {
        self.deprecation = Some(advice);
        self
    }

    /// Sets a function to call when the keyword's block is opened, before its content is parsed.
    pub(super) const fn when_opened(mut self, opened: BlockParser<D>) -> Self {
        self.opened = Some(opened);
        self
    }

    /// Parses the arguments or the block of `statement`, and stores them in `draft`.
    fn parse(
        &self,
        statement: &Statement,
        draft: &mut D,
        seen: &mut Seen,
        context: &mut Context<'_>,
    ) -> LineResult {
        let mut line = Line::new(statement, self.name, context);
        match &self.takes {
            Syntax::Flag(set) => set(draft),
            Syntax::FlagAt(set) => set(draft, statement.position()),
            Syntax::Bool(set) => set(draft, line.boolean()?),
            Syntax::Text(set) => set(draft, line.first()?.to_string()),
            Syntax::Number { low, high, set } => set(draft, line.number(*low, *high)?),
            Syntax::Seconds(parse, set) => set(draft, parse(&mut line)?),
            Syntax::Words(set) => set(draft, &mut line)?,
            Syntax::Script(set) => {
                let script = line.script()?;
                if let Some(script) = &script {
                    check_command::examine_script(&mut line, script.value.account.as_ref());
                }
                set(draft, script.map(Box::new));
            }
            Syntax::Entries(set) => entries(*set, statement, draft, &mut line),
            Syntax::Block(table) => table.apply(statement.children(), draft, seen, context),
            Syntax::Opens(_, open) | Syntax::OpensEntries(open) => open(draft, statement, context),
        }
        Ok(())
    }

    fn shape(&self) -> Shape {
        match &self.takes {
            Syntax::Flag(_) | Syntax::FlagAt(_) | Syntax::Bool(_) | Syntax::Words(_) => Shape::Line,
            Syntax::Text(_) | Syntax::Number { .. } | Syntax::Seconds(..) => Shape::Line,
            Syntax::Script(_) => Shape::Script,
            Syntax::Entries(_) | Syntax::OpensEntries(_) => Shape::Entries,
            Syntax::Block(table) => Shape::Block(*table),
            Syntax::Opens(shapes, _) => Shape::Block(*shapes),
        }
    }
}

/// A row in the lookup index of a [`Table`].
struct IndexedRow<D: 'static> {
    row: &'static Keyword<D>,
    /// The result of [`Quoting::allows`], which is too slow to call for every line.
    is_quotable: bool,
}

/// The keywords that are allowed in one type of configuration block.
pub(super) struct Table<D: 'static> {
    /// Path of the configuration block that these keywords belong to, or `/` for the top level.
    pub(super) block: &'static str,
    keywords: &'static [Keyword<D>],
    /// Keywords that this block type has in common with other block types.
    shared: &'static [&'static [Keyword<D>]],
    reuse_test: Option<fn(&[Statement]) -> bool>,
    /// The keywords grouped by the length of their names, for fast lookup.
    by_length: OnceLock<Vec<Vec<IndexedRow<D>>>>,
}

impl<D> Table<D> {
    pub(super) const fn new(block: &'static str, keywords: &'static [Keyword<D>]) -> Self {
        let by_length = OnceLock::new();
        Self { block, keywords, shared: &[], reuse_test: None, by_length }
    }

    /// Lets configuration blocks with identical bodies be parsed only once, if `is_reusable` accepts the body. The
    /// block's parser must then handle a `SharedBody`.
    pub(super) const fn reuse_test(mut self, is_reusable: fn(&[Statement]) -> bool) -> Self {
        self.reuse_test = Some(is_reusable);
        self
    }

    /// Adds keywords that several block types have in common to this keyword table.
    pub(super) const fn sharing(mut self, shared: &'static [&'static [Keyword<D>]]) -> Self {
        self.shared = shared;
        self
    }

    fn rows(&self) -> impl Iterator<Item = &'static Keyword<D>> + use<D> {
        self.keywords.iter().chain(self.shared.iter().copied().flatten())
    }

    fn index(&self) -> Vec<Vec<IndexedRow<D>>> {
        let longest = self.rows().map(|row| row.name.len()).max().unwrap_or_default();
        let mut by_length: Vec<Vec<IndexedRow<D>>> = (0..=longest).map(|_| Vec::new()).collect();
        for row in self.rows() {
            by_length[row.name.len()].push(IndexedRow { row, is_quotable: row.quoting.allows(row.usage) });
        }
        by_length
    }

    fn find(&self, name: &str) -> Option<&IndexedRow<D>> {
        // Few keywords have the same length, and a large file needs a lookup for every line.
        let same_length = self.by_length.get_or_init(|| self.index()).get(name.len())?;
        let first = name.as_bytes().first();
        same_length.iter().find(|found| found.row.name.as_bytes().first() == first && found.row.name == name)
    }

    pub(super) fn contains(&self, name: &str) -> bool {
        self.find(name).is_some()
    }

    pub(super) fn declarations(&self) -> Vec<Declaration> {
        let mut declarations = Vec::new();
        for &Keyword { name, usage, script, .. } in self.rows() {
            let listed = Listed { block: self.block, name, usage, status: Status::Effective, refusal: None };
            declarations.push(Declaration { listed, script });
        }
        declarations
    }

    /// Returns the name of the configuration block type, for use in error messages.
    fn display_name(&self) -> &'static str {
        if self.block == "/" { "the top level" } else { self.block }
    }

    /// Parses the body of the configuration block that `statement` opens, and stores its settings in `draft`.
    pub(super) fn parse(&'static self, statement: &Statement, draft: &mut D, context: &mut Context<'_>) {
        self.apply(statement.children(), draft, &mut Seen::default(), context);
    }

    /// Parses statements into `draft`. `seen` has the non-repeatable keywords that earlier statements have
    /// used.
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
        let Some(&IndexedRow { row, is_quotable }) = self.find(word) else {
            // The block may be a misspelled `authentication`.
            for child in statement.children() {
                mark_secret(child, context);
            }
            return context
                .problems
                .add(statement.position(), self.unknown(statement, context.block_of_keyword));
        };
        if !is_quotable {
            mark_secret(statement, context);
        }
        if row.once {
            let position = statement.position();
            let first = *seen.entry(row.name).or_insert(position);
            if first != position {
                let problem = ProblemKind::Repeated { keyword: word.to_owned() };
                let is_same = statement.block.is_none() && context.lines.are_equal_from(first, position);
                let enforcement =
                    if is_same { Enforcement::RejectsReload } else { Enforcement::FailsCheckAndReload };
                let related = Some((first, "first set here"));
                return context.problems.add_with_enforcement(position, problem, related, enforcement);
            }
        }
        self.row(row, statement, draft, seen, context);
    }

    fn unknown(&self, statement: &Statement, block_of: fn(&str) -> Option<&'static str>) -> ProblemKind {
        let word = statement.keyword();
        let block = self.display_name();
        if let Some(right) = block_of(word).filter(|right| *right != block) {
            return ProblemKind::Misplaced { word: word.to_owned(), block, right };
        }
        let suggestion = nearest(word, self.rows().map(|row| row.name));
        // A password may have been wrapped onto the next line, or joined to its keyword.
        let holds_secrets = block.ends_with("authentication") || block.ends_with("auth_hmac");
        let word =
            if holds_secrets && suggestion.is_none() && statement.words.len() == 1 { HIDDEN } else { word };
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
        let is_bare = statement.words.len() == 1 && statement.rest.is_empty();
        if is_bare && !self.bare(row, statement, context) {
            return;
        }
        if let Some(what) = row.deprecation {
            context.problems.add(statement.position(), ProblemKind::Deprecated { keyword: row.name, what });
        }
        if let Some(opened) = row.opened {
            opened(draft, statement, context);
        }

        if let Err(rejected) = row.parse(statement, draft, seen, context) {
            Line::new(statement, row.name, context).reject(rejected);
        }
    }

    /// Whether the keyword `row` may be used without arguments. If not, reports `statement` as an error.
    fn bare(&self, row: &Keyword<D>, statement: &Statement, context: &mut Context<'_>) -> bool {
        let keyword = row.name.to_owned();
        let what = if row.usage.starts_with('<') { row.usage } else { "a value" };
        let early = matches!(self.block, "/" | "global_defs");
        let problem = match row.bare {
            Bare::Allowed => return true,
            Bare::Error => ProblemKind::Incomplete { keyword, what },
            Bare::Fatal => ProblemKind::MissingWord { keyword, what, early },
        };
        context.problems.add_for_keyword(
            statement.position(),
            problem,
            row.name,
            Enforcement::FailsCheckAndReload,
        );
        false
    }
}

/// Marks the lines of a statement and of its block as secret.
fn mark_secret(statement: &Statement, context: &mut Context<'_>) {
    context.problems.mark_secret(statement.position());
    for child in statement.children() {
        mark_secret(child, context);
    }
}

/// Parses each line of a list block in the configuration as one entry. An invalid entry does not affect the others.
fn entries<D>(set: Parser<D>, statement: &Statement, draft: &mut D, line: &mut Line<'_, '_>) {
    line.parse(|line| line.at_most(0));
    for entry in statement.children().iter().filter(|entry| !entry.keyword().is_empty()) {
        Line::new(entry, line.keyword, line.context).parse(|line| set(draft, line));
    }
}

impl<D> Shapes for Table<D> {
    fn shape(&self, keyword: &str) -> Option<Shape> {
        self.find(keyword).map(|found| found.row.shape())
    }

    fn reuse_test(&self) -> Option<fn(&[Statement]) -> bool> {
        self.reuse_test
    }
}
