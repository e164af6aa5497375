//! Tests of reloads with so many instances that other events arrive between their batches.

use std::collections::HashSet;
use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::config::{InitialState, VrrpInstance};
use vrrpd_model::units::{IfIndex, IfName, Priority};

use super::super::*;
use super::{multicast, started};
use crate::engine::Event;
use crate::track::Link;
use crate::vrrp;

/// Returns the time `milliseconds` after the start of a test, at which no advert is due yet.
fn at(milliseconds: u64) -> Instant {
    Instant::from_nanos(1_000_000_000_000) + Duration::from_millis(100 + milliseconds)
}

fn owner(vrid: u8, net: u8, host: u8) -> VrrpInstance {
    multicast(vrid, &[&format!("10.0.{net}.{host}")])
}

fn eth0(up: bool) -> Event<'static> {
    Event::Link(Link { up, ..Link::plain(IfIndex::new(2).unwrap(), IfName::new("eth0").unwrap()) })
}

/// Applies the address changes in `actions` to a simulated kernel.
fn apply(kernel: &mut HashSet<IpAddr>, actions: &[Action]) {
    for action in actions {
        match action {
            Action::Vrrp(_, vrrp::Action::AddAddresses(all)) => {
                kernel.extend(all.iter().map(|vip| vip.address.prefix.address()));
            }
            Action::Vrrp(_, vrrp::Action::RemoveAddresses(all)) => {
                kernel.retain(|address| all.iter().all(|vip| vip.address.prefix.address() != *address));
            }
            _ => {}
        }
    }
}

fn held(engine: &Engine) -> HashSet<IpAddr> {
    engine
        .instances()
        .flat_map(|instance| instance.vips().held())
        .map(|vip| vip.address.prefix.address())
        .collect()
}

/// Reloads 200 instances: 50 are removed, 50 new instances take their VIPs, and the others get a new VIP
/// each. The link fails and recovers after `parts` batches.
fn reload_with_a_fault_after(parts: usize) {
    let before: Vec<VrrpInstance> = (1..=200).map(|vrid| owner(vrid, 1, vrid)).collect();
    let mut engine = started(before);
    let mut kernel = held(&engine);
    assert_eq!(kernel.len(), 200);
    let changed = (51..=200).map(|vrid| owner(vrid, 2, vrid));
    let after = changed.chain((201..=250).map(|vrid| owner(vrid, 1, vrid - 200)));
    let model = Model { instances: after.map(Arc::new).collect(), ..Model::default() };
    let mut handle_event = |engine: &mut Engine, now, event| {
        let mut out = Vec::new();
        engine.handle(now, event, &mut out);
        apply(&mut kernel, &out);
    };
    handle_event(&mut engine, at(0), Event::Reload(Box::new(model)));
    assert!(engine.is_reloading(), "adverts may be due");
    let mut part = 0;
    while engine.is_reloading() {
        if part == parts {
            handle_event(&mut engine, at(1), eth0(false));
            handle_event(&mut engine, at(2), eth0(true));
        }
        assert!(
            engine.deadline().is_some_and(|deadline| deadline <= at(3)),
            "the reload continues on a timer"
        );
        handle_event(&mut engine, at(3), Event::Due);
        part += 1;
    }
    assert!(part > parts, "{part}");
    for second in 1..10 {
        handle_event(&mut engine, at(second * 1_000), Event::Due);
    }
    assert!(engine.instances().all(|instance| instance.state() == State::Master));
    assert_eq!(kernel.len(), 200);
    assert_eq!(kernel, held(&engine));
}

#[test]
fn fault_during_a_reload_leaves_exactly_the_configured_vips() {
    (0..3).for_each(reload_with_a_fault_after);
}

#[test]
fn backup_that_becomes_master_during_a_reload_keeps_no_old_vip() {
    let backup = |vrid, net| VrrpInstance {
        priority: Priority::new(100).unwrap(),
        initial_state: InitialState::Backup,
        ..owner(vrid, net, vrid)
    };
    let mut engine = started((1..=200).map(|vrid| backup(vrid, 1)).collect::<Vec<_>>());
    let (mut kernel, mut out) = (held(&engine), Vec::new());
    let after = (1..=200).map(|vrid| Arc::new(backup(vrid, 2))).collect();
    engine.handle(
        at(3_000),
        Event::Reload(Box::new(Model { instances: after, ..Model::default() })),
        &mut out,
    );
    assert!(engine.is_reloading() && kernel.is_empty());
    // The master-down timers expire during the reload.
    for second in 4..20 {
        engine.handle(at(second * 1_000), Event::Due, &mut out);
    }
    apply(&mut kernel, &out);
    assert!(engine.instances().all(|instance| instance.state() == State::Master));
    assert_eq!(kernel.len(), 200);
    assert_eq!(kernel, held(&engine));
}

#[test]
fn stop_or_second_reload_completes_the_first_reload() {
    for last in [Event::Stop, Event::Reload(Box::default())] {
        let mut engine = started((1..=200).map(|vrid| owner(vrid, 1, vrid)).collect::<Vec<_>>());
        let (mut kernel, mut out) = (held(&engine), Vec::new());
        let after = (1..=250).map(|vrid| Arc::new(owner(vrid, 2, vrid))).collect();
        engine.handle(
            at(0),
            Event::Reload(Box::new(Model { instances: after, ..Model::default() })),
            &mut out,
        );
        engine.handle(at(1), last, &mut out);
        while engine.is_reloading() {
            engine.handle(at(2), Event::Due, &mut out);
        }
        apply(&mut kernel, &out);
        assert_eq!(kernel, HashSet::new());
    }
}

#[test]
fn instances_keep_their_ids_when_a_reload_reorders_them() {
    let all = |vrids: &[u8]| vrids.iter().map(|vrid| owner(*vrid, 1, *vrid)).collect::<Vec<_>>();
    for after in [&[1, 2, 3, 4, 5][..], &[5, 4, 3, 2, 1], &[1, 9, 4, 2], &[8, 1, 2, 3, 4, 5, 9], &[1, 2], &[]]
    {
        let mut engine = started(all(&[1, 2, 3, 4, 5]));
        let (before, mut kernel) = (engine.ids().collect::<Vec<_>>(), held(&engine));
        let model = Model { instances: all(after).into_iter().map(Arc::new).collect(), ..Model::default() };
        let mut out = Vec::new();
        engine.handle(at(0), Event::Reload(Box::new(model)), &mut out);
        engine.finish_reload(at(0), &mut out);
        apply(&mut kernel, &out);
        assert_eq!(kernel, after.iter().map(|vrid| IpAddr::from([10, 0, 1, *vrid])).collect(), "{after:?}");
        let positions: Vec<_> = engine.ids().map(|id| before.iter().position(|other| *other == id)).collect();
        let want: Vec<_> = after.iter().map(|vrid| (*vrid <= 5).then(|| usize::from(*vrid) - 1)).collect();
        assert_eq!(positions, want, "{after:?}");
    }
}
