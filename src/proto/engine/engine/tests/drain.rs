//! Tests of `drain_connections` with events that the simulation does not have.

use std::ops::RangeInclusive;
use std::time::Duration;

use vrrpd_model::config::VrrpInstance;
use vrrpd_model::units::{Family, IfIndex, MacAddr};

use super::{at, backup, handle, ip, link, model, multicast, on_eth0, receive_advert, started, states};
use crate::drain::{AdvertSender, DrainAction, DrainEvent, ForwardRules, KernelSupport};
use crate::engine::{Action, Engine, Event};
use crate::packet::Datagram;
use crate::track::Link;
use crate::vrrp::State;

fn stops_forwarding(engine: &mut Engine, milliseconds: u64) -> bool {
    let actions = handle(engine, milliseconds, Event::Due);
    actions.iter().any(|action| matches!(action, Action::Drain(_, DrainAction::ResetForwarded)))
}

#[test]
fn the_predecessor_has_the_whole_timeout_to_answer_after_the_rules_are_installed() {
    let mut engine = started([VrrpInstance { drain_connections: Some(Duration::from_secs(30)), ..backup() }]);
    let eth0 = Link { mac: Some(MacAddr([2, 0, 0, 0, 0, 1])), ..link(2, "eth0", true) };
    handle(&mut engine, 0, Event::Link(eth0));
    handle(&mut engine, 0, Event::Drain(DrainEvent::Supported(KernelSupport::Full)));
    receive_advert(&mut engine, 0, 200);
    let advert = Datagram::new(ip("10.0.0.2"), ip("224.0.0.18"), &[]);
    let sender = AdvertSender::new(IfIndex::new(2).unwrap(), MacAddr([2, 0, 0, 0, 0, 2]), &advert).unwrap();
    handle(&mut engine, 0, Event::Drain(DrainEvent::AdvertSender(sender)));
    receive_advert(&mut engine, 500, 0);
    let takeover = handle(&mut engine, 1_000, Event::Due);
    let installed = takeover.iter().find_map(|action| match *action {
        Action::Drain(instance, DrainAction::Forward(ForwardRules { request, .. })) => {
            Some(DrainEvent::Forwarding { instance, request, needs_confirmation: false })
        }
        _ => None,
    });

    assert!(!stops_forwarding(&mut engine, 4_000));
    handle(&mut engine, 4_000, Event::Drain(installed.unwrap()));
    assert!(!stops_forwarding(&mut engine, 6_499));
    assert!(stops_forwarding(&mut engine, 6_500));
}

/// Returns a master with the keyword that has lost its source address at the time 1000.
fn without_source(family: Family) -> Engine {
    let (vip, source) = match family {
        Family::V4 => ("10.0.0.100", "10.0.0.1"),
        Family::V6 => ("2001:db8::100", "fe80::1"),
    };
    let drain_connections = Some(Duration::from_secs(30));
    let instance = VrrpInstance { family, drain_connections, ..multicast(51, &[vip]) };
    let mut engine = Engine::new(model([instance]), at(0));
    let eth0 = Link { mac: Some(MacAddr([2, 0, 0, 0, 0, 1])), ..link(2, "eth0", true) };
    handle(&mut engine, 0, Event::Link(eth0));
    handle(&mut engine, 0, Event::Address(on_eth0(source)));
    handle(&mut engine, 0, Event::Start(&Default::default()));
    handle(&mut engine, 0, Event::Drain(DrainEvent::Supported(KernelSupport::Full)));
    assert_eq!(states(&engine), [State::Master], "{family:?}");

    handle(&mut engine, 1_000, Event::AddressGone(on_eth0(source)));
    assert_eq!(states(&engine), [State::Fault], "{family:?}");
    engine
}

/// Returns the first of these times at which the connections are reset.
fn time_of_reset(engine: &mut Engine, times: RangeInclusive<u64>) -> Option<u64> {
    let is_reset = |action: &Action| matches!(action, Action::Drain(_, DrainAction::Reset(_)));
    times.step_by(100).find(|time| {
        // The engine reviews the health after the events of a drain, which are its counts and the successor's queries.
        let mut actions = handle(engine, *time, Event::Drain(DrainEvent::Counted(Vec::new())));
        actions.extend(handle(engine, *time, Event::Due));
        actions.iter().any(is_reset)
    })
}

#[test]
fn a_node_whose_source_address_stays_away_resets_its_connections() {
    for (family, expected) in [(Family::V4, 5_000), (Family::V6, 8_000)] {
        assert_eq!(time_of_reset(&mut without_source(family), 1_000..=31_000), Some(expected), "{family:?}");
    }
}

#[test]
fn connections_survive_if_the_source_address_returns_in_time() {
    for (family, source, time) in [(Family::V4, "10.0.0.1", 3_000), (Family::V6, "fe80::1", 5_000)] {
        let mut engine = without_source(family);
        assert_eq!(time_of_reset(&mut engine, 1_000..=time), None, "{family:?}");
        handle(&mut engine, time, Event::Address(on_eth0(source)));
        assert_eq!(time_of_reset(&mut engine, time..=7_200), None, "{family:?}");
    }
}
