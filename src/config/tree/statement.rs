//! The nodes of the syntax tree, and the keyword syntax that the parser needs.

use crate::text::{Position, Word};

/// A configuration statement: the words up to a brace or the end of a line, and the block that follows them.
#[derive(Clone, Debug)]
pub(crate) struct Statement {
    /// The keyword and arguments of a configuration statement. Never empty.
    pub(crate) words: Vec<Word>,
    /// The raw text of a configuration statement after its keyword, quotes included.
    pub(crate) rest: Word,
    pub(crate) block: Option<Block>,
}

impl Statement {
    /// Returns the statement's first word.
    #[inline]
    pub(crate) fn keyword(&self) -> &str {
        self.words.first().map(|word| &**word).unwrap_or_default()
    }

    /// Returns the statements of this statement's block, or none if it has no block.
    pub(crate) fn children(&self) -> &[Statement] {
        self.block.as_ref().map_or(&[], |block| &block.statements)
    }

    /// Returns the position of the statement's first word.
    pub(crate) fn position(&self) -> Position {
        self.words.first().map_or(self.rest.position, |word| word.position)
    }
}

/// The statements between `{` and `}`.
#[derive(Clone, Debug)]
pub(crate) struct Block {
    pub(crate) statements: Vec<Statement>,
    /// Whether the keyword before this `{ }` block takes a block. If not, a problem has already been reported.
    pub(crate) expected: bool,
    /// Set if other configuration blocks have the same text between their braces, so that it is parsed only once.
    pub(crate) shared_body: Option<SharedBody>,
    /// If the `virtual_server` block is unchanged in a reload, its index in the previous configuration. It is then not
    /// parsed, and `statements` is empty.
    pub(crate) unchanged: Option<u32>,
}

/// The body text that several configuration blocks have in common, so that it is parsed only once. Only the
/// first of these blocks carries the statements.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SharedBody {
    /// Identifies the text between a configuration block's braces. Blocks with identical text have the same ID.
    pub(crate) text: u32,
    /// The logical configuration lines between the block's braces, as a half-open range.
    pub(super) lines: (u32, u32),
}

/// The syntax that follows a keyword.
#[derive(Clone, Copy)]
pub(crate) enum Shape {
    /// The configuration keyword takes only arguments, and no `{ }` block.
    Line,
    /// The configuration keyword takes a script's command line, which has its own quoting rules.
    Script,
    /// The configuration keyword opens a block whose lines are list entries, such as addresses, and not keywords.
    Entries,
    /// The configuration keyword opens a `{ }` block that contains further keywords.
    Block(&'static dyn Shapes),
}

/// The keywords of a block, as far as the parser needs them.
pub(crate) trait Shapes: Sync {
    /// Returns the syntax of a keyword, or `None` if it is not valid in this block.
    fn shape(&self, keyword: &str) -> Option<Shape>;
    /// Returns a predicate for whether a block body parses the same in every context, so that identical
    /// bodies can share one parse result. `None` if this block type never shares results.
    fn reuse_test(&self) -> Option<fn(&[Statement]) -> bool>;
}
