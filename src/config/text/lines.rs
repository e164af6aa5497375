//! Logical lines: the text that remains after preprocessing, with a map from each byte back to its source.

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use super::position::Position;
use super::slice::{Text, is_blank, offset};

/// A source map entry: maps a byte range of a preprocessed line to the physical line in the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Segment {
    /// Byte offset in the preprocessed configuration line at which this source map entry starts.
    pub(crate) at: u32,
    /// Byte offset in the file's original line at which this source map entry starts.
    pub(crate) from: u32,
    /// Whether the bytes were copied unchanged from the file. Substituted bytes all map to the `$` of their
    /// `$NAME` reference.
    pub(crate) copied: bool,
}

/// The physical line from which a logical line was produced.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Origin {
    /// Index of the configuration file among all files that were read.
    pub(crate) file: u16,
    /// Line number in the configuration file, from 1. It is 0 for a position that refers to the file as a whole.
    pub(crate) number: u32,
    /// Byte offset at which the line starts in its configuration file.
    pub(crate) start: u32,
}

impl Origin {
    /// Creates an empty [`Line`] with this file and line number, at byte `start` of the file.
    fn line(self, start: u32) -> Line {
        Line { start, length: 0, file: self.file, number: self.number }
    }
}

/// The physical line and byte that a [`Position`] maps to.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Physical<'l> {
    /// Path of the configuration file, as the user gave it or as an `include` pattern matched it.
    pub(crate) file: &'l Arc<Path>,
    /// Line number in the configuration file, from 1. It is 0 for a position that refers to the file as a whole.
    pub(crate) number: u32,
    /// The line as it is in the configuration file, without its newline.
    pub(crate) text: &'l str,
    /// Byte offset of this position in the line `text`, limited to the length of that line.
    pub(crate) byte: usize,
}

impl Physical<'_> {
    /// Returns the column number within the configuration line, counted in characters from 1.
    pub(crate) fn column(&self) -> u32 {
        offset(self.before().chars().count()) + 1
    }

    /// Returns the part of the configuration line that precedes this position.
    pub(crate) fn before(&self) -> &str {
        self.text.get(..self.byte).unwrap_or(self.text)
    }
}

/// A logical line, stored as a range of its file to keep large configurations small in memory.
#[derive(Clone, Copy, Debug)]
struct Line {
    /// Byte offset at which the line starts in its configuration file.
    start: u32,
    /// Length of the configuration line in bytes.
    length: u16,
    /// Index of the configuration file that contains the line.
    file: u16,
    /// Line number in the configuration file, before preprocessing.
    number: u32,
}

/// A preprocessed configuration line that is not simply a byte range of its file.
#[derive(Debug)]
enum Special {
    /// The configuration line is stored as separate text, for example because `$NAME` substitution changed it.
    Substituted { text: Text, segments: Box<[Segment]> },
    /// The parser skips this configuration line. It is stored only so that an error message can point to it.
    Hidden,
}

/// The path and content of a configuration file that was read.
#[derive(Debug)]
struct File {
    path: Arc<Path>,
    text: Text,
}

/// A nested configuration block whose body may be identical to that of other blocks.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RepeatedBlock {
    /// Index of the line with the block's opening brace.
    pub(crate) first: u32,
    /// Index of the line with the block's closing brace.
    pub(crate) last: u32,
    /// ID of the configuration block's body. Identical bodies have the same ID.
    pub(crate) text: u32,
}

/// A top-level configuration block that preprocesses to the same lines whatever the rest of the file contains.
#[derive(Clone, Debug)]
pub(crate) struct PlainBlock {
    /// The range of preprocessed lines that the configuration block produced.
    pub(crate) lines: Range<u32>,
    /// The block's source text, as whole physical lines.
    pub(crate) text: Text,
}

/// The preprocessed lines of the configuration and its included files, in reading order.
#[derive(Debug, Default)]
pub(crate) struct Lines {
    files: Vec<File>,
    lines: Vec<Line>,
    /// The configuration lines that had `$NAME` substitutions or that the parser skips, sorted by line index.
    special: Vec<(u32, Special)>,
    /// Index of the last configuration line that may start `global_defs` or `net_namespace`.
    last_global_defs: Option<u32>,
    /// The nested blocks whose body may repeat that of another block, in line order.
    blocks: Vec<RepeatedBlock>,
    /// The `virtual_server` blocks that the next reload may skip if they are unchanged, in line order.
    virtual_servers: Vec<PlainBlock>,
    /// The configuration blocks that a reload skipped as unchanged, in line order. Each entry is the index of the
    /// block's first line and the block's index in the previous configuration.
    unchanged: Vec<(u32, u32)>,
    config_ids: BTreeSet<String>,
}

impl Lines {
    /// Registers a file and returns its index, or `None` if there are too many files.
    pub(crate) fn file(&mut self, path: Arc<Path>, text: Text) -> Option<u16> {
        let index = u16::try_from(self.files.len()).ok()?;
        self.files.push(File { path, text });
        Some(index)
    }

    /// Returns the paths of the configuration files that were read.
    pub(crate) fn files(&self) -> impl Iterator<Item = &Path> {
        self.files.iter().map(|file| &*file.path)
    }

    /// Returns the content of the files that were read. Empty entries, which [`Self::whole_file`] also adds, are omitted.
    pub(crate) fn file_texts(&self) -> impl Iterator<Item = &str> {
        self.files.iter().map(|file| &*file.text).filter(|text| !text.is_empty())
    }

    /// Returns the raw lines of all files, including comments.
    pub(crate) fn physical_lines(&self) -> impl Iterator<Item = &str> {
        self.files.iter().flat_map(|file| file.text.lines())
    }

    /// Records that an `@ID` condition names the node `id`.
    pub(crate) fn note_config_id(&mut self, id: &str) {
        self.config_ids.insert(id.to_owned());
    }

    /// Returns the nodes that the `@ID` conditions name, whether they have matched or not.
    pub(crate) fn config_ids(&self) -> &BTreeSet<String> {
        &self.config_ids
    }

    /// Creates a position that refers to a file as a whole.
    pub(crate) fn whole_file(&mut self, path: &Path) -> Position {
        let position = self.next();
        // If there are too many files, attribute the position to the first one.
        let file = self.file(path.into(), String::new().into()).unwrap_or_default();
        self.push_hidden(Origin { file, number: 0, start: 0 }, 0);
        position
    }

    /// Returns the position of the next configuration line to be appended.
    pub(crate) fn next(&self) -> Position {
        Position { line: offset(self.lines.len()), offset: 0 }
    }

    /// Appends a configuration line that had no `$NAME` substitutions. `run` maps the whole line to its source.
    pub(crate) fn push(&mut self, text: Text, origin: Origin, run: Segment) {
        let file = self.files.get(usize::from(origin.file));
        let start = file.and_then(|file| text.start_in(&file.text));
        match (u16::try_from(text.len()), start) {
            (Ok(length), Some(start)) => {
                self.note_global_defs(&text);
                self.lines.push(Line { length, ..origin.line(start) });
            }
            _ => self.push_substituted(text, origin, [run].into()),
        }
    }

    /// Appends a configuration line that is the byte range `piece` of its file. Its length must fit in a `u16`, and it
    /// must not start a `global_defs` block.
    pub(crate) fn push_piece(&mut self, origin: Origin, piece: Range<usize>) {
        let length = u16::try_from(piece.len()).unwrap_or(u16::MAX);
        self.lines.push(Line { length, ..origin.line(offset(piece.start)) });
    }

    /// Appends a copy of the preprocessed `lines`, for source text that occurs twice in the configuration. `before` is
    /// the position of the first occurrence, and `now` that of the second.
    pub(crate) fn repeat(&mut self, lines: Range<u32>, before: Origin, now: Origin) {
        let known = lines.start as usize..lines.end as usize;
        self.lines.extend_from_within(known);
        for line in self.lines.iter_mut().rev().take(lines.len()) {
            line.file = now.file;
            line.start = line.start - before.start + now.start;
            line.number = line.number - before.number + now.number;
        }
    }

    /// Records that the nested configuration block just read, which starts at line `first`, has the body ID `text`.
    /// Blocks with identical bodies have the same ID. The block's lines must come from [`Self::push_piece`] or
    /// [`Self::repeat`].
    pub(crate) fn note_block(&mut self, first: u32, text: u32) {
        let last = self.next().line - 1;
        self.blocks.push(RepeatedBlock { first, last, text });
    }

    /// Returns the nested configuration blocks that may share their parse result with others, in line order.
    pub(crate) fn blocks(&self) -> &[RepeatedBlock] {
        &self.blocks
    }

    /// Stores the source text of the `virtual_server` block just read, which starts at line `first`.
    pub(crate) fn note_virtual_server(&mut self, first: u32, text: Text) {
        self.virtual_servers.push(PlainBlock { lines: first..self.next().line, text });
    }

    /// Returns the `virtual_server` blocks that the next reload may skip if they are unchanged, in line
    /// order.
    pub(crate) fn virtual_servers(&self) -> &[PlainBlock] {
        &self.virtual_servers
    }

    /// Records that a reload skips the block just opened, because it equals block `index` of the previous
    /// configuration.
    pub(crate) fn skip_unchanged(&mut self, index: u32) {
        self.unchanged.push((self.next().line - 1, index));
    }

    /// Returns each block that was skipped as unchanged: the index of its first line, and its index in the
    /// previous configuration.
    pub(crate) fn unchanged(&self) -> &[(u32, u32)] {
        &self.unchanged
    }

    /// Appends a line that had `$NAME` substitutions. Its source map, `segments`, must be sorted by `at` and
    /// start at 0.
    pub(crate) fn push_substituted(&mut self, text: Text, origin: Origin, segments: Box<[Segment]>) {
        self.note_global_defs(&text);
        self.push_special(Special::Substituted { text, segments }, origin.line(origin.start));
    }

    /// Appends a configuration line that the parser skips. It exists so that an error can point to its byte `from`.
    pub(crate) fn push_hidden(&mut self, origin: Origin, from: u32) {
        self.push_special(Special::Hidden, origin.line(origin.start.saturating_add(from)));
    }

    fn push_special(&mut self, special: Special, line: Line) {
        self.special.push((offset(self.lines.len()), special));
        self.lines.push(line);
    }

    fn note_global_defs(&mut self, text: &str) {
        const NAMES: [&str; 2] = ["global_defs", "net_namespace"];
        let mut starts =
            text.split(['{', '}']).map(|part| part.trim_start_matches(|c| is_blank(c) || c == '"'));
        if starts.any(|start| NAMES.iter().any(|name| start.starts_with(name))) {
            self.last_global_defs = Some(offset(self.lines.len()));
        }
    }

    /// Returns the index of the last configuration line that may start `global_defs` or `net_namespace`.
    pub(crate) fn last_global_defs(&self) -> Option<u32> {
        self.last_global_defs
    }

    /// Whether the same text follows both positions on their preprocessed lines.
    pub(crate) fn are_equal_from(&self, first: Position, second: Position) -> bool {
        let rest = |position: Position| {
            let line = self.live(position.line)??;
            Some(line.get(position.offset as usize..)?.trim_end().to_owned())
        };
        rest(first).is_some_and(|text| Some(text) == rest(second))
    }

    /// Returns the text of the preprocessed configuration line at `index`. Returns `Some(None)` if the parser must skip
    /// that line, and `None` past the last line.
    pub(crate) fn live(&self, index: u32) -> Option<Option<Text>> {
        let line = self.lines.get(index as usize)?;
        Some(match self.special(index) {
            Some(Special::Substituted { text, .. }) => Some(text.clone()),
            Some(Special::Hidden) => None,
            None => self.files.get(usize::from(line.file)).map(|file| {
                let start = line.start as usize;
                file.text.slice(start..start + usize::from(line.length))
            }),
        })
    }

    /// Returns the physical line number, from 1, of the logical line at `index`.
    pub(crate) fn number(&self, index: u32) -> u32 {
        self.lines.get(index as usize).map_or(0, |line| line.number)
    }

    /// Returns the preprocessed configuration as one text, for `config_save_dir`.
    pub(crate) fn copy(&self) -> String {
        let (mut text, mut file) = (String::new(), None);
        for (index, line) in (0..).zip(&self.lines) {
            let Some(live) = self.live(index).flatten().filter(|live| !live.is_empty()) else { continue };
            if file.replace(line.file) != Some(line.file)
                && let Some(file) = self.files.get(usize::from(line.file))
            {
                text.push_str(&format!("# {}\n", file.path.display()));
            }
            text.push_str(&live);
            text.push('\n');
        }
        text
    }

    fn special(&self, index: u32) -> Option<&Special> {
        let at = self.special.binary_search_by_key(&index, |(line, _)| *line).ok()?;
        self.special.get(at).map(|(_, special)| special)
    }

    /// Maps a position to its file, physical line and byte offset.
    pub(crate) fn physical(&self, position: Position) -> Option<Physical<'_>> {
        let line = self.lines.get(position.line as usize)?;
        let file = self.files.get(usize::from(line.file))?;
        let (before, behind) = file.text.split_at_checked(line.start as usize)?;
        let begin = before.rfind('\n').map_or(0, |newline| newline + 1);
        let end = behind.find('\n').map_or(file.text.len(), |newline| before.len() + newline);
        let byte = match self.special(position.line) {
            Some(Special::Substituted { segments, .. }) => physical(segments, position.offset) as usize,
            Some(Special::Hidden) | None => before.len() - begin + position.offset as usize,
        };
        let text = file.text.get(begin..end).unwrap_or_default();
        let byte = if text.is_char_boundary(byte) { byte } else { text.len() };
        Some(Physical { file: &file.path, number: line.number, text, byte })
    }

    /// Returns the indentation in bytes before a position, or `None` if it is not the first word of its
    /// physical line.
    pub(crate) fn indent(&self, position: Position) -> Option<usize> {
        if self.special(position.line).is_some() {
            let physical = self.physical(position)?;
            return physical.before().chars().all(is_blank).then_some(physical.byte);
        }
        let line = self.lines.get(position.line as usize)?;
        let text = self.files.get(usize::from(line.file))?.text.as_bytes();
        let before = text.get(..(line.start + position.offset) as usize)?.iter().rev();
        let indent = before.take_while(|byte| **byte != b'\n');
        indent.clone().all(|byte| is_blank(char::from(*byte))).then(|| indent.count())
    }
}

/// Maps byte `offset` of a preprocessed line to its offset in the physical line, using the line's source map.
fn physical(segments: &[Segment], offset: u32) -> u32 {
    let after = segments.partition_point(|segment| segment.at <= offset);
    let Some(segment) = after.checked_sub(1).and_then(|index| segments.get(index)) else { return 0 };
    if segment.copied { segment.from.saturating_add(offset - segment.at) } else { segment.from }
}
