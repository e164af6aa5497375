//! How long a host may wait before it does something by itself.

use std::time::Duration;

use vrrpd_model::config::{BfdInstance, Model, Preemption, VrrpInstance, VrrpScript};
use vrrpd_model::units::Priority;
use vrrpd_model::units::master_down;

/// Longer than anything that the configuration lets instances wait for: a start, the end of a master, patience with a
/// worse one, checks, delayed links and processes, BFD sessions.
pub(super) fn longest_wait(model: &Model) -> Duration {
    let instances = model.instances.iter().map(|instance| of_instance(instance)).max();
    let checks = model.scripts.iter().map(of_check).max();
    let links = model.link_delays.iter().map(|delay| delay.up.max(delay.down)).max();
    let processes = model.track_processes.iter().map(|one| one.terminate_delay.max(one.fork_delay)).max();
    let sessions = model.bfd_instances.iter().map(of_session).max();
    let leases = model.takeovers.iter().filter_map(|one| Some(one.lease.as_ref()?.ttl)).max();
    let waits = [instances, checks, links, processes, sessions, leases].into_iter().flatten();
    model.global.startup_delay + waits.sum::<Duration>()
}

/// Twice, for a master that falls silent just after it was heard; an owner waits least, so the lowest priority counts.
fn of_instance(instance: &VrrpInstance) -> Duration {
    let lowest = Priority::clamped(1);
    let down = master_down(lowest, instance.advert_interval, instance.down_timer_adverts);
    let patience = match instance.preemption {
        Preemption::Delayed(delay) => delay,
        Preemption::Immediate | Preemption::Never => Duration::ZERO,
    };
    down.saturating_mul(2) + patience
}

/// To come up again takes some packets at the interval of one that is down.
fn of_session(session: &BfdInstance) -> Duration {
    let slowest = session.idle_tx.max(session.min_tx).max(session.min_rx);
    slowest * u32::from(session.multiplier.get().max(5))
}

fn of_check(check: &VrrpScript) -> Duration {
    let runs = check.rise.max(check.fall).get();
    (check.interval + check.timeout.unwrap_or(check.interval)).saturating_mul(runs)
}
