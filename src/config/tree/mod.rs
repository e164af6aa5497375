//! The syntax tree: what the file says, every word with its place.
//!
//! In: logical lines, and which keywords take a block ([`Shapes`]). Out: [`Statement`]s, balanced whatever the file
//! does; a missing or surplus brace is one problem each.
//! Never here: values.

mod builder;

pub(super) use self::builder::Tree;
use super::text::{Lines, Position, Word};

/// A line up to a brace or its end, with the block that follows it.
#[derive(Clone, Debug)]
pub(super) struct Statement {
    /// Never empty.
    pub(super) words: Vec<Word>,
    /// The raw text after the first word, quotes included.
    pub(super) rest: Word,
    pub(super) block: Option<Block>,
}

impl Statement {
    /// The first word.
    #[inline]
    pub(super) fn keyword(&self) -> &str {
        self.words.first().map(|word| &**word).unwrap_or_default()
    }

    /// Where the statement begins.
    pub(super) fn place(&self) -> Position {
        self.words.first().map_or(self.rest.place, |word| word.place)
    }
}

/// What stands between `{` and `}`.
#[derive(Clone, Debug)]
pub(super) struct Block {
    pub(super) statements: Vec<Statement>,
    /// Whether the statement's keyword takes a block; else a problem has been reported about the brace.
    pub(super) expected: bool,
    /// Of a block that may read like others.
    pub(super) alike: Option<Alike>,
    /// Of a block that is as it was at the last reading, which comes without its statements: its place among those.
    pub(super) unchanged: Option<u32>,
}

/// A block that reads like others, for who need not read it again. All but the first one come without their statements.
#[derive(Clone, Copy, Debug)]
pub(super) struct Alike {
    /// The same for all of them.
    pub(super) text: u32,
    /// The line behind the brace, and that of the other brace.
    lines: (u32, u32),
}

impl Alike {
    /// The statements of this very block, which has the keywords of `shapes`.
    pub(super) fn statements(self, lines: &Lines, shapes: &'static dyn Shapes) -> Vec<Statement> {
        // The first one that reads so had no problem.
        Tree::some(lines, self.lines, shapes).collect()
    }
}

/// What follows a keyword.
#[derive(Clone, Copy)]
pub(super) enum Shape {
    /// Nothing but words.
    Line,
    /// A command line, which has quotes of its own.
    Script,
    /// A block whose lines are entries, not keywords.
    Entries,
    /// A block of keywords.
    Block(&'static dyn Shapes),
}

/// The keywords of a block, as far as the tree must know them.
pub(super) trait Shapes: Sync {
    /// `None` for a word that is no keyword here.
    fn shape(&self, keyword: &str) -> Option<Shape>;
    /// For a block whose reader knows [`Alike`]: whether these statements mean the same elsewhere.
    fn are_alike(&self) -> Option<fn(&[Statement]) -> bool> {
        None
    }
}
