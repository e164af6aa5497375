//! Whether a line stands in `global_defs`: there `\#` is literal, and two keywords rule how the lines that follow are
//! read.

use super::include::Strictness;
use crate::text::{Token, tokens};

/// What changes how the next lines are read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ruling {
    /// A valid `include_check`.
    Includes(Strictness),
    /// `random_seed`.
    Seed(u32),
}

/// Follows the braces of everything read so far.
#[derive(Debug, Default)]
pub(super) struct Nesting {
    depth: u32,
    /// The last word at root level was `global_defs`.
    global_defs: bool,
}

impl Nesting {
    /// Whether the next line stands inside `global_defs`.
    pub(super) fn in_global_defs(&self) -> bool {
        self.global_defs && self.depth > 0
    }

    /// Whether the next line stands in no block.
    pub(super) fn at_root(&self) -> bool {
        self.depth == 0
    }

    /// Whether the next line stands in a block in which nothing rules how lines are read.
    pub(super) fn in_block_without_rulings(&self) -> bool {
        self.depth > 0 && !self.global_defs
    }

    /// Takes the only brace of a line, at its end; answers how many blocks are open now.
    pub(super) fn brace(&mut self, opens: bool) -> u32 {
        self.depth = if opens { self.depth.saturating_add(1) } else { self.depth.saturating_sub(1) };
        self.depth
    }

    /// Takes one line; what it rules, if anything.
    pub(super) fn read(&mut self, line: &str, strictness: Strictness) -> Option<Ruling> {
        if self.in_block_without_rulings() && !line.contains(['{', '}']) {
            return None;
        }
        let mut words: Vec<&str> = Vec::new();
        let mut changed = None;
        for (_, token) in tokens(line) {
            match token {
                Token::Word(word) => words.push(word),
                Token::Unclosed(_) => {}
                Token::Open | Token::Close => {
                    changed = self.statement(&words, strictness).or(changed);
                    words.clear();
                    self.depth = match token {
                        Token::Open => self.depth.saturating_add(1),
                        _ => self.depth.saturating_sub(1),
                    };
                }
            }
        }
        self.statement(&words, strictness).or(changed)
    }

    fn statement(&mut self, words: &[&str], strictness: Strictness) -> Option<Ruling> {
        let (keyword, rest) = words.split_first()?;
        if self.depth == 0 {
            self.global_defs = *keyword == "global_defs";
            return None;
        }
        if !self.in_global_defs() || self.depth != 1 {
            return None;
        }
        match *keyword {
            "include_check" => strictness.checked(rest.iter().copied()).ok().map(Ruling::Includes),
            "random_seed" => rest.first()?.parse().ok().map(Ruling::Seed),
            _ => None,
        }
    }
}
