//! From a fact that changed to what each instance makes of it: the one way by which links, addresses, checks, files,
//! processes and BFD sessions reach a priority or a fault.

use std::net::IpAddr;

use vrrpd_model::units::{IfName, Instant};

use super::assess::{self, Facts};
use super::contribution::{self, Contribution};
use super::engine::{Engine, Router, Stage};
use super::{Action, Balanced, Unserved};
use crate::vrrp::{self, Fault, StepDown};

impl Engine {
    /// The interface of that name, or an address on it, is not what it was.
    pub(super) fn interface_changed(&mut self, now: Instant, name: &IfName, out: &mut Vec<Action>) {
        if self.stage != Stage::Running {
            return;
        }
        self.own_interfaces.keep(name, now, &self.interfaces, out);
        if self.index.static_devices.contains(name) {
            self.drop_statics(out);
            self.keep_statics(out);
        }
        let here = self.index.by_interface.get(name).cloned().unwrap_or_default();
        for slot in here.into_iter().chain(self.index.by_any_address.clone()) {
            self.reassess(now, slot, out);
        }
    }

    /// A virtual address is no source but for those that name one: the thousands of a new master are not to be thousands
    /// of assessments, each of which looks at all of them.
    pub(super) fn address_changed(
        &mut self,
        now: Instant,
        name: &IfName,
        address: IpAddr,
        out: &mut Vec<Action>,
    ) {
        if !self.index.virtual_addresses.contains_key(&address) {
            return self.interface_changed(now, name, out);
        }
        if self.stage == Stage::Running {
            self.own_interfaces.keep(name, now, &self.interfaces, out);
            self.reassess_all(now, self.index.by_any_address.clone(), out);
        }
    }

    /// Looks at the facts again; an instance hears of it only when something is different for it, and with it the
    /// other members of its sync group when something is different for all of them.
    pub(super) fn reassess(&mut self, now: Instant, slot: usize, out: &mut Vec<Action>) {
        let own = self.assess_own(slot);
        let regroups = self.note_trouble(slot, &own).is_some();
        let conditions = self.with_group(slot, own);
        self.put_in(now, slot, conditions, out);
        if regroups {
            for sibling in self.siblings(slot) {
                let conditions = self.assess(sibling);
                self.put_in(now, sibling, conditions, out);
            }
            self.tell_group(slot, out);
        }
    }

    fn put_in(&mut self, now: Instant, slot: usize, conditions: vrrp::Circumstances, out: &mut Vec<Action>) {
        if self.routers[slot].is_changing {
            return;
        }
        if !self.routers[slot].instance.is_in(&conditions) {
            self.set_listen(slot, &conditions, out);
            // One that finds that it was stalled may give up, and the others with it.
            let how = StepDown::Silent;
            self.order_member(now, slot, how, out, |instance, orders| {
                instance.update(now, conditions, orders)
            });
        } else {
            self.set_listen(slot, &conditions, out);
            self.reschedule(slot);
        }
    }

    /// What the facts mean for the instance in `slot`, its sync group included.
    pub(super) fn assess(&self, slot: usize) -> vrrp::Circumstances {
        self.with_group(slot, self.assess_own(slot))
    }

    /// What the facts about the host mean for the instance in `slot`, by the settings of the configuration: a reload may
    /// have yet to tell the instance.
    pub(super) fn assess_own(&self, slot: usize) -> vrrp::Circumstances {
        let settings = &self.model.instances[slot];
        let Router { tracks, listen_retry_at, .. } = &self.routers[slot];
        let mut own =
            self.with_facts(slot, |facts| assess::assess(settings, tracks, listen_retry_at.is_some(), facts));
        match &self.balanced {
            // An owner would claim at once, and take the address from a node that can balance.
            Balanced::NotYet => own.waiting |= self.index.is_balanced(settings),
            Balanced::Except(unserved) if self.is_unserved(slot, unserved) => {
                own.faults.push(Fault::CannotBalance(unserved.reason.clone()));
            }
            Balanced::All | Balanced::Except(_) => {}
        }
        own
    }

    /// Whether the instance in `slot` has virtual servers and none of them works. FAULT releases every virtual IP of the
    /// instance and its sync group, usually on all nodes, so one working service in the group prevents it.
    fn is_unserved(&self, slot: usize, unserved: &Unserved) -> bool {
        // The index is checked too, because no checker process updates `unserved` once the last virtual server is removed.
        let Some(lost) = &unserved.addresses else {
            return self.index.is_balanced(&self.model.instances[slot]);
        };
        let balanced = |slot: usize| {
            let addresses = self.model.instances[slot].all_addresses().map(|own| own.prefix.address());
            addresses.filter(|address| self.index.balanced.contains(address))
        };
        let mut group = std::iter::once(slot).chain(self.siblings(slot)).flat_map(balanced);
        balanced(slot).next().is_some() && group.all(|address| lost.contains(&address))
    }

    /// What the facts add to the priority of the instance in `slot`.
    pub(super) fn contributions(&self, slot: usize) -> Vec<Contribution> {
        let (settings, tracks) = (&self.model.instances[slot], &self.routers[slot].tracks);
        self.with_facts(slot, |facts| contribution::contributions(settings, tracks, facts))
    }

    fn with_facts<T>(&self, slot: usize, look: impl FnOnce(&Facts<'_>) -> T) -> T {
        look(&Facts {
            interfaces: &self.interfaces,
            leaves_by: self.routers[slot].instance.leaves_by(),
            virtual_addresses: &self.index.virtual_addresses,
            verdict: &|check| self.checks[check].check.verdict(),
            number: &|path| self.numbers.get(path).copied().unwrap_or(0),
            is_met: &|quorum| self.quorums[quorum].is_met(),
            is_connected: &|name| self.is_connected(name),
        })
    }
}
