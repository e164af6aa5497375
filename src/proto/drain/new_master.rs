//! The new master's part: what it does with the segments of connections that it does not have.
//!
//! It *forwards* them to a predecessor or a defeated rival whose MAC address it knows. On weaker evidence of another
//! master, it *withholds* them: it drops them for a moment. Otherwise its kernel answers them with a reset.

use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::units::Instant;

use super::action::{DrainAction, DrainEffect, ForwardStart, InstanceEffect, RequestId};
use super::context::NodeContext;
use super::forwarding::{Destination, Forwarding, Origin};
use super::health::Health;
use super::lapse::Lapse;
use super::rivals::RivalEvidence;
use super::settings::DrainSettings;
use super::signal::{Cookie, Signal, SignalKind};
use super::timing::SILENCE_TIMEOUT;
use super::withholding::Withholding;
use crate::vrrp::{InstanceId, Predecessor};

/// What one instance does for the connections that another master has accepted.
#[derive(Debug, Default)]
pub(super) struct NewMaster {
    phase: Phase,
    /// The cookie of the latest forwarding, until the predecessor has reported the end of its drain. That may follow
    /// the end of the forwarding.
    awaited_end: Option<Cookie>,
    inquiry: Option<Inquiry>,
    /// It can outlast a withholding, but ends with the next forwarding, and when the instance leaves MASTER.
    lapse: Option<Lapse>,
    rivals: RivalEvidence,
    /// When another node has last answered a query or an inquiry.
    answered_at: Option<Instant>,
}

#[derive(Debug, Default)]
enum Phase {
    /// The kernel answers the segments with a reset.
    #[default]
    Idle,
    Withholding(Box<Withholding>),
    Forwarding(Box<Forwarding>),
}

/// A backup's question whether its silent master drains.
#[derive(Clone, Copy, Debug)]
struct Inquiry {
    cookie: Cookie,
    /// Until when the answer applies to a takeover. The rest of a sync group may be due later.
    expires_at: Instant,
    is_draining: bool,
}

/// What can change the phase of a [`NewMaster`].
pub(super) enum Input {
    /// The instance has become MASTER after this router.
    TookOver {
        settings: DrainSettings,
        predecessor: Predecessor,
        start: ForwardStart,
    },
    /// A previous VRRP process was forwarding to this node.
    Resumed {
        settings: DrainSettings,
        to: Destination,
    },
    /// Clients may have connected to another master. This node's adverts have been lost from `unheard_since` on.
    RivalSuspected {
        settings: DrainSettings,
        unheard_since: Option<Instant>,
    },
    /// The master at this address will yield to this one.
    RivalDefeated {
        settings: DrainSettings,
        address: IpAddr,
    },
    /// The master at this address has advertised.
    Advert(IpAddr),
    /// The MAC address of some master has become known.
    MacLearned,
    RulesInstalled {
        request: RequestId,
        needs_confirmation: bool,
    },
    RulesFailed(RequestId),
    /// The instance has left MASTER, and drains. Clients still send it the segments of its own predecessor.
    BeganDraining,
    /// The rules must go. The text is a clause for the log.
    Stop(&'static str),
    Timer,
}

impl NewMaster {
    pub(super) fn handle(
        &mut self,
        now: Instant,
        input: Input,
        node: &mut NodeContext,
        out: &mut Vec<DrainEffect>,
    ) {
        self.advance_lapse(now, &input, out);

        self.phase = match (std::mem::take(&mut self.phase), input) {
            // Any new rules replace the earlier ones.
            (phase, Input::TookOver { settings, predecessor, start }) => {
                self.take_over(now, settings, predecessor, start, node, out).unwrap_or(phase)
            }
            (_, Input::Resumed { settings, to }) => {
                self.forward(now, settings, to, Origin::Start(ForwardStart::Resumed), node, out)
            }
            (Phase::Withholding(earlier), Input::RivalDefeated { settings, address }) => {
                self.succeed_rival(now, settings, address, earlier.unheard_since(), node, out)
            }
            (Phase::Idle | Phase::Forwarding(_), Input::RivalDefeated { settings, address }) => {
                self.succeed_rival(now, settings, address, None, node, out)
            }

            (Phase::Idle, Input::RivalSuspected { settings, unheard_since }) => {
                withhold(now, settings, None, unheard_since, node, out)
            }
            (Phase::Idle, _) => Phase::Idle,

            // The rules are requested again, because the kernel would end them at the earlier time limit. Earlier
            // evidence, such as a pause, explains this one.
            (Phase::Withholding(earlier), Input::RivalSuspected { settings, .. }) => {
                withhold(now, settings, earlier.rival(), earlier.unheard_since(), node, out)
            }
            (Phase::Withholding(withholding), Input::MacLearned) => {
                self.locate_rival(now, withholding, node, out)
            }
            (Phase::Withholding(mut withholding), Input::RulesInstalled { request, .. })
                if request == withholding.request() =>
            {
                withholding.record_rules();
                Phase::Withholding(withholding)
            }
            (Phase::Withholding(withholding), Input::RulesFailed(request))
                if request == withholding.request() =>
            {
                withholding.end(out);
                Phase::Idle
            }
            (Phase::Withholding(withholding), Input::Stop(_)) => {
                withholding.end(out);
                Phase::Idle
            }
            (Phase::Withholding(withholding), Input::Timer) if withholding.until() <= now => {
                withholding.expire(out);
                Phase::Idle
            }
            (phase @ Phase::Withholding(_), _) => phase,

            (Phase::Forwarding(mut forwarding), Input::RivalSuspected { .. }) => {
                forwarding.restart(now, node.new_request(), out);
                Phase::Forwarding(forwarding)
            }
            // The predecessor may be this node's successor. It does not answer while it is MASTER.
            (Phase::Forwarding(mut forwarding), Input::BeganDraining) => {
                forwarding.restart_timeout(now);
                Phase::Forwarding(forwarding)
            }
            (Phase::Forwarding(mut forwarding), Input::Advert(sender)) => {
                forwarding.record_advert(now, sender, out);
                Phase::Forwarding(forwarding)
            }
            (Phase::Forwarding(mut forwarding), Input::RulesInstalled { request, needs_confirmation })
                if request == forwarding.request() =>
            {
                forwarding.record_rules(now, needs_confirmation);
                forwarding.run_timers(now, node.has_egress_hook(), out);
                Phase::Forwarding(forwarding)
            }
            (Phase::Forwarding(forwarding), Input::RulesFailed(request))
                if request == forwarding.request() =>
            {
                forwarding.fail(out);
                Phase::Idle
            }
            (Phase::Forwarding(forwarding), Input::Stop(why)) => {
                forwarding.end(why, out);
                Phase::Idle
            }
            (Phase::Forwarding(forwarding), Input::Timer) if forwarding.has_timed_out(now) => {
                let settings = forwarding.settings().clone();
                self.lapse = forwarding.give_up(now, out).map(|to| Lapse::begin(now, settings, to));
                Phase::Idle
            }
            (Phase::Forwarding(mut forwarding), Input::Timer) => {
                forwarding.run_timers(now, node.has_egress_hook(), out);
                Phase::Forwarding(forwarding)
            }
            (phase @ Phase::Forwarding(_), _) => phase,
        };
    }

    fn advance_lapse(&mut self, now: Instant, input: &Input, out: &mut Vec<DrainEffect>) {
        let Some(lapse) = &mut self.lapse else { return };
        if lapse.has_expired(now) || matches!(input, Input::BeganDraining | Input::Stop(_)) {
            self.lapse = None;
        } else if let Input::Timer = input {
            lapse.inquire_if_due(now, out);
        }
    }

    pub(super) fn record_health(&mut self, health: Health) {
        if let Phase::Forwarding(forwarding) = &mut self.phase {
            forwarding.set_failing_check(health.has_failing_check());
        }
    }

    pub(super) fn has_failing_check(&self) -> bool {
        self.forwarding().is_some_and(Forwarding::has_failing_check)
    }

    /// Returns `None` if the predecessor is given up as dead. Even a kernel without the rules begins to forward, so that
    /// its failure ends the predecessor's drain.
    fn take_over(
        &mut self,
        now: Instant,
        settings: DrainSettings,
        predecessor: Predecessor,
        start: ForwardStart,
        node: &mut NodeContext,
        out: &mut Vec<DrainEffect>,
    ) -> Option<Phase> {
        let inquiry = self.inquiry.take();
        let has_confirmed_drain =
            inquiry.is_some_and(|inquiry| inquiry.is_draining && now < inquiry.expires_at);
        let address = predecessor.address();

        let to = match (predecessor, node.macs.mac(settings.target().interface(), address)) {
            (Predecessor::Silent { .. }, None) => return None,
            // The first advert of a predecessor can arrive just before the takeover, ahead of its captured copy.
            (Predecessor::Resigned(_) | Predecessor::Preempted(_), None) => {
                return Some(withhold(now, settings, Some(address), None, node, out));
            }
            (Predecessor::Silent { .. }, Some(mac)) if has_confirmed_drain => Destination::new(mac, address),
            (Predecessor::Silent { last_advert, .. }, Some(_)) if last_advert + SILENCE_TIMEOUT <= now => {
                return None;
            }
            (Predecessor::Silent { last_advert, .. }, Some(mac)) => {
                Destination::silent(mac, address, last_advert)
            }
            (Predecessor::Resigned(_), Some(mac)) => Destination::new(mac, address),
            (Predecessor::Preempted(_), Some(mac)) => {
                // Its last adverts are no news.
                self.rivals.record_advert(now, settings.master_down_interval());
                Destination::new(mac, address)
            }
        };
        Some(self.forward(now, settings, to, Origin::Start(start), node, out))
    }

    /// Forwards to the rival at `address`, or withholds the segments until its MAC address is known.
    fn succeed_rival(
        &mut self,
        now: Instant,
        settings: DrainSettings,
        address: IpAddr,
        unheard_since: Option<Instant>,
        node: &mut NodeContext,
        out: &mut Vec<DrainEffect>,
    ) -> Phase {
        match node.macs.mac(settings.target().interface(), address) {
            Some(mac) => {
                let to = Destination::new(mac, address);
                self.forward(now, settings, to, Origin::Rival { unheard_since }, node, out)
            }
            None => withhold(now, settings, Some(address), unheard_since, node, out),
        }
    }

    /// Begins to forward, if the withholding has been waiting for a MAC address that is now known.
    fn locate_rival(
        &mut self,
        now: Instant,
        withholding: Box<Withholding>,
        node: &mut NodeContext,
        out: &mut Vec<DrainEffect>,
    ) -> Phase {
        let settings = withholding.settings();
        match withholding.rival() {
            Some(address) if node.macs.mac(settings.target().interface(), address).is_some() => {
                self.succeed_rival(now, settings.clone(), address, withholding.unheard_since(), node, out)
            }
            Some(_) | None => Phase::Withholding(withholding),
        }
    }

    fn forward(
        &mut self,
        now: Instant,
        settings: DrainSettings,
        to: Destination,
        origin: Origin,
        node: &mut NodeContext,
        out: &mut Vec<DrainEffect>,
    ) -> Phase {
        let forwarding = Forwarding::begin(now, settings, node.new_request(), to, origin, out);
        self.awaited_end = Some(forwarding.cookie());
        self.lapse = None;
        Phase::Forwarding(Box::new(forwarding))
    }

    /// Asks the silent master at `address` whether it drains, shortly before a backup takes over.
    pub(super) fn inquire(
        &mut self,
        now: Instant,
        settings: &DrainSettings,
        address: IpAddr,
        node: &NodeContext,
        out: &mut Vec<DrainEffect>,
    ) {
        let Some(mac) = node.macs.mac(settings.target().interface(), address) else { return };
        let cookie = settings.endpoint().cookie(now);
        let expires_at = now + settings.master_down_interval();

        self.inquiry = Some(Inquiry { cookie, expires_at, is_draining: false });
        out.push(settings.action(DrainAction::Signal(settings.endpoint().inquiry(mac, cookie))));
    }

    /// Handles the answer to a query or an inquiry.
    pub(super) fn record_answer(
        &mut self,
        now: Instant,
        id: InstanceId,
        answer: Signal,
        node: &mut NodeContext,
        out: &mut Vec<DrainEffect>,
    ) {
        self.answered_at = Some(now);
        if let Some(inquiry) = &mut self.inquiry
            && inquiry.cookie == answer.cookie
        {
            inquiry.is_draining = answer.kind != SignalKind::NotDraining;
            return;
        }

        if let Some(lapse) = self.lapse.take_if(|lapse| lapse.is_ended_by(answer)) {
            let origin = Origin::Start(ForwardStart::Takeover);
            self.phase = self.forward(now, lapse.settings().clone(), lapse.destination(), origin, node, out);
            return;
        }

        let is_awaited = self.is_awaited(answer);
        match &mut self.phase {
            Phase::Forwarding(forwarding) if is_awaited => forwarding.record_answer(now, answer, out),
            Phase::Forwarding(forwarding) => forwarding.report_stray(answer),
            Phase::Idle | Phase::Withholding(_) => {}
        }

        if is_awaited && answer.kind == SignalKind::NotDraining {
            self.awaited_end = None;
            self.lapse = None;
            if self.forwarding().is_some() {
                self.handle(now, Input::Stop("the previous master is not draining"), node, out);
            }
            // A network that learns addresses from IP packets has last seen the VIPs at the predecessor.
            out.push(DrainEffect::Instance(id, InstanceEffect::Announce));
        }
    }

    /// Handles the answer of a node that is MASTER, and has not received this node's adverts.
    pub(super) fn record_missing_advert(&mut self, now: Instant, answer: Signal) {
        if self.is_awaited(answer)
            && let Phase::Forwarding(forwarding) = &mut self.phase
        {
            forwarding.record_other_master(now);
        }
    }

    /// Records the advert of a rival that will yield. Returns whether it is new, and needs [`Input::RivalDefeated`].
    pub(super) fn record_defeated_rival(&mut self, now: Instant, master_down_interval: Duration) -> bool {
        self.rivals.record_advert(now, master_down_interval)
    }

    /// Records a sign that this master's adverts are lost. Returns whether it is new, and needs
    /// [`Input::RivalSuspected`].
    pub(super) fn record_lost_adverts(&mut self, now: Instant, master_down_interval: Duration) -> bool {
        self.rivals.record_loss(now, master_down_interval)
    }

    /// Whether `answer` is for a query of the latest forwarding.
    pub(super) fn is_awaited(&self, answer: Signal) -> bool {
        self.awaited_end == Some(answer.cookie)
    }

    pub(super) fn answered_at(&self) -> Option<Instant> {
        self.answered_at
    }

    pub(super) fn forwarding(&self) -> Option<&Forwarding> {
        if let Phase::Forwarding(forwarding) = &self.phase { Some(forwarding) } else { None }
    }

    /// Whether the instance has requested rules, and has not removed them.
    pub(super) fn is_active(&self) -> bool {
        !matches!(self.phase, Phase::Idle)
    }

    /// Whether the instance has requested rules that are not installed yet.
    pub(super) fn awaits_rules(&self) -> bool {
        match &self.phase {
            Phase::Idle => false,
            Phase::Withholding(withholding) => !withholding.has_rules(),
            Phase::Forwarding(forwarding) => !forwarding.has_rules(),
        }
    }

    /// Returns when [`Input::Timer`] is due.
    pub(super) fn deadline(&self) -> Option<Instant> {
        let of_phase = match &self.phase {
            Phase::Idle => None,
            Phase::Withholding(withholding) => Some(withholding.until()),
            Phase::Forwarding(forwarding) => Some(forwarding.deadline()),
        };
        Instant::earliest(&[of_phase, self.lapse.as_ref().map(Lapse::deadline)])
    }
}

fn withhold(
    now: Instant,
    settings: DrainSettings,
    rival: Option<IpAddr>,
    unheard_since: Option<Instant>,
    node: &mut NodeContext,
    out: &mut Vec<DrainEffect>,
) -> Phase {
    Phase::Withholding(Box::new(Withholding::begin(
        now,
        settings,
        node.new_request(),
        rival,
        unheard_since,
        out,
    )))
}
