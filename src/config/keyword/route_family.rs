//! Checks that all addresses and options of a route have the same family.

use std::net::IpAddr;

use vrrpd_model::units::Family;

use super::line::{LineResult, Rejected, address, expected};
use super::words::Words;
use crate::text::Word;

/// The address family of a route, set by the first word that implies one.
#[derive(Default)]
pub(super) struct RouteFamily(Option<Family>);

impl RouteFamily {
    pub(super) fn known(&self) -> Option<Family> {
        self.0
    }

    /// Sets the route's family, or rejects `word` if the route already has the other one.
    pub(super) fn require(&mut self, family: Family, word: &Word) -> LineResult {
        if *self.0.get_or_insert(family) == family { Ok(()) } else { Err(mixed(word)) }
    }

    /// Parses a gateway: `[inet|inet6] ADDRESS`.
    pub(super) fn gateway(&mut self, word: &Word, words: &mut Words<'_>) -> Result<IpAddr, Rejected> {
        let mut value = words.value(word)?;
        let family = match &**value {
            "inet" => Some(Family::V4),
            "inet6" => Some(Family::V6),
            _ => None,
        };
        if let Some(family) = family {
            value = words.value(value)?;
            self.require(family, value)?;
        }
        let gateway = address(value)?;
        self.require(Family::of(gateway), value)?;
        Ok(gateway)
    }
}

/// Creates the error for a word of the other address family.
pub(super) fn mixed(word: &Word) -> Rejected {
    expected(word, "what is of one family with the words before it")
}
