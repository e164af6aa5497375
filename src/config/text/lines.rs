//! Logical lines: the text that remains after preprocessing, with a map from each byte back to its source.

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use super::position::Position;
use super::slice::{Text, is_blank, offset};

/// A source map entry: maps a byte range of a preprocessed line to the physical line in the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Segment {
    /// Start of the byte range in the preprocessed line.
    pub(crate) at: u32,
    /// Start of the byte range in the physical line.
    pub(crate) from: u32,
    /// Whether the bytes were copied unchanged from the file. Substituted bytes all map to the `$` of their
    /// `$NAME` reference.
    pub(crate) copied: bool,
}

/// The physical line from which a logical line was produced.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Origin {
    /// Index of the file in [`Lines`].
    pub(crate) file: u16,
    /// Line number, from 1. It is 0 for the file as a whole.
    pub(crate) number: u32,
    /// Byte offset of the line in the file.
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
    /// Path of the file, as given or as matched by an include.
    pub(crate) file: &'l Arc<Path>,
    /// Line number, from 1. It is 0 for the file as a whole.
    pub(crate) number: u32,
    /// The physical line, without its newline.
    pub(crate) text: &'l str,
    /// Byte offset in `text`. It is the length of `text` if the position is past the end.
    pub(crate) byte: usize,
}

impl Physical<'_> {
    /// Returns the column of the position in characters, from 1.
    pub(crate) fn column(&self) -> u32 {
        offset(self.before().chars().count()) + 1
    }

    /// Returns the text of the line before the position.
    pub(crate) fn before(&self) -> &str {
        self.text.get(..self.byte).unwrap_or(self.text)
    }
}

/// A logical line, stored as a range of its file to keep large configurations small in memory.
#[derive(Clone, Copy, Debug)]
struct Line {
    /// Byte offset of the line in the file.
    start: u32,
    /// Length in bytes.
    length: u16,
    /// Index of the file.
    file: u16,
    /// Number of the physical line.
    number: u32,
}

/// A preprocessed configuration line that is not simply a byte range of its file.
#[derive(Debug)]
enum Special {
    /// The line has its own text, as after substitution.
    Substituted { text: Text, segments: Box<[Segment]> },
    /// The line is hidden from the parser and only serves as the position of a problem.
    Hidden,
}

/// A file that was read.
#[derive(Debug)]
struct File {
    path: Arc<Path>,
    text: Text,
}

/// A nested block whose body may be identical to that of other blocks.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RepeatedBlock {
    /// Index of the line that ends with the opening brace.
    pub(crate) first: u32,
    /// Index of the line with the closing brace.
    pub(crate) last: u32,
    /// ID of the block body. Identical bodies have the same ID.
    pub(crate) text: u32,
}

/// A top-level block whose logical lines depend only on its own source text.
#[derive(Clone, Debug)]
pub(crate) struct PlainBlock {
    /// The logical lines of the block.
    pub(crate) lines: Range<u32>,
    /// The block's source text, as whole physical lines.
    pub(crate) text: Text,
}

/// Every line that was read, in reading order.
#[derive(Debug, Default)]
pub(crate) struct Lines {
    files: Vec<File>,
    lines: Vec<Line>,
    /// The substituted and hidden lines, sorted by line index.
    special: Vec<(u32, Special)>,
    /// The last line in which a `global_defs` or a `net_namespace` may begin.
    last_global_defs: Option<u32>,
    /// The nested blocks whose body may repeat that of another block, in line order.
    blocks: Vec<RepeatedBlock>,
    /// The `virtual_server` blocks that the next reload may skip if they are unchanged, in line order.
    virtual_servers: Vec<PlainBlock>,
    /// The blocks that were skipped as unchanged, in line order: the index of the first line, and the block's
    /// index in the previous configuration.
    unchanged: Vec<(u32, u32)>,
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

    /// Returns the raw lines of all files, including comments.
    pub(crate) fn physical_lines(&self) -> impl Iterator<Item = &str> {
        self.files.iter().flat_map(|file| file.text.lines())
    }

    /// Creates a position that refers to a file as a whole.
    pub(crate) fn whole_file(&mut self, path: &Path) -> Position {
        let position = self.next();
        // If there are too many files, attribute the position to the first one.
        let file = self.file(path.into(), String::new().into()).unwrap_or_default();
        self.push_hidden(Origin { file, number: 0, start: 0 }, 0);
        position
    }

    /// Returns the position that the next line will have.
    pub(crate) fn next(&self) -> Position {
        Position { line: offset(self.lines.len()), offset: 0 }
    }

    /// Appends a line without substitutions. `run` is the source map entry for the whole line.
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

    /// Appends a line that is a byte range of its file. Its length must fit in a `u16`, and it must not start
    /// a `global_defs`.
    pub(crate) fn push_piece(&mut self, origin: Origin, piece: Range<usize>) {
        let length = u16::try_from(piece.len()).unwrap_or(u16::MAX);
        self.lines.push(Line { length, ..origin.line(offset(piece.start)) });
    }

    /// Appends a copy of the earlier logical `lines`. Their source text is at `before`, and occurs again at
    /// `now`.
    pub(crate) fn repeat(&mut self, lines: Range<u32>, before: Origin, now: Origin) {
        let known = lines.start as usize..lines.end as usize;
        self.lines.extend_from_within(known);
        for line in self.lines.iter_mut().rev().take(lines.len()) {
            line.file = now.file;
            line.start = line.start - before.start + now.start;
            line.number = line.number - before.number + now.number;
        }
    }

    /// Records that the nested block from line `first` to the latest line has the body ID `text`, which
    /// blocks with identical bodies share. The block's lines must come from [`Self::push_piece`] or
    /// [`Self::repeat`].
    pub(crate) fn note_block(&mut self, first: u32, text: u32) {
        let last = self.next().line - 1;
        self.blocks.push(RepeatedBlock { first, last, text });
    }

    /// Returns the nested blocks whose body may repeat that of another block, in line order.
    pub(crate) fn blocks(&self) -> &[RepeatedBlock] {
        &self.blocks
    }

    /// Records the source text of the `virtual_server` block from line `first` to the last line.
    pub(crate) fn note_virtual_server(&mut self, first: u32, text: Text) {
        self.virtual_servers.push(PlainBlock { lines: first..self.next().line, text });
    }

    /// Returns the `virtual_server` blocks that the next reload may skip if they are unchanged, in line
    /// order.
    pub(crate) fn virtual_servers(&self) -> &[PlainBlock] {
        &self.virtual_servers
    }

    /// Records that the block opened by the last line is skipped, because it equals the block at this index
    /// of the previous configuration.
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

    /// Appends a line that is hidden from the parser, as the position of a problem at byte `from`.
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

    /// Returns the last line in which a `global_defs` or a `net_namespace` may begin.
    pub(crate) fn last_global_defs(&self) -> Option<u32> {
        self.last_global_defs
    }

    /// Returns the text of the line at `index`: `Some(None)` if it is hidden from the parser, and `None` past
    /// the last line.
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
