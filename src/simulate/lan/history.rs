//! What happened, as a list with times.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::sync::Arc;

use vrrpd_model::units::{Instant, WirePriority};
use vrrpd_proto::engine::Action;
use vrrpd_proto::vrrp::{self, NoticeKind};

use super::{Cause, Step, Witness};

/// The longest history; then the oldest happenings are forgotten. One master sends as much in a day.
const KEPT: usize = 100_000;

/// Remembers what hosts did.
#[derive(Clone, Debug, Default)]
pub struct History {
    happenings: VecDeque<Happening>,
}

/// Something that a host did.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Happening {
    /// When.
    pub at: Instant,
    /// Number of the host.
    pub host: usize,
    /// What.
    pub what: What,
}

/// What a host can do that others notice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum What {
    /// It began, or another worker of it.
    Began,
    /// It gave everything up in good order.
    Stopped,
    /// It sent an advert, one for each unicast peer.
    Said {
        /// Where the advert went.
        to: IpAddr,
        /// Its priority.
        priority: WirePriority,
    },
    /// It put an address on an interface.
    Took(IpAddr),
    /// It took an address off.
    Released(IpAddr),
    /// It announced an address by gratuitous ARP or unsolicited neighbour advertisement.
    Announced(IpAddr),
    /// It told the hooks of an instance or a sync group.
    Told(Arc<str>, NoticeKind),
    /// A run of a check ended.
    Checked {
        /// Name of its block.
        name: String,
        /// Whether it succeeded.
        passed: bool,
    },
}

impl History {
    /// The oldest first.
    pub fn happenings(&self) -> impl Iterator<Item = &Happening> {
        self.happenings.iter()
    }

    /// Forgets everything so far.
    pub fn clear(&mut self) {
        self.happenings.clear();
    }

    fn note(&mut self, step: &Step<'_>, what: What) {
        if self.happenings.len() >= KEPT {
            self.happenings.pop_front();
        }
        self.happenings.push_back(Happening { at: step.at, host: step.host, what });
    }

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
