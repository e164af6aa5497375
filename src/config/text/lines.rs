//! Logical lines: the text that is left after comments and substitution, and where each byte of it came from.

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use super::piece::{Text, is_blank, offset};
use super::position::Position;

/// Where a run of bytes of a logical line came from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Segment {
    /// First byte in the logical line.
    pub(crate) at: u32,
    /// Byte in the physical line.
    pub(crate) from: u32,
    /// Whether the bytes were copied; substituted ones all stand at the `$` that they replace.
    pub(crate) copied: bool,
}

/// A place as people name it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Spot {
    pub(crate) file: Arc<Path>,
    /// From 1.
    pub(crate) line: u32,
    /// From 1, in characters.
    pub(crate) column: u32,
}

/// Where a physical line begins: the line of a file that a logical line was made of.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Origin {
    /// Index of the file in [`Lines`].
    pub(crate) file: u16,
    /// Counted from 1; 0 when the whole file is meant.
    pub(crate) number: u32,
    /// Its first byte in the file.
    pub(crate) start: u32,
}

impl Origin {
    /// A line of no length that begins at byte `start` of the file.
    fn line(self, start: u32) -> Line {
        Line { start, length: 0, file: self.file, number: self.number }
    }
}

/// The byte of a physical line behind a byte of a logical line.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Physical<'l> {
    /// The file as it was named or found.
    pub(crate) file: &'l Arc<Path>,
    /// Counted from 1; 0 when the whole file is meant.
    pub(crate) number: u32,
    /// The physical line, without its newline.
    pub(crate) text: &'l str,
    /// The byte in it; at its end when nothing stands there.
    pub(crate) byte: usize,
}

impl Physical<'_> {
    /// What stands in front of the byte.
    pub(crate) fn before(&self) -> &str {
        self.text.get(..self.byte).unwrap_or(self.text)
    }
}

/// A line as a piece of its file. A large file has many of them, so it has no more than its numbers.
#[derive(Clone, Copy, Debug)]
struct Line {
    /// Its first byte in the file.
    start: u32,
    /// Bytes.
    length: u16,
    /// Index of the file.
    file: u16,
    /// Of the physical line.
    number: u32,
}

/// A line that is more or less than a piece of its file; its numbers say where it came from.
#[derive(Debug)]
enum Special {
    /// It has a text of its own.
    Made { text: Text, segments: Box<[Segment]> },
    /// Nothing of it is for the tree.
    Nothing,
}

/// A file that was read.
#[derive(Debug)]
struct File {
    path: Arc<Path>,
    text: Text,
}

/// A block inside a block, whose text may be that of others.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RepeatedBlock {
    /// The line at whose end it begins.
    pub(crate) first: u32,
    /// That of the closing brace.
    pub(crate) last: u32,
    /// The same number for the same text.
    pub(crate) text: u32,
}

/// A block of the root level, of a whole file or a part of one, that nothing outside of its text had a say in.
#[derive(Clone, Debug)]
pub(crate) struct PlainBlock {
    /// The lines made of it.
    pub(crate) lines: Range<u32>,
    /// Whole lines of its file.
    pub(crate) text: Text,
}

/// Every line that was read, in reading order.
#[derive(Debug, Default)]
pub(crate) struct Lines {
    files: Vec<File>,
    lines: Vec<Line>,
    /// By the index of the line, in rising order.
    special: Vec<(u32, Special)>,
    /// The last line in which a `global_defs` or a `net_namespace` may begin.
    last_global_defs: Option<u32>,
    /// In rising order.
    blocks: Vec<RepeatedBlock>,
    /// In rising order.
    virtual_servers: Vec<PlainBlock>,
    /// The only lines of blocks that are as they were at the last reading, each with the place that it had; in rising order.
    unchanged: Vec<(u32, u32)>,
}

impl Lines {
    /// Takes a file whose lines will follow; answers its index, or `None` when there are too many.
    pub(crate) fn file(&mut self, path: Arc<Path>, text: Text) -> Option<u16> {
        let index = u16::try_from(self.files.len()).ok()?;
        self.files.push(File { path, text });
        Some(index)
    }

    /// The files that were read.
    pub(crate) fn files(&self) -> impl Iterator<Item = &Path> {
        self.files.iter().map(|file| &*file.path)
    }

    /// The lines of all files as they are written, with their comments.
    pub(crate) fn physical_lines(&self) -> impl Iterator<Item = &str> {
        self.files.iter().flat_map(|file| file.text.lines())
    }

    /// A place that means a file as a whole.
    pub(crate) fn whole_file(&mut self, path: &Path) -> Position {
        let place = self.next();
        // More files than can be counted have a place among the others.
        let file = self.file(path.into(), String::new().into()).unwrap_or_default();
        self.push_nothing(Origin { file, number: 0, start: 0 }, 0);
        place
    }

    /// Where the next line will stand.
    pub(crate) fn next(&self) -> Position {
        Position { line: offset(self.lines.len()), offset: 0 }
    }

    /// Takes a line for the tree that was not substituted: one run of bytes, or all of them from one place.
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

    /// Takes a line for the tree that is this piece of its file; of no `global_defs`, and not long.
    pub(crate) fn push_piece(&mut self, origin: Origin, piece: Range<usize>) {
        let length = u16::try_from(piece.len()).unwrap_or(u16::MAX);
        self.lines.push(Line { length, ..origin.line(offset(piece.start)) });
    }

    /// Takes lines once more, which were pieces of a file from `before` on and are the same from `now` on.
    pub(crate) fn repeat(&mut self, lines: Range<u32>, before: Origin, now: Origin) {
        let known = lines.start as usize..lines.end as usize;
        self.lines.extend_from_within(known);
        for line in self.lines.iter_mut().rev().take(lines.len()) {
            line.file = now.file;
            line.start = line.start - before.start + now.start;
            line.number = line.number - before.number + now.number;
        }
    }

    /// The block inside a block that begins at the end of this line has the text of this number; all its lines came by
    /// [`Self::push_piece`] and [`Self::repeat`].
    pub(crate) fn note_block(&mut self, first: u32, text: u32) {
        let last = self.next().line - 1;
        self.blocks.push(RepeatedBlock { first, last, text });
    }

    /// See [`Self::note_block`].
    pub(crate) fn blocks(&self) -> &[RepeatedBlock] {
        &self.blocks
    }

    /// Takes note of a virtual server whose lines came last.
    pub(crate) fn note_virtual_server(&mut self, first: u32, text: Text) {
        self.virtual_servers.push(PlainBlock { lines: first..self.next().line, text });
    }

    /// See [`PlainBlock`].
    pub(crate) fn virtual_servers(&self) -> &[PlainBlock] {
        &self.virtual_servers
    }

    /// The rest of the block that the last line has opened is left out, since it was read before.
    pub(crate) fn leave_out(&mut self, place: u32) {
        self.unchanged.push((self.next().line - 1, place));
    }

    /// See [`Self::leave_out`].
    pub(crate) fn unchanged(&self) -> &[(u32, u32)] {
        &self.unchanged
    }

    /// Takes a line for the tree that was substituted; `segments` are in the order of `at`, from 0 on.
    pub(crate) fn push_substituted(&mut self, text: Text, origin: Origin, segments: Box<[Segment]>) {
        self.note_global_defs(&text);
        self.push_special(Special::Made { text, segments }, origin.line(origin.start));
    }

    /// Takes a line that is not for the tree, but that problems are about: they stand at byte `from` of it.
    pub(crate) fn push_nothing(&mut self, origin: Origin, from: u32) {
        self.push_special(Special::Nothing, origin.line(origin.start.saturating_add(from)));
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

    /// The last line in which a `global_defs` or a `net_namespace` may begin.
    pub(crate) fn last_global_defs(&self) -> Option<u32> {
        self.last_global_defs
    }

    /// The line at this index, unless it is not for the tree; `None` beyond the last one.
    pub(crate) fn live(&self, index: u32) -> Option<Option<Text>> {
        let line = self.lines.get(index as usize)?;
        Some(match self.special(index) {
            Some(Special::Made { text, .. }) => Some(text.clone()),
            Some(Special::Nothing) => None,
            None => self.files.get(usize::from(line.file)).map(|file| {
                let start = line.start as usize;
                file.text.slice(start..start + usize::from(line.length))
            }),
        })
    }

    /// The physical line that the line at this index was made of, counted from 1.
    pub(crate) fn number(&self, index: u32) -> u32 {
        self.lines.get(index as usize).map_or(0, |line| line.number)
    }

    /// All lines as one text, as they are after includes, definitions and comments.
    pub(crate) fn copy(&self) -> String {
        let (mut text, mut file) = (String::new(), None);
        for (index, line) in (0..).zip(&self.lines) {
            let Some(Some(live)) =
                self.live(index).filter(|live| live.as_ref().is_some_and(|l| !l.is_empty()))
            else {
                continue;
            };
            if file.replace(line.file) != Some(line.file) {
                let path = self.files.get(usize::from(line.file)).map(|file| file.path.display());
                path.into_iter().for_each(|path| text.push_str(&format!("# {path}\n")));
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

    /// File, physical line and byte of a place.
    pub(crate) fn physical(&self, place: Position) -> Option<Physical<'_>> {
        let line = self.lines.get(place.line as usize)?;
        let file = self.files.get(usize::from(line.file))?;
        let (before, behind) = file.text.split_at_checked(line.start as usize)?;
        let begin = before.rfind('\n').map_or(0, |newline| newline + 1);
        let end = behind.find('\n').map_or(file.text.len(), |newline| before.len() + newline);
        let byte = match self.special(place.line) {
            Some(Special::Made { segments, .. }) => physical(segments, place.offset) as usize,
            Some(Special::Nothing) | None => before.len() - begin + place.offset as usize,
        };
        let text = file.text.get(begin..end).unwrap_or_default();
        let byte = if text.is_char_boundary(byte) { byte } else { text.len() };
        Some(Physical { file: &file.path, number: line.number, text, byte })
    }

    /// Bytes before a place in its physical line, when only white space stands there.
    pub(crate) fn indent(&self, place: Position) -> Option<usize> {
        if self.special(place.line).is_some() {
            let physical = self.physical(place)?;
            return physical.before().chars().all(is_blank).then_some(physical.byte);
        }
        let line = self.lines.get(place.line as usize)?;
        let text = self.files.get(usize::from(line.file))?.text.as_bytes();
        let before = text.get(..(line.start + place.offset) as usize)?.iter().rev();
        let indent = before.take_while(|byte| **byte != b'\n');
        indent.clone().all(|byte| is_blank(char::from(*byte))).then(|| indent.count())
    }

    /// File, line and column of a place.
    pub(crate) fn spot(&self, place: Position) -> Option<Spot> {
        let physical = self.physical(place)?;
        let column = offset(physical.before().chars().count()) + 1;
        Some(Spot { file: Arc::clone(physical.file), line: physical.number, column })
    }
}

/// The byte of the physical line behind byte `offset` of a logical line of these segments.
fn physical(segments: &[Segment], offset: u32) -> u32 {
    let after = segments.partition_point(|segment| segment.at <= offset);
    let Some(segment) = after.checked_sub(1).and_then(|index| segments.get(index)) else { return 0 };
    if segment.copied { segment.from.saturating_add(offset - segment.at) } else { segment.from }
}
