//! The parsed `virtual_server` block.

use vrrpd_model::config::VirtualServer;
use vrrpd_model::config::virtual_server::{Forwarding, RealServer, Service, SorryServer};
use vrrpd_model::units::Family;

use super::located::{Located, values};
use crate::text::Position;

/// A `virtual_server` block before validation.
#[derive(Debug)]
pub(crate) struct ServerDraft {
    /// The virtual server's settings, except for its sorry server and real servers, which are stored
    /// separately with their source positions.
    pub(crate) server: VirtualServer,
    /// Set if this `virtual_server` block's text is unchanged since the last load: its index in the previous
    /// configuration. Such a block is not parsed again.
    pub(crate) unchanged: Option<u32>,
    pub(crate) position: Position,
    /// Where each script of this `virtual_server` block occurs in the configuration file.
    pub(crate) commands: Commands,
    /// Where keywords occur in the configuration file, so that validation errors can point to them.
    positions: Vec<(&'static str, Position)>,
    pub(crate) sorry: Option<Located<SorryServer>>,
    pub(crate) real_servers: Vec<Located<RealServer>>,
}

impl ServerDraft {
    pub(crate) fn new(service: Service, position: Position) -> Self {
        Self {
            server: VirtualServer::of(service),
            unchanged: None,
            position,
            commands: Commands::default(),
            positions: Vec::new(),
            sorry: None,
            real_servers: Vec::new(),
        }
    }

    /// Records where a keyword occurs in the configuration file, for error messages.
    pub(crate) fn remember(&mut self, keyword: &'static str, position: Position) {
        self.positions.push((keyword, position));
    }

    /// Returns the position of the keyword's last occurrence, or else that of the block.
    pub(crate) fn position_of(&self, keyword: &str) -> Position {
        self.positions
            .iter()
            .rev()
            .find(|(known, _)| *known == keyword)
            .map_or(self.position, |(_, position)| *position)
    }

    /// Whether the virtual server accepts a real server: it must be tunneled or have the same address family. A virtual
    /// server that has no family yet adopts that of its first real server that is not tunneled.
    pub(crate) fn accepts(&mut self, method: Option<Forwarding>, family: Family) -> bool {
        matches!(method, Some(Forwarding::Tunnel(_))) || *self.server.family.get_or_insert(family) == family
    }

    /// Builds the virtual server after validation.
    pub(crate) fn finish(self) -> VirtualServer {
        let Self { server, sorry, real_servers, unchanged: _, position: _, commands: _, positions: _ } = self;
        let real_servers = values(real_servers);
        VirtualServer { sorry_server: sorry.map(|sorry| sorry.value), real_servers, ..server }
    }
}

/// The arguments and source position of each script in a `virtual_server` block and its nested blocks.
#[derive(Debug, Default)]
pub(crate) struct Commands(pub(crate) Vec<Located<Vec<String>>>);

impl Commands {
    /// Removes the first script with these arguments and returns its source position.
    pub(crate) fn next(&mut self, argv: &[String]) -> Option<Position> {
        let at = self.0.iter().position(|known| known.value == argv)?;
        Some(self.0.remove(at).position)
    }
}
