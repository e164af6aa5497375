//! The input and the limits of a regex search.

use super::options::Options;

/// One search for a pattern in a text.
#[derive(Clone, Debug)]
pub(in crate::checker) struct Search {
    pub(in crate::checker) pattern: Vec<u8>,
    pub(in crate::checker) options: Options,
    pub(in crate::checker) text: Vec<u8>,
    /// The smallest offset in the text at which a match may start.
    pub(in crate::checker) first: usize,
    /// The largest offset in the text at which a match may start.
    pub(in crate::checker) last: Option<usize>,
    /// The heap limit in KiB.
    pub(in crate::checker) kibibytes: u32,
}
