//! The positions of a configuration's statements, for attaching lint warnings to the source.

use std::path::Path;
use std::sync::Arc;

use rustc_hash::FxHashMap;

use super::incremental::KnownBlocks;
use super::problem::{Problem, warning};
use super::problems::Problems;
use super::source::{self, FileSource};
use super::text::{Lines, Position};
use super::tree::{Statement, Tree};
use super::{Request, keyword};

/// The top-level blocks of a configuration and their keywords, with positions.
#[derive(Debug)]
pub struct Outline {
    lines: Lines,
    blocks: Vec<Block>,
    /// The index in `blocks` of the first block with each keyword and name.
    indexes: FxHashMap<(String, String), usize>,
    whole_file: Position,
}

#[derive(Debug)]
struct Block {
    keyword: String,
    /// The name of a configuration block: the arguments after its keyword, joined by spaces.
    name: String,
    position: Position,
    keywords: Vec<(String, Position)>,
    /// The positions of the statements in the blocks of those keywords, such as the VIPs.
    entries: Vec<Position>,
}

impl Outline {
    /// Reads the configuration files again to collect the source position of each block and keyword.
    pub fn of(request: &Request<'_>, files: &FileSource) -> Self {
        let mut problems = Problems::default();
        let mut lines = source::read(request, files, KnownBlocks::default(), &mut problems);
        let whole_file = lines.whole_file(request.file);
        let blocks: Vec<Block> = Tree::new(&lines, keyword::shapes()).map(block).collect();

        let mut indexes = FxHashMap::default();
        for (index, block) in blocks.iter().enumerate() {
            indexes.entry((block.keyword.clone(), block.name.clone())).or_insert(index);
        }
        Self { lines, blocks, indexes, whole_file }
    }

    /// Creates a lint warning positioned at a keyword of a top-level block. If the keyword is absent, the
    /// warning points to the block, and if that is absent too, to the whole file.
    pub fn warning(
        &self,
        code: &'static str,
        (block, name, keyword): (&str, &str, &str),
        text: &str,
    ) -> Option<Problem> {
        let found = self.indexes.get(&(block.to_owned(), name.to_owned())).map(|index| &self.blocks[*index]);
        let position = found.map_or(self.whole_file, |block| {
            let inside = block.keywords.iter().find(|(word, _)| word == keyword);
            inside.map_or(block.position, |(_, position)| *position)
        });
        warning(&self.lines, position, code, text, false)
    }

    /// Iterates over the lines of each block, its keywords and their entries: the block's name, the file and the line number.
    pub fn places(&self) -> impl Iterator<Item = (&str, &Arc<Path>, u32)> {
        self.blocks.iter().flat_map(|block| {
            let positions = block.keywords.iter().map(|(_, position)| *position).chain([block.position]);
            let positions = positions.chain(block.entries.iter().copied());
            let lines = positions.filter_map(|position| self.lines.physical(position));
            lines.map(|line| (block.name.as_str(), line.file, line.number))
        })
    }

    /// Iterates over the lines that start with an `@ID` condition, whether it matches or not.
    pub fn conditional_lines(&self) -> impl Iterator<Item = &str> {
        self.lines.physical_lines().filter(|line| line.trim_start().starts_with('@'))
    }

    /// Returns the paths of the configuration files that were read.
    pub fn files(&self) -> impl Iterator<Item = &Path> {
        self.lines.files()
    }
}

fn block(statement: Statement) -> Block {
    let name: Vec<&str> = statement.words.iter().skip(1).map(|word| &**word).collect();
    let inside = statement.block.iter().flat_map(|block| &block.statements);
    Block {
        keyword: statement.keyword().to_owned(),
        name: name.join(" "),
        position: statement.position(),
        entries: inside.clone().flat_map(Statement::children).map(Statement::position).collect(),
        keywords: inside.map(|one| (one.keyword().to_owned(), one.position())).collect(),
    }
}
