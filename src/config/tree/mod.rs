//! The syntax tree: statements and blocks, with a position for every word.
//!
//! [`Shapes`] tells the parser which keywords take a block. The result is always balanced, and each missing
//! or surplus brace is one problem. Values are not interpreted here.

mod builder;

pub(super) use self::builder::Tree;
use super::text::{Lines, Position, Word};

/// The words up to a brace or the end of a line, with the block that follows them.
#[derive(Clone, Debug)]
pub(super) struct Statement {
    /// The keyword and its arguments. Never empty.
    pub(super) words: Vec<Word>,
    /// The raw text after the first word, quotes included.
    pub(super) rest: Word,
    pub(super) block: Option<Block>,
}

impl Statement {
    /// Returns the statement's first word.
    #[inline]
    pub(super) fn keyword(&self) -> &str {
        self.words.first().map(|word| &**word).unwrap_or_default()
    }

    /// Returns the position of the statement's first word.
    pub(super) fn place(&self) -> Position {
        self.words.first().map_or(self.rest.place, |word| word.place)
    }
}

/// The statements between `{` and `}`.
#[derive(Clone, Debug)]
pub(super) struct Block {
    pub(super) statements: Vec<Statement>,
    /// Whether the statement's keyword takes a block. If not, the brace has been reported.
    pub(super) expected: bool,
    /// Set if the block's body is shared with other blocks.
    //=> shared_body
    pub(super) alike: Option<Alike>,
    /// The block's index in the previous configuration, if its text is unchanged. `statements` is then empty.
    pub(super) unchanged: Option<u32>,
}

/// A block body that several blocks share, so that its parsed result can be cached. Only the first such block
/// has its statements.
#[derive(Clone, Copy, Debug)]
//=> SharedBody
pub(super) struct Alike {
    /// ID of the body. Identical bodies have the same ID.
    pub(super) text: u32,
    /// The half-open range of the body's logical lines.
    lines: (u32, u32),
}

impl Alike {
    /// Parses the statements of this occurrence of the body, with the keywords of `shapes`.
    pub(super) fn statements(self, lines: &Lines, shapes: &'static dyn Shapes) -> Vec<Statement> {
        // Problems can be ignored, because the first occurrence had none.
        Tree::some(lines, self.lines, shapes).collect()
    }
}

/// The syntax that follows a keyword.
#[derive(Clone, Copy)]
pub(super) enum Shape {
    /// Arguments only.
    Line,
    /// A command line, which has its own quoting rules.
    Script,
    /// A block whose lines are entries, not keywords.
    Entries,
    /// A block of keywords.
    Block(&'static dyn Shapes),
}

/// The keywords of a block, as far as the parser needs them.
pub(super) trait Shapes: Sync {
    /// Returns the syntax of a keyword, or `None` if it is not valid in this block.
    fn shape(&self, keyword: &str) -> Option<Shape>;
    /// For a block type that supports [`SharedBody`], returns a test of whether a body means the same in
    /// every context.
    //=> reuse_test
    fn are_alike(&self) -> Option<fn(&[Statement]) -> bool> {
        None
    }
}
