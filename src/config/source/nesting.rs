//! Tracks block nesting during preprocessing. Inside `global_defs`, `\#` is literal and two keywords affect
//! how later lines are read.

use super::include::Strictness;
use crate::text::{Token, tokens};

/// A keyword that affects the preprocessing of later lines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Directive {
    /// An `include_check` directive, which selects the kinds of `include` failure that count as errors.
    Includes(Strictness),
    /// A valid `random_seed` directive, which seeds `$_RANDOM`.
    Seed(u32),
}

/// The block nesting of the lines read so far.
#[derive(Debug, Default)]
pub(super) struct Nesting {
    depth: u32,
    /// Whether the most recent top-level keyword in the configuration was `global_defs`.
    global_defs: bool,
}

impl Nesting {
    /// Whether the next line is inside `global_defs`.
    pub(super) fn in_global_defs(&self) -> bool {
        self.global_defs && self.depth > 0
    }

    /// Whether the next line is at the top level.
    pub(super) fn at_root(&self) -> bool {
        self.depth == 0
    }

    /// Whether the next line is inside a block other than `global_defs`, where no keyword affects
    /// preprocessing.
    pub(super) fn in_ordinary_block(&self) -> bool {
        self.depth > 0 && !self.global_defs
    }

    /// Records an opening or closing brace in the configuration, and returns the new nesting depth.
    pub(super) fn brace(&mut self, opens: bool) -> u32 {
        self.depth = if opens { self.depth.saturating_add(1) } else { self.depth.saturating_sub(1) };
        self.depth
    }

    /// Updates the nesting for one line. Returns the line's preprocessor directive, if any.
    pub(super) fn read(&mut self, line: &str, strictness: Strictness) -> Option<Directive> {
        if self.in_ordinary_block() && !line.contains(['{', '}']) {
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
                    self.brace(token == Token::Open);
                }
            }
        }
        self.statement(&words, strictness).or(changed)
    }

    fn statement(&mut self, words: &[&str], strictness: Strictness) -> Option<Directive> {
        let (keyword, rest) = words.split_first()?;
        if self.depth == 0 {
            self.global_defs = *keyword == "global_defs";
            return None;
        }
        if !self.in_global_defs() || self.depth != 1 {
            return None;
        }
        match *keyword {
            "include_check" => strictness.checked(rest.iter().copied()).ok().map(Directive::Includes),
            "random_seed" => rest.first()?.parse().ok().map(Directive::Seed),
            _ => None,
        }
    }
}
