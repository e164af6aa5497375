//! A stub host for offline validation, on which everything that the configuration names exists.

use std::path::Path;
use std::time::Duration;

use vrrpd_model::units::IfName;

use super::{BadProgram, Host, IprouteDirs, Link, Secret};

/// A [`Host`] on which every lookup succeeds.
#[derive(Debug)]
pub struct Offline;

/// The number that every iproute2 name resolves to in offline validation. It is valid in all databases, and
/// such a configuration is never run.
const ANY_NUMBER: u32 = 1;

impl Offline {
    /// The placeholder for the content of every secret file. It is a valid HMAC key: long enough, and without NUL bytes.
    pub const SECRET: [u8; 32] = *b"<the content of a secret file..>";
}

impl Host for Offline {
    fn link(&self, name: &IfName) -> Option<Link> {
        Some(Link::assumed(name))
    }
    fn enter(&self, _: &str) -> bool {
        true
    }
    fn account(&self, _: &str, _: Option<&str>) -> bool {
        true
    }
    fn program(&self, _: &str) -> Result<(), BadProgram> {
        Ok(())
    }
    fn iproute_number(&self, _: &IprouteDirs, _: &'static str, _: &str) -> Option<u32> {
        Some(ANY_NUMBER)
    }
    fn resolves(&self, _: &str) -> bool {
        true
    }
    fn ip_protocol(&self, _: &str) -> Option<u8> {
        Some(1)
    }
    fn is_directory(&self, _: &Path) -> bool {
        true
    }
    fn secret(&self, _: &Path) -> Secret {
        Secret { bytes: Some(Self::SECRET.to_vec()), exposed: false }
    }
    fn uptime(&self) -> Option<Duration> {
        None
    }
    fn is_real(&self) -> bool {
        false
    }
}
