//! Simulates for how long one event on the master of a pair leaves the clients without an answer.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::Model;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::{OperatorAction, OperatorCommand};

use crate::lan::{Cause, Error, Lan, Observer, RequestOutcome, Step, longest_wait, wire};

const MASTER: usize = 0;
const BACKUP: usize = 1;
/// How long before or after an advert or a check the event happens. It exceeds the time of a simulated script.
const MARGIN: Duration = Duration::from_millis(15);
/// The step and the number of the delays with which the master's adverts are shifted against its checks.
const PHASE_STEP: Duration = Duration::from_millis(500);
const MAX_PHASES: u32 = 10;

/// What happens on the master.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event<'a> {
    PowerLoss,
    /// The service exits. The checks with these names fail, and all tracked processes end.
    Crash(&'a [String]),
    /// The service stops answering. The checks with these names time out.
    Hang(&'a [String]),
    Switchover,
    /// The daemon is stopped.
    Stop,
}

/// When the event happens, relative to the master's adverts or to the runs of its checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Timing {
    /// Just before the next one.
    Best,
    /// Just after the last one.
    Worst,
}

/// The times of the master's periodic work.
#[derive(Default)]
struct Rhythm {
    /// The name of the check whose runs are recorded. Without one, the adverts are.
    check: Option<String>,
    last: Option<Instant>,
}

impl Observer for Rhythm {
    fn observe(&mut self, step: &Step<'_>) {
        let is_recorded = match (step.cause, &self.check) {
            (Cause::Check { name, .. }, Some(check)) => step.host == MASTER && name == check,
            (Cause::Packet { .. }, None) => step.host == BACKUP,
            _ => false,
        };
        if is_recorded {
            self.last = Some(step.at);
        }
    }
}

/// Returns the time without an answer from the first VIP of `master`, or `None` if that does not end.
///
/// # Errors
/// The event names a check that `master` does not have.
pub fn simulate(
    master: &Model,
    backup: &Model,
    event: Event<'_>,
    timing: Timing,
) -> Result<Option<Duration>, Error> {
    // A backup preempts a fixed time after the last advert with the full priority, whenever the check has failed.
    let is_check = matches!(event, Event::Crash(_) | Event::Hang(_));
    let interval = master.instances.first().map_or(Duration::ZERO, |one| one.advert_interval.duration());
    let phases = (0..MAX_PHASES).map(|step| PHASE_STEP * step);

    let mut results = Vec::new();
    for phase in phases.take_while(|phase| phase.is_zero() || (is_check && *phase < interval)) {
        let mut master = master.clone();
        master.global.startup_delay = phase;
        let Some(downtime) = run(master, backup.clone(), event, timing)? else { return Ok(None) };
        results.push(downtime);
    }
    Ok(if timing == Timing::Best { results.into_iter().min() } else { results.into_iter().max() })
}

fn run(master: Model, backup: Model, event: Event<'_>, timing: Timing) -> Result<Option<Duration>, Error> {
    let Some(instance) = master.instances.first().cloned() else { return Ok(None) };
    let Some(vip) = instance.advertised_vips().next() else { return Ok(None) };
    let advert_interval = instance.advert_interval.duration();
    let limit = longest_wait(&master) * 2;

    let failing = if let Event::Crash(names) | Event::Hang(names) = event { names } else { &[] };
    let checks = master.scripts.iter().filter(|script| failing.contains(&script.name));
    let slowest = checks.max_by_key(|script| script.interval);
    let period = slowest.map_or(advert_interval, |script| script.interval);
    let rhythm = Rhythm { check: slowest.map(|script| script.name.clone()), last: None };

    let mut lan = Lan::new(wire([master, backup])?, 0, rhythm)?;
    lan.add_client(vip, Vec::new());
    lan.start(MASTER)?;
    run_until_answered(&mut lan, vip, MASTER, advert_interval, limit);
    lan.start(BACKUP)?;
    lan.run_for(advert_interval * 2 + period);

    let next = lan.observer.last.unwrap_or(lan.now()) + period * 2;
    lan.run_until(if timing == Timing::Best { next - MARGIN } else { next + MARGIN });
    let began = lan.now();
    apply(&mut lan, event)?;

    if run_until_answered(&mut lan, vip, BACKUP, advert_interval, limit).is_none() {
        return Ok(None);
    }
    let unanswered = lan.client(vip).map(|client| client.unanswered_between(began, lan.now()));
    Ok(match event {
        Event::PowerLoss | Event::Switchover | Event::Stop => unanswered,
        Event::Crash(_) | Event::Hang(_) => lan.holders(vip).first().map(|holder| holder.since.since(began)),
    })
}

fn apply(lan: &mut Lan<Rhythm>, event: Event<'_>) -> Result<(), Error> {
    match event {
        Event::PowerLoss => lan.crash(MASTER),
        Event::Crash(checks) => {
            checks.iter().try_for_each(|name| lan.set_check(MASTER, name, false))?;
            lan.end_processes(MASTER)
        }
        Event::Hang(checks) => checks.iter().try_for_each(|name| lan.hang_check(MASTER, name)),
        Event::Switchover => {
            let action = OperatorAction::SwitchOver { release: false };
            lan.send_command(
                MASTER,
                OperatorCommand { id: 0, names: Vec::new(), action, info: Arc::default() },
            )
        }
        Event::Stop => lan.stop(MASTER),
    }
}

/// Runs the simulation until only `host` holds `vip` and answers. Returns `None` if that takes `limit`.
fn run_until_answered(
    lan: &mut Lan<Rhythm>,
    vip: IpAddr,
    host: usize,
    step: Duration,
    limit: Duration,
) -> Option<()> {
    let end = lan.now() + limit;
    while lan.now() < end {
        lan.run_for(step);
        let outcome = lan.client(vip)?.timeline().last().map(|(_, outcome)| outcome);
        if outcome == Some(&RequestOutcome::Answered)
            && lan.holders(vip).iter().map(|one| one.host).eq([host])
        {
            return Some(());
        }
    }
    None
}
