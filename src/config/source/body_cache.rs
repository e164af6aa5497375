//! Detects nested configuration blocks that have the same body as an earlier block. Such blocks are common, because
//! most real servers in a large file differ only in their address.

use std::ops::Range;

use super::input::OpenFile;
use super::nesting::Nesting;
use super::plain;
use crate::text::{Lines, Origin, Text, offset};

/// Number of recent configuration blocks whose bodies are kept for comparison with a new block.
const CACHE_SIZE: usize = 4;

/// The bodies of the most recently read configuration blocks, kept to detect repeated ones.
#[derive(Debug, Default)]
pub(super) struct BodyCache {
    bodies: Vec<Body>,
    /// Number of distinct block bodies seen, which is also the ID of the next one.
    count: u32,
}

/// The body of a block: the text after the line with its `{`, through the line with its `}`.
#[derive(Debug)]
struct Body {
    text: Text,
    /// ID of this block body, which all blocks with the same body text share.
    number: u32,
    /// Position of the block's body in its configuration file.
    from: Origin,
    /// Number of lines that the block's body takes up in its file.
    height: u32,
    /// The preprocessed lines that the block body produced.
    lines: Range<u32>,
}

/// A nested configuration block that is being read, and whose lines have all been free of comments, quotes
/// and substitutions so far.
struct Opened {
    /// Index of the preprocessed line with the block's opening brace.
    first: u32,
    /// File position of the first line inside the block's braces.
    from: Origin,
}

impl BodyCache {
    /// Fast path: consumes up to `max_lines` lines inside a block, stopping at the first line that needs full
    /// preprocessing. Returns the number of lines consumed.
    pub(super) fn read_plain_lines(
        &mut self,
        file: &mut OpenFile,
        nesting: &mut Nesting,
        lines: &mut Lines,
        max_lines: u32,
    ) -> u32 {
        let mut consumed = 0;
        let mut opened: Option<Opened> = None;
        while nesting.in_ordinary_block() && consumed < max_lines {
            let Some(line) = plain::line(file.text.as_bytes(), file.position) else { break };
            consumed += 1;
            file.position = line.next;
            file.number += 1;
            if line.start == line.end {
                continue;
            }
            let here = lines.next().line;
            lines
                .push_piece(Origin { file: file.index, number: file.number, start: 0 }, line.start..line.end);
            let Some(opens) = line.brace else { continue };
            let next = Origin { file: file.index, number: file.number, start: offset(line.next) };
            match (nesting.brace(opens), opens) {
                (2, true) => {
                    let rest = file.text.as_bytes().get(line.next..).unwrap_or_default();
                    let is_next = |known: &&Body| rest.starts_with(known.text.as_bytes());
                    match self
                        .bodies
                        .iter()
                        .find(is_next)
                        .filter(|known| known.height <= max_lines - consumed)
                    {
                        Some(known) => {
                            lines.repeat(known.lines.clone(), known.from, next);
                            lines.note_block(here, known.number);
                            consumed += known.height;
                            file.position += known.text.len();
                            file.number += known.height;
                            nesting.brace(false);
                        }
                        None => opened = Some(Opened { first: here, from: next }),
                    }
                }
                (1, false) => {
                    let Some(Opened { first, from }) = opened.take() else { continue };
                    let number = self.count;
                    self.count += 1;
                    lines.note_block(first, number);
                    if line.next > file.text.len() {
                        // Do not cache a body without a final newline: another occurrence could continue on the same line.
                        break;
                    }
                    let text = file.text.slice(from.start as usize..line.next);
                    let height = file.number - from.number;
                    self.bodies.truncate(CACHE_SIZE - 1);
                    self.bodies.insert(0, Body { text, number, from, height, lines: first + 1..here + 1 });
                }
                _ => {}
            }
        }
        consumed
    }
}
