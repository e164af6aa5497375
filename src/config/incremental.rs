//! Incremental reads: a reload skips the `virtual_server` blocks whose text has not changed.
//!
//! Few blocks of a large file change between two reads. A block is skipped only if it had no problems and its meaning
//! depends on nothing but its own text.

use std::hash::{DefaultHasher, Hasher};

use rustc_hash::{FxHashMap, FxHasher};
use serde::{Deserialize, Serialize};
use vrrpd_model::config::virtual_server::{Checker, Service};
use vrrpd_model::config::{GlobalDefs, Model, VirtualServer};

use crate::draft::Located;
use crate::problems::Problems;
use crate::text::{Lines, offset};

/// A configuration whose virtual servers are kept elsewhere, so that a reload need not parse or decode the
/// unchanged ones.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct BaseModel(Model);

impl BaseModel {
    /// Wraps the configuration `model`, discarding its virtual servers.
    pub fn new(model: Model) -> Self {
        Self(Model { virtual_servers: Vec::new(), ..model })
    }

    pub fn global(&self) -> &GlobalDefs {
        &self.0.global
    }

    /// Borrows the configuration as a [`Model`] that has no virtual servers, for code that does not use them.
    pub fn without_servers(&self) -> &Model {
        &self.0
    }

    /// Mutably borrows the configuration as a [`Model`] that has no virtual servers. The caller must not add
    /// any.
    pub fn without_servers_mut(&mut self) -> &mut Model {
        &mut self.0
    }

    /// Converts the configuration into a [`Model`] that has no virtual servers, for code that does not use
    /// them.
    pub fn into_without_servers(self) -> Model {
        self.0
    }

    /// Builds the complete [`Model`] from this configuration and its virtual servers.
    pub fn with_servers(self, virtual_servers: Vec<VirtualServer>) -> Model {
        Model { virtual_servers, ..self.0 }
    }
}

/// A reloaded configuration in which unchanged virtual servers are only references into the previous [`Model`].
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ModelUpdate {
    /// The whole configuration except its virtual servers.
    pub base: BaseModel,
    /// The virtual servers, in file order.
    pub virtual_servers: Vec<ServerUpdate>,
}

/// One virtual server of a [`ModelUpdate`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ServerUpdate {
    /// The `virtual_server` block was parsed. It has a fingerprint if the next reload may skip it.
    Parsed(Box<VirtualServer>, Option<Fingerprint>),
    /// The `virtual_server` block is unchanged and was not parsed again. Holds its index in the previous configuration.
    Unchanged(u32),
}

impl ServerUpdate {
    /// Returns the virtual server, unless its block was skipped.
    pub fn parsed(&self) -> Option<&VirtualServer> {
        match self {
            Self::Parsed(server, _) => Some(server),
            Self::Unchanged(_) => None,
        }
    }
}

/// A hash of a `virtual_server` block's text, from the start of its first line to the newline of its last one.
///
/// Two blocks with the same first line collide with a probability of 2^-64, or 2^-32 on 32-bit hosts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fingerprint {
    all: u64,
    /// Hash of the first line of the `virtual_server` block, used as the lookup key in the next reload.
    first: u32,
    /// Length of the `virtual_server` block's text in bytes.
    length: u32,
}

impl Fingerprint {
    fn of(text: &str) -> Self {
        Self { all: hash(text), first: hash_first_line(text), length: offset(text.len()) }
    }
}

/// How a virtual server relates to the previous read of the configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// The virtual server is new or may have changed. The fingerprint, if any, identifies its block at the
    /// next reload.
    Read(Option<Fingerprint>),
    /// The virtual server is unchanged by the reload. Holds its index in the previous configuration.
    Unchanged(u32),
}

/// The fingerprints of the previous configuration's virtual servers, indexed for lookup.
#[derive(Debug, Default)]
pub(crate) struct KnownBlocks<'b> {
    fingerprints: &'b [Option<Fingerprint>],
    /// The indexes of the previous configuration's `virtual_server` blocks, by the hash of each block's first line. If
    /// several blocks have the same hash, the first is kept.
    by_first_line: FxHashMap<u32, u32>,
}

impl<'b> KnownBlocks<'b> {
    pub(crate) fn new(fingerprints: &'b [Option<Fingerprint>]) -> Self {
        let mut by_first_line = FxHashMap::default();
        by_first_line.reserve(fingerprints.len());
        for (index, fingerprint) in (0..).zip(fingerprints) {
            if let Some(fingerprint) = fingerprint {
                by_first_line.entry(fingerprint.first).or_insert(index);
            }
        }
        Self { fingerprints, by_first_line }
    }

    /// If `text` starts with a `virtual_server` block of the previous configuration, returns that block's
    /// index and its length in bytes.
    pub(crate) fn find(&self, text: &str) -> Option<(u32, usize)> {
        if self.by_first_line.is_empty() {
            return None;
        }
        let (index, known) = self.candidate(hash_first_line(text))?;
        let block = text.get(..known.length as usize)?;
        (Fingerprint::of(block) == known).then_some((index, block.len()))
    }

    fn candidate(&self, first_line: u32) -> Option<(u32, Fingerprint)> {
        let index = *self.by_first_line.get(&first_line)?;
        Some((index, (*self.fingerprints.get(index as usize)?)?))
    }
}

/// Adds a hash of its text to each `virtual_server` block that the next reload may skip if it is unchanged. Blocks with
/// problems get none, so `problems` must be complete.
pub(crate) fn add_fingerprints(
    servers: Vec<Located<ServerUpdate>>,
    lines: &Lines,
    problems: &Problems,
) -> Vec<ServerUpdate> {
    let (blocks, problem_lines) = (lines.virtual_servers(), problems.lines());
    let fingerprint_at = |line: u32| {
        let block = blocks.get(blocks.binary_search_by_key(&line, |block| block.lines.start).ok()?)?;
        // A block with a problem is parsed every time, so that the problem is reported every time.
        let problem_lines = problem_lines.as_ref()?;
        let next = problem_lines.partition_point(|line| *line < block.lines.start);
        let is_clean = problem_lines.get(next).is_none_or(|line| *line >= block.lines.end);
        is_clean.then(|| Fingerprint::of(&block.text))
    };
    let add = |located: Located<ServerUpdate>| match located.value {
        ServerUpdate::Parsed(server, _) if is_self_contained(&server) => {
            ServerUpdate::Parsed(server, fingerprint_at(located.position.line))
        }
        other => other,
    };
    servers.into_iter().map(add).collect()
}

/// Whether the virtual server's meaning depends only on its own block, and not on the host or other blocks.
fn is_self_contained(server: &VirtualServer) -> bool {
    let is_independent = |checker: &Checker| match checker {
        Checker::Tcp(_) | Checker::Ping(_) | Checker::Udp(_) | Checker::Dns(_) | Checker::Smtp(_) => true,
        // A file with an `SSL` block is always read in full.
        Checker::Http(_) => true,
        Checker::Misc(_) | Checker::File(_) | Checker::Bfd(_) => false,
    };
    let has_group = matches!(server.service, Service::Group(_));
    let mut checkers = server.real_servers.iter().flat_map(|real| &real.checkers);
    !has_group && checkers.all(is_independent) && server.commands().next().is_none()
}

fn hash(text: &str) -> u64 {
    fn digest(mut hasher: impl Hasher, text: &str) -> u64 {
        hasher.write(text.as_bytes());
        hasher.finish()
    }
    // A collision would hide an edit from a reload, and the faster `FxHasher` has only as many bits as a pointer.
    if usize::BITS >= 64 { digest(FxHasher::default(), text) } else { digest(DefaultHasher::new(), text) }
}

fn hash_first_line(text: &str) -> u32 {
    hash(text.split('\n').next().unwrap_or_default()) as u32
}
