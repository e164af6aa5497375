//! A model of the kernel's IPVS table that rejects invalid changes.

use std::collections::BTreeMap;

use vrrpd_model::units::Family;
use vrrpd_proto::balancer::{
    Change, DestinationId, DestinationSettings, Selector, ServiceId, ServiceSettings, TableEntry,
};

/// An IPVS table, keyed by readable names so that tests can print and compare it.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Kernel {
    services: BTreeMap<String, (ServiceId, ServiceSettings, Destinations)>,
}

type Destinations = BTreeMap<String, (DestinationId, DestinationSettings)>;

/// An IPVS table change that the kernel would reject.
#[derive(Debug, thiserror::Error)]
pub(crate) enum InvalidChange {
    #[error("{0}: no such entry")]
    Missing(String),
    #[error("{0}: the entry already exists")]
    Duplicate(String),
}

impl Kernel {
    pub(crate) fn of(entries: Vec<TableEntry>) -> Self {
        let service = |entry: TableEntry| {
            let destinations = entry.destinations.into_iter();
            let destinations =
                destinations.map(|(id, settings)| (destination(&id), (id, settings))).collect();
            (name(&entry.id), (entry.id, entry.settings, destinations))
        };
        Self { services: entries.into_iter().map(service).collect() }
    }

    pub(crate) fn entries(&self) -> Vec<TableEntry> {
        let entry = |(id, settings, destinations): &(ServiceId, ServiceSettings, Destinations)| TableEntry {
            id: *id,
            settings: settings.clone(),
            destinations: destinations.values().copied().collect(),
        };
        self.services.values().map(entry).collect()
    }

    /// Applies a change to the simulated IPVS table and returns a description of the change.
    pub(crate) fn change(&mut self, change: &Change) -> Result<String, InvalidChange> {
        let missing = || InvalidChange::Missing(format!("{change:?}"));
        let duplicate = || InvalidChange::Duplicate(format!("{change:?}"));
        match change {
            Change::AddService(id, settings) => {
                let before = self.services.insert(name(id), (*id, settings.clone(), BTreeMap::new()));
                if before.is_some() { Err(duplicate()) } else { Ok(format!("add {}", name(id))) }
            }
            Change::SetService(id, settings) => {
                self.services.get_mut(&name(id)).ok_or_else(missing)?.1 = settings.clone();
                Ok(format!("set {} {}", name(id), settings.scheduler))
            }
            Change::RemoveService(id) => {
                self.services.remove(&name(id)).ok_or_else(missing)?;
                Ok(format!("remove {}", name(id)))
            }
            Change::AddDestination(id, server, settings) => {
                let service = self.services.get_mut(&name(id)).ok_or_else(missing)?;
                let before = service.2.insert(destination(server), (*server, *settings));
                let text = format!("add {} > {} {}", name(id), destination(server), settings.weight);
                if before.is_some() { Err(duplicate()) } else { Ok(text) }
            }
            Change::SetDestination(id, server, settings) => {
                let service = self.services.get_mut(&name(id)).ok_or_else(missing)?;
                service.2.get_mut(&destination(server)).ok_or_else(missing)?.1 = *settings;
                Ok(format!("set {} > {} {}", name(id), destination(server), settings.weight))
            }
            Change::RemoveDestination(id, server) => {
                let service = self.services.get_mut(&name(id)).ok_or_else(missing)?;
                service.2.remove(&destination(server)).ok_or_else(missing)?;
                Ok(format!("remove {} > {}", name(id), destination(server)))
            }
            Change::Flush => {
                self.services.clear();
                Ok("flush".to_owned())
            }
        }
    }

    /// Returns one sorted line `SERVICE > SERVER WEIGHT` per destination.
    pub(crate) fn lines(&self) -> Vec<String> {
        let of = |(service, (_, _, destinations)): (&String, &(ServiceId, ServiceSettings, Destinations))| {
            let line = |(server, (_, settings)): (&String, &(DestinationId, DestinationSettings))| {
                format!("{service} > {server} {}", settings.weight)
            };
            destinations.iter().map(line).collect::<Vec<_>>()
        };
        self.services.iter().flat_map(of).collect()
    }

    /// Returns the weight of a real server in a service, or `None` if it is absent.
    pub(crate) fn weight(&self, service: &str, server: &str) -> Option<u32> {
        Some(self.services.get(service)?.2.get(server)?.1.weight)
    }

    pub(crate) fn has(&self, service: &str) -> bool {
        self.services.contains_key(service)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.services.is_empty()
    }
}

pub(crate) fn name(id: &ServiceId) -> String {
    match id.selector {
        Selector::Address { protocol, address, port } => {
            format!("{address}:{}:{port}", format!("{protocol:?}").to_lowercase())
        }
        Selector::Fwmark(mark) if id.family == Family::V6 => format!("mark {mark} of IPv6"),
        Selector::Fwmark(mark) => format!("mark {mark}"),
    }
}

fn destination(id: &DestinationId) -> String {
    format!("{}:{}", id.address, id.port)
}
