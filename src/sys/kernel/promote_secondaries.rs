//! `promote_secondaries`: the first address of a subnet may go without the others.
//!
//! Without the setting the kernel removes the secondary addresses of a subnet with its primary one, which a virtual
//! address may be: those of other instances, and those of the host.

use nix::net::if_::if_indextoname;
use tracing::{debug, warn};
use vrrpd_model::units::{IfIndex, IfName};

use super::OwnInterfaces;
use super::sysctl::{self, SettingError};

impl OwnInterfaces {
    /// Turns the setting on, if the interface exists, until [`Self::demote_secondaries`].
    pub fn promote_secondaries(&mut self, of: &IfName) {
        match self.settings().need(&path(of.as_str()), "1", &user(of)) {
            Err(SettingError::Io { source, .. }) if source.kind() == std::io::ErrorKind::NotFound => {}
            Err(error) => warn!("promote_secondaries: {error}"),
            Ok(()) => {}
        }
    }

    /// Puts it back.
    pub fn demote_secondaries(&mut self, of: &IfName) {
        for error in self.settings().release(&user(of)) {
            warn!("a setting stays changed: {error}");
        }
    }
}

/// The setting on interfaces that have it off, for as long as this lives: while we remove addresses.
pub(super) struct Promotion {
    changed: Vec<String>,
    refused: Vec<IfIndex>,
}

impl Promotion {
    pub(super) fn on(interfaces: impl Iterator<Item = IfIndex>) -> Self {
        let (mut last, mut changed, mut refused) = (None, Vec::new(), Vec::new());
        for interface in interfaces.filter(|interface| last.replace(*interface) != Some(*interface)) {
            let Ok(name) = if_indextoname(interface.get()) else { continue };
            let path = path(&name.to_string_lossy());
            if !sysctl::read(&path).is_ok_and(|value| value == "0") {
                continue;
            }
            match sysctl::write(&path, "1") {
                Ok(()) => changed.push(path),
                Err(_) if refused.contains(&interface) => {}
                Err(_) => refused.push(interface),
            }
        }
        Self { changed, refused }
    }

    /// Interfaces that stay without it.
    pub(super) fn refused(&self) -> &[IfIndex] {
        &self.refused
    }
}

impl Drop for Promotion {
    fn drop(&mut self) {
        for path in &self.changed {
            sysctl::write(path, "0").unwrap_or_else(|error| debug!(%error, "promote_secondaries stays"));
        }
    }
}

fn path(interface: &str) -> String {
    format!("net/ipv4/conf/{interface}/promote_secondaries")
}

/// No interface can have such a name.
fn user(interface: &IfName) -> String {
    format!("promote_secondaries of {interface}")
}
