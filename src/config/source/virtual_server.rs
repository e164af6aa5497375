//! Finds the source text of each `virtual_server` block, and skips blocks that are unchanged since the
//! previous read.

use memchr::{memchr_iter, memchr3};

use super::input::OpenFile;
use crate::incremental::KnownBlocks;
use crate::text::{Lines, is_blank, offset};

/// The start of a top-level `virtual_server` block.
#[derive(Clone, Copy, Debug)]
pub(super) struct BlockStart {
    /// Index of the block's file.
    file: u16,
    /// Byte offset of the block in its file.
    start: usize,
    /// Index of the block's first logical line.
    line: u32,
}

impl BlockStart {
    /// Returns the start of the `virtual_server` block that begins on the next line of `file`, if any.
    pub(super) fn of_next_line(file: &OpenFile, lines: &Lines) -> Option<Self> {
        let line = file.text.get(file.position..)?.trim_start_matches([' ', '\t']);
        let begins = line.strip_prefix("virtual_server").is_some_and(|rest| rest.starts_with(is_blank));
        begins.then(|| Self { file: file.index, start: file.position, line: lines.next().line })
    }
}

/// Skips the `virtual_server` blocks that are unchanged since the previous read, and records the source text
/// of the others so that they can be fingerprinted.
pub(super) struct ServerBlocks<'k> {
    known: KnownBlocks<'k>,
    /// The `virtual_server` block that is being read, if the next reload may be able to skip it.
    open: Option<BlockStart>,
}

impl<'k> ServerBlocks<'k> {
    pub(super) fn new(known: KnownBlocks<'k>) -> Self {
        Self { known, open: None }
    }

    /// Called after the first line of a `virtual_server` block. Skips the rest of the block if it is
    /// unchanged and has at most `max_lines` lines. Returns the number of lines skipped.
    pub(super) fn begin(
        &mut self,
        block: BlockStart,
        file: &mut OpenFile,
        lines: &mut Lines,
        max_lines: u32,
    ) -> Option<u32> {
        let first = lines.live(block.line).flatten()?;
        let opens = first.strip_suffix('{').is_some_and(|words| !words.contains(['{', '}']));
        if lines.next().line != block.line + 1 || !opens {
            return None;
        }
        let Some((index, length)) = self.known.find(file.text.get(block.start..).unwrap_or_default()) else {
            self.open = Some(block);
            return None;
        };
        let end = block.start + length;
        let rest = file.text.as_bytes().get(file.position..end).unwrap_or_default();
        let skipped = offset(memchr_iter(b'\n', rest).count());
        if skipped > max_lines {
            return None;
        }
        file.position = end;
        file.number += skipped;
        lines.skip_unchanged(index);
        Some(skipped)
    }

    /// Records the source text of a `virtual_server` block that has just ended, so that the next reload can
    /// skip the block if it is unchanged. A block with `@ID` conditions, `$NAME` definitions or loops is not
    /// recorded.
    pub(super) fn end(&mut self, file: &OpenFile, lines: &mut Lines) {
        let Some(block) = self.open.take().filter(|block| block.file == file.index) else { return };
        let Some(text) = file.text.get(block.start..file.position) else { return };
        let last = text.trim_end().rsplit('\n').next().unwrap_or_default().trim_start_matches([' ', '\t']);
        let ends = last.strip_prefix('}').map(|rest| rest.trim_start_matches([' ', '\t']));
        let is_last = ends.is_some_and(|rest| rest.is_empty() || rest.starts_with(['#', '!']));
        // Without a final newline, the same text could be the prefix of a longer line next time.
        if is_last && text.ends_with('\n') && memchr3(b'$', b'@', b'~', text.as_bytes()).is_none() {
            lines.note_virtual_server(block.line, file.text.slice(block.start..file.position));
        }
    }

    /// Excludes the current `virtual_server` block from being skipped as unchanged at the next reload. Call it when the
    /// block's meaning depends on text outside it.
    pub(super) fn abandon(&mut self) {
        self.open = None;
    }
}
