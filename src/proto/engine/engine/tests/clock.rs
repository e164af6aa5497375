//! Tests of late wake-ups and clock jumps.

use vrrpd_model::config::VrrpInstance;
use vrrpd_model::units::{AdvertInterval, Centiseconds, IfIndex, IfName, MacAddr, Priority};

use super::super::*;
use super::{multicast, started};
use crate::engine::CommandInfo;
use crate::track::Link;
use crate::vrrp;

const UNIX: Duration = Duration::from_secs(1_700_000_000);

/// Returns an engine whose `instances` are MASTER on an Ethernet interface, where they can send gratuitous ARP.
fn masters<const N: usize>(instances: [VrrpInstance; N]) -> Engine {
    let mut engine = started(instances);
    let eth0 = Link::plain(IfIndex::new(2).unwrap(), IfName::new("eth0").unwrap());
    let eth0 = Link { mac: Some(MacAddr([2, 0, 0, 0, 0, 1])), ..eth0 };
    engine.handle(Instant::ZERO + Duration::from_secs(1_000), Event::Link(eth0), &mut Vec::new());
    engine
}

/// Reports a wall-clock change to the engine at `milliseconds` into the test, and returns how many address
/// announcements (gratuitous ARP) it requests. Panics if it requests anything else.
fn announced(engine: &mut Engine, milliseconds: u64, unix_at_zero: Duration) -> usize {
    let (now, mut out) = (Instant::ZERO + Duration::from_millis(1_000_000 + milliseconds), Vec::new());
    engine.handle(now, Event::Clock(unix_at_zero), &mut out);
    let is_announcement = |action: &Action| matches!(action, Action::Vrrp(_, vrrp::Action::Announce { .. }));
    assert!(out.iter().all(is_announcement), "{out:?}");
    out.len()
}

#[test]
fn late_wakeup_extends_the_master_down_timer_once() {
    // The advert interval in centiseconds, then the wake-up delay and the expected timer extension in
    // milliseconds.
    for (interval, late, more) in [
        (1, 35, 20),
        (1, 4, 0),
        (10, 49, 0),
        (10, 60, 120),
        (10, 350, 200),
        (100, 35, 0),
        (100, 1_500, 2_000),
    ] {
        let advert_interval = AdvertInterval::V3(Centiseconds::new(interval).unwrap());
        let priority = Priority::clamped(100);
        let backup = VrrpInstance { advert_interval, priority, ..multicast(51, &["10.0.0.100"]) };
        let mut engine = started([backup]);
        let late = Duration::from_millis(late);
        let now = engine.deadline().unwrap() + late;
        for _ in 0..2 {
            engine.handle(now, Event::WokeLate(late), &mut Vec::new());
            let longer = engine.deadline().unwrap().since(now);
            assert_eq!(longer, Duration::from_millis(more), "{interval} {late:?}");
        }
        let ends = now + Duration::from_millis(more);
        engine.handle(ends + late, Event::WokeLate(late), &mut Vec::new());
        assert_eq!(engine.deadline().unwrap().max(now), ends, "only once");
    }
}

#[test]
fn a_pause_that_ends_just_after_the_master_down_interval_is_detected() {
    let interval = Duration::from_secs(1);
    let mut engine =
        started([VrrpInstance { priority: Priority::clamped(100), ..multicast(51, &["10.0.0.100"]) }]);
    let (check, expiry) = (engine.pause_check().unwrap(), engine.deadline().unwrap());
    assert_eq!(check + interval, expiry);
    let resumed = expiry + Duration::from_micros(1);
    engine.handle(resumed, Event::WokeLate(resumed.since(check)), &mut Vec::new());
    assert_eq!(engine.deadline(), Some(resumed + interval * 2));
    assert_eq!(masters([multicast(51, &["10.0.0.100"])]).pause_check(), None);
}

#[test]
fn clock_jump_causes_only_an_announcement() {
    let mut engine = masters([multicast(51, &["10.0.0.100"]), multicast(52, &["10.0.0.101"])]);
    assert_eq!(announced(&mut engine, 1, UNIX), 0, "it was not known before");
    assert_eq!(announced(&mut engine, 2, UNIX + Duration::from_millis(200)), 0, "slewed");
    assert_eq!(announced(&mut engine, 3, UNIX + Duration::from_secs(2)), 0, "no peer would have noticed");
    assert_eq!(announced(&mut engine, 4, UNIX + Duration::from_secs(3_600)), 2);
    assert_eq!(announced(&mut engine, 900, UNIX), 2, "back again");
}

#[test]
fn repeated_clock_jumps_back_off() {
    let mut engine = masters([multicast(51, &["10.0.0.100"])]);
    announced(&mut engine, 1, UNIX);
    let alternating = |n: u64| UNIX + Duration::from_secs(60 * (n % 2));
    let times: Vec<u64> = (1..900).filter(|n| announced(&mut engine, 1 + n, alternating(*n)) > 0).collect();
    assert!((1..5).contains(&times.len()), "{times:?}");
}

#[test]
fn a_time_limit_follows_a_suspend_but_no_step_of_the_wall_clock() {
    const HOUR: Duration = Duration::from_secs(3_600);
    let start = Instant::ZERO + Duration::from_secs(1_000);
    let mut engine = masters([multicast(51, &["10.0.0.100"])]);
    engine.handle(start, Event::Clock(UNIX), &mut Vec::new());
    let at = (engine.unix_at_zero + start.since(Instant::ZERO)).as_secs();
    let info = Arc::new(CommandInfo { at, until: Some(at + 2 * 3_600), ..CommandInfo::default() });
    let action = OperatorAction::EnterMaintenance { release: true, force: true };
    let command = OperatorCommand { id: 1, names: Vec::new(), action, info };
    // Returns the time limit on both clocks after `event`.
    let mut limit_after = |event| {
        engine.handle(start, event, &mut Vec::new());
        let info = &engine.operator.admin().get(engine.elections.instances().id(Slot::new(0))).unwrap().info;
        (
            engine.operator.admin().deadline().unwrap().since(start),
            Duration::from_secs(info.until.unwrap() - at),
        )
    };
    assert_eq!(limit_after(Event::Command(command)), (HOUR * 2, HOUR * 2));
    assert_eq!(limit_after(Event::Clock(UNIX + HOUR * 5)), (HOUR * 2, HOUR * 7));
    assert_eq!(limit_after(Event::Clock(UNIX - HOUR)), (HOUR * 2, HOUR));
    assert_eq!(limit_after(Event::Suspended(HOUR)), (HOUR, HOUR));
}
