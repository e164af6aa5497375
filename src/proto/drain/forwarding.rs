//! One forwarding of a new master. It lasts for as long as the predecessor answers that it drains.

use std::net::IpAddr;

use tracing::{info, warn};
use vrrpd_model::units::{Family, Instant, MacAddr};

use super::action::{DrainAction, DrainEffect, RequestId};
use super::settings::DrainSettings;
use super::signal::{Cookie, Signal, SignalKind};
use super::status::DrainStatus;
use super::timing::{
    ANSWER_TIMEOUT, MAX_RETRY_INTERVAL, MIN_RETRY_INTERVAL, QUERY_INTERVAL, SILENCE_TIMEOUT,
};
use crate::vrrp::{Hiccup, HiccupCause};

/// How a forwarding has come about.
#[derive(Clone, Copy, Debug)]
pub(super) enum Origin {
    /// This node has become MASTER. If it `was_draining`, it probably has connections already.
    Takeover { was_draining: bool },
    /// This node has stayed MASTER against a rival, which had not received its adverts from this time on. A predecessor
    /// whose MAC address has become known only after the takeover counts as a rival too.
    Rival { unheard_since: Option<Instant> },
    /// A previous VRRP process has installed the rules, which last until this time.
    Resumed { until: Instant },
}

/// The node to which a master forwards.
#[derive(Clone, Copy, Debug)]
pub(super) struct Destination {
    mac: MacAddr,
    /// The source address of its adverts; `None` if a previous VRRP process has begun the forwarding.
    address: Option<IpAddr>,
    /// The time of its last advert, while nothing has shown that it is still running.
    silent_since: Option<Instant>,
}

impl Destination {
    pub(super) fn new(mac: MacAddr, address: IpAddr) -> Self {
        Self { mac, address: Some(address), silent_since: None }
    }

    pub(super) fn silent(mac: MacAddr, address: IpAddr, last_advert: Instant) -> Self {
        Self { silent_since: Some(last_advert), ..Self::new(mac, address) }
    }

    pub(super) fn resumed(mac: MacAddr) -> Self {
        Self { mac, address: None, silent_since: None }
    }
}

/// The forwarding of one instance.
#[derive(Debug)]
pub(super) struct Forwarding {
    settings: DrainSettings,
    request: RequestId,
    cookie: Cookie,
    to: Destination,
    until: Instant,
    /// One for each family of the VIPs.
    queries: Vec<Queries>,
    /// Installing the rules can take seconds on a busy host. The predecessor gets queries meanwhile, but no time limit.
    has_rules: bool,
    /// Whether the rules drop the segments, until the predecessor has found that its drain does no harm.
    needs_confirmation: bool,
    /// Whether the predecessor has answered.
    is_answered: bool,
    has_logged_stray_answer: bool,
    /// Since when the predecessor, a rival, had not received this node's adverts. Its first answer ends that hiccup.
    unheard_since: Option<Instant>,
}

/// The queries that take the path of the segments of one family.
#[derive(Clone, Copy, Debug)]
struct Queries {
    family: Family,
    next_at: Instant,
    /// The time of the last answer, or else of the installation of the rules.
    confirmed_at: Instant,
}

impl Forwarding {
    pub(super) fn begin(
        now: Instant,
        settings: DrainSettings,
        request: RequestId,
        to: Destination,
        origin: Origin,
        out: &mut Vec<DrainEffect>,
    ) -> Self {
        let until = if let Origin::Resumed { until } = origin { until } else { now + settings.time() };
        let target = settings.target().clone();

        let mut queries = Vec::new();
        for family in [Family::V4, Family::V6] {
            if target.vips().iter().any(|vip| Family::of(*vip) == family) {
                queries.push(Queries { family, next_at: now + MIN_RETRY_INTERVAL, confirmed_at: now });
            }
        }

        let is_resumed = matches!(origin, Origin::Resumed { .. });
        let was_draining = matches!(origin, Origin::Takeover { was_draining: true });
        out.push(settings.action(DrainAction::Forward {
            request,
            target,
            to: to.mac,
            is_resumed,
            until,
            was_draining,
        }));

        Self {
            cookie: settings.endpoint().cookie(until),
            settings,
            request,
            to,
            until,
            queries,
            has_rules: false,
            needs_confirmation: false,
            is_answered: false,
            has_logged_stray_answer: false,
            unheard_since: if let Origin::Rival { unheard_since } = origin { unheard_since } else { None },
        }
    }

    /// Removes the rules. `why` is for the log.
    pub(super) fn end(self, why: &str, out: &mut Vec<DrainEffect>) {
        info!(instance = %self.settings.name(), "stopped forwarding TCP connections, because {why}");
        out.push(self.settings.action(DrainAction::StopForwarding));
    }

    /// Ends a forwarding that the host cannot perform, and has logged. The predecessor need not drain then.
    pub(super) fn fail(self, out: &mut Vec<DrainEffect>) {
        out.push(self.settings.action(DrainAction::StopForwarding));
        let signal = self.settings.endpoint().signal(self.to.mac, self.cookie, SignalKind::CannotForward);
        out.push(self.settings.action(DrainAction::Signal(signal)));
    }

    pub(super) fn request(&self) -> RequestId {
        self.request
    }

    pub(super) fn has_rules(&self) -> bool {
        self.has_rules
    }

    pub(super) fn awaits_silent_master(&self) -> bool {
        self.to.silent_since.is_some()
    }

    pub(super) fn cookie(&self) -> Cookie {
        self.cookie
    }

    pub(super) fn record_rules(&mut self, now: Instant, needs_confirmation: bool) {
        if let Some(predecessor) = self.to.address {
            let (name, seconds) = (self.settings.name(), self.settings.time().as_secs());
            if self.awaits_silent_master() {
                info!(instance = %name, "forwarding the TCP connections of {predecessor}, in case it has a hiccup");
            } else {
                info!(instance = %name, "forwarding the TCP connections of {predecessor} for at most {seconds} s");
            }
        }
        for queries in &mut self.queries {
            queries.next_at = now;
            queries.confirmed_at = now;
        }
        self.has_rules = true;
        self.needs_confirmation = needs_confirmation;
    }

    /// Restarts the time for an answer, which a predecessor does not give while it is MASTER again.
    pub(super) fn renew(&mut self, now: Instant) {
        for queries in &mut self.queries {
            queries.confirmed_at = now;
        }
    }

    /// Records an advert of another master, which may be the silent predecessor.
    pub(super) fn record_advert(&mut self, now: Instant, sender: IpAddr, out: &mut Vec<DrainEffect>) {
        if self.to.address == Some(sender) {
            self.end_silence(now, out);
        }
    }

    fn end_silence(&mut self, now: Instant, out: &mut Vec<DrainEffect>) {
        if let Some(since) = self.to.silent_since.take() {
            self.renew(now);
            self.record_hiccup(now, since, HiccupCause::SilentMaster, out);
        }
    }

    fn record_hiccup(
        &self,
        now: Instant,
        since: Instant,
        cause: fn(IpAddr) -> HiccupCause,
        out: &mut Vec<DrainEffect>,
    ) {
        if let Some(address) = self.to.address {
            out.push(DrainEffect::Record(
                self.settings.id(),
                Hiccup::new(since, now.since(since), cause(address)),
            ));
        }
    }

    /// Logs the first answer that does not belong to this forwarding. The predecessor itself may still be answering an
    /// inquiry, or the forwarding that this one has replaced.
    pub(super) fn report_stray(&mut self, answer: Signal) {
        if answer.sender != self.to.mac && !std::mem::replace(&mut self.has_logged_stray_answer, true) {
            warn!(
                instance = %self.settings.name(),
                "ignoring drain signals from {} that answer no query of this node", answer.sender
            );
        }
    }

    /// Records the predecessor's answer. While the rules await its confirmation, an answer does not extend the
    /// forwarding, so that they drop the segments for at most [`ANSWER_TIMEOUT`].
    pub(super) fn record_answer(&mut self, now: Instant, answer: Signal, out: &mut Vec<DrainEffect>) {
        self.end_silence(now, out);
        if let Some(since) = self.unheard_since.take() {
            self.record_hiccup(now, since, HiccupCause::LostAdverts, out);
        }

        self.is_answered = true;
        if answer.kind == SignalKind::Draining && std::mem::take(&mut self.needs_confirmation) {
            out.push(self.settings.action(DrainAction::ConfirmForwarding));
        }
        if !self.needs_confirmation
            && let Some(queries) = self.queries.iter_mut().find(|one| one.family == answer.query_family)
        {
            queries.confirmed_at = now;
            queries.next_at = now + QUERY_INTERVAL;
        }
    }

    fn timeout_at(&self) -> Option<Instant> {
        if let Some(last_advert) = self.to.silent_since {
            return Some(last_advert + SILENCE_TIMEOUT);
        }
        let confirmed_at = self.queries.iter().map(|queries| queries.confirmed_at).min()?;
        self.has_rules.then_some(confirmed_at + ANSWER_TIMEOUT)
    }

    pub(super) fn deadline(&self) -> Instant {
        let next_queries = self.queries.iter().map(|queries| queries.next_at);
        next_queries.chain(self.timeout_at()).fold(self.until, Instant::min)
    }

    /// Returns why the forwarding must end now, if it must.
    pub(super) fn expiry(&self, now: Instant) -> Option<&'static str> {
        if self.until <= now {
            Some("the time is up")
        } else if self.timeout_at().is_none_or(|at| now < at) {
            None
        } else if self.awaits_silent_master() {
            Some("the previous master has not returned")
        } else if self.is_answered {
            Some("the previous master does not confirm a drain")
        } else {
            Some(
                "the previous master does not confirm a drain: it lacks `drain_connections` or runs keepalived, or the \
                 network drops packets with foreign source addresses, as IP source guard does",
            )
        }
    }

    pub(super) fn query_if_due(&mut self, now: Instant, has_egress_hook: bool, out: &mut Vec<DrainEffect>) {
        for queries in self.queries.iter_mut().filter(|queries| queries.next_at <= now) {
            let query =
                self.settings.endpoint().query(self.to.mac, self.cookie, queries.family, has_egress_hook);
            out.push(self.settings.action(DrainAction::Signal(query)));
            queries.next_at =
                now + now.since(queries.confirmed_at).clamp(MIN_RETRY_INTERVAL, MAX_RETRY_INTERVAL);
        }
    }

    pub(super) fn status(&self) -> DrainStatus {
        let until = self.to.silent_since.map_or(self.until, |since| self.until.min(since + SILENCE_TIMEOUT));
        DrainStatus::Forwarding { until, predecessor: self.to.address }
    }
}
