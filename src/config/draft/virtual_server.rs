//! What a `virtual_server` said.

use vrrpd_model::config::VirtualServer;
use vrrpd_model::config::virtual_server::{Forwarding, RealServer, Service, SorryServer};
use vrrpd_model::units::Family;

use super::located::Located;
use crate::text::Position;

/// A block on its way.
#[derive(Debug)]
pub(crate) struct ServerDraft {
    /// What stands in the block, but for what has a place of its own below.
    pub(crate) server: VirtualServer,
    /// The place that the block had at the last reading, since when it is the same; then the rest is not known.
    pub(crate) unchanged: Option<u32>,
    pub(crate) place: Position,
    /// Where its commands stand.
    pub(crate) commands: Commands,
    /// Where some keywords stand.
    places: Vec<(&'static str, Position)>,
    pub(crate) sorry: Option<Located<SorryServer>>,
    pub(crate) real_servers: Vec<Located<RealServer>>,
}

impl ServerDraft {
    pub(crate) fn new(service: Service, place: Position) -> Self {
        Self {
            server: VirtualServer::of(service),
            unchanged: None,
            place,
            commands: Commands::default(),
            places: Vec::new(),
            sorry: None,
            real_servers: Vec::new(),
        }
    }

    /// A keyword stands here.
    pub(crate) fn remember(&mut self, keyword: &'static str, place: Position) {
        self.places.push((keyword, place));
    }

    /// Where a keyword stands, or the block.
    pub(crate) fn place_of(&self, keyword: &str) -> Position {
        self.places.iter().rev().find(|(known, _)| *known == keyword).map_or(self.place, |(_, place)| *place)
    }

    /// Whether a server with this method and family fits; one without a tunnel fixes the family.
    pub(crate) fn accepts(&mut self, method: Option<Forwarding>, family: Family) -> bool {
        matches!(method, Some(Forwarding::Tunnel(_))) || *self.server.family.get_or_insert(family) == family
    }
}

/// The words of each command of a block and the blocks in it, with their places.
#[derive(Debug, Default)]
pub(crate) struct Commands(pub(crate) Vec<Located<Vec<String>>>);

impl Commands {
    /// Where a command with these words stands; the next one the next time.
    pub(crate) fn next(&mut self, argv: &[String]) -> Option<Position> {
        let at = self.0.iter().position(|known| known.value == argv)?;
        Some(self.0.remove(at).place)
    }
}
