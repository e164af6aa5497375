//! Tests with several instances, interfaces or sockets on one host, and no peer.

mod clock;
mod drain;
mod reload;

use std::net::IpAddr;
use std::num::NonZeroU32;
use std::sync::Arc;

use rustc_hash::FxHashMap;
use vrrpd_model::config::{
    AnnounceSchedule, Authentication, InitialState, OldChecksum, Prefix, TrackInterface, Transport,
    UnicastPeer, UnicastPeers, VirtualAddress, VrrpInstance,
};
use vrrpd_model::units::{
    AdvertInterval, Centiseconds, Family, IfIndex, MacAddr, Priority, Seconds, Vrid, Weight,
};

use super::*;
use crate::engine::ListenTo;
use crate::packet::Datagram;
use crate::track::{Link, LinkAddress};
use crate::vrrp::{Action as VrrpAction, State};

fn ip(text: &str) -> IpAddr {
    text.parse().unwrap()
}

fn at(milliseconds: u64) -> Instant {
    Instant::from_nanos(1_000_000_000_000) + Duration::from_millis(milliseconds)
}

fn link(index: u32, name: &str, up: bool) -> Link {
    Link { up, ..Link::plain(IfIndex::new(index).unwrap(), IfName::new(name).unwrap()) }
}

fn on_eth0(address: &str) -> LinkAddress {
    let interface = IfIndex::new(2).unwrap();
    LinkAddress { interface, address: ip(address), prefix_len: 24, secondary: false, tentative: false }
}

/// Returns a multicast instance that is the address owner, so that it becomes MASTER at once.
pub(in crate::engine) fn multicast(vrid: u8, addresses: &[&str]) -> VrrpInstance {
    let virtual_address = |text: &&str| VirtualAddress::plain(Prefix::host(ip(text)));
    VrrpInstance {
        initial_state: InitialState::Master,
        priority: Priority::OWNER,
        addresses: addresses.iter().map(virtual_address).collect(),
        announce: AnnounceSchedule { repeat: NonZeroU32::MIN, ..AnnounceSchedule::default() },
        ..VrrpInstance::with_defaults(
            &format!("VI_{vrid}"),
            Vrid::new(vrid).unwrap(),
            AdvertInterval::V3(Centiseconds::new(100).unwrap()),
        )
    }
}

fn unicast(vrid: u8, peer: &str, address: &str) -> VrrpInstance {
    let peers = vec![UnicastPeer { address: ip(peer), min_ttl: 0, max_ttl: 255 }];
    let transport = Transport::Unicast(UnicastPeers {
        peers,
        ttl: None,
        check_source: false,
        old_checksum: OldChecksum::Never,
    });
    VrrpInstance { name: format!("to {peer}"), transport, ..multicast(vrid, &[address]) }
}

fn tracking(name: &str, settings: VrrpInstance) -> VrrpInstance {
    let name = IfName::new(name).unwrap();
    VrrpInstance {
        track_interfaces: vec![TrackInterface { name, weight: Weight::FAULT, reverse: false }],
        ..settings
    }
}

fn model(instances: impl Into<Vec<VrrpInstance>>) -> Model {
    Model { instances: instances.into().into_iter().map(Arc::new).collect(), ..Model::default() }
}

pub(in crate::engine) fn started(instances: impl Into<Vec<VrrpInstance>>) -> Engine {
    let mut engine = Engine::new(model(instances), at(0));
    for event in [
        Event::Link(link(2, "eth0", true)),
        Event::Link(link(3, "eth1", true)),
        Event::Address(on_eth0("10.0.0.9")),
        Event::Address(on_eth0("10.0.0.1")),
    ] {
        assert_eq!(handle(&mut engine, 0, event), []);
    }
    handle(&mut engine, 0, Event::Start(&Default::default()));
    engine
}

fn handle(engine: &mut Engine, milliseconds: u64, event: Event<'_>) -> Vec<Action> {
    let mut out = Vec::new();
    engine.handle(at(milliseconds), event, &mut out);
    out
}

fn reload(engine: &mut Engine, instances: impl Into<Vec<VrrpInstance>>) -> Vec<Action> {
    handle(engine, 100, Event::Reload(Box::new(model(instances))))
}

fn states(engine: &Engine) -> Vec<State> {
    engine.instances().map(Instance::state).collect()
}

/// Returns the added (`+`) and removed (`-`) addresses in order.
fn addresses(actions: &[Action]) -> Vec<String> {
    let mut changes = Vec::new();
    for action in actions {
        let (sign, list) = match action {
            Action::Vrrp(_, VrrpAction::AddAddresses(list)) => ('+', list),
            Action::Vrrp(_, VrrpAction::RemoveAddresses(list)) => ('-', list),
            _ => continue,
        };
        changes.extend(list.iter().map(|held| format!("{sign}{}", held.address.prefix.address())));
    }
    changes
}

fn releases(actions: &[Action]) -> usize {
    let is_release = |action: &&Action| match action {
        Action::Vrrp(_, VrrpAction::Send(sent)) => sent.advert.priority.byte() == 0,
        _ => false,
    };
    actions.iter().filter(is_release).count()
}

#[test]
fn interface_tracking_added_by_a_reload_takes_effect() {
    let mut engine = started([multicast(51, &["10.0.0.100"])]);
    reload(&mut engine, [tracking("eth1", multicast(51, &["10.0.0.100"]))]);
    assert_eq!(states(&engine), [State::Master]);
    handle(&mut engine, 200, Event::Link(link(3, "eth1", false)));
    assert_eq!(states(&engine), [State::Fault]);
    reload(&mut engine, [multicast(51, &["10.0.0.100"])]);
    assert_eq!(states(&engine), [State::Backup]);
}

#[test]
fn receive_buffer_is_the_sum_over_the_instances_of_a_socket() {
    let with_buffer =
        |vrid, address, receive_buffer| VrrpInstance { receive_buffer, ..multicast(vrid, &[address]) };
    let sizes = |actions: &[Action]| {
        let size = |action: &Action| match action {
            Action::ReceiveBuffer(listen, bytes) => Some((listen.to, *bytes)),
            _ => None,
        };
        actions.iter().filter_map(size).collect::<Vec<_>>()
    };
    let group = ListenTo::Group(ip("224.0.0.18"));
    let all = |third| {
        [
            with_buffer(51, "10.0.0.100", Some(1_000)),
            with_buffer(52, "10.0.0.101", None),
            with_buffer(53, "10.0.0.102", third),
        ]
    };
    let mut engine = Engine::new(model(all(Some(500))), at(0));
    handle(&mut engine, 0, Event::Link(link(2, "eth0", true)));
    handle(&mut engine, 0, Event::Address(on_eth0("10.0.0.1")));
    let actions = handle(&mut engine, 0, Event::Start(&Default::default()));
    assert_eq!(sizes(&actions), [(group, 1_000), (group, 1_500)]);
    assert_eq!(sizes(&reload(&mut engine, all(Some(500)))), []);
    assert_eq!(sizes(&reload(&mut engine, all(Some(700)))), [(group, 1_700)]);
}

#[test]
fn wall_clock_applies_to_instances_added_by_a_reload() {
    let hmac = vrrpd_model::config::Hmac {
        keys: vec![vrrpd_model::config::HmacKey { id: 1, secret: vec![1; 32] }],
        active: 1,
        mode: vrrpd_model::config::HmacMode::Enforce,
        window: Some(Duration::from_secs(5)),
    };
    let signing =
        VrrpInstance { authentication: Authentication::Hmac(hmac), ..multicast(51, &["10.0.0.100"]) };
    let mut engine = started([]);
    handle(&mut engine, 0, Event::Clock(Duration::from_secs(5_000)));
    let actions = reload(&mut engine, [signing]);
    let sent = actions.iter().find_map(|action| match action {
        Action::Vrrp(_, VrrpAction::Send(sent)) => Some(&sent.authentication),
        _ => None,
    });
    let Some(crate::packet::Authentication::Trailer(_, stamp)) = sent else { panic!("{actions:?}") };
    assert!(stamp.is_after(crate::packet::Stamp::at(Duration::from_secs(5_000))));
}

/// Delivers a packet for VRID 51 and returns the names of the instances that receive it. The packet has a wrong
/// checksum, so its recipients can be recognized by their checksum error counters.
fn recipients(engine: &mut Engine, from: &str, to: &str, hops: u8) -> Vec<String> {
    let (family, interface) = (Family::V4, IfIndex::new(2));
    let listen = Listen { family, uses_ah: false, interface, to: ListenTo::Unicast };
    let payload = [0x31, 51, 255, 0, 0, 100, 0, 0];
    let datagram = Datagram { hop_limit: Some(hops), ..Datagram::new(ip(from), ip(to), &payload) };
    handle(engine, 10, Event::Packet(listen, datagram));
    let received = |instance: &&Instance| instance.counters().checksum_errors > 0;
    let received =
        engine.instances().filter(received).map(|instance| instance.settings().name.clone()).collect();
    handle(engine, 10, Event::ClearCounters);
    received
}

#[test]
fn unicast_packets_reach_the_best_matching_instance() {
    let mut strict = unicast(51, "10.0.0.3", "10.0.0.101");
    if let Transport::Unicast(unicast) = &mut strict.transport {
        unicast.check_source = true;
    }
    let mut engine = started([unicast(51, "10.0.0.2", "10.0.0.100"), strict.clone()]);
    let cases = [
        ("a peer to our source", "10.0.0.2", "10.0.0.9", 64, "to 10.0.0.2"),
        ("another one's peer", "10.0.0.3", "10.0.0.9", 64, "to 10.0.0.3"),
        ("an unknown host to our source", "192.0.2.7", "10.0.0.9", 64, "to 10.0.0.2"),
        ("a peer to another address", "10.0.0.2", "10.0.0.1", 64, "to 10.0.0.2"),
        ("another one's peer there", "10.0.0.3", "10.0.0.1", 64, "to 10.0.0.3"),
        ("a router of the same link there", "10.0.0.7", "10.0.0.1", 255, "to 10.0.0.2"),
        ("a routed packet to another address", "192.0.2.7", "10.0.0.1", 254, ""),
        ("a peer to a virtual address", "10.0.0.2", "10.0.0.100", 255, ""),
        ("ourselves", "10.0.0.1", "10.0.0.1", 255, ""),
        ("a group", "10.0.0.2", "224.0.0.18", 255, ""),
    ];
    for (what, from, to, hops, name) in cases {
        assert_eq!(recipients(&mut engine, from, to, hops).concat(), name, "{what}");
    }
    let mut engine = started([strict]);
    assert_eq!(recipients(&mut engine, "10.0.0.7", "10.0.0.1", 255), [""; 0], "`check_unicast_src`");
    assert_eq!(recipients(&mut engine, "10.0.0.3", "10.0.0.1", 64), ["to 10.0.0.3"]);
}

#[test]
fn an_address_made_virtual_by_a_reload_is_no_source_any_more() {
    let mut engine = started([multicast(51, &["10.0.0.100"])]);
    let actions = reload(&mut engine, [multicast(51, &["10.0.0.100", "10.0.0.9"])]);
    let sources = actions.iter().filter_map(|action| match action {
        Action::Vrrp(_, VrrpAction::Send(sent)) => Some(sent.source),
        _ => None,
    });
    assert_eq!(sources.collect::<Vec<_>>(), [ip("10.0.0.1")]);
}

#[test]
fn unicast_instances_of_one_key_are_each_kept_and_each_ended() {
    let both = || [unicast(51, "10.0.0.2", "10.0.0.100"), unicast(51, "10.0.0.3", "10.0.0.101")];
    assert_eq!(both()[0].key(), both()[1].key());
    let mut engine = started(both());
    assert_eq!(states(&engine), [State::Master, State::Master]);
    assert_eq!(reload(&mut engine, both()), []);
    assert_eq!(states(&engine), [State::Master, State::Master]);
    let actions = reload(&mut engine, []);
    assert_eq!(
        (releases(&actions), addresses(&actions)),
        (2, vec!["-10.0.0.100".into(), "-10.0.0.101".into()])
    );
}

#[test]
fn instances_with_one_key_each_resume_after_a_restart() {
    let both = || [unicast(51, "10.0.0.2", "10.0.0.100"), unicast(51, "10.0.0.3", "10.0.0.101")];
    let saved = started(both()).view().save();
    let mut successor = Engine::new(model(both()), at(500));
    handle(&mut successor, 500, Event::Link(link(2, "eth0", true)));
    handle(&mut successor, 500, Event::Address(on_eth0("10.0.0.9")));
    let actions = handle(&mut successor, 500, Event::Start(&saved));
    assert_eq!(addresses(&actions), ["+10.0.0.100", "+10.0.0.101"], "adopted, not removed");
}

#[test]
fn vip_moved_between_instances_is_removed_once_before_it_is_added() {
    let before = [multicast(51, &["10.0.0.100"]), multicast(52, &["10.0.0.101", "10.0.0.102"])];
    let mut engine = started(before);
    // The instance that loses a VIP fails in the same reload.
    let after =
        [multicast(51, &["10.0.0.100", "10.0.0.102"]), tracking("eth9", multicast(52, &["10.0.0.101"]))];
    let actions = reload(&mut engine, after);
    assert_eq!(addresses(&actions), ["-10.0.0.102", "+10.0.0.102", "-10.0.0.101"]);
    assert_eq!(states(&engine), [State::Master, State::Fault]);
}

#[test]
fn failed_socket_is_retried_until_it_opens() {
    let mut engine = started([multicast(51, &["10.0.0.100"]), multicast(52, &["10.0.0.101"])]);
    let listen = engine.elections.instances().socket(Slot::new(0)).unwrap();
    let actions = handle(&mut engine, 100, Event::ListenFailed(listen));
    assert_eq!(releases(&actions), 2);
    assert_eq!(states(&engine), [State::Fault, State::Fault]);
    assert_eq!(engine.deadline(), Some(at(1_100)));
    let retry = handle(&mut engine, 1_100, Event::Due);
    assert!(!retry.is_empty() && retry.iter().all(|action| *action == Action::Listen(listen)));
    let opened = handle(&mut engine, 1_101, Event::Listening(listen));
    assert!(!opened.iter().any(|action| matches!(action, Action::Listen(_) | Action::Unlisten(_))));
    assert_eq!(states(&engine), [State::Backup, State::Backup]);
    let ended = handle(&mut engine, 1_102, Event::Reload(Box::default()));
    assert_eq!(ended.iter().filter(|action| **action == Action::Unlisten(listen)).count(), 1);
}

#[test]
fn socket_that_is_unused_when_it_opens_is_closed() {
    let mut engine = started([multicast(51, &["10.0.0.100"])]);
    let listen = engine.elections.instances().socket(Slot::new(0)).unwrap();
    handle(&mut engine, 100, Event::ListenFailed(listen));
    handle(&mut engine, 1_100, Event::Due);
    handle(&mut engine, 1_101, Event::LinkGone(listen.interface.unwrap()));
    assert_eq!(handle(&mut engine, 1_102, Event::Listening(listen)), [Action::Unlisten(listen)]);
}

#[test]
fn recreated_interface_is_used_under_its_new_index() {
    let mut engine = started([multicast(51, &["10.0.0.100"])]);
    handle(&mut engine, 100, Event::LinkGone(IfIndex::new(2).unwrap()));
    assert_eq!(states(&engine), [State::Fault]);
    handle(&mut engine, 200, Event::Link(link(7, "eth0", true)));
    assert_eq!(states(&engine), [State::Fault], "no source address yet");
    let address = LinkAddress { interface: IfIndex::new(7).unwrap(), ..on_eth0("10.0.0.9") };
    let actions = handle(&mut engine, 300, Event::Address(address));
    assert!(
        actions
            .iter()
            .any(|action| matches!(action, Action::Listen(listen) if listen.interface == IfIndex::new(7)))
    );
    assert_eq!(states(&engine), [State::Backup]);
    let due = engine.deadline().unwrap();
    let mut out = Vec::new();
    engine.handle(due, Event::Due, &mut out);
    assert_eq!(addresses(&out), ["+10.0.0.100"]);
}

#[test]
fn stopped_engine_ignores_events_and_has_no_deadline() {
    let mut engine = started([multicast(51, &["10.0.0.100"])]);
    let actions = handle(&mut engine, 100, Event::Stop);
    assert_eq!((releases(&actions), addresses(&actions)), (1, vec!["-10.0.0.100".into()]));
    assert!(engine.is_finished());
    assert_eq!(engine.deadline(), None);
    for event in [Event::Due, Event::Stop, Event::Link(link(2, "eth0", true)), Event::Reload(Box::default())]
    {
        assert_eq!(handle(&mut engine, 5_000, event), []);
    }
}

#[test]
fn shutdown_sends_priority_0_first_and_removes_vips_in_reverse_order() {
    let mut engine = started([multicast(51, &["10.0.0.100"]), multicast(52, &["10.0.0.101"])]);
    let actions = handle(&mut engine, 100, Event::Stop);
    assert_eq!(releases_by(&actions[..2]).len(), 2);
    assert_eq!(addresses(&actions), ["-10.0.0.101", "-10.0.0.100"]);

    let notified = actions.iter().filter_map(|action| match action {
        Action::Vrrp(id, VrrpAction::Notify(_)) => Some(id.0),
        _ => None,
    });
    assert_eq!(notified.collect::<Vec<_>>(), [0, 1]);
}

/// Returns the interface and source address of each priority 0 advert.
fn releases_by(actions: &[Action]) -> Vec<(Option<u32>, String)> {
    let release = |action: &Action| match action {
        Action::Vrrp(_, VrrpAction::Send(sent)) if sent.advert.priority.byte() == 0 => {
            Some((sent.interface.map(IfIndex::get), sent.source.to_string()))
        }
        _ => None,
    };
    actions.iter().filter_map(release).collect()
}

#[test]
fn a_master_sends_a_release_while_its_link_carries_it_whatever_the_fault() {
    let no_multicast = Link { multicast: false, ..link(2, "eth0", true) };
    let usual = (Some(2), "10.0.0.9".to_owned());
    let cases: Vec<(&str, Vec<Event<'_>>, Vec<_>)> = vec![
        ("no multicast", vec![Event::Link(no_multicast)], vec![usual.clone()]),
        ("another name", vec![Event::Link(link(2, "lan0", true))], vec![usual.clone()]),
        ("no carrier", vec![Event::Link(link(2, "eth0", false))], vec![]),
        ("no link", vec![Event::LinkGone(IfIndex::new(2).unwrap())], vec![]),
        ("a tracked link", vec![Event::Link(link(3, "eth1", false))], vec![usual.clone()]),
        ("no address", vec![Event::AddressGone(on_eth0("10.0.0.9"))], vec![usual]),
    ];
    for (what, events, expected) in cases {
        let mut engine = started([tracking("eth1", multicast(51, &["10.0.0.100"]))]);
        handle(&mut engine, 10, Event::AddressGone(on_eth0("10.0.0.1")));
        assert_eq!(states(&engine), [State::Master]);
        let actions_sent: Vec<_> =
            events.into_iter().flat_map(|event| handle(&mut engine, 20, event)).collect();
        assert_eq!((states(&engine), releases_by(&actions_sent)), (vec![State::Fault], expected), "{what}");
    }
}

/// Runs the timers, and returns whether that adds a VIP.
fn adds_vip_at(engine: &mut Engine, milliseconds: u64) -> bool {
    let actions = handle(engine, milliseconds, Event::Due);
    actions.iter().any(|action| matches!(action, Action::Vrrp(_, VrrpAction::AddAddresses(_))))
}

/// Returns a master from which a network manager has removed every IPv4 address, at 10 ms.
fn flushed_by_manager() -> Engine {
    let mut engine = started([multicast(51, &["10.0.0.100"])]);
    handle(&mut engine, 5, Event::AddressGone(on_eth0("10.0.0.1")));
    for address in ["10.0.0.100", "10.0.0.9"] {
        assert_eq!(handle(&mut engine, 10, Event::ManagerRemovedAddress(on_eth0(address))), []);
    }
    engine
}

#[test]
fn a_vip_that_a_network_manager_removed_is_restored_once_without_a_state_change() {
    let mut engine = flushed_by_manager();
    assert_eq!(engine.deadline(), Some(at(60)));
    assert!(adds_vip_at(&mut engine, 60));
    handle(&mut engine, 300, Event::Address(on_eth0("10.0.0.9")));
    let added = [1_010, 2_010, 3_010].map(|time| adds_vip_at(&mut engine, time));
    assert_eq!((added, states(&engine)), ([false; 3], vec![State::Master]));
}

#[test]
fn a_master_enters_fault_if_the_network_manager_does_not_return_its_own_address() {
    let mut engine = flushed_by_manager();
    let added = [1_010, 2_010, 3_009].map(|time| adds_vip_at(&mut engine, time));
    assert_eq!((added, states(&engine)), ([true, false, false], vec![State::Master]));
    assert_eq!(releases_by(&handle(&mut engine, 3_010, Event::Due)).len(), 1);
    assert_eq!(states(&engine), [State::Fault]);
}

#[test]
fn a_master_adds_no_vip_to_a_deactivated_interface_and_enters_fault_sooner() {
    let mut engine = flushed_by_manager();
    handle(&mut engine, 10, Event::Address(on_eth0("fe80::1")));
    handle(&mut engine, 10, Event::ManagerRemovedAddress(on_eth0("fe80::1")));
    let added = [60, 1_009].map(|time| adds_vip_at(&mut engine, time));
    assert_eq!((added, states(&engine)), ([false; 2], vec![State::Master]));
    let actions = handle(&mut engine, 1_010, Event::Due);
    assert_eq!(addresses(&actions), ["-10.0.0.100"]);
    assert_eq!((releases(&actions), states(&engine)), (1, vec![State::Fault]));
}

#[test]
fn a_reactivated_interface_gets_its_vip_and_the_full_time_for_dhcp() {
    let mut engine = flushed_by_manager();
    handle(&mut engine, 10, Event::Address(on_eth0("fe80::1")));
    handle(&mut engine, 10, Event::ManagerRemovedAddress(on_eth0("fe80::1")));
    handle(&mut engine, 300, Event::Address(LinkAddress { tentative: true, ..on_eth0("fe80::1") }));
    let added = [300, 1_010, 2_010, 3_009].map(|time| adds_vip_at(&mut engine, time));
    assert_eq!((added, states(&engine)), ([true, false, false, false], vec![State::Master]));
}

#[test]
fn a_unicast_source_is_a_fault_only_while_no_address_is_in_its_place() {
    let removed = || Event::ManagerRemovedAddress(on_eth0("10.0.0.9"));
    let by_hand = || Event::AddressGone(on_eth0("10.0.0.9"));
    let added = |address: &str| Event::Address(on_eth0(address));
    // A network manager gets time to add the address again.
    for (case, events, at_once, later) in [
        ("lost", vec![removed()], State::Master, State::Fault),
        ("returned", vec![removed(), added("10.0.0.9")], State::Master, State::Master),
        ("renumbered", vec![removed(), added("10.0.0.7")], State::Master, State::Master),
        ("renumbered by hand", vec![added("10.0.0.7"), by_hand()], State::Master, State::Master),
        ("removed by hand", vec![by_hand()], State::Fault, State::Fault),
        ("only link-local", vec![added("169.254.0.1"), by_hand()], State::Fault, State::Fault),
    ] {
        let settings = VrrpInstance { source: Some(ip("10.0.0.9")), ..unicast(51, "10.0.0.2", "10.0.0.100") };
        let mut engine = started([settings]);
        handle(&mut engine, 5, Event::AddressGone(on_eth0("10.0.0.1")));
        for event in events {
            handle(&mut engine, 10, event);
        }
        assert_eq!(states(&engine), [at_once], "{case}");
        for time in [1_010, 2_010, 3_010] {
            handle(&mut engine, time, Event::Due);
        }
        assert_eq!(states(&engine), [later], "{case}");
        handle(&mut engine, 3_020, added("10.0.0.9"));
        assert_ne!(states(&engine), [State::Fault], "{case}");
    }
}

#[test]
fn a_master_resigns_only_if_a_network_manager_removes_its_vip_too_often() {
    for (period, expected) in [(1, 20), (4, 50)] {
        let mut engine = started([multicast(51, &["10.0.0.100"])]);
        let mut restorations = 0;
        for second in 0..200 {
            if second % period == 0 {
                handle(&mut engine, second * 1_000, Event::ManagerRemovedAddress(on_eth0("10.0.0.100")));
            }
            if states(&engine) != [State::Master] {
                break;
            }
            restorations += u32::from(adds_vip_at(&mut engine, second * 1_000 + 50));
        }
        assert_eq!(restorations, expected);
    }
}

#[test]
fn instances_that_are_due_together_act_in_one_wake_up() {
    let mut engine = started((1..=50).map(|vrid| multicast(vrid, &["10.0.0.100"])).collect::<Vec<_>>());
    let due = engine.deadline().unwrap();
    let mut out = Vec::new();
    engine.handle(due, Event::Due, &mut out);
    assert_eq!(
        out.iter().filter(|action| matches!(action, Action::Vrrp(_, VrrpAction::Send(_)))).count(),
        50
    );
    assert_eq!(engine.deadline(), Some(due + Duration::from_secs(1)));
}

#[test]
fn masters_started_together_advertise_in_batches_and_on_time() {
    let mut engine =
        started((1..=255).map(|vrid| multicast(vrid, &[&format!("10.0.1.{vrid}")])).collect::<Vec<_>>());
    let interval = engine.model().instances[0].advert_interval.duration();
    let (mut times, mut groups) = (FxHashMap::<InstanceId, Vec<Instant>>::default(), Vec::new());
    while groups.iter().sum::<usize>() < 255 * 10 {
        let (now, mut out) = (engine.deadline().unwrap(), Vec::new());
        engine.handle(now, Event::Due, &mut out);
        let sent = out.iter().filter_map(|action| match action {
            Action::Vrrp(id, vrrp::Action::Send(_)) => Some(*id),
            _ => None,
        });
        sent.clone().for_each(|id| times.entry(id).or_default().push(now));
        groups.push(sent.count());
    }
    assert!(groups.ends_with(&[63, 64, 64, 64]), "{groups:?}");
    for times in times.values() {
        let gaps: Vec<Duration> = times.windows(2).map(|pair| pair[1].since(pair[0])).collect();
        assert!((interval * 9 / 10..=interval).contains(&gaps[0]), "{gaps:?}");
        assert_eq!(gaps[1..], [interval; 8]);
    }
}

#[test]
fn after_a_fault_the_unicast_source_is_announced_only_if_this_host_has_it() {
    let eth0 = |up| Event::Link(Link { mac: Some(MacAddr([2, 0, 0, 0, 0, 1])), ..link(2, "eth0", up) });
    for (source, is_announced) in [("10.0.0.1", true), ("10.0.1.1", true), ("10.0.0.55", false)] {
        let settings = VrrpInstance { source: Some(ip(source)), ..unicast(51, "10.0.0.2", "10.0.0.100") };
        let mut engine = started([settings]);
        let on_eth1 = LinkAddress { interface: IfIndex::new(3).unwrap(), ..on_eth0("10.0.1.1") };
        handle(&mut engine, 1, Event::Address(on_eth1));
        handle(&mut engine, 2, eth0(false));
        let actions = handle(&mut engine, 3, eth0(true));
        let announces = |action: &Action| matches!(action, Action::Vrrp(_, VrrpAction::Announce { .. }));
        assert_eq!(actions.iter().any(announces), is_announced, "{source}");
    }
}

/// Returns a VRRPv2 instance for 10.0.0.100 whose master down interval is 3.41 s.
fn backup() -> VrrpInstance {
    VrrpInstance {
        initial_state: InitialState::Backup,
        priority: Priority::clamped(150),
        advert_interval: AdvertInterval::V2(Seconds::new(1).unwrap()),
        ..multicast(51, &["10.0.0.100"])
    }
}

/// Delivers a valid advert for [`backup`].
fn receive_advert(engine: &mut Engine, milliseconds: u64, priority: u8) {
    let (group, interface) = (ip("224.0.0.18"), IfIndex::new(2));
    let listen = Listen { family: Family::V4, uses_ah: false, interface, to: ListenTo::Group(group) };
    let checksum: u16 = !(0x2133 + u16::from_be_bytes([priority, 1]) + 1 + 0x0a00 + 100);
    let [high, low] = checksum.to_be_bytes();
    let payload = [0x21, 51, priority, 1, 0, 1, high, low, 10, 0, 0, 100, 0, 0, 0, 0, 0, 0, 0, 0];
    let datagram = Datagram { hop_limit: Some(255), ..Datagram::new(ip("10.0.0.2"), group, &payload) };
    handle(engine, milliseconds, Event::Packet(listen, datagram));
}

#[test]
fn a_conflict_ends_in_the_same_wakeup_in_which_the_master_down_timer_expires() {
    let other_interval = AdvertInterval::V2(Seconds::new(2).unwrap());
    let mut engine = started([VrrpInstance { advert_interval: other_interval, ..backup() }]);
    let conflicts = |engine: &Engine| engine.instances().flat_map(Instance::conflicts).count();
    for second in 0..=5 {
        receive_advert(&mut engine, second * 1_000, 100);
    }
    assert_eq!((states(&engine), conflicts(&engine)), (vec![State::Backup], 1));

    handle(&mut engine, 20_000, Event::Due);
    assert_eq!((states(&engine), conflicts(&engine)), (vec![State::Master], 0));
}

#[test]
fn a_vip_is_stray_only_on_the_interface_of_a_settled_backup() {
    let vip = on_eth0("10.0.0.100");
    let elsewhere = LinkAddress { interface: IfIndex::new(3).unwrap(), ..vip };
    let untracked = VirtualAddress { no_track: true, ..VirtualAddress::plain(Prefix::host(vip.address)) };
    let untracked = VrrpInstance { addresses: std::iter::once(untracked).collect(), ..backup() };
    let other = || multicast(52, &["10.0.0.100"]);
    for (case, instances, address, now, count) in [
        ("stray", vec![backup()], vip, 3_000, 1),
        ("being removed", vec![backup()], vip, 1_000, 0),
        ("other interface", vec![backup()], elsewhere, 3_000, 0),
        ("no_track", vec![untracked], vip, 3_000, 0),
        ("master", vec![other()], vip, 3_000, 0),
        ("held by another instance", vec![backup(), other()], vip, 3_000, 0),
    ] {
        let mut engine = started(instances);
        let eth0 = Link { mac: Some(MacAddr([2, 0, 0, 0, 0, 1])), ..link(2, "eth0", true) };
        handle(&mut engine, 0, Event::Link(eth0));
        receive_advert(&mut engine, now, 200);
        assert_eq!(
            crate::engine::stray_vips(engine.view(), at(now), std::iter::once(address)).len(),
            count,
            "{case}"
        );
    }
}
