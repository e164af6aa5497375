//! The rules for how one node may react to one event. A violation is returned as a description of the rule.

use std::time::Duration;

use vrrpd::config::model::Preemption;
use vrrpd::units::Instant;
use vrrpd_proto::vrrp::{NoticeKind, State};
use vrrpd_simulate::lan::Host;

use crate::harness::conf::{Conf, own_address};
use crate::harness::down_timer::{Said, Turn, Wait};
use crate::harness::trace::Did;

/// The kind of event that a node handled.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Cause {
    Start,
    /// A new worker replaces a dead one.
    Resume,
    Due,
    //=> Received
    Heard(Said),
    LinkUp,
    LinkDown,
    Address,
    AddressGone,
    /// The machine woke from suspend.
    Slept,
    ScriptPassed,
    ScriptFailed,
    Reload,
    Stop,
}

/// Compares only the variant, not its data.
impl PartialEq for Cause {
    fn eq(&self, other: &Self) -> bool {
        std::mem::discriminant(self) == std::mem::discriminant(other)
    }
}

/// What the referee remembers about one node.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Record {
    /// State after the last event.
    pub(crate) state: Option<State>,
    /// The last state that was notified.
    //=> notified
    pub(crate) told: Option<State>,
    pub(crate) last_sent: Instant,
    /// In MASTER: when the next advert is due.
    next_advert: Instant,
    /// A stalled master must only listen until this time.
    pub(crate) listening_until: Option<Instant>,
    /// In BACKUP: when the node may become MASTER.
    //=> down_timer
    pub(crate) turn: Option<Turn>,
    pub(crate) quiet_until: Instant,
    /// The daemon has just resumed from a pause, so its timers may be arbitrarily late.
    pub(crate) woke: bool,
    pub(crate) deadline: Option<Instant>,
    /// When a reload or a script last changed the priority.
    changed: Instant,
    /// In MASTER: the time of the last or the next scheduled response to another router's advert.
    answered: Instant,
    /// The advert interval before this event. The next field is the stall limit before this event.
    interval: Duration,
    stall_limit: Duration,
}

/// One event of one node, with its consequences.
pub(crate) struct Step<'a> {
    pub(crate) now: Instant,
    pub(crate) cause: Cause,
    pub(crate) node: usize,
    pub(crate) conf: &'a Conf,
    pub(crate) after: Option<State>,
    //=> priority
    pub(crate) own: u8,
    //=> actions
    pub(crate) did: &'a [Did],
    /// The host in its state after the event.
    pub(crate) host: &'a Host,
    pub(crate) deadline: Option<Instant>,
    /// Maximum allowed delay of a timer.
    pub(crate) lateness: Duration,
}

/// Minimum time between two responses to other routers' adverts.
const ANSWER_GAP: Duration = Duration::from_millis(10);
/// For this long after a response, the next response may omit the announcement.
//=> ANNOUNCE_BACKOFF
const INSISTING: Duration = Duration::from_secs(20);

//=> CheckResult
type Ruling = Result<(), String>;

fn rule(holds: bool, what: &str) -> Ruling {
    if holds { Ok(()) } else { Err(what.to_owned()) }
}

impl Record {
    pub(crate) fn new() -> Self {
        Self {
            state: None,
            told: None,
            last_sent: Instant::ZERO,
            next_advert: Instant::ZERO,
            listening_until: None,
            turn: None,
            quiet_until: Instant::ZERO,
            woke: false,
            deadline: None,
            changed: Instant::ZERO,
            answered: Instant::ZERO,
            interval: Duration::ZERO,
            stall_limit: Duration::ZERO,
        }
    }

    /// Checks one step against the rules and updates the record.
    //=> check_and_update
    pub(crate) fn judge(&mut self, step: &Step<'_>) -> Ruling {
        if let Cause::Heard(Said { wrong: true, .. }) = step.cause {
            rule(step.did.is_empty(), "a rejected packet had a consequence")?;
            rule(self.state == step.after, "a rejected packet changed the state")?;
            return rule(self.deadline == step.deadline, "a rejected packet moved a deadline");
        }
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
        self.woke &= step.cause != Cause::Due;
        if matches!(step.cause, Cause::Reload | Cause::ScriptPassed | Cause::ScriptFailed) {
            self.changed = step.now;
        }
        self.interval = step.conf.interval.duration();
        self.stall_limit = step.conf.patience();
        Ok(())
    }

    fn check_addresses(&self, step: &Step<'_>) -> Ruling {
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

    fn check_notices(&mut self, step: &Step<'_>) -> Ruling {
        for did in step.did {
            match *did {
                Did::Notify(NoticeKind::Entered(state)) => {
                    rule(self.told != Some(state), "a state was notified twice")?;
                    self.told = Some(state);
                }
                Did::Notify(NoticeKind::Stopped) => {
                    rule(step.cause == Cause::Stop, "a stop was notified without cause")?;
                }
                Did::Notify(NoticeKind::Deleted) => {
                    rule(step.after.is_none(), "a removal was notified without cause")?;
                }
                _ => {}
            }
        }
        let waits_as_owner = step.own == 255 && step.now <= self.quiet_until;
        match step.after {
            Some(state @ (State::Backup | State::Master | State::Fault)) if !waits_as_owner => {
                let told = self.told == Some(state) || (step.own == 255 && state == State::Backup);
                rule(told, "the state was not notified")
            }
            _ => Ok(()),
        }
    }

    /// Checks a node that stays MASTER: it advertises on time, responds when it must, and is silent after a
    /// stall.
    fn check_mastership(&mut self, step: &Step<'_>) -> Ruling {
        let was_stalled = self.was_stalled(step);
        let orders = vrrp_orders(step);
        match step.cause {
            Cause::Due if was_stalled && self.listening_until.is_some_and(|until| step.now >= until) => {
                self.listening_until = None;
                rule(
                    is_like(
                        &orders,
                        &[Did::Send(step.own), Did::Add(0), Did::AddRouting(0), Did::Announce(0)],
                    ),
                    "after listening everything is sent again, nothing else",
                )
            }
            Cause::Due if was_stalled => rule(orders.is_empty(), "advertised although it was stalled"),
            Cause::Due => self.check_pace(step, &orders),
            Cause::Heard(received) if was_stalled => {
                let yields = received.priority > 0
                    && (step.conf.preemption == Preemption::Never || wins(received, step));
                rule(!yields, "was stalled, received a winning advert, and stayed")?;
                rule(orders.is_empty(), "advertised although it was stalled")
            }
            Cause::Heard(received) => {
                rule(
                    received.priority == 0 || !wins(received, step),
                    "stayed MASTER against a higher priority",
                )?;
                self.check_answer(step, received, &orders)
            }
            Cause::Reload if was_stalled => rule(
                !orders.iter().any(|did| matches!(did, Did::Send(_))),
                "advertised although it was stalled",
            ),
            Cause::Reload => {
                let sent = orders.iter().filter(|did| matches!(did, Did::Send(_))).count();
                // Every reload adds the routes again, in case some are missing.
                let kept = matches!(orders[..], [] | [Did::AddRouting(_)]) || sent == 1;
                rule(kept && !orders.contains(&Did::Send(0)), "a changed master advertises once")
            }
            Cause::Start | Cause::Resume | Cause::Stop => Err("cannot go on as MASTER".to_owned()),
            Cause::LinkUp
            | Cause::LinkDown
            | Cause::Address
            | Cause::AddressGone
            | Cause::Slept
            | Cause::ScriptPassed
            | Cause::ScriptFailed => {
                rule(orders.is_empty(), "a fact that does not concern a master made it act")
            }
        }
    }

    /// Checks the response to a lower-priority or priority 0 advert. Adverts that arrive just after a
    /// response share the next one.
    fn check_answer(&mut self, step: &Step<'_>, received: Said, orders: &[Did]) -> Ruling {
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
            let silent = orders.is_empty() || is_like(orders, &[Did::Announce(0)]);
            return rule(silent, "responded to every advert of a flood");
        }
        let insists = step.now < self.answered + INSISTING;
        self.answered = step.now;
        if received.priority == 0 {
            return rule(orders == [Did::Send(step.own)], "a release is answered by one advert");
        }
        let (advert, notice) = (Did::Send(step.own), Did::Notify(NoticeKind::HeardLowerPriority));
        let is_answer = is_like(orders, &[advert, Did::Announce(0), notice]);
        rule(
            is_answer || (insists && orders == [advert, notice]),
            "a losing advert is answered by advert and announcement",
        )
    }

    fn check_pace(&self, step: &Step<'_>, orders: &[Did]) -> Ruling {
        let only_runs = !step.did.is_empty() && orders.is_empty();
        rule(only_runs || !orders.is_empty(), "woke for nothing")?;
        let expected = |did: &Did| *did == Did::Send(step.own) || matches!(did, Did::Announce(_));
        rule(orders.iter().all(expected), "a timer of a master did something else")?;
        if orders.contains(&Did::Send(step.own)) {
            rule(step.now >= self.next_advert, "advertised too early")?;
            rule(step.now <= self.next_advert + step.lateness || self.woke, "advertised too late")?;
        }
        Ok(())
    }

    /// Checks leaving MASTER (RFC 9568 §6.4.3): priority 0 unless preempted or disconnected, then removal of
    /// the VIPs.
    fn check_release(&mut self, step: &Step<'_>) -> Ruling {
        let was_stalled = self.was_stalled(step);
        self.listening_until = None;
        let orders = vrrp_orders(step);
        let release = match step.cause {
            Cause::Heard(received) => {
                let any = was_stalled && step.conf.preemption == Preemption::Never;
                rule(received.priority > 0 && (any || wins(received, step)), "yielded to a lower priority")?;
                false
            }
            Cause::LinkDown => false,
            Cause::Stop | Cause::Reload | Cause::ScriptFailed | Cause::AddressGone | Cause::Due => true,
            Cause::Start
            | Cause::Resume
            | Cause::Address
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
        let mut wanted = vec![Did::RemoveRouting(0), Did::Remove(0), Did::Notify(notice)];
        if release {
            wanted.insert(0, Did::Send(0));
        }
        rule(
            is_like(&orders, &wanted),
            "left MASTER otherwise than: release if there is a way, rules and routes, addresses, hooks",
        )
    }

    /// Checks entering MASTER (RFC 9568 §6.4.2): advert, addresses, announcement and notification, not before
    /// the timer expires.
    fn check_claim(&mut self, step: &Step<'_>) -> Ruling {
        let orders = vrrp_orders(step);
        let mut wanted = vec![
            Did::Send(step.own),
            Did::Add(0),
            Did::AddRouting(0),
            Did::Announce(0),
            Did::Notify(NoticeKind::Entered(State::Master)),
        ];
        match step.cause {
            Cause::Due if self.state == Some(State::Backup) => self.check_turn(step)?,
            Cause::Due | Cause::ScriptPassed | Cause::ScriptFailed => {
                rule(step.own == 255, "claimed out of turn")?
            }
            Cause::Start => {
                rule(step.own == 255, "claimed out of turn")?;
                wanted.splice(0..0, [Did::RemoveRouting(0), Did::Remove(0)]);
            }
            Cause::Resume => {
                wanted.pop();
                let stall_limit = step.conf.patience();
                if step.now.since(self.last_sent) > stall_limit {
                    self.listening_until = Some(step.now + step.conf.interval.duration());
                    wanted.clear();
                }
            }
            _ => return Err("claimed out of turn".to_owned()),
        }
        rule(
            is_like(&orders, &wanted),
            "became MASTER otherwise than: advert, addresses, routes and rules, announcement, hooks",
        )
    }

    //=> check_down_timer
    fn check_turn(&self, step: &Step<'_>) -> Ruling {
        let Some(turn) = self.turn else { return Err("claimed without a turn".to_owned()) };
        let at = turn.at(step.conf, step.own);
        if step.now < at {
            return Err(format!("claimed before its turn at {at}"));
        }
        // A priority change may move the deadline into the past.
        if step.now > at.max(self.changed) + step.lateness && !self.woke {
            return Err(format!("claimed long after its turn at {at}"));
        }
        Ok(())
    }

    fn check_silence(&self, step: &Step<'_>) -> Ruling {
        let back_on_the_link = step.conf.unicast && self.state == Some(State::Fault);
        for did in step.did {
            let allowed = match did {
                Did::Send(_) | Did::Block(_) | Did::Add(_) | Did::AddRouting(_) => false,
                Did::Notify(NoticeKind::HeardLowerPriority) => false,
                Did::Announce(rounds) => back_on_the_link && *rounds == 1,
                Did::Remove(_) | Did::RemoveRouting(_) | Did::Unblock(_) => {
                    matches!(step.cause, Cause::Start | Cause::Resume | Cause::Reload)
                }
                Did::Listen | Did::Unlisten | Did::SizeBuffer(_) | Did::NameRemover => true,
                Did::Remember | Did::Reject | Did::Run | Did::Kill | Did::Service | Did::Notify(_) => true,
            };
            rule(allowed, "acted like a MASTER without being one")?;
        }
        let has_reason = step.cause != Cause::Due || !step.did.is_empty();
        rule(has_reason, "woke for nothing")
    }

    /// Whether this master has been stalled, and must listen before it advertises again.
    fn was_stalled(&mut self, step: &Step<'_>) -> bool {
        // Other events reveal a stall only if they change something for the instance, which then sets this
        // deadline.
        let looks = step.deadline == Some(step.now + self.interval);
        let notices =
            matches!(step.cause, Cause::Due | Cause::Heard(_) | Cause::Reload | Cause::Slept) || looks;
        if notices && self.listening_until.is_none() && step.now.since(self.last_sent) > self.stall_limit {
            self.listening_until = Some(step.now + self.interval);
        }
        self.listening_until.is_some()
    }

    fn follow(&mut self, step: &Step<'_>, before: State, after: State) {
        if step.did.contains(&Did::Send(step.own)) {
            self.last_sent = step.now;
            // A timer keeps the advert schedule. Any other advert starts a new interval.
            let interval = step.conf.interval.duration();
            let planned = self.next_advert + interval;
            let keeps_pace = step.cause == Cause::Due && before == State::Master && planned > step.now;
            self.next_advert = if keeps_pace { planned } else { step.now + interval };
        }
        if step.did.iter().any(|did| matches!(did, Did::Add(_))) {
            // Rate limiting restarts when the node becomes MASTER, or resumes after listening.
            self.answered = Instant::ZERO;
        }
        if after != State::Backup {
            self.turn = None;
            return;
        }
        let own = step.conf.interval;
        match (before, step.cause, &mut self.turn) {
            (State::Backup, Cause::Heard(received), Some(turn)) if step.now >= self.quiet_until => {
                turn.hear(step.now, received, step.conf, step.own);
            }
            (State::Backup, Cause::Reload, Some(turn)) => turn.reload(step.conf),
            (State::Backup, _, Some(_)) => {}
            (State::Master, Cause::Heard(received), _) => {
                self.turn = Some(Turn::behind(step.now, received));
            }
            (State::Master, Cause::AddressGone, _) => {
                self.turn = Some(Turn::from(step.now, Wait::Skew, own));
            }
            (State::Init, Cause::Start, _) if step.own == 255 => {
                self.turn = Some(Turn::from(self.quiet_until, Wait::OwnInterval, own));
            }
            (_, _, _) => self.turn = Some(Turn::from(step.now.max(self.quiet_until), Wait::Down, own)),
        }
    }

    fn check_deadline(&self, step: &Step<'_>, after: State) -> Ruling {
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
                let turn = self.turn.map(|turn| turn.at(step.conf, step.own));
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

/// Returns the step's actions without those for sockets and scripts.
//=> vrrp_actions
fn vrrp_orders(step: &Step<'_>) -> Vec<Did> {
    let is_relevant =
        |did: &&Did| !matches!(did, Did::Listen | Did::Unlisten | Did::Run | Did::Kill | Did::NameRemover);
    step.did.iter().filter(is_relevant).copied().collect()
}

/// Whether the actions match in kind and order, ignoring the numbers of addresses and rounds.
fn is_like(did: &[Did], wanted: &[Did]) -> bool {
    let bare = |did: &Did| match did {
        Did::Add(_) => Did::Add(0),
        Did::Remove(_) => Did::Remove(0),
        Did::AddRouting(_) => Did::AddRouting(0),
        Did::RemoveRouting(_) => Did::RemoveRouting(0),
        Did::Announce(_) => Did::Announce(0),
        other => *other,
    };
    did.iter().map(bare).eq(wanted.iter().copied())
}

/// Whether the advert's sender wins the election against this node (RFC 9568 §6.4.3).
fn wins(received: Said, step: &Step<'_>) -> bool {
    let higher = received.source > own_address(step.conf.family, step.node);
    received.priority > step.own || (received.priority == step.own && higher)
}
