//! The old master's part: it keeps its connections until the last one has closed, and tells its successor so.

use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::units::Instant;

use super::action::{ConnectionCount, DrainEffect, RequestId};
use super::context::NodeContext;
use super::drain::{Drain, End};
use super::health::Health;
use super::settings::DrainSettings;
use super::signal::Signal;
use super::warning::DrainWarning;

/// What one instance does for the connections that it accepted as MASTER.
#[derive(Debug, Default)]
pub(super) struct OldMaster {
    phase: Phase,
    warning: Option<ShownWarning>,
}

#[derive(Debug, Default)]
enum Phase {
    #[default]
    Idle,
    Draining(Box<Drain>),
    /// The drain was given up before the successor's first query. A shutdown waits until this time to answer that query,
    /// because the successor would otherwise forward for seconds.
    GivenUp {
        until: Instant,
    },
}

/// A warning about the last move. The status shows it for as long as the drain could have lasted.
#[derive(Clone, Copy, Debug)]
struct ShownWarning {
    warning: DrainWarning,
    until: Instant,
}

/// What can change the phase of an [`OldMaster`], apart from a change of its VRRP state.
pub(super) enum Input {
    /// Another node is MASTER, and must advertise again within this time.
    Advert(Duration),
    /// Another node has sent priority 0.
    Resignation,
    Query(Signal),
    /// The successor has reported that it does not forward.
    CannotForward(Signal),
    /// A poll has shown that the successor lacks `drain_connections`.
    SuccessorLacksKeyword,
    /// The kernel has rejected the routes of this request.
    NotKept(RequestId),
    Counted {
        started: Instant,
        count: ConnectionCount,
    },
    Health(Health),
    /// The successor has reported that its own check fails.
    CheckFailing(Signal),
    /// A command takes this node out of service, and leaves its connections this much time.
    Command(Duration),
    /// A command takes this node out of service at once.
    Released,
    /// The daemon is stopping, and waits until this time at most.
    Shutdown(Instant),
    /// The shutdown must not wait at all.
    Abort,
    /// A reload has removed the keyword or the instance.
    Reconfigured,
    Timer,
}

/// What an [`Input`] means for a running drain.
enum Step {
    Continue,
    /// The remaining connections are reset. Even after a count of 0, a client with an outdated neighbor cache may have
    /// connected.
    End(End),
    /// The drain would be useless or harmful.
    GiveUp(DrainWarning),
}

/// A drain that has ended, but is still in the kernel.
pub(super) struct Ended {
    drain: Box<Drain>,
    resets: bool,
}

impl OldMaster {
    pub(super) fn begin(&mut self, drain: Drain) {
        self.phase = Phase::Draining(Box::new(drain));
    }

    /// Forgets the last move, because the instance is MASTER again. Returns the drain that was still running.
    pub(super) fn take_over(&mut self) -> Option<Box<Drain>> {
        self.warning = None;
        let drain = self.take_drain()?;
        info!(instance = %drain.settings().name(), "the drain has ended, because this node is MASTER again");
        Some(drain)
    }

    /// Advances the phase. If the drain has ended, the caller must complete that with [`Ended::finish`].
    pub(super) fn handle(
        &mut self,
        now: Instant,
        input: Input,
        node: &NodeContext,
        out: &mut Vec<DrainEffect>,
    ) -> Option<Ended> {
        if matches!(input, Input::Timer) {
            self.warning.take_if(|shown| shown.until <= now);
        }

        let step = match (&mut self.phase, input) {
            (Phase::Idle, _) => Step::Continue,

            (Phase::GivenUp { until }, Input::Timer) if now < *until => Step::Continue,
            (
                Phase::GivenUp { .. },
                Input::Timer | Input::Query(_) | Input::CannotForward(_) | Input::Abort,
            ) => {
                self.phase = Phase::Idle;
                Step::Continue
            }
            (Phase::GivenUp { .. }, _) => Step::Continue,

            (Phase::Draining(drain), Input::Advert(master_down_interval)) => {
                drain.record_master(now, master_down_interval);
                Step::Continue
            }
            (Phase::Draining(drain), Input::Resignation) => {
                drain.record_resignation(now);
                Step::Continue
            }
            (Phase::Draining(drain), Input::Health(health)) => {
                drain.record_health(now, health, out);
                Step::Continue
            }
            (Phase::Draining(drain), Input::CheckFailing(report)) => {
                drain.record_failing_master(now, report);
                Step::Continue
            }
            (Phase::Draining(drain), Input::Command(time)) => {
                drain.start_limit(now, time, out);
                Step::Continue
            }
            (Phase::Draining(drain), Input::Shutdown(until)) => {
                drain.record_shutdown(now, until);
                Step::Continue
            }
            (Phase::Draining(drain), Input::Abort) => {
                drain.record_shutdown(now, now);
                Step::Continue
            }
            (Phase::Draining(drain), Input::Query(query)) => {
                drain.record_query(now, query);
                self.review(now, node)
            }
            (Phase::Draining(drain), Input::Counted { started, count }) => {
                let is_complete = drain.record_count(now, started, count);
                match self.review(now, node) {
                    Step::Continue if is_complete => Step::End(End::NoConnectionLeft),
                    step => step,
                }
            }
            (Phase::Draining(drain), Input::Timer) => match drain.limit() {
                Some(limit) if limit.at <= now => Step::End(limit.end),
                Some(_) | None => {
                    drain.renew_if_due(now, out);
                    Step::Continue
                }
            },
            (Phase::Draining(_), Input::Released) => Step::End(End::Released),
            (Phase::Draining(_), Input::Reconfigured) => Step::End(End::Reconfigured),
            (Phase::Draining(_), Input::SuccessorLacksKeyword) => {
                Step::GiveUp(DrainWarning::SuccessorLacksKeyword)
            }
            (Phase::Draining(drain), Input::CannotForward(signal)) if drain.is_from_successor(signal) => {
                Step::GiveUp(DrainWarning::SuccessorCannotForward)
            }
            (Phase::Draining(drain), Input::NotKept(request)) if drain.request() == request => {
                Step::GiveUp(DrainWarning::Rejected)
            }
            (Phase::Draining(_), Input::CannotForward(_) | Input::NotKept(_)) => Step::Continue,
        };

        match step {
            Step::Continue => None,
            Step::End(end) => self.end(end),
            Step::GiveUp(warning) => self.give_up(warning),
        }
    }

    /// Gives the drain up, or warns about it, if what is now known requires that.
    fn review(&mut self, now: Instant, node: &NodeContext) -> Step {
        let Phase::Draining(drain) = &self.phase else { return Step::Continue };
        let shown = self.warning();

        match drain.warning(now, node.has_egress_hook()) {
            Some(warning) if !warning.lets_drain_continue() => return Step::GiveUp(warning),
            Some(warning) if shown.is_none() => {
                self.warning = Some(ShownWarning::log(drain.settings(), warning, drain.until()));
            }
            None if shown == Some(DrainWarning::NoLongerForwarded) && drain.is_queried(now) => {
                self.warning = None
            }
            Some(_) | None => {}
        }
        Step::Continue
    }

    fn end(&mut self, end: End) -> Option<Ended> {
        let drain = self.take_drain()?;
        info!(instance = %drain.settings().name(), "the drain has ended, because {end}");
        Some(Ended { drain, resets: true })
    }

    fn give_up(&mut self, warning: DrainWarning) -> Option<Ended> {
        let drain = self.take_drain()?;
        self.warn(drain.settings(), warning, drain.until());

        // A successor that cannot forward sends no query.
        if warning != DrainWarning::SuccessorCannotForward
            && let Some(until) = drain.first_query_deadline()
        {
            self.phase = Phase::GivenUp { until };
        }

        // In a planned move, the connections are left as they would be without the keyword. Without a query, however,
        // the network may have dropped a client's last acknowledgement, for which it would otherwise have got a reset.
        let resets = drain.settings().has_reset_connections()
            || drain.follows_failure()
            || warning == DrainWarning::Unconfirmed;
        Some(Ended { drain, resets })
    }

    fn take_drain(&mut self) -> Option<Box<Drain>> {
        match std::mem::take(&mut self.phase) {
            Phase::Draining(drain) => Some(drain),
            Phase::Idle | Phase::GivenUp { .. } => None,
        }
    }

    /// Logs a warning, which the status then shows until the given time.
    pub(super) fn warn(&mut self, settings: &DrainSettings, warning: DrainWarning, until: Instant) {
        self.warning = Some(ShownWarning::log(settings, warning, until));
    }

    pub(super) fn drain(&self) -> Option<&Drain> {
        if let Phase::Draining(drain) = &self.phase { Some(drain) } else { None }
    }

    pub(super) fn warning(&self) -> Option<DrainWarning> {
        self.warning.map(|shown| shown.warning)
    }

    /// Whether a shutdown must still wait.
    pub(super) fn delays_stop(&self) -> bool {
        !matches!(self.phase, Phase::Idle)
    }

    /// Returns when [`Input::Timer`] is due. `None` means that nothing is left of the last move.
    pub(super) fn deadline(&self) -> Option<Instant> {
        let of_phase = match &self.phase {
            Phase::Idle => None,
            Phase::Draining(drain) => drain.deadline(),
            Phase::GivenUp { until } => Some(*until),
        };
        Instant::earliest(&[of_phase, self.warning.map(|shown| shown.until)])
    }
}

impl ShownWarning {
    fn log(settings: &DrainSettings, warning: DrainWarning, until: Instant) -> Self {
        warn!(instance = %settings.name(), "{warning}");
        Self { warning, until }
    }
}

impl Ended {
    /// Resets the connections if they must be, removes the drain from the kernel, and tells the successor.
    pub(super) fn finish(self, out: &mut Vec<DrainEffect>) {
        self.drain.end(self.resets, out);
    }
}
