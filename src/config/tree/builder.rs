//! Parses logical lines into statements, and recovers from missing or surplus braces.

use std::collections::VecDeque;

use rustc_hash::FxHashMap;

use super::statement::{Block, Shape, Shapes, SharedBody, Statement};
use crate::problem_kind::ProblemKind;
use crate::problems::Problems;
use crate::text::{Lines, Position, RepeatedBlock, Text, Token, Word, tokens};

/// Maximum nesting depth of blocks. No keyword needs more than four levels.
const MAX_DEPTH: usize = 64;

/// An iterator that parses lines into top-level statements.
///
/// The syntax tree is never built as a whole, because it would take ten times the size of the file.
pub(crate) struct Tree<'l> {
    lines: &'l Lines,
    /// Index of the next line to parse. Parsing stops before line `end`.
    next: u32,
    end: u32,
    problems: Problems,
    root: &'static dyn Shapes,
    /// Completed top-level statements that have not been returned yet.
    done: VecDeque<Statement>,
    /// The open blocks, outermost first.
    open: Vec<Frame>,
    /// The last statement parsed, held back because a `{` on a later line may still open a block for it.
    last: Option<Statement>,
    /// The innermost block whose `}` is indented differently from its first line. It is the likely culprit if
    /// a brace is missing.
    misplaced: Option<Opened>,
    /// The nested blocks ahead of the parser whose body text may equal that of another block ([`Lines::blocks`]).
    blocks: &'l [RepeatedBlock],
    /// The `virtual_server` blocks ahead of the parser that are unchanged since the last read ([`Lines::unchanged`]).
    unchanged: &'l [(u32, u32)],
    /// Whether the configuration must be read again without skipping unchanged `virtual_server` blocks, because a
    /// skipped block is now nested in another block.
    needs_full_read: bool,
    /// The block bodies that parsed without problems, so that identical ones need no parsing. Maps body ID to
    /// indentation.
    reusable_bodies: FxHashMap<u32, usize>,
}

/// Parses the configuration lazily, one top-level statement at a time.
impl Iterator for Tree<'_> {
    type Item = Statement;

    fn next(&mut self) -> Option<Statement> {
        while self.done.is_empty() {
            let position = Position { line: self.next, offset: 0 };
            match self.lines.live(self.next).filter(|_| self.next < self.end) {
                Some(Some(text)) => {
                    self.line(position, &text);
                    self.skip_block();
                    self.skip_unchanged();
                }
                Some(None) => {}
                None => {
                    self.finish();
                    break;
                }
            }
            self.next += 1;
        }
        self.done.pop_front()
    }
}

struct Frame {
    statement: Statement,
    block: Block,
    inside: Inside,
    /// Indentation of the statement, or `None` if it does not start its line.
    indent: Option<usize>,
    /// Number of enclosing blocks.
    depth: usize,
    /// What is needed to cache this block's parse result for identical blocks: its body, and the number of problems
    /// reported before it. The result is cached only if that number has not grown. `None` if the block is not
    /// cacheable.
    candidate: Option<(SharedBody, usize)>,
}

#[derive(Clone, Copy)]
enum Inside {
    Keywords(&'static dyn Shapes),
    Entries,
    Skipped,
}

/// The statement that opened a block, for reporting a missing brace.
#[derive(Clone)]
struct Opened {
    keyword: String,
    position: Position,
    depth: usize,
}

impl<'l> Tree<'l> {
    /// Creates a parser for `lines` with the top-level keywords `root`.
    pub(crate) fn new(lines: &'l Lines, root: &'static dyn Shapes) -> Self {
        Self {
            lines,
            next: 0,
            end: u32::MAX,
            problems: Problems::default(),
            root,
            done: VecDeque::new(),
            open: Vec::new(),
            last: None,
            misplaced: None,
            blocks: lines.blocks(),
            unchanged: lines.unchanged(),
            needs_full_read: false,
            reusable_bodies: FxHashMap::default(),
        }
    }

    /// Parses a block body whose text is identical to one parsed earlier. It reports no problems, because the earlier
    /// one had none.
    pub(crate) fn parse_body(
        lines: &'l Lines,
        body: SharedBody,
        shapes: &'static dyn Shapes,
    ) -> Vec<Statement> {
        let (next, end) = body.lines;
        Self { next, end, blocks: &[], unchanged: &[], ..Self::new(lines, shapes) }.collect()
    }

    /// Skips the block that the current line opened if an identical body has been parsed before. A virtual
    /// server may have hundreds of real servers that differ only in their address.
    fn skip_block(&mut self) {
        let here = self.next;
        while let [block, rest @ ..] = self.blocks
            && block.first <= here
        {
            self.blocks = rest;
            let opened = self.open.last_mut().filter(|frame| frame.statement.position().line == here);
            let Some(frame) = opened.filter(|_| block.first == here) else { continue };
            let (Inside::Keywords(shapes), Some(indent)) = (frame.inside, frame.indent) else { return };
            if shapes.reuse_test().is_none() {
                return;
            }
            let shared = SharedBody { text: block.text, lines: (here + 1, block.last) };
            if self.reusable_bodies.get(&block.text) == Some(&indent) {
                frame.block.shared_body = Some(shared);
                self.leave();
                self.next = block.last;
            } else {
                frame.candidate = Some((shared, self.problems.count()));
            }
            return;
        }
    }

    /// Closes the block that the current line opened if the preprocessor skipped it as unchanged.
    fn skip_unchanged(&mut self) {
        let Some(((line, index), rest)) = self.unchanged.split_first() else { return };
        if *line != self.next {
            return;
        }
        self.unchanged = rest;
        match &mut self.open[..] {
            [frame] if frame.statement.position().line == *line => frame.block.unchanged = Some(*index),
            _ => self.needs_full_read = true,
        }
        self.leave();
    }

    /// Whether a block was skipped as unchanged although it must be parsed, which requires a full read.
    pub(crate) fn needs_full_read(&self) -> bool {
        self.needs_full_read
    }

    /// Marks the body of the block that ends here as reusable, if it ends where expected and had no problems.
    fn note_reusable_body(&mut self, here: Position) {
        let Some(frame) = self.open.last_mut() else { return };
        let (Some((shared, problems)), Inside::Keywords(shapes), Some(indent)) =
            (frame.candidate, frame.inside, frame.indent)
        else {
            return;
        };
        let is_clean =
            shared.lines.1 == here.line && problems == self.problems.count() && self.misplaced.is_none();
        if is_clean && shapes.reuse_test().is_some_and(|is_reusable| is_reusable(&frame.block.statements)) {
            frame.block.shared_body = Some(shared);
            self.reusable_bodies.insert(shared.text, indent);
        }
    }

    /// Returns the syntax errors about unbalanced braces and quotes.
    pub(crate) fn into_problems(self) -> Problems {
        self.problems
    }

    fn line(&mut self, position: Position, line: &Text) {
        let mut words: Vec<Word> = Vec::new();
        for (at, token) in tokens(line) {
            let here = position.plus(at);
            match token {
                Token::Word(word) => {
                    if words.is_empty() {
                        // Few lines have more than three words, and a large file has many lines.
                        words = Vec::with_capacity(3);
                    }
                    let start = word.as_ptr() as usize - line.as_ptr() as usize;
                    words.push(Word { text: line.slice(start..start + word.len()), position: here });
                }
                Token::Unclosed(_) if self.is_script(&words) => {}
                Token::Unclosed(_) => self.problems.add(here, ProblemKind::UnclosedQuote),
                Token::Open => {
                    self.statement(std::mem::take(&mut words), line, at);
                    self.open_brace(here, line);
                }
                Token::Close => {
                    self.statement(std::mem::take(&mut words), line, at);
                    self.finish_statement();
                    self.close_brace(here);
                }
            }
        }
        self.statement(words, line, line.len());
    }

    /// Whether the first of `words` is a keyword that takes a command line, such as `script`. Unclosed quotes in a
    /// command line are reported later, when it is parsed.
    fn is_script(&self, words: &[Word]) -> bool {
        words.first().is_some_and(|first| matches!(self.shape(&first.text), Some(Shape::Script)))
    }

    /// Starts a statement from the words before a brace or the end of the line.
    fn statement(&mut self, words: Vec<Word>, line: &Text, end: usize) {
        let Some(first) = words.first() else { return };
        self.finish_statement();
        let after = match words.get(1) {
            Some(word) => word.position.offset as usize,
            // An unclosed quote yields no word, but its text still belongs to the command line.
            None if self.is_script(&words) => after_word(line, first.position.offset as usize),
            None => end,
        };
        let after = after.min(end);
        let rest = Word {
            text: line.slice(after..end),
            position: Position { offset: after as u32, ..first.position },
        };
        self.last = Some(Statement { words, rest, block: None });
    }

    /// Completes the last statement parsed, once no `{` has followed it. Reports an error if its keyword needs a block.
    fn finish_statement(&mut self) {
        let Some(last) = self.last.take() else { return };
        match self.shape(last.keyword()) {
            Some(shape @ (Shape::Entries | Shape::Block(_))) => {
                let keyword = last.keyword().to_owned();
                self.problems.add(last.position(), ProblemKind::MissingOpen { keyword });
                self.enter(last, inside(shape), true, None);
            }
            Some(Shape::Line | Shape::Script) | None => self.push(last),
        }
    }

    fn open_brace(&mut self, here: Position, line: &Text) {
        let Some(last) = self.last.take() else {
            self.problems.add(here, ProblemKind::UnexpectedOpen { keyword: None });
            let word = Word { text: line.slice(0..0), position: here };
            let statement = Statement { words: vec![word.clone()], rest: word, block: None };
            return self.enter(statement, Inside::Skipped, false, None);
        };
        let shape = self.shape(last.keyword());
        // After recovery, the same word may be a different keyword in the outer block.
        let shape = if self.recover(&last, shape) { self.shape(last.keyword()) } else { shape };
        let indent =
            (here.line == last.position().line).then(|| self.lines.indent(last.position())).flatten();
        match shape {
            Some(Shape::Line | Shape::Script) => {
                let keyword = last.keyword().to_owned();
                self.problems.add(here, ProblemKind::UnexpectedOpen { keyword: Some(keyword) });
                let unfilled = self.unrendered_placeholder(here, line);
                if let Some(statement) = unfilled {
                    self.push(statement);
                }
                self.enter(last, Inside::Skipped, false, indent);
            }
            // The entry itself is validated later, but an entry can never have a block.
            None if matches!(self.inside(), Inside::Entries) => {
                let keyword = last.keyword().to_owned();
                self.problems.add(here, ProblemKind::UnexpectedOpen { keyword: Some(keyword) });
                self.enter(last, Inside::Skipped, false, indent);
            }
            Some(shape) => self.enter(last, inside(shape), true, indent),
            None => self.enter(last, Inside::Skipped, matches!(self.inside(), Inside::Skipped), indent),
        }
    }

    /// Detects an unexpanded template variable such as `priority ${priority}`. As in keepalived, the keyword inside the
    /// braces is returned as a separate statement without arguments.
    fn unrendered_placeholder(&self, brace: Position, line: &Text) -> Option<Statement> {
        let inner = brace.offset as usize + 1;
        let mut tokens = tokens(line.get(inner..)?);
        let (Some((at, Token::Word(word))), Some((_, Token::Close))) = (tokens.next(), tokens.next()) else {
            return None;
        };
        matches!(self.shape(word), Some(Shape::Line)).then(|| {
            let (start, end) = (inner + at, inner + at + word.len());
            let position = Position { offset: start as u32, ..brace };
            let rest =
                Word { text: line.slice(end..end), position: Position { offset: end as u32, ..brace } };
            Statement { words: vec![Word { text: line.slice(start..end), position }], rest, block: None }
        })
    }

    /// Recovers from a missing `}`: if `statement` starts a block that is valid only at an outer nesting level, closes
    /// the open blocks down to that level. Returns whether it closed any.
    fn recover(&mut self, statement: &Statement, shape: Option<Shape>) -> bool {
        let keyword = statement.keyword();
        let bounded = (1..=MAX_DEPTH).contains(&self.open.len());
        if !bounded || shape.is_some_and(|shape| !matches!(shape, Shape::Line)) {
            return false;
        }
        let level = (0..self.open.len()).rev().find(|level| {
            let known = match level.checked_sub(1).and_then(|outer| self.open.get(outer)) {
                None => self.root.shape(keyword),
                Some(Frame { inside: Inside::Keywords(shapes), .. }) => shapes.shape(keyword),
                Some(_) => None,
            };
            known.is_some_and(|shape| !matches!(shape, Shape::Line))
        });
        // `track_*` keywords are valid both at the top level and inside blocks, so in a skipped block they do
        // not indicate a missing `}`.
        let ambiguous = matches!(self.inside(), Inside::Skipped) && keyword.starts_with("track_");
        let Some(level) = level.filter(|_| !ambiguous) else { return false };
        self.unclosed(level, Some(statement.position()));
        while self.open.len() > level {
            self.leave();
        }
        true
    }

    fn enter(&mut self, statement: Statement, inside: Inside, expected: bool, indent: Option<usize>) {
        let depth = self.open.len();
        if depth == MAX_DEPTH {
            self.problems.add(statement.position(), ProblemKind::NestedTooDeep { most: MAX_DEPTH });
        }
        // Eight statements are enough for most blocks, and a large file has many blocks.
        let block = Block { statements: Vec::with_capacity(8), expected, shared_body: None, unchanged: None };
        self.open.push(Frame { statement, block, inside, indent, depth, candidate: None });
    }

    fn close_brace(&mut self, here: Position) {
        let Some(frame) = self.open.last() else {
            return self.problems.add(here, ProblemKind::UnexpectedClose);
        };
        let matches = match (frame.indent, self.lines.indent(here)) {
            (Some(opened), Some(closed)) => opened == closed,
            _ => true,
        };
        let deeper = self.misplaced.as_ref().is_none_or(|known| known.depth < frame.depth);
        if !matches && deeper {
            let (keyword, position) = (frame.statement.keyword().to_owned(), frame.statement.position());
            self.misplaced = Some(Opened { keyword, position, depth: frame.depth });
        }
        self.note_reusable_body(here);
        self.leave();
        if self.open.is_empty() {
            self.misplaced = None;
        }
    }

    /// Closes the innermost block.
    fn leave(&mut self) {
        let Some(Frame { statement, block, .. }) = self.open.pop() else { return };
        self.push(Statement { block: Some(block), ..statement });
    }

    fn push(&mut self, statement: Statement) {
        match self.open.last_mut() {
            Some(frame) if frame.depth < MAX_DEPTH => frame.block.statements.push(statement),
            Some(_) => {}
            None => self.done.push_back(statement),
        }
    }

    /// Reports one problem for all unclosed blocks from `level` inwards. `noticed` is the statement that
    /// revealed it, or `None` at the end of the input.
    fn unclosed(&mut self, level: usize, noticed: Option<Position>) {
        let suspect = self.misplaced.take().filter(|opened| opened.depth >= level);
        let innermost = self.open.last().map(|frame| Opened {
            keyword: frame.statement.keyword().to_owned(),
            position: frame.statement.position(),
            depth: frame.depth,
        });
        if let Some(Opened { keyword, position, .. }) = suspect.or(innermost) {
            let noticed = noticed
                .map(|position| (position, "not allowed inside that block; a `}` is probably missing above"));
            self.problems.add_related(position, ProblemKind::Unclosed { keyword }, noticed);
        }
    }

    fn finish(&mut self) {
        self.finish_statement();
        if !self.open.is_empty() {
            self.unclosed(0, None);
        }
        while !self.open.is_empty() {
            self.leave();
        }
    }

    fn inside(&self) -> Inside {
        self.open.last().map_or(Inside::Keywords(self.root), |frame| frame.inside)
    }

    fn shape(&self, keyword: &str) -> Option<Shape> {
        match self.inside() {
            Inside::Keywords(shapes) => shapes.shape(keyword),
            Inside::Entries | Inside::Skipped => None,
        }
    }
}

/// Returns the offset of the word after the one at byte `start`, or the length of the line if there is none.
fn after_word(line: &str, start: usize) -> usize {
    let rest = line.get(start..).unwrap_or_default();
    let next = tokens(rest).nth(1).map(|(at, _)| start + at);
    next.unwrap_or(line.len())
}

fn inside(shape: Shape) -> Inside {
    match shape {
        Shape::Block(shapes) => Inside::Keywords(shapes),
        Shape::Entries => Inside::Entries,
        Shape::Line | Shape::Script => Inside::Skipped,
    }
}
