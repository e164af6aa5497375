//! Detects nested blocks whose body repeats that of an earlier block. In a large file, most real servers
//! differ only in their address.

use std::ops::Range;

use super::{Frame, MAX_LINES, Reader, plain};
use crate::text::{Origin, Text};

/// Number of recent block bodies that a new block is compared with.
//=> CACHE_SIZE
const KEPT: usize = 4;

/// A cache of the most recently seen block bodies.
#[derive(Debug, Default)]
pub(super) struct Repeated {
    texts: Vec<Repeat>,
    /// Number of distinct bodies seen, which is the next body's ID.
    count: u32,
}

/// The body of a block: the text after the line with its `{`, through the line with its `}`.
#[derive(Debug)]
struct Repeat {
    text: Text,
    /// ID of this body.
    number: u32,
    /// Position of the body in its file.
    from: Origin,
    /// Number of physical lines.
    height: u32,
    /// The logical lines that the body produced.
    lines: Range<u32>,
}

/// An open nested block whose lines have all been plain so far.
struct Opened {
    /// Index of the logical line with the `{`.
    first: u32,
    /// Position of the first line of the body.
    from: Origin,
}

impl Reader<'_> {
    /// Consumes lines inside a block until one needs full preprocessing. For plain lines the result is the
    /// same as that of [`Self::input`].
    pub(super) fn plain_lines(&mut self) {
        let Some(Frame::File(file)) = self.frames.last_mut().filter(|_| self.collecting.is_none()) else {
            return;
        };
        let mut opened: Option<Opened> = None;
        while self.nesting.in_block_without_rulings() && self.inputs < MAX_LINES {
            let Some(line) = plain::line(file.text.as_bytes(), file.position) else { return };
            self.inputs += 1;
            (file.position, file.number) = (line.next, file.number + 1);
            if line.start == line.end {
                continue;
            }
            let here = self.lines.next().line;
            self.lines
                .push_piece(Origin { file: file.index, number: file.number, start: 0 }, line.start..line.end);
            let Some(opens) = line.brace else { continue };
            let next = Origin {
                file: file.index,
                number: file.number,
                start: u32::try_from(line.next).unwrap_or(u32::MAX),
            };
            match (self.nesting.brace(opens), opens) {
                (2, true) => {
                    let rest = file.text.as_bytes().get(line.next..).unwrap_or_default();
                    let is_next = |known: &&Repeat| rest.starts_with(known.text.as_bytes());
                    let room = MAX_LINES - self.inputs;
                    match self.repeated.texts.iter().find(is_next).filter(|known| known.height <= room) {
                        Some(known) => {
                            self.lines.repeat(known.lines.clone(), known.from, next);
                            self.lines.note_block(here, known.number);
                            self.inputs += known.height;
                            file.position += known.text.len();
                            file.number += known.height;
                            self.nesting.brace(false);
                        }
                        None => opened = Some(Opened { first: here, from: next }),
                    }
                }
                (1, false) => {
                    let Some(Opened { first, from }) = opened.take() else { continue };
                    let number = self.repeated.count;
                    self.repeated.count += 1;
                    self.lines.note_block(first, number);
                    if line.next > file.text.len() {
                        // Do not cache a body without a final newline: another occurrence could continue on
                        // the same line.
                        return;
                    }
                    let text = file.text.slice(from.start as usize..line.next);
                    let (height, lines) = (file.number - from.number, first + 1..here + 1);
                    self.repeated.texts.truncate(KEPT - 1);
                    self.repeated.texts.insert(0, Repeat { text, number, from, height, lines });
                }
                _ => {}
            }
        }
    }
}
