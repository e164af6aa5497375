//! An observer that records the externally visible events of all hosts, with their times.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::sync::Arc;

use vrrpd_model::units::{Instant, WirePriority};
use vrrpd_proto::engine::Action;
use vrrpd_proto::vrrp::{self, NoticeKind};

use super::{Cause, Step, Witness};

/// Maximum number of entries. Older ones are dropped. One master sends about this many adverts per day.
//=> MAX_ENTRIES
const KEPT: usize = 100_000;

/// A bounded log of what the hosts have done.
#[derive(Clone, Debug, Default)]
pub struct History {
    //=> entries
    happenings: VecDeque<Happening>,
}

/// One event in a [`History`].
#[derive(Clone, Debug, PartialEq, Eq)]
//=> HistoryEntry
pub struct Happening {
    /// Simulation time of the event.
    pub at: Instant,
    pub host: usize,
    pub what: What,
}

/// An externally visible action of a host.
#[derive(Clone, Debug, PartialEq, Eq)]
//=> HostEvent
pub enum What {
    /// The daemon or a replacement worker started.
    //=> Started
    Began,
    /// The daemon stopped in an orderly way.
    Stopped,
    /// The host sent an advert. With unicast there is one entry per peer.
    //=> SentAdvert
    Said {
        /// Destination address of the advert.
        to: IpAddr,
        priority: WirePriority,
    },
    /// The host added an address.
    //=> AddedAddress
    Took(IpAddr),
    /// The host removed an address.
    //=> RemovedAddress
    Released(IpAddr),
    /// The host announced an address by gratuitous ARP or unsolicited neighbour advertisement.
    Announced(IpAddr),
    /// The host ran the notify scripts of the named instance or sync group.
    //=> Notified
    Told(Arc<str>, NoticeKind),
    /// A run of a track script ended.
    Checked {
        /// Name of the `vrrp_script`.
        name: String,
        passed: bool,
    },
}

impl History {
    /// Returns the entries, oldest first.
    //=> entries
    pub fn happenings(&self) -> impl Iterator<Item = &Happening> {
        self.happenings.iter()
    }

    /// Removes all entries.
    pub fn clear(&mut self) {
        self.happenings.clear();
    }

    //=> push
    fn note(&mut self, step: &Step<'_>, what: What) {
        if self.happenings.len() >= KEPT {
            self.happenings.pop_front();
        }
        self.happenings.push_back(Happening { at: step.at, host: step.host, what });
    }

    //=> push_action
    fn note_order(&mut self, step: &Step<'_>, order: &vrrp::Action) {
        match order {
            vrrp::Action::Send(sent) => {
                self.note(step, What::Said { to: sent.destination, priority: sent.advert.priority });
            }
            vrrp::Action::AddAddresses(list) => {
                let addresses = list.iter().map(|one| one.address.prefix.address());
                let new = addresses.filter(|address| step.took.contains(address));
                new.for_each(|address| self.note(step, What::Took(address)));
            }
            vrrp::Action::RemoveAddresses(list) => {
                let addresses = list.iter().map(|one| one.address.prefix.address());
                let gone = addresses.filter(|address| step.released.contains(address));
                gone.for_each(|address| self.note(step, What::Released(address)));
            }
            vrrp::Action::Announce { addresses, .. } => {
                addresses.iter().for_each(|one| self.note(step, What::Announced(one.address)));
            }
            vrrp::Action::Notify(notice) => self.note(step, What::Told(notice.name.clone(), notice.kind)),
            vrrp::Action::AddRouting(_)
            | vrrp::Action::RemoveRouting(_)
            | vrrp::Action::BlockPackets(_)
            | vrrp::Action::UnblockPackets(_)
            | vrrp::Action::Remember(..)
            | vrrp::Action::Reject(_) => {}
        }
    }
}

impl Witness for History {
    fn saw(&mut self, step: &Step<'_>) {
        match step.cause {
            Cause::Start | Cause::Resume => self.note(step, What::Began),
            Cause::Check { name, passed } => {
                self.note(step, What::Checked { name: name.to_owned(), passed });
            }
            _ => {}
        }
        for action in step.actions {
            if let Action::Vrrp(_, order) = action {
                self.note_order(step, order);
            }
        }
        if matches!(step.cause, Cause::Stop) {
            self.note(step, What::Stopped);
        }
    }
}
