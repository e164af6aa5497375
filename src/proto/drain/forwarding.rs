//! One forwarding of a new master. It lasts for as long as the predecessor answers that it drains.

use std::net::IpAddr;

use tracing::{info, warn};
use vrrpd_model::units::{Family, Instant, MacAddr};

use super::action::{DrainAction, DrainEffect, ForwardRules, ForwardStart, RequestId};
use super::settings::DrainSettings;
use super::signal::{Cookie, Signal, SignalKind};
use super::status::DrainStatus;
use super::timing::{
    ANSWER_TIMEOUT, MAX_RETRY_INTERVAL, MIN_RETRY_INTERVAL, QUERY_GAP, QUERY_INTERVAL, RENEWAL_INTERVAL,
    SILENCE_TIMEOUT,
};
use crate::vrrp::{Hiccup, HiccupCause};

/// How a forwarding has come about.
#[derive(Clone, Copy, Debug)]
pub(super) enum Origin {
    /// This node has become MASTER, or continues an earlier forwarding.
    Start(ForwardStart),
    /// This node has stayed MASTER against a rival, which had not received its adverts from this time on. A predecessor
    /// whose MAC address has become known only after the takeover counts as a rival too.
    Rival { unheard_since: Option<Instant> },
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

    pub(super) fn mac(self) -> MacAddr {
        self.mac
    }
}

/// The forwarding of one instance.
#[derive(Debug)]
pub(super) struct Forwarding {
    settings: DrainSettings,
    request: RequestId,
    cookie: Cookie,
    to: Destination,
    /// The end of the rules' lease, and when it is renewed.
    until: Instant,
    renew_at: Instant,
    /// One for each family of the VIPs.
    queries: Vec<Queries>,
    /// Installing the rules can take seconds on a busy host. The predecessor gets queries meanwhile, but no time limit.
    has_rules: bool,
    /// Whether the rules drop the segments, until the predecessor has found that its drain does no harm.
    needs_confirmation: bool,
    /// Whether the predecessor is a rival. It answers only when the hiccup has ended that keeps it MASTER.
    is_rival: bool,
    /// When a predecessor without adverts has first answered that it is still MASTER.
    alive_at: Option<Instant>,
    /// Whether the predecessor has answered for its drain.
    is_answered: bool,
    /// Whether the host notes the forwarded connections, so that it can reset them.
    is_watching: bool,
    /// Whether this master's own check fails.
    has_failing_check: bool,
    has_logged_start: bool,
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
        let mut queries = Vec::new();
        for family in [Family::V4, Family::V6] {
            if settings.target().vips().iter().any(|vip| Family::of(*vip) == family) {
                queries.push(Queries { family, next_at: now + MIN_RETRY_INTERVAL, confirmed_at: now });
            }
        }

        let (start, unheard_since) = match origin {
            Origin::Start(start) => (start, None),
            Origin::Rival { unheard_since } => (ForwardStart::Return, unheard_since),
        };
        let mut forwarding = Self {
            cookie: settings.endpoint().cookie(now),
            until: now + settings.lease(),
            renew_at: now + RENEWAL_INTERVAL,
            settings,
            request,
            to,
            queries,
            has_rules: false,
            needs_confirmation: false,
            is_rival: matches!(origin, Origin::Rival { .. }),
            alive_at: None,
            is_answered: false,
            is_watching: false,
            has_failing_check: false,
            has_logged_start: false,
            has_logged_stray_answer: false,
            unheard_since,
        };
        forwarding.request_rules(request, start, out);
        forwarding.update_watch(now, out);
        forwarding
    }

    fn request_rules(&mut self, request: RequestId, start: ForwardStart, out: &mut Vec<DrainEffect>) {
        self.request = request;
        self.has_rules = false;
        self.is_watching = false;

        let target = self.settings.target().clone();
        let rules = ForwardRules { request, target, to: self.to.mac, until: self.until, start };
        out.push(self.settings.action(DrainAction::Forward(rules)));
    }

    /// Handles a hiccup of this master. The predecessor may have been MASTER meanwhile, and may have accepted a
    /// connection from a port that the rules still count as this node's.
    pub(super) fn restart(&mut self, now: Instant, request: RequestId, out: &mut Vec<DrainEffect>) {
        self.restart_timeout(now);
        if !self.awaits_silent_master() {
            self.until = now + self.settings.lease();
            self.request_rules(request, ForwardStart::Return, out);
        }
    }

    /// Removes the rules and resets the forwarded connections, because the predecessor does not answer. Returns its
    /// address if it was draining, and has been silent altogether. It may then only be paused.
    pub(super) fn give_up(self, now: Instant, out: &mut Vec<DrainEffect>) -> Option<Destination> {
        let why = if self.awaits_silent_master() {
            "the previous master has not returned"
        } else if self.is_answered {
            "the previous master does not confirm a drain"
        } else {
            "the previous master does not confirm a drain: it lacks `drain_connections` or runs keepalived, or the \
             network drops IP protocol 253, or packets with foreign source addresses, as IP source guard does"
        };
        info!(instance = %self.settings.name(), "stopped forwarding TCP connections, because {why}");
        out.push(self.settings.action(DrainAction::ResetForwarded));

        let is_silent = self.queries.iter().all(|queries| queries.confirmed_at + ANSWER_TIMEOUT <= now);
        (self.is_confirmed() && is_silent).then_some(self.to)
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

    pub(super) fn settings(&self) -> &DrainSettings {
        &self.settings
    }

    pub(super) fn has_failing_check(&self) -> bool {
        self.has_failing_check
    }

    pub(super) fn set_failing_check(&mut self, is_failing: bool) {
        self.has_failing_check = is_failing;
    }

    fn is_confirmed(&self) -> bool {
        self.is_answered && !self.needs_confirmation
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
        if let Some(predecessor) = self.to.address
            && !std::mem::replace(&mut self.has_logged_start, true)
        {
            let name = self.settings.name();
            if self.awaits_silent_master() {
                info!(instance = %name, "forwarding the TCP connections of {predecessor}, in case it has a hiccup");
            } else {
                info!(instance = %name, "forwarding the TCP connections of {predecessor}");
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
    pub(super) fn restart_timeout(&mut self, now: Instant) {
        for queries in &mut self.queries {
            queries.confirmed_at = now;
        }
    }

    /// Records an advert of another master, which may be the silent predecessor.
    pub(super) fn record_advert(&mut self, now: Instant, sender: IpAddr, out: &mut Vec<DrainEffect>) {
        if self.to.address == Some(sender) {
            self.end_silence(now, out);
            self.update_watch(now, out);
        }
    }

    /// Records the answer of a predecessor that is still MASTER. Its next advert may be a whole interval away. Only the
    /// first answer counts, so that the forwarding ends in a lasting split brain.
    pub(super) fn record_other_master(&mut self, now: Instant) {
        self.alive_at.get_or_insert(now);
    }

    fn end_silence(&mut self, now: Instant, out: &mut Vec<DrainEffect>) {
        if let Some(since) = self.to.silent_since.take() {
            self.restart_timeout(now);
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
        self.update_watch(now, out);
    }

    /// Returns the time of the last answer for the address family that has waited longest, once there are rules.
    fn confirmed_at(&self) -> Option<Instant> {
        self.queries.iter().map(|queries| queries.confirmed_at).min().filter(|_| self.has_rules)
    }

    fn timeout_at(&self) -> Option<Instant> {
        if let Some(last_advert) = self.to.silent_since {
            return Some(self.alive_at.unwrap_or(last_advert) + SILENCE_TIMEOUT);
        }
        let may_have_hiccup = (self.is_answered || self.is_rival) && !self.needs_confirmation;
        Some(self.confirmed_at()? + if may_have_hiccup { SILENCE_TIMEOUT } else { ANSWER_TIMEOUT })
    }

    /// Returns from when the predecessor's answer is missing.
    fn watch_from(&self) -> Option<Instant> {
        self.to.silent_since.or(self.confirmed_at().map(|at| at + QUERY_GAP))
    }

    fn update_watch(&mut self, now: Instant, out: &mut Vec<DrainEffect>) {
        let is_needed = self.watch_from().is_some_and(|at| at <= now);
        if std::mem::replace(&mut self.is_watching, is_needed) != is_needed {
            out.push(self.settings.action(DrainAction::WatchSegments(is_needed)));
        }
    }

    pub(super) fn deadline(&self) -> Instant {
        let next_queries = self.queries.iter().map(|queries| queries.next_at);
        let watch = self.watch_from().filter(|_| !self.is_watching);
        next_queries.chain(self.timeout_at()).chain(watch).fold(self.renew_at, Instant::min)
    }

    /// Whether the predecessor has not answered in time.
    pub(super) fn has_timed_out(&self, now: Instant) -> bool {
        self.timeout_at().is_some_and(|at| at <= now)
    }

    /// Runs the expired timers, apart from that of [`Self::has_timed_out`].
    pub(super) fn run_timers(&mut self, now: Instant, has_egress_hook: bool, out: &mut Vec<DrainEffect>) {
        if self.renew_at <= now {
            self.renew_at = now + RENEWAL_INTERVAL;
            self.until = now + self.settings.lease();
            out.push(self.settings.action(DrainAction::RenewForwarding(self.until)));
        }
        self.update_watch(now, out);

        let endpoint = self.settings.endpoint();
        let mut has_queried = false;
        for queries in self.queries.iter_mut().filter(|queries| queries.next_at <= now) {
            let query = endpoint.query(self.to.mac, self.cookie, queries.family, has_egress_hook);
            out.push(self.settings.action(DrainAction::Signal(query)));
            queries.next_at =
                now + now.since(queries.confirmed_at).clamp(MIN_RETRY_INTERVAL, MAX_RETRY_INTERVAL);
            has_queried = true;
        }

        if has_queried && self.has_failing_check {
            let report = endpoint.signal(self.to.mac, self.cookie, SignalKind::CheckFailing);
            out.push(self.settings.action(DrainAction::Signal(report)));
        }
    }

    pub(super) fn status(&self) -> DrainStatus {
        let limit = self.timeout_at().filter(|_| self.awaits_silent_master());
        DrainStatus::Forwarding {
            until: limit.unwrap_or(self.until),
            has_limit: limit.is_some(),
            predecessor: self.to.address,
        }
    }
}
