//! The statements of a configuration as they are written, for diagnoses that need every keyword with its line.

use std::path::Path;
use std::sync::Arc;

use vrrpd_model::config::Command;

use super::incremental::KnownBlocks;
use super::keyword;
use super::problems::Problems;
use super::request::Request;
use super::source::{self, Disk};
use super::text::Lines;
use super::tree::{Statement, Tree};

/// A statement after preprocessing and before validation.
#[derive(Debug)]
pub struct Setting {
    statement: Statement,
    children: Vec<Self>,
    file: Arc<Path>,
    line: u32,
}

impl Setting {
    /// Reads the top-level statements. Of several real servers with the same body, only the first may have children.
    pub fn read_all(request: &Request<'_>) -> Vec<Self> {
        let lines = source::read(request, &Disk, KnownBlocks::default(), &mut Problems::default());
        Tree::new(&lines, keyword::shapes()).filter_map(|statement| Self::new(statement, &lines)).collect()
    }

    fn new(mut statement: Statement, lines: &Lines) -> Option<Self> {
        let physical = lines.physical(statement.position())?;
        let inside = statement.block.take().into_iter().flat_map(|block| block.statements);
        let children = inside.filter_map(|child| Self::new(child, lines)).collect();
        Some(Self { statement, children, file: Arc::clone(physical.file), line: physical.number })
    }

    pub fn keyword(&self) -> &str {
        self.statement.keyword()
    }

    /// Returns the first argument, or an empty string.
    pub fn argument(&self) -> &str {
        self.statement.words.get(1).map_or("", |word| word)
    }

    /// Parses the arguments as `SCRIPT [USER [GROUP]]`.
    pub fn command(&self) -> Option<Command> {
        keyword::command(&self.statement.rest).ok().flatten()
    }

    pub fn children(&self) -> &[Self] {
        &self.children
    }

    /// Returns the last statement with this keyword in the block.
    pub fn child(&self, keyword: &str) -> Option<&Self> {
        self.children.iter().rfind(|child| child.keyword() == keyword)
    }

    /// Returns the file and the line number.
    pub fn place(&self) -> (&Path, u32) {
        (&self.file, self.line)
    }
}
