//! The rules for how one node may react to one event. A violation is returned as a description of the rule.

use std::time::Duration;

use vrrpd_model::config::Preemption;
use vrrpd_model::units::Instant;
use vrrpd_proto::vrrp::{NoticeKind, State};
use vrrpd_simulate::lan::Host;

use super::conf::{Conf, own_address};
use super::down_timer::{DownTimer, ReceivedAdvert, Wait};
use super::trace::ActionKind;

/// The kind of event that a node handled.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Cause {
    Start,
    /// A new VRRP process resumes the state of one that has died.
    Resume,
    Due,
    Received(ReceivedAdvert),
    LinkUp,
    LinkDown,
    Address,
    AddressGone,
    NeighborMessage,
    /// The machine woke from suspend.
    Slept,
    ScriptPassed,
    ScriptFailed,
    Reload,
    Stop,
}

/// Compares two events by their enum variant, ignoring their data.
impl PartialEq for Cause {
    fn eq(&self, other: &Self) -> bool {
        std::mem::discriminant(self) == std::mem::discriminant(other)
    }
}

/// The state that the invariant checks keep for one node between events.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Record {
    /// The node's VRRP state after the last event.
    pub(crate) state: Option<State>,
    /// The last VRRP state for which notify scripts were run.
    pub(crate) notified: Option<State>,
    pub(crate) last_sent: Instant,
    /// In MASTER: when the next advert is due.
    next_advert: Instant,
    /// The time until which a master that was stalled must listen for another master instead of advertising.
    pub(crate) listening_until: Option<Instant>,
    /// In BACKUP: when the node may become MASTER.
    pub(crate) down_timer: Option<DownTimer>,
    pub(crate) quiet_until: Instant,
    /// Whether the simulated daemon has just resumed from a pause, so that its timers may be arbitrarily late.
    pub(crate) woke: bool,
    pub(crate) deadline: Option<Instant>,
    /// When a reload or a script last changed the priority.
    changed: Instant,
    /// In MASTER: the time of the last or the next scheduled response to another router's advert.
    answered: Instant,
    /// Until when the signs of another master justify probes, and the timers that end a claim.
    may_probe_until: Instant,
    last_neighbor_message: Option<Instant>,
    /// Whether a script that was started late, after a pause, is still running. Its next run may then be skipped.
    has_late_script: bool,
    /// How long the node listens after a stall. Like `stall_limit`, it dates from before the event being checked.
    listening_time: Duration,
    stall_limit: Duration,
}

/// One event of one node, with its consequences.
pub(crate) struct Step<'a> {
    pub(crate) now: Instant,
    pub(crate) cause: Cause,
    pub(crate) node: usize,
    pub(crate) conf: &'a Conf,
    pub(crate) after: Option<State>,
    pub(crate) priority: u8,
    pub(crate) actions: &'a [ActionKind],
    /// The simulated host, after it has handled the event that is being checked.
    pub(crate) host: &'a Host,
    pub(crate) deadline: Option<Instant>,
    /// Maximum allowed delay of a timer.
    pub(crate) lateness: Duration,
}

/// Minimum time between two responses to other routers' adverts.
const ANSWER_GAP: Duration = Duration::from_millis(10);
/// How long after a master has answered a competing advert it may answer further ones without gratuitous ARP.
const ANNOUNCE_BACKOFF: Duration = Duration::from_secs(20);
/// A new master probes twice for each VIP, once a second.
const LEFTOVER_SEARCH_PER_VIP: Duration = Duration::from_secs(2);
/// The 5 s for which a conflict outlasts its last advert, plus the 2 s for which unanswered probes continue.
const PROBE_PERIOD: Duration = Duration::from_secs(7);
/// How long a master keeps probing for a host that has claimed a VIP repeatedly, but answers no probe.
const SILENT_HOST_TIMEOUT: Duration = Duration::from_secs(60);

type CheckResult = Result<(), String>;

fn rule(holds: bool, what: &str) -> CheckResult {
    if holds { Ok(()) } else { Err(what.to_owned()) }
}

impl Record {
    pub(crate) fn new() -> Self {
        Self {
            state: None,
            notified: None,
            last_sent: Instant::ZERO,
            next_advert: Instant::ZERO,
            listening_until: None,
            down_timer: None,
            quiet_until: Instant::ZERO,
            woke: false,
            deadline: None,
            changed: Instant::ZERO,
            answered: Instant::ZERO,
            may_probe_until: Instant::ZERO,
            last_neighbor_message: None,
            has_late_script: false,
            listening_time: Duration::ZERO,
            stall_limit: Duration::ZERO,
        }
    }

    /// Checks one simulation step against the invariants and updates the node's recorded state.
    pub(crate) fn check_and_update(&mut self, step: &Step<'_>) -> CheckResult {
        if let Cause::Received(ReceivedAdvert { is_invalid: true, .. }) = step.cause {
            rule(step.actions.is_empty(), "a rejected packet had a consequence")?;
            rule(self.state == step.after, "a rejected packet changed the state")?;
            return rule(self.deadline == step.deadline, "a rejected packet moved a deadline");
        }
        if step.cause == Cause::NeighborMessage {
            rule(self.state == step.after, "a neighbor message changed the state")?;
            self.last_neighbor_message = Some(step.now);
        }
        self.extend_probe_period(step);
        self.check_addresses(step)?;
        self.check_notices(step)?;
        let before = self.state.unwrap_or(State::Init);
        let after = step.after.unwrap_or(State::Init);
        match (before, after) {
            (State::Master, State::Master) => self.check_mastership(step)?,
            (State::Master, _) => self.check_release(step)?,
            (_, State::Master) => self.check_claim(step)?,
            (_, _) => self.check_silence(step)?,
        }
        self.follow(step, before, after);
        self.check_deadline(step, after)?;
        self.state = step.after;
        self.deadline = step.deadline;
        if step.actions.contains(&ActionKind::Run) {
            self.has_late_script = self.woke;
        } else if matches!(step.cause, Cause::ScriptPassed | Cause::ScriptFailed) {
            self.has_late_script = false;
        }
        self.woke &= step.cause != Cause::Due;
        if matches!(step.cause, Cause::Reload | Cause::ScriptPassed | Cause::ScriptFailed) {
            self.changed = step.now;
        }
        let listens = step.conf.preemption == Preemption::Never;
        self.listening_time = if listens { step.conf.interval.duration() } else { Duration::ZERO };
        self.stall_limit = step.conf.stall_limit();
        Ok(())
    }

    fn check_addresses(&self, step: &Step<'_>) -> CheckResult {
        let (held, routing) = (step.host.addresses().count(), step.host.routing().len());
        if step.after == Some(State::Master) {
            let wanted = step.conf.virtual_addresses();
            let holds = |one| step.host.addresses().any(|held| held == one);
            let all = held == wanted.len() && wanted.into_iter().all(holds);
            rule(all, "MASTER without all its addresses, or with others")?;
            rule(routing == Conf::ROUTING, "MASTER without all its routes and rules, or with others")
        } else {
            rule(routing == 0, "holds routes or rules without being MASTER")?;
            rule(held == 0, "holds addresses without being MASTER")
        }
    }

    fn check_notices(&mut self, step: &Step<'_>) -> CheckResult {
        for action in step.actions {
            match *action {
                ActionKind::Notify(NoticeKind::Entered(state)) => {
                    rule(self.notified != Some(state), "a state was notified twice")?;
                    self.notified = Some(state);
                }
                ActionKind::Notify(NoticeKind::Stopped) => {
                    rule(step.cause == Cause::Stop, "a stop was notified without cause")?;
                }
                ActionKind::Notify(NoticeKind::Deleted) => {
                    rule(step.after.is_none(), "a removal was notified without cause")?;
                }
                _ => {}
            }
        }
        let waits_as_owner = step.priority == 255 && step.now <= self.quiet_until;
        match step.after {
            Some(state @ (State::Backup | State::Master | State::Fault)) if !waits_as_owner => {
                let notified =
                    self.notified == Some(state) || (step.priority == 255 && state == State::Backup);
                rule(notified, "the state was not notified")
            }
            _ => Ok(()),
        }
    }

    /// Checks a node that stays MASTER: it advertises on time, responds when it must, and is silent after a
    /// stall.
    fn check_mastership(&mut self, step: &Step<'_>) -> CheckResult {
        let was_stalled = self.was_stalled(step);
        let mut actions = vrrp_actions(step);
        // The probes for another master have their own timer, and attract no client.
        if step.cause == Cause::Due && step.now < self.may_probe_until {
            actions.retain(|action| *action != ActionKind::Probe);
        }
        let has_listened = self.listening_until.is_some_and(|until| step.now >= until);
        let advert = ActionKind::Send(step.priority);
        let resumption = [advert, ActionKind::Add(0), ActionKind::AddRouting(0), ActionKind::Announce(0)];
        match step.cause {
            Cause::Due if has_listened => {
                self.listening_until = None;
                rule(is_like(&actions, &resumption), "after listening everything is sent again, nothing else")
            }
            Cause::Due if was_stalled => rule(actions.is_empty(), "advertised although it was stalled"),
            Cause::Due => self.check_pace(step, &actions),
            Cause::Received(received) if was_stalled => {
                let yields = received.priority > 0
                    && (step.conf.preemption == Preemption::Never || wins(received, step));
                rule(!yields, "was stalled, received a winning advert, and stayed")?;
                if !has_listened || received.priority == 0 {
                    return rule(actions.is_empty(), "advertised although it was stalled");
                }
                self.listening_until = None;
                self.answered = step.now;
                // `garp_interval` can postpone the announcements.
                actions.retain(|action| !matches!(action, ActionKind::Announce(_)));
                let notice = ActionKind::Notify(NoticeKind::LowerPriorityAdvert);
                let wanted = [advert, ActionKind::Add(0), ActionKind::AddRouting(0), advert, notice];
                rule(is_like(&actions, &wanted), "did not resume and answer a lower priority after a stall")
            }
            Cause::Received(received) => {
                rule(
                    received.priority == 0 || !wins(received, step),
                    "stayed MASTER against a higher priority",
                )?;
                self.check_answer(step, received, &actions)
            }
            Cause::Reload if was_stalled => rule(
                !actions.iter().any(|action| matches!(action, ActionKind::Send(_))),
                "advertised although it was stalled",
            ),
            Cause::Reload => {
                let sent = actions.iter().filter(|action| matches!(action, ActionKind::Send(_))).count();
                // Every reload adds the routes again, in case some are missing.
                let kept = matches!(actions[..], [] | [ActionKind::AddRouting(_)]) || sent == 1;
                rule(kept && !actions.contains(&ActionKind::Send(0)), "a changed master advertises once")
            }
            Cause::NeighborMessage if was_stalled => {
                rule(actions.is_empty(), "announced although it was stalled")
            }
            Cause::NeighborMessage => rule(
                actions.iter().all(|action| matches!(action, ActionKind::Announce(_))),
                "a neighbor message caused more than an announcement",
            ),
            Cause::Start | Cause::Resume | Cause::Stop => Err("cannot go on as MASTER".to_owned()),
            Cause::LinkUp
            | Cause::LinkDown
            | Cause::Address
            | Cause::AddressGone
            | Cause::Slept
            | Cause::ScriptPassed
            | Cause::ScriptFailed => {
                rule(actions.is_empty(), "a fact that does not concern a master made it act")
            }
        }
    }

    /// Checks how a master responds to a lower-priority or priority 0 advert. Responses are rate-limited, so several
    /// adverts in quick succession may get a single response.
    fn check_answer(
        &mut self,
        step: &Step<'_>,
        received: ReceivedAdvert,
        actions: &[ActionKind],
    ) -> CheckResult {
        // After a priority 0 advert, backups take over within the skew time unless they receive a response.
        let gap = match received.priority {
            0 => ANSWER_GAP.min(step.conf.interval.duration() / 256),
            _ => ANSWER_GAP,
        };
        if step.now < self.answered + gap {
            if step.now >= self.answered {
                self.answered = self.answered + gap;
                self.next_advert = self.next_advert.min(self.answered);
            }
            let silent = actions.is_empty() || is_like(actions, &[ActionKind::Announce(0)]);
            return rule(silent, "responded to every advert of a flood");
        }
        let is_backing_off = step.now < self.answered + ANNOUNCE_BACKOFF;
        self.answered = step.now;
        if received.priority == 0 {
            return rule(actions == [ActionKind::Send(step.priority)], "a release is answered by one advert");
        }
        let (advert, notice) =
            (ActionKind::Send(step.priority), ActionKind::Notify(NoticeKind::LowerPriorityAdvert));
        let is_answer = is_like(actions, &[advert, ActionKind::Announce(0), notice]);
        rule(
            is_answer || (is_backing_off && actions == [advert, notice]),
            "a losing advert is answered by advert and announcement",
        )
    }

    /// Extends [`Self::may_probe_until`] if `step` is a sign of another master.
    fn extend_probe_period(&mut self, step: &Step<'_>) {
        let is_master = self.state == Some(State::Master);
        let was_due_in_pause = self.woke && self.deadline.is_some_and(|at| at < self.may_probe_until);
        let probes_silent_host = step.actions.contains(&ActionKind::Probe)
            && self.last_neighbor_message.is_some_and(|at| step.now < at + SILENT_HOST_TIMEOUT);
        let conflict_timeout = match step.cause {
            Cause::Received(advert) if is_master || advert.has_other_vips => {
                advert.interval.duration().max(step.conf.interval.duration()) * 3
            }
            Cause::NeighborMessage => Duration::ZERO,
            _ if was_due_in_pause || probes_silent_host => Duration::ZERO,
            // The former master may have left its VIPs behind.
            _ if !is_master && step.after == Some(State::Master) => Duration::ZERO,
            _ => return,
        };
        // The search for leftover VIPs continues after a conflict.
        let search = LEFTOVER_SEARCH_PER_VIP * step.conf.virtual_addresses().len() as u32;
        self.may_probe_until = self.may_probe_until.max(step.now + conflict_timeout + PROBE_PERIOD + search);
    }

    fn check_pace(&self, step: &Step<'_>, actions: &[ActionKind]) -> CheckResult {
        let only_runs = (!step.actions.is_empty() || self.has_late_script) && actions.is_empty();
        // A postponed answer may only add its announcements to the queue of `garp_interval`.
        let only_queues = !step.conf.gap.is_zero() && step.now < self.answered + ANNOUNCE_BACKOFF;
        let follows_claim = self.deadline.is_some_and(|at| at < self.may_probe_until);
        rule(only_runs || only_queues || follows_claim || !actions.is_empty(), "woke for nothing")?;
        let expected = |action: &ActionKind| {
            *action == ActionKind::Send(step.priority) || matches!(action, ActionKind::Announce(_))
        };
        rule(actions.iter().all(expected), "a timer of a master did something else")?;
        if actions.contains(&ActionKind::Send(step.priority)) {
            rule(step.now >= self.next_advert, "advertised too early")?;
            rule(step.now <= self.next_advert + step.lateness || self.woke, "advertised too late")?;
        }
        Ok(())
    }

    /// Checks leaving MASTER (RFC 9568 §6.4.3): priority 0 unless preempted or disconnected, then removal of
    /// the VIPs.
    fn check_release(&mut self, step: &Step<'_>) -> CheckResult {
        let was_stalled = self.was_stalled(step);
        self.listening_until = None;
        let actions = vrrp_actions(step);
        let release = match step.cause {
            Cause::Received(received) => {
                let any = was_stalled && step.conf.preemption == Preemption::Never;
                rule(received.priority > 0 && (any || wins(received, step)), "yielded to a lower priority")?;
                false
            }
            Cause::LinkDown => false,
            Cause::Stop | Cause::Reload | Cause::ScriptFailed | Cause::AddressGone | Cause::Due => true,
            Cause::Start
            | Cause::Resume
            | Cause::Address
            | Cause::NeighborMessage
            | Cause::LinkUp
            | Cause::Slept
            | Cause::ScriptPassed => {
                return Err("left MASTER without cause".to_owned());
            }
        };
        rule(step.cause != Cause::Due || step.conf.script.is_some(), "a timer ended a mastership")?;
        let notice = match step.after {
            Some(state) if step.cause != Cause::Stop => NoticeKind::Entered(state),
            Some(_) => NoticeKind::Stopped,
            None => NoticeKind::Deleted,
        };
        let mut wanted =
            vec![ActionKind::RemoveRouting(0), ActionKind::Remove(0), ActionKind::Notify(notice)];
        if release {
            wanted.insert(0, ActionKind::Send(0));
        } else if step.after == Some(State::Backup) {
            wanted.push(ActionKind::Probe);
        }
        rule(
            is_like(&actions, &wanted),
            "left MASTER otherwise than: release if there is a way, rules and routes, addresses, hooks",
        )
    }

    /// Checks entering MASTER (RFC 9568 §6.4.2): advert, addresses, announcement and notification, not before
    /// the timer expires.
    fn check_claim(&mut self, step: &Step<'_>) -> CheckResult {
        let actions = vrrp_actions(step);
        let mut wanted = vec![
            ActionKind::Send(step.priority),
            ActionKind::Add(0),
            ActionKind::AddRouting(0),
            ActionKind::Announce(0),
            ActionKind::Notify(NoticeKind::Entered(State::Master)),
        ];
        match step.cause {
            Cause::Due if self.state == Some(State::Backup) => self.check_down_timer(step)?,
            Cause::Due | Cause::ScriptPassed | Cause::ScriptFailed => {
                rule(step.priority == 255, "claimed out of turn")?
            }
            Cause::Start => {
                rule(step.priority == 255, "claimed out of turn")?;
                wanted.splice(0..0, [ActionKind::RemoveRouting(0), ActionKind::Remove(0)]);
            }
            Cause::Resume => {
                wanted.pop();
                let stall_limit = step.conf.stall_limit();
                if step.now.since(self.last_sent) > stall_limit {
                    self.listening_until = Some(step.now + step.conf.interval.duration());
                    wanted.clear();
                }
            }
            _ => return Err("claimed out of turn".to_owned()),
        }
        rule(
            is_like(&actions, &wanted),
            "became MASTER otherwise than: advert, addresses, routes and rules, announcement, hooks",
        )
    }

    fn check_down_timer(&self, step: &Step<'_>) -> CheckResult {
        let Some(turn) = self.down_timer else { return Err("claimed without a turn".to_owned()) };
        let at = turn.at(step.conf, step.priority);
        if step.now < at {
            return Err(format!("claimed before its turn at {at}"));
        }
        // A priority change may move the deadline into the past.
        if step.now > at.max(self.changed) + step.lateness && !self.woke {
            return Err(format!("claimed long after its turn at {at}"));
        }
        Ok(())
    }

    fn check_silence(&self, step: &Step<'_>) -> CheckResult {
        let back_on_the_link = step.conf.unicast && self.state == Some(State::Fault);
        for action in step.actions {
            let allowed = match action {
                ActionKind::Send(_)
                | ActionKind::Probe
                | ActionKind::Block(_)
                | ActionKind::Add(_)
                | ActionKind::AddRouting(_) => false,
                ActionKind::Notify(NoticeKind::LowerPriorityAdvert) => false,
                ActionKind::Announce(rounds) => back_on_the_link && *rounds == 1,
                ActionKind::Remove(_) | ActionKind::RemoveRouting(_) | ActionKind::Unblock(_) => {
                    matches!(step.cause, Cause::Start | Cause::Resume | Cause::Reload)
                }
                ActionKind::Listen
                | ActionKind::Unlisten
                | ActionKind::SizeBuffer(_)
                | ActionKind::NameRemover => true,
                ActionKind::Remember
                | ActionKind::Reject
                | ActionKind::Run
                | ActionKind::Kill
                | ActionKind::Service
                | ActionKind::Notify(_) => true,
            };
            rule(allowed, "acted like a MASTER without being one")?;
        }
        let has_reason = step.cause != Cause::Due || !step.actions.is_empty() || self.has_late_script;
        rule(has_reason, "woke for nothing")
    }

    /// Whether this master has been stalled, and must listen before it advertises again.
    fn was_stalled(&mut self, step: &Step<'_>) -> bool {
        // Other events reveal a stall only if they change something for the instance, which then sets this
        // deadline.
        let starts_listening = step.deadline == Some(step.now + self.listening_time);
        let notices = matches!(step.cause, Cause::Due | Cause::Received(_) | Cause::Reload | Cause::Slept)
            || starts_listening;
        // A suspend restarts the listening period.
        let may_begin = self.listening_until.is_none() || step.cause == Cause::Slept;
        if notices && may_begin && step.now.since(self.last_sent) > self.stall_limit {
            self.listening_until = Some(step.now + self.listening_time);
        }
        self.listening_until.is_some()
    }

    fn follow(&mut self, step: &Step<'_>, before: State, after: State) {
        if step.actions.contains(&ActionKind::Send(step.priority)) {
            self.last_sent = step.now;
            // A timer keeps the advert schedule. Any other advert starts a new interval.
            let interval = step.conf.interval.duration();
            let planned = self.next_advert + interval;
            let keeps_pace = step.cause == Cause::Due && before == State::Master && planned > step.now;
            self.next_advert = if keeps_pace { planned } else { step.now + interval };
        }
        let has_answered = step.actions.contains(&ActionKind::Notify(NoticeKind::LowerPriorityAdvert));
        if !has_answered && step.actions.iter().any(|action| matches!(action, ActionKind::Add(_))) {
            // Rate limiting restarts when the node becomes MASTER, or resumes after listening.
            self.answered = Instant::ZERO;
        }
        if after != State::Backup {
            self.down_timer = None;
            return;
        }
        let own = step.conf.interval;
        match (before, step.cause, &mut self.down_timer) {
            (State::Backup, Cause::Received(received), Some(turn)) if step.now >= self.quiet_until => {
                turn.receive(step.now, received, step.conf, step.priority);
            }
            (State::Backup, Cause::Reload, Some(turn)) => turn.reload(step.conf),
            (State::Backup, _, Some(_)) => {}
            (State::Master, Cause::Received(received), _) => {
                self.down_timer = Some(DownTimer::after_preemption(step.now, received));
            }
            (State::Master, Cause::AddressGone, _) => {
                self.down_timer = Some(DownTimer::from(step.now, Wait::Skew, own));
            }
            (State::Init, Cause::Start, _) if step.priority == 255 => {
                self.down_timer = Some(DownTimer::from(self.quiet_until, Wait::OwnInterval, own));
            }
            (_, _, _) => {
                self.down_timer = Some(DownTimer::from(step.now.max(self.quiet_until), Wait::Down, own))
            }
        }
    }

    fn check_deadline(&self, step: &Step<'_>, after: State) -> CheckResult {
        if step.cause == Cause::Due {
            rule(
                step.deadline.is_none_or(|at| at > step.now),
                "a deadline is still there after it was handled",
            )?;
        }
        if step.cause == Cause::Stop {
            return rule(step.deadline.is_none(), "a stopped engine has a deadline");
        }
        if step.conf.script.is_some() {
            return Ok(());
        }
        match after {
            State::Init | State::Fault => {
                rule(step.deadline.is_none(), "a deadline with nothing to wait for")
            }
            State::Backup => {
                let turn = self.down_timer.map(|turn| turn.at(step.conf, step.priority));
                if turn == step.deadline {
                    return Ok(());
                }
                Err(format!("the deadline is not its turn, {turn:?} but {:?}", step.deadline))
            }
            State::Master => {
                let latest = self.listening_until.unwrap_or(self.next_advert);
                rule(step.deadline.is_some_and(|at| at <= latest), "the next advert would be late")
            }
        }
    }
}

/// Returns the engine actions of a simulation step, except those that manage sockets and scripts.
fn vrrp_actions(step: &Step<'_>) -> Vec<ActionKind> {
    let is_relevant = |action: &&ActionKind| {
        !matches!(
            action,
            ActionKind::Listen
                | ActionKind::Unlisten
                | ActionKind::Run
                | ActionKind::Kill
                | ActionKind::NameRemover
        )
    };
    step.actions.iter().filter(is_relevant).copied().collect()
}

/// Whether two lists of actions match in kind and order, ignoring how many addresses and repetitions they
/// contain.
fn is_like(action: &[ActionKind], wanted: &[ActionKind]) -> bool {
    let bare = |action: &ActionKind| match action {
        ActionKind::Add(_) => ActionKind::Add(0),
        ActionKind::Remove(_) => ActionKind::Remove(0),
        ActionKind::AddRouting(_) => ActionKind::AddRouting(0),
        ActionKind::RemoveRouting(_) => ActionKind::RemoveRouting(0),
        ActionKind::Announce(_) => ActionKind::Announce(0),
        other => *other,
    };
    action.iter().map(bare).eq(wanted.iter().copied())
}

/// Whether the advert's sender wins the election against this node (RFC 9568 §6.4.3).
fn wins(received: ReceivedAdvert, step: &Step<'_>) -> bool {
    let higher = received.source > own_address(step.conf.family, step.node);
    received.priority > step.priority || (received.priority == step.priority && higher)
}
