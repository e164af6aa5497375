//! An observer that records the externally visible events of all hosts, with their times.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::sync::Arc;

use vrrpd_model::units::{Instant, WirePriority};
use vrrpd_proto::engine::Action;
use vrrpd_proto::vrrp::{self, InterfaceAddress, NoticeKind};
use vrrpd_simulate::lan::{Cause, Observer, Step};

use super::harness::action_trace;

/// Maximum number of events in the simulation history, about one day of a master's adverts. Older ones are dropped.
const MAX_ENTRIES: usize = 100_000;

/// A bounded log of what the hosts have done.
#[derive(Clone, Debug, Default)]
pub(super) struct History {
    entries: VecDeque<HistoryEntry>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct HistoryEntry {
    /// Simulation time of the event.
    pub(super) at: Instant,
    pub(super) host: usize,
    pub(super) what: HostEvent,
}

/// An externally visible action of a host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum HostEvent {
    /// The daemon started, or its VRRP process was restarted.
    Started,
    /// The daemon stopped in an orderly way.
    Stopped,
    /// The host sent an advert. With unicast there is one entry per peer.
    SentAdvert {
        to: IpAddr,
        priority: WirePriority,
    },
    AddedAddress(IpAddr),
    RemovedAddress(IpAddr),
    /// The host announced an address by gratuitous ARP or unsolicited neighbour advertisement.
    Announced(IpAddr),
    /// The host ran the notify scripts of the named instance or sync group.
    Notified(Arc<str>, NoticeKind),
    /// A run of a track script ended.
    Checked {
        name: String,
        passed: bool,
    },
}

impl History {
    /// Returns the recorded events, oldest first.
    pub(super) fn entries(&self) -> impl Iterator<Item = &HistoryEntry> {
        self.entries.iter()
    }

    pub(super) fn clear(&mut self) {
        self.entries.clear();
    }

    fn push(&mut self, step: &Step<'_>, what: HostEvent) {
        if self.entries.len() >= MAX_ENTRIES {
            self.entries.pop_front();
        }
        self.entries.push_back(HistoryEntry { at: step.at, host: step.host, what });
    }
}

/// Returns the externally visible events that `action` caused in `step`.
fn events_of(action: &vrrp::Action, step: &Step<'_>) -> Vec<HostEvent> {
    let changed = |list: &[InterfaceAddress], changed: &[IpAddr], event: fn(IpAddr) -> HostEvent| {
        let addresses = list.iter().map(|vip| vip.address.prefix.address());
        addresses.filter(|address| changed.contains(address)).map(event).collect()
    };
    match action {
        vrrp::Action::Send(sent) => {
            vec![HostEvent::SentAdvert { to: sent.destination, priority: sent.advert.priority }]
        }
        vrrp::Action::AddAddresses(list) => changed(list, step.added, HostEvent::AddedAddress),
        vrrp::Action::RemoveAddresses(list) => changed(list, step.removed, HostEvent::RemovedAddress),
        vrrp::Action::Announce { addresses, .. } => {
            addresses.iter().map(|vip| HostEvent::Announced(vip.address)).collect()
        }
        vrrp::Action::Notify(notice) => vec![HostEvent::Notified(notice.name.clone(), notice.kind)],
        _ => Vec::new(),
    }
}

impl Observer for History {
    fn observe(&mut self, step: &Step<'_>) {
        action_trace::record(step);
        match step.cause {
            Cause::Start | Cause::Resume => self.push(step, HostEvent::Started),
            Cause::Check { name, passed } => {
                self.push(step, HostEvent::Checked { name: name.to_owned(), passed });
            }
            _ => {}
        }
        for action in step.actions {
            let Action::Vrrp(_, action) = action else { continue };
            for event in events_of(action, step) {
                self.push(step, event);
            }
        }
        if matches!(step.cause, Cause::Stop) {
            self.push(step, HostEvent::Stopped);
        }
    }
}
