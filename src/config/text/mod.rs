//! The text of a configuration: logical lines, tokens and words, with their source positions.

mod lines;
mod piece;
mod position;
mod token;
mod word;

pub(super) use self::lines::{Lines, Origin, Physical, RepeatedBlock, Segment};
pub(super) use self::piece::{Text, is_blank, offset};
pub(super) use self::position::Position;
pub(super) use self::token::{Token, tokens};
pub(super) use self::word::Word;
