//! Runs a test on a cluster of each seeded layout, and checks the invariant of all runs.

mod cluster;
mod daemon;
mod layout;
mod probe;
mod site;
mod timeline;

use std::time::Duration;

use vrrpd_control::moves::MoveKind;

use self::cluster::Incident;
pub(super) use self::cluster::{Cluster, Interruption, Service};
pub(super) use self::layout::Layout;
pub(super) use self::site::PollFault;
use self::timeline::Lapses;
use crate::vrrp::agent_faults::log;
use crate::vrrp::harness::conf::{ms, secs};
use crate::vrrp::harness::seeds::seeds;

/// The node that is MASTER when a test begins.
pub(super) const FIRST: usize = 0;
/// The node that is next in the election.
pub(super) const SECOND: usize = 1;

/// The longest overlap of a fast handover, and the delay of the packets that end it.
const OVERLAP: Duration = ms(55);
/// The differences between two runs that are due to late timers.
const JITTER: Duration = ms(10);
/// The time within which a switchover or an interruption is over.
const SETTLE_TIME: Duration = secs(12);

/// Runs `test` on the layouts of `count` seeds, starting with the seed `first` so that the tests cover different ones.
pub(super) fn for_layouts(first: u64, count: u64, test: impl Fn(&mut Cluster)) {
    for_adjusted_layouts(first, count, |_| {}, test);
}

/// Like [`for_layouts`], with the changes that `adjust` makes to each layout.
pub(super) fn for_adjusted_layouts(
    first: u64,
    count: u64,
    adjust: impl Fn(&mut Layout),
    test: impl Fn(&mut Cluster),
) {
    for seed in seeds(count) {
        let mut layout = Layout::new(seed, first);
        adjust(&mut layout);
        log::capture(|| {
            let mut cluster = Cluster::start(layout);
            test(&mut cluster);
            check_lapses(&cluster);
        });
    }
}

fn check_lapses(cluster: &Cluster) {
    let found = cluster.lapses();
    let mut allowed = cluster.tolerated_lapses();
    allowed.on_none += JITTER;
    allowed.on_two += OVERLAP + cluster.layout().announcement_delay();
    // The skew time of an unserving node is almost a whole advert interval, while that of the others is over 0.4 of one.
    if !cluster.failovers().is_empty() && !cluster.incidents().is_empty() {
        allowed.on_none += cluster.layout().advert_int * 3 / 5;
    }
    if found.is_within(allowed) {
        return;
    }

    let manual = manual_lapses(cluster);
    allowed.on_none += manual.on_none;
    allowed.on_two += manual.on_two;
    assert!(found.is_within(allowed), "{found:?} exceeds {allowed:?}; a manual switchover has {manual:?}");
}

/// Measures a switchover and its reversal in a healthy cluster, and a switchover with each of the same interruptions.
fn manual_lapses(like: &Cluster) -> Lapses {
    let mut cluster = Cluster::start(like.layout());
    for node in [FIRST, SECOND] {
        let id = cluster.command(node, MoveKind::Switchover);
        assert!(cluster.outcome(id).is_success());
    }
    let mut lapses = cluster.lapses();

    // The two kinds of switchover differ in length, so the same delay may not find them in the same phase.
    for incident in like.incidents() {
        for delay in [incident.delay.min(SETTLE_TIME), SETTLE_TIME] {
            lapses = lapses.max(interrupted_lapses(like.layout(), Incident { delay, ..*incident }));
        }
    }
    lapses
}

fn interrupted_lapses(layout: Layout, incident: Incident) -> Lapses {
    let mut cluster = Cluster::start(layout);
    cluster.command(FIRST, MoveKind::Switchover);
    cluster.wait_for(secs(1), "the switchover", |cluster| cluster.is_executing(FIRST));
    cluster.run_for(incident.delay);
    cluster.interrupt(incident.node, incident.interruption);
    cluster.run_for(SETTLE_TIME);
    cluster.lapses()
}
