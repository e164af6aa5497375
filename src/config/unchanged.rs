//! What one reading leaves to the next: by which text it knows a `virtual_server` that is still the same.
//!
//! Between two readings of a large file hardly a block changes. One that was read without any problem and whose meaning
//! hangs on nothing but its text need not be read again.

use std::hash::Hasher;

use rustc_hash::{FxHashMap, FxHasher};
use serde::{Deserialize, Serialize};
use vrrpd_model::config::virtual_server::{Checker, Service};
use vrrpd_model::config::{Model, VirtualServer};

use super::problem::Problems;
use super::text::{Lines, Position, offset};

/// The text of a block, from the first byte of its first line to the newline of its last one. Another text has the same by
/// a chance of 1 to 2^64 (2^32 on hosts of 32 bits), for all that only one has the same first line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fingerprint {
    all: u64,
    /// Of the first line, by which it is found.
    first: u32,
    /// Bytes.
    length: u32,
}

/// Where a virtual server of a Model comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// Its block was read. The next reading may know it by this.
    Read(Option<Fingerprint>),
    /// It is the one at this place of the reading before. The Model only says whom it serves.
    Unchanged(u32),
}

impl Fingerprint {
    pub(super) fn of(text: &str) -> Self {
        Self { all: hash(text), first: first(text), length: offset(text.len()) }
    }
}

/// What the reading before has left.
#[derive(Debug, Default)]
pub(super) struct Before<'b> {
    known: &'b [Option<Fingerprint>],
    /// Their places by their first lines; of several with the same one, the first.
    places: FxHashMap<u32, u32>,
}

impl<'b> Before<'b> {
    pub(super) fn new(known: &'b [Option<Fingerprint>]) -> Self {
        let mut places = FxHashMap::default();
        places.reserve(known.len());
        for (place, text) in (0..).zip(known) {
            if let Some(text) = text {
                places.entry(text.first).or_insert(place);
            }
        }
        Self { known, places }
    }

    /// The place of the block with which `text` begins, and its length.
    pub(super) fn find(&self, text: &str) -> Option<(u32, usize)> {
        if self.places.is_empty() {
            return None;
        }
        let place = *self.places.get(&first(text))?;
        let known = (*self.known.get(place as usize)?)?;
        let block = text.get(..known.length as usize)?;
        (Fingerprint::of(block) == known).then_some((place, block.len()))
    }
}

/// Where the virtual servers of a Model come from, which stand at these places.
pub(super) fn origins(
    lines: &Lines,
    places: Vec<(Position, Option<u32>)>,
    model: &Model,
    problems: &Problems,
) -> Vec<Origin> {
    let (blocks, problems) = (lines.virtual_servers(), problems.lines());
    let origin = |((place, unchanged), server): ((Position, Option<u32>), &VirtualServer)| {
        if let Some(before) = unchanged {
            return Origin::Unchanged(before);
        }
        let at = blocks.binary_search_by_key(&place.line, |block| block.lines.start).ok();
        let block = at.and_then(|at| blocks.get(at)).filter(|block| {
            // What there is to say is said each time.
            let is_well = |problems: &Vec<u32>| {
                let next = problems.partition_point(|line| *line < block.lines.start);
                problems.get(next).is_none_or(|line| *line >= block.lines.end)
            };
            problems.as_ref().is_some_and(is_well) && stands_alone(server)
        });
        Origin::Read(block.map(|block| Fingerprint::of(&block.text)))
    };
    places.into_iter().zip(&model.virtual_servers).map(origin).collect()
}

/// Whether the next reading may take a virtual server over: another line of the file, or something on this host, could
/// change what these mean.
fn stands_alone(server: &VirtualServer) -> bool {
    let asks_nobody = |checker: &Checker| match checker {
        Checker::Tcp(_) | Checker::Ping(_) | Checker::Udp(_) | Checker::Dns(_) | Checker::Smtp(_) => true,
        // A file with an `SSL` block is always read as a whole.
        Checker::Http(_) => true,
        Checker::Misc(_) | Checker::File(_) | Checker::Bfd(_) => false,
    };
    let has_group = matches!(server.service, Service::Group(_));
    let mut checkers = server.real_servers.iter().flat_map(|real| &real.checkers);
    !has_group && checkers.all(asks_nobody) && server.commands().next().is_none()
}

fn hash(text: &str) -> u64 {
    let mut hasher = FxHasher::default();
    hasher.write(text.as_bytes());
    hasher.finish()
}

fn first(text: &str) -> u32 {
    hash(text.split('\n').next().unwrap_or_default()) as u32
}
