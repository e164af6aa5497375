//! An upper bound for the timers of a configuration, used to decide when a simulation has settled.

use std::time::Duration;

use vrrpd_model::config::{BfdInstance, Model, Preemption, VrrpInstance, VrrpScript};
use vrrpd_model::units::{Priority, master_down};

/// Returns an upper bound for the time that a simulated node needs to settle. It adds up the startup delay, master down
/// interval, preempt delay, track script, link and process delays, BFD detection time and lease TTL.
pub(crate) fn longest_wait(model: &Model) -> Duration {
    let instances = model.instances.iter().map(|instance| of_instance(instance)).max();
    let checks = model.scripts.iter().map(of_check).max();
    let links = model.link_delays.iter().map(|delay| delay.up.max(delay.down)).max();
    let processes = model.track_processes.iter().map(|one| one.terminate_delay.max(one.fork_delay)).max();
    let sessions = model.bfd_instances.iter().map(of_session).max();
    let leases = model.takeovers.iter().filter_map(|one| Some(one.lease.as_ref()?.ttl)).max();
    let waits = [instances, checks, links, processes, sessions, leases].into_iter().flatten();
    model.global.startup_delay + waits.sum::<Duration>()
}

/// Returns the longest time that an instance can take to change state. This includes two master down
/// intervals at the lowest priority, for a master that fails just after an advert.
fn of_instance(instance: &VrrpInstance) -> Duration {
    let lowest = Priority::clamped(1);
    let down = master_down(lowest, instance.advert_interval, instance.down_timer_adverts);
    let preempt_delay = match instance.preemption {
        Preemption::Delayed(delay) => delay,
        Preemption::Immediate | Preemption::Never => Duration::ZERO,
    };
    down.saturating_mul(2) + preempt_delay
}

/// Returns the longest time that a BFD session can take to change state. It needs several packets at its idle
/// interval to come up again.
fn of_session(session: &BfdInstance) -> Duration {
    let slowest = session.idle_tx.max(session.min_tx).max(session.min_rx);
    slowest * u32::from(session.multiplier.get().max(5))
}

fn of_check(check: &VrrpScript) -> Duration {
    let runs = check.rise.max(check.fall).get();
    (check.interval + check.timeout.unwrap_or(check.interval)).saturating_mul(runs)
}
