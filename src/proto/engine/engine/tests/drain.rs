//! Tests of `drain_connections` on a host that installs its rules late.

use std::time::Duration;

use vrrpd_model::config::VrrpInstance;
use vrrpd_model::units::{IfIndex, MacAddr};

use super::{at, backup, handle, ip, link, receive_advert, started};
use crate::drain::{AdvertSender, DrainAction, DrainEvent, KernelSupport};
use crate::engine::{Action, Engine, Event};
use crate::packet::Datagram;
use crate::track::Link;

fn stops_forwarding(engine: &mut Engine, milliseconds: u64) -> bool {
    let actions = handle(engine, milliseconds, Event::Due);
    actions.iter().any(|action| matches!(action, Action::Drain(_, DrainAction::StopForwarding)))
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
    let instance = takeover.iter().find_map(|action| match action {
        Action::Drain(instance, DrainAction::Forward { .. }) => Some(*instance),
        _ => None,
    });

    assert!(!stops_forwarding(&mut engine, 4_000));
    let installed =
        DrainEvent::Forwarding { instance: instance.unwrap(), until: at(31_000), needs_confirmation: false };
    handle(&mut engine, 4_000, Event::Drain(installed));
    assert!(!stops_forwarding(&mut engine, 6_499));
    assert!(stops_forwarding(&mut engine, 6_500));
}
