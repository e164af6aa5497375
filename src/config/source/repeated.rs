//! Blocks inside blocks that read like one before them: of the thousands of real servers of a large file most differ in
//! nothing but their address.

use std::ops::Range;

use super::{Frame, MOST_LINES, Reader, plain};
use crate::text::{Origin, Text};

/// Texts that are compared with what follows.
const KEPT: usize = 4;

/// Texts of blocks, those that were met last.
#[derive(Debug, Default)]
pub(super) struct Repeated {
    texts: Vec<Repeat>,
    /// How many were met.
    count: u32,
}

/// What stood behind an opening brace at the end of a line, up to the end of the line with the closing one.
#[derive(Debug)]
struct Repeat {
    text: Text,
    /// Its number.
    number: u32,
    /// Where it began in its file.
    from: Origin,
    /// Physical lines.
    height: u32,
    /// The lines made of them.
    lines: Range<u32>,
}

/// A block that is open, all of whose lines were plain so far.
struct Opened {
    /// The line with the brace.
    first: u32,
    /// The beginning of the next one.
    from: Origin,
}

impl Reader<'_> {
    /// Takes the lines of a block, up to one that takes a closer look: what [`Self::input`] does with the others comes to this.
    pub(super) fn plain_lines(&mut self) {
        let Some(Frame::File(file)) = self.frames.last_mut().filter(|_| self.collecting.is_none()) else {
            return;
        };
        let mut opened: Option<Opened> = None;
        while self.nesting.in_block_without_rulings() && self.inputs < MOST_LINES {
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
                    let room = MOST_LINES - self.inputs;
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
                        // Without a newline behind it, more could follow elsewhere.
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
