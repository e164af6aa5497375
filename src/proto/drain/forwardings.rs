//! The masters' part of all drains: decides when an instance begins to forward, and to which node.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::units::{IfIndex, Instant, MacAddr};

use super::action::{DrainAction, DrainEffect, InstanceEffect};
use super::endpoint::Endpoint;
use super::forwarding::{Destination, Forwarding, SILENCE_TIMEOUT};
use super::masters::{AdvertSender, HeardAdvert, Masters};
use super::rivals::{Rivals, Withholding};
use super::settings::DrainSettings;
use super::signal::{Signal, SignalKind};
use super::status::DrainStatus;
use super::treatment::Treatment;
use crate::vrrp::{InstanceId, Predecessor};

/// The instances that forward or withhold the segments of unknown connections.
#[derive(Debug, Default)]
pub(crate) struct Forwardings {
    treatments: BTreeMap<InstanceId, Treatment>,
    /// The cookies of the forwardings whose predecessor has not yet said that its drain is over. That may follow the
    /// end of the forwarding.
    awaited_ends: BTreeMap<InstanceId, u32>,
    inquiries: BTreeMap<InstanceId, Inquiry>,
    masters: Masters,
    rivals: Rivals,
}

/// A backup's question whether its silent master drains.
#[derive(Clone, Copy, Debug)]
struct Inquiry {
    cookie: u32,
    /// Until when the answer applies to a takeover. The rest of a sync group may be due later.
    expires_at: Instant,
    is_draining: bool,
}

/// Takeovers.
impl Forwardings {
    /// Asks the silent master at `address` whether it drains, shortly before a backup takes over.
    pub(crate) fn inquire(
        &mut self,
        now: Instant,
        settings: &DrainSettings,
        address: IpAddr,
        out: &mut Vec<DrainEffect>,
    ) {
        let Some(mac) = self.mac_of(settings, address) else { return };
        // Other hosts do not know the lower bits of the clock.
        let cookie = now.as_nanos() as u32;
        let expires_at = now + settings.master_down_interval();
        self.inquiries.insert(settings.id(), Inquiry { cookie, expires_at, is_draining: false });
        out.push(settings.action(DrainAction::Signal(settings.endpoint().inquiry(mac, cookie))));
    }

    /// Handles an instance that has become MASTER. Even a kernel without the rules begins to forward, so that its failure
    /// ends the predecessor's drain.
    pub(super) fn take_over(
        &mut self,
        now: Instant,
        settings: DrainSettings,
        predecessor: Predecessor,
        was_draining: bool,
        out: &mut Vec<DrainEffect>,
    ) {
        let inquiry = self.inquiries.remove(&settings.id());
        let address = predecessor.address();
        let Some(mac) = self.mac_of(&settings, address) else {
            // The first advert of a predecessor can arrive just before the takeover, ahead of its captured copy.
            if !matches!(predecessor, Predecessor::Silent { .. }) {
                self.await_mac(now, settings, address, None, out);
            }
            return;
        };

        let is_draining = inquiry.is_some_and(|inquiry| inquiry.is_draining && now < inquiry.expires_at);
        let to = match predecessor {
            Predecessor::Silent { last_advert, .. } if !is_draining => {
                if last_advert + SILENCE_TIMEOUT <= now {
                    return;
                }
                Destination::silent(mac, address, last_advert)
            }
            Predecessor::Silent { .. } | Predecessor::Resigned(_) => Destination::new(mac, address),
            Predecessor::Preempted(_) => {
                // Its last adverts are no news.
                self.rivals.record_advert(now, settings.id(), settings.master_down_interval());
                Destination::new(mac, address)
            }
        };
        let until = now + settings.time();
        self.add(Forwarding::begin(now, settings, to, until, was_draining, out));
    }

    /// Continues the forwarding of a previous VRRP process.
    pub(super) fn resume(
        &mut self,
        now: Instant,
        settings: DrainSettings,
        mac: MacAddr,
        until: Instant,
        out: &mut Vec<DrainEffect>,
    ) {
        self.add(Forwarding::begin(now, settings, Destination::resumed(mac), until, false, out));
    }

    fn add(&mut self, forwarding: Forwarding) {
        let id = forwarding.id();
        self.awaited_ends.insert(id, forwarding.cookie());
        self.treatments.insert(id, Treatment::Forward(forwarding));
    }

    /// Removes an instance's rules. `why` is for the log.
    pub(super) fn stop(&mut self, id: InstanceId, why: &str, out: &mut Vec<DrainEffect>) {
        match self.treatments.remove(&id) {
            Some(Treatment::Forward(forwarding)) => forwarding.end(why, out),
            Some(Treatment::Withhold(withholding)) => withholding.end(out),
            None => {}
        }
    }

    /// Like [`Self::stop`], for an instance that no longer has the keyword.
    pub(super) fn remove(&mut self, id: InstanceId, why: &str, out: &mut Vec<DrainEffect>) {
        self.awaited_ends.remove(&id);
        self.inquiries.remove(&id);
        self.rivals.remove(id);
        self.stop(id, why, out);
    }

    fn forwarding(&self, id: InstanceId) -> Option<&Forwarding> {
        self.treatments.get(&id)?.forwarding()
    }

    fn forwarding_mut(&mut self, id: InstanceId) -> Option<&mut Forwarding> {
        self.treatments.get_mut(&id)?.forwarding_mut()
    }

    fn mac_of(&self, settings: &DrainSettings, address: IpAddr) -> Option<MacAddr> {
        self.masters.mac(settings.target().interface(), address)
    }
}

/// Rivals of a master.
impl Forwardings {
    /// Records a sign that the adverts of this master are lost, such as a query or a send error. Returns whether it is
    /// the first of a series, and must be followed by [`Self::suspect_rival`].
    pub(crate) fn record_lost_adverts(
        &mut self,
        now: Instant,
        id: InstanceId,
        master_down_interval: Duration,
    ) -> bool {
        self.rivals.record_loss(now, id, master_down_interval)
    }

    /// Prepares a master for the return of clients that may have connected to another node. `unheard_since` is the time
    /// from which its adverts have been lost, if that is known.
    pub(crate) fn suspect_rival(
        &mut self,
        now: Instant,
        settings: DrainSettings,
        unheard_since: Option<Instant>,
        out: &mut Vec<DrainEffect>,
    ) {
        let id = settings.id();
        let (rival, unheard_since) = match self.treatments.get_mut(&id) {
            Some(Treatment::Forward(forwarding)) => return forwarding.renew(now),
            // Earlier evidence, such as a pause, explains this one.
            Some(Treatment::Withhold(earlier)) => (earlier.rival(), earlier.unheard_since()),
            None => (None, unheard_since),
        };
        // A running withholding requests its rules again, because the kernel would end them at the earlier time limit.
        let withholding = Withholding::begin(now, settings, rival, unheard_since, out);
        self.treatments.insert(id, Treatment::Withhold(withholding));
    }

    /// Records that the router at `address` advertises while this instance is MASTER.
    pub(crate) fn record_other_master(
        &mut self,
        now: Instant,
        id: InstanceId,
        address: IpAddr,
        out: &mut Vec<DrainEffect>,
    ) {
        if let Some(forwarding) = self.forwarding_mut(id) {
            forwarding.record_advert(now, address, out);
        }
    }

    /// Records the advert of a rival that will yield to this master. Returns whether that rival is new, and must be
    /// passed to [`Self::succeed_rival`].
    pub(crate) fn record_defeated_rival(
        &mut self,
        now: Instant,
        id: InstanceId,
        master_down_interval: Duration,
    ) -> bool {
        self.rivals.record_advert(now, id, master_down_interval)
    }

    /// Begins to forward to the rival at `address`, as soon as its MAC address is known.
    pub(crate) fn succeed_rival(
        &mut self,
        now: Instant,
        settings: DrainSettings,
        address: IpAddr,
        out: &mut Vec<DrainEffect>,
    ) {
        let withholding = self.treatments.get(&settings.id()).and_then(Treatment::withholding);
        let unheard_since = withholding.and_then(Withholding::unheard_since);
        if let Some(mac) = self.mac_of(&settings, address) {
            self.forward_to_rival(now, settings, Destination::new(mac, address), unheard_since, out);
        } else {
            self.await_mac(now, settings, address, unheard_since, out);
        }
    }

    /// Withholds the segments until the MAC address of the router at `address` is known.
    fn await_mac(
        &mut self,
        now: Instant,
        settings: DrainSettings,
        address: IpAddr,
        unheard_since: Option<Instant>,
        out: &mut Vec<DrainEffect>,
    ) {
        let id = settings.id();
        let withholding = Withholding::begin(now, settings, Some(address), unheard_since, out);
        self.treatments.insert(id, Treatment::Withhold(withholding));
    }

    /// Begins to forward to the rivals whose MAC address has become known.
    fn locate_rivals(&mut self, now: Instant, out: &mut Vec<DrainEffect>) {
        let mut located = Vec::new();
        for withholding in self.treatments.values().filter_map(Treatment::withholding) {
            if let Some(address) = withholding.rival()
                && let Some(mac) = self.mac_of(withholding.settings(), address)
            {
                located.push((withholding.settings().id(), Destination::new(mac, address)));
            }
        }

        for (id, to) in located {
            if let Some(Treatment::Withhold(withholding)) = self.treatments.remove(&id) {
                self.forward_to_rival(
                    now,
                    withholding.settings().clone(),
                    to,
                    withholding.unheard_since(),
                    out,
                );
            }
        }
    }

    fn forward_to_rival(
        &mut self,
        now: Instant,
        settings: DrainSettings,
        to: Destination,
        unheard_since: Option<Instant>,
        out: &mut Vec<DrainEffect>,
    ) {
        let until = now + settings.time();
        let mut forwarding = Forwarding::begin(now, settings, to, until, false, out);
        forwarding.record_unheard_since(unheard_since);
        self.add(forwarding);
    }
}

/// The MAC addresses of the other masters.
impl Forwardings {
    /// Whether the adverts from `address` need not be passed to [`Self::locate_master`].
    pub(crate) fn knows_master(&self, interface: IfIndex, address: IpAddr) -> bool {
        self.masters.is_known(interface, address)
    }

    /// Asks the sender of an advert for its MAC address, unless that is known.
    pub(crate) fn locate_master(
        &mut self,
        now: Instant,
        id: InstanceId,
        own: Endpoint,
        advert: HeardAdvert,
        out: &mut Vec<DrainEffect>,
    ) {
        if let Some(request) = self.masters.record_advert(now, own, advert) {
            out.push(DrainEffect::Perform(id, DrainAction::Signal(request)));
        }
    }

    pub(super) fn record_sender(&mut self, now: Instant, sender: AdvertSender, out: &mut Vec<DrainEffect>) {
        self.masters.record_sender(sender);
        self.locate_rivals(now, out);
    }

    pub(super) fn record_address_reply(
        &mut self,
        now: Instant,
        interface: IfIndex,
        reply: Signal,
        out: &mut Vec<DrainEffect>,
    ) {
        self.masters.record_reply(interface, reply);
        self.locate_rivals(now, out);
    }
}

/// Answers, results and timers.
impl Forwardings {
    /// Handles the answer to a query or an inquiry.
    pub(super) fn record_answer(
        &mut self,
        now: Instant,
        id: InstanceId,
        answer: Signal,
        out: &mut Vec<DrainEffect>,
    ) {
        if let Some(inquiry) = self.inquiries.get_mut(&id).filter(|inquiry| inquiry.cookie == answer.cookie) {
            inquiry.is_draining = answer.kind != SignalKind::NotDraining;
            return;
        }

        let is_awaited = self.is_awaited(id, answer);
        match self.forwarding_mut(id) {
            Some(forwarding) if is_awaited => forwarding.record_answer(now, answer, out),
            Some(forwarding) => forwarding.report_stray(answer),
            None => {}
        }

        if is_awaited && answer.kind == SignalKind::NotDraining {
            self.awaited_ends.remove(&id);
            if self.forwarding(id).is_some() {
                self.stop(id, "the previous master is not draining", out);
            }
            // A network that learns addresses from IP packets has last seen the VIPs at the predecessor.
            out.push(DrainEffect::Instance(id, InstanceEffect::Announce));
        }
    }

    /// Whether `answer` is for a query of the instance's latest forwarding.
    pub(super) fn is_awaited(&self, id: InstanceId, answer: Signal) -> bool {
        self.awaited_ends.get(&id) == Some(&answer.cookie)
    }

    /// Records that the rules which were requested with this `until` are installed.
    pub(super) fn record_rules(
        &mut self,
        now: Instant,
        id: InstanceId,
        until: Instant,
        needs_confirmation: bool,
        has_egress_hook: bool,
        out: &mut Vec<DrainEffect>,
    ) {
        match self.treatments.get_mut(&id).filter(|treatment| treatment.until() == until) {
            Some(Treatment::Forward(forwarding)) => {
                forwarding.record_rules(now, needs_confirmation);
                forwarding.query_if_due(now, has_egress_hook, out);
            }
            Some(Treatment::Withhold(withholding)) => withholding.record_rules(),
            None => {}
        }
        out.push(DrainEffect::Instance(id, InstanceEffect::RulesSettled));
    }

    /// Ends the forwarding or withholding whose rules have failed.
    pub(super) fn record_failure(&mut self, id: InstanceId, until: Instant, out: &mut Vec<DrainEffect>) {
        if let Entry::Occupied(entry) = self.treatments.entry(id)
            && entry.get().until() == until
        {
            match entry.remove() {
                Treatment::Forward(forwarding) => forwarding.fail(out),
                Treatment::Withhold(withholding) => withholding.end(out),
            }
        }
        out.push(DrainEffect::Instance(id, InstanceEffect::RulesSettled));
    }

    /// Whether the instance has requested rules that are not installed yet.
    pub(crate) fn awaits_rules(&self, id: InstanceId) -> bool {
        self.treatments.get(&id).is_some_and(|treatment| !treatment.has_rules())
    }

    /// Restarts the time for an answer.
    pub(super) fn renew(&mut self, now: Instant, id: InstanceId) {
        if let Some(forwarding) = self.forwarding_mut(id) {
            forwarding.renew(now);
        }
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        self.treatments.values().map(Treatment::deadline).min()
    }

    /// Runs the expired timers.
    pub(super) fn due(&mut self, now: Instant, has_egress_hook: bool, out: &mut Vec<DrainEffect>) {
        let mut ended: Vec<InstanceId> = self.instances().collect();
        ended.retain(|id| self.treatments[id].withholding().is_some_and(|one| one.until() <= now));
        for id in ended {
            if let Some(Treatment::Withhold(withholding)) = self.treatments.remove(&id) {
                withholding.expire(out);
            }
        }

        let mut expired = Vec::new();
        for (id, treatment) in &mut self.treatments {
            let Some(forwarding) = treatment.forwarding_mut() else { continue };
            match forwarding.expiry(now) {
                Some(why) => expired.push((*id, why)),
                None => forwarding.query_if_due(now, has_egress_hook, out),
            }
        }
        for (id, why) in expired {
            self.stop(id, why, out);
        }
    }

    /// Returns the instances that have rules.
    pub(super) fn instances(&self) -> impl Iterator<Item = InstanceId> {
        self.treatments.keys().copied()
    }

    pub(super) fn contains(&self, id: InstanceId) -> bool {
        self.treatments.contains_key(&id)
    }

    /// Whether the instance forwards to a master that has fallen silent, and whose kernel may still have the VIPs.
    pub(crate) fn awaits_silent_master(&self, id: InstanceId) -> bool {
        self.forwarding(id).is_some_and(Forwarding::awaits_silent_master)
    }

    pub(super) fn status(&self, id: InstanceId) -> Option<DrainStatus> {
        self.forwarding(id).map(Forwarding::status)
    }
}
