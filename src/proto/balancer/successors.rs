//! Finds the virtual servers that get the traffic of another after a reload. Names do not show that, because they change
//! when a `virtual_server_group` is introduced or renamed.

use std::net::SocketAddr;

use vrrpd_model::config::virtual_server::GroupEntry;
use vrrpd_model::config::{Model, VirtualServer};

use super::plan::entries;
use super::{RealServerOverride, titles};

/// The virtual servers of a new configuration, each with its addresses and firewall marks.
pub struct Successors<'m>(Vec<(&'m VirtualServer, Vec<GroupEntry>)>);

impl<'m> Successors<'m> {
    pub fn new(model: &'m Model) -> Self {
        Self(model.virtual_servers.iter().map(|server| (server, entries(model, server))).collect())
    }

    /// Returns the virtual server that gets all traffic of `server`, which belongs to `old`.
    pub fn complete(&self, old: &Model, server: &VirtualServer) -> Option<&'m VirtualServer> {
        let before = entries(old, server);
        let found = self.0.iter().find(|(next, after)| {
            is_same_kind(server, next)
                && before.iter().all(|one| after.iter().any(|other| covers(other, one)))
        });
        found.map(|(next, _)| *next)
    }

    /// Returns the indices of the virtual servers that get any traffic of `server`, which belongs to `old`.
    fn partial(&self, old: &Model, server: &VirtualServer) -> Vec<usize> {
        let before = entries(old, server);
        let is_shared =
            |one: &GroupEntry| before.iter().any(|other| covers(one, other) || covers(other, one));
        let all = self.0.iter().enumerate();
        let found =
            all.filter(|(_, (next, after))| is_same_kind(server, next) && after.iter().any(is_shared));
        found.map(|(index, _)| index).collect()
    }
}

fn is_same_kind(old: &VirtualServer, new: &VirtualServer) -> bool {
    old.protocol == new.protocol && old.family.zip(new.family).is_none_or(|(old, new)| old == new)
}

fn covers(outer: &GroupEntry, inner: &GroupEntry) -> bool {
    match (outer, inner) {
        (
            GroupEntry::Range { first, last, port },
            GroupEntry::Range { first: from, last: to, port: other },
        ) => port == other && first <= from && to <= last,
        (GroupEntry::Fwmark { mark, .. }, GroupEntry::Fwmark { mark: other, .. }) => mark == other,
        _ => false,
    }
}

/// Compares the names of two real servers. In a group, port 0 stands for the port of each entry.
fn is_same_real(old: &str, new: &str) -> bool {
    let (Ok(old), Ok(new)) = (old.parse::<SocketAddr>(), new.parse::<SocketAddr>()) else { return false };
    old.ip() == new.ip() && (old.port() == new.port() || old.port() == 0 || new.port() == 0)
}

/// Returns copies of the overrides whose names exist in `old` but not in `new`, under the names of their successors.
pub fn renamed_overrides(
    overrides: &[RealServerOverride],
    old: &Model,
    new: &Model,
) -> Vec<RealServerOverride> {
    let [before, after] = [old, new].map(|model| titles(model).collect::<Vec<_>>());
    let successors = Successors::new(new);
    let mut copies: Vec<RealServerOverride> = Vec::new();
    for entry in overrides {
        let position = |names: &[(String, Vec<String>)]| {
            names.iter().position(|(server, reals)| *server == entry.server && reals.contains(&entry.real))
        };
        let (Some(index), None) = (position(&before), position(&after)) else { continue };
        for successor in successors.partial(old, &old.virtual_servers[index]) {
            let (server, reals) = &after[successor];
            if let Some(real) = reals.iter().find(|real| is_same_real(&entry.real, real))
                && !overrides.iter().chain(&copies).any(|one| one.server == *server && one.real == *real)
            {
                copies.push(RealServerOverride {
                    server: server.clone(),
                    real: real.clone(),
                    ..entry.clone()
                });
            }
        }
    }
    copies
}
