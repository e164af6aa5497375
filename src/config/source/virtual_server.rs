//! Finds the source text of each `virtual_server` block, and skips blocks that are unchanged since the
//! previous read.

use memchr::{memchr_iter, memchr3};

use super::{Frame, MAX_LINES, OpenFile, Reader};
use crate::text::is_blank;

/// The start of a top-level `virtual_server` block.
#[derive(Clone, Copy, Debug)]
pub(super) struct Begun {
    /// Index of the block's file.
    file: u16,
    /// Byte offset of the block in its file.
    start: usize,
    /// Index of the block's first logical line.
    line: u32,
}

impl Reader<'_> {
    /// Returns the start of the `virtual_server` block that begins on the next line, if any.
    pub(super) fn next_virtual_server(&self) -> Option<Begun> {
        let file = self.innermost_file().filter(|_| self.nesting.at_root() && self.collecting.is_none())?;
        let line = file.text.get(file.position..)?.trim_start_matches([' ', '\t']);
        let begins = line.strip_prefix("virtual_server").is_some_and(|rest| rest.starts_with(is_blank));
        begins.then(|| Begun { file: file.index, start: file.position, line: self.lines.next().line })
    }

    /// Called after the block's first line. Skips the rest of the block if its fingerprint is known.
    pub(super) fn begin_virtual_server(&mut self, begun: Begun) {
        let first = self.lines.live(begun.line).flatten();
        let opens = |line: &str| line.strip_suffix('{').is_some_and(|words| !words.contains(['{', '}']));
        if self.lines.next().line != begun.line + 1 || !first.is_some_and(|line| opens(&line)) {
            return;
        }
        let Some(Frame::File(file)) = self.frames.last_mut() else { return };
        let text = file.text.get(begun.start..).unwrap_or_default();
        let Some((place, length)) = self.before.find(text) else {
            self.virtual_server = Some(begun);
            return;
        };
        let end = begun.start + length;
        let rest = file.text.as_bytes().get(file.position..end).unwrap_or_default();
        let height = u32::try_from(memchr_iter(b'\n', rest).count()).unwrap_or(u32::MAX);
        if height > MAX_LINES - self.inputs {
            return;
        }
        (file.position, file.number) = (end, file.number + height);
        self.inputs += height;
        self.nesting.brace(false);
        self.lines.leave_out(place);
    }

    /// Records the text of a block that has just ended, unless conditions, definitions or loops affect its
    /// lines.
    pub(super) fn end_virtual_server(&mut self) {
        let Some(begun) = self.virtual_server.take_if(|_| self.nesting.at_root()) else { return };
        let Some(file) = self.innermost_file().filter(|file| file.index == begun.file) else { return };
        // Without a final newline, the same text could be the prefix of a longer line next time.
        let Some(text) = file.text.get(begun.start..file.position) else { return };
        let last = text.trim_end().rsplit('\n').next().unwrap_or_default().trim_start_matches([' ', '\t']);
        let ends = last.strip_prefix('}').map(|rest| rest.trim_start_matches([' ', '\t']));
        let is_last = ends.is_some_and(|rest| rest.is_empty() || rest.starts_with(['#', '!']));
        if is_last && text.ends_with('\n') && memchr3(b'$', b'@', b'~', text.as_bytes()).is_none() {
            self.lines.note_virtual_server(begun.line, file.text.slice(begun.start..file.position));
        }
    }

    /// Returns the file that provides the next line, unless a loop or multi-line value does.
    fn innermost_file(&self) -> Option<&OpenFile> {
        match self.frames.last()? {
            Frame::File(file) => Some(file),
            Frame::Value { .. } | Frame::Loop { .. } => None,
        }
    }
}
