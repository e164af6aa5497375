//! Computes the block depth of each line of a configuration file, for the formatter.
//!
//! The file is evaluated once per node name in its `@ID` conditions, because `@a vrrp_instance x {` and
//! `@b vrrp_instance x {` share one closing brace.

use std::path::{Path, PathBuf};

use super::condition::id_of;
use super::nesting::Nesting;
use super::{Files, Strictness, Unreadable};
use crate::incremental::KnownBlocks;
use crate::problems::Problems;
use crate::request::Request;
use crate::text::{Token, tokens};

/// Maximum number of node names from `@ID` conditions for which the formatter evaluates a file. Further names
/// are assumed to produce the same blocks.
const MAX_IDS: usize = 32;
/// A placeholder node name that no `@ID` line names, for evaluating a file as any other node would.
const UNMATCHED_ID: &str = "\u{1}";
const NAME: &str = "file";

/// Why the block depths of a file cannot be determined.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unbalanced {
    /// A block is never closed. The number is the line that opens it.
    #[error("the block that starts on line {0} is never closed")]
    Open(u32),
    #[error("unmatched `}}` on line {0}")]
    Close(u32),
    #[error("the file exceeds a limit of the configuration reader; run `vrrpd check` on it for details")]
    Endless,
}

/// The nesting context of a physical line.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct LineNesting {
    /// Number of configuration blocks that enclose the line.
    pub(super) depth: usize,
    /// Whether `\#` on this line is a literal `#` instead of the start of a comment, as it is in `global_defs`.
    pub(super) escapes: bool,
    /// Whether the line's `@ID` condition, if any, matches for at least one configuration ID.
    is_live: bool,
}

/// A [`Files`] source with a single file, in which includes match nothing.
struct SingleFile<'b>(&'b [u8]);

impl Files for SingleFile<'_> {
    fn read(&self, path: &Path, _left: u64) -> Result<Vec<u8>, Unreadable> {
        if path == Path::new(NAME) { Ok(self.0.to_vec()) } else { Err(Unreadable::Missing) }
    }
    fn matching(&self, _pattern: &str) -> Result<Vec<PathBuf>, Unreadable> {
        Ok(Vec::new())
    }
    fn exists(&self, _path: &Path) -> bool {
        false
    }
}

/// Returns the nesting context of every physical line.
///
/// # Errors
/// The braces are unbalanced for every configuration ID.
pub(super) fn nesting_of_lines(text: &str, bytes: &[u8]) -> Result<Vec<LineNesting>, Unbalanced> {
    let mut named: Vec<&str> = Vec::new();
    for id in text.lines().filter_map(id_of) {
        if !named.contains(&id) && named.len() < MAX_IDS {
            named.push(id);
        }
    }
    let height = text.split('\n').count();
    let (mut places, mut first_error): (Option<Vec<LineNesting>>, _) = (None, None);
    for request in requests(&named, text) {
        match nesting_for_node(&request, bytes, height) {
            Ok(seen) => match &mut places {
                None => places = Some(seen),
                Some(places) => {
                    let missing =
                        places.iter_mut().zip(seen).filter(|(known, new)| !known.is_live && new.is_live);
                    missing.for_each(|(known, new)| *known = new);
                }
            },
            Err(unbalanced) => first_error = first_error.or(Some(unbalanced)),
        }
    }
    places.ok_or(first_error.unwrap_or(Unbalanced::Endless))
}

/// Returns a request for each node that has one of the IDs `named`, or another. If `text` has a bare `@`, each node is
/// evaluated with and without `-i`.
fn requests<'i>(named: &[&'i str], text: &str) -> Vec<Request<'i>> {
    let has_bare_condition = text.contains("@ ") || text.contains("@\t");
    let variants: &[bool] = if has_bare_condition { &[true, false] } else { &[false] };

    let mut requests = Vec::new();
    for &has_explicit_id in variants {
        for &config_id in named.iter().chain(&[UNMATCHED_ID]) {
            requests.push(Request { config_id, has_explicit_id, ..Request::offline(Path::new(NAME)) });
        }
    }
    requests
}

/// Returns the nesting context of every physical line for the node of `request`.
fn nesting_for_node(
    request: &Request<'_>,
    bytes: &[u8],
    height: usize,
) -> Result<Vec<LineNesting>, Unbalanced> {
    let mut problems = Problems::default();
    let lines = super::read(request, &SingleFile(bytes), KnownBlocks::default(), &mut problems);
    if problems.is_incomplete() {
        return Err(Unbalanced::Endless);
    }
    let mut places: Vec<LineNesting> = Vec::with_capacity(height);
    let (mut nesting, mut open) = (Nesting::default(), Vec::new());
    let is_read = |index: &u32| lines.live(*index).is_some();
    for index in (0..).take_while(is_read) {
        let Some(line) = lines.live(index).flatten() else { continue };
        let number = lines.number(index);
        let here = LineNesting { depth: open.len(), escapes: nesting.in_global_defs(), is_live: false };
        let is_first = places.len() < number as usize;
        places.resize(places.len().max(number as usize), here);
        if let Some(context) = places.last_mut().filter(|_| is_first) {
            let closing = tokens(&line).take_while(|(_, token)| *token == Token::Close).count();
            *context = LineNesting { depth: open.len().saturating_sub(closing), is_live: true, ..here };
        }
        for (_, token) in tokens(&line) {
            match token {
                Token::Open => open.push(number),
                Token::Close => drop(open.pop().ok_or(Unbalanced::Close(number))?),
                Token::Word(_) | Token::Unclosed(_) => {}
            }
        }
        nesting.read(&line, Strictness::default());
    }
    if let Some(number) = open.last() {
        return Err(Unbalanced::Open(*number));
    }
    places.resize(height.max(places.len()), LineNesting::default());
    Ok(places)
}
