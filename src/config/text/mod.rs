//! The text of a configuration: logical lines, tokens and words, with their source positions.

mod lines;
mod position;
mod slice;
mod token;

pub(super) use self::lines::{Lines, Origin, Physical, RepeatedBlock, Segment};
pub(super) use self::position::Position;
pub(super) use self::slice::{Text, is_blank, offset};
pub(super) use self::token::{Token, Word, tokens};
