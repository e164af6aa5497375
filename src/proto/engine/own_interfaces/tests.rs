//! Tests of when a VMAC interface is created or corrected.

use vrrpd_model::config::{NameWish, Prefix, VrrpInstance};
use vrrpd_model::units::{IfIndex, MacAddr, Vrid};

use super::*;
use crate::engine::{Engine, Event, Resume};
use crate::track::LinkAddress;

const PARENT: u32 = 2;

fn at(milliseconds: u64) -> Instant {
    Instant::ZERO + Duration::from_millis(milliseconds)
}

fn index(number: u32) -> IfIndex {
    IfIndex::new(number).unwrap()
}

fn vmac(family: Family) -> OwnInterface {
    let vrid = Vrid::new(51).unwrap();
    OwnInterface {
        name: IfName::new("vrrp.51").unwrap(),
        parent: IfName::new("eth0").unwrap(),
        kind: OwnKind::Vmac(OwnInterface::virtual_mac(family, vrid)),
        family,
        keeps_ipv6: false,
        copies_link_local: family == Family::V6,
        group: None,
        wish: NameWish { given: None, prefix: "vrrp".to_owned(), vrid },
    }
}

fn parent() -> Link {
    Link {
        mac: Some(MacAddr([2, 0, 0, 0, 0, 1])),
        ..Link::plain(index(PARENT), IfName::new("eth0").unwrap())
    }
}

/// Returns the link that the kernel reports for a correct VMAC.
fn right(family: Family) -> Link {
    let OwnKind::Vmac(mac) = vmac(family).kind else { unreachable!("made above") };
    Link {
        index: index(7),
        name: IfName::new("vrrp.51").unwrap(),
        mac: Some(mac),
        stacking: Some(Stacking { parent: Some(index(PARENT)), kind: StackingKind::PrivateMacvlan }),
        ..parent()
    }
}

fn wanting(family: Family) -> OwnInterfaces {
    let mut own = OwnInterfaces::default();
    assert!(own.replace(&model(family)).is_empty());
    own
}

fn model(family: Family) -> Model {
    let instance: VrrpInstance = crate::engine::engine::tests::multicast(51, &[]);
    let own_interface = Some(Box::new(vmac(family)));
    Model { instances: vec![VrrpInstance { own_interface, ..instance }.into()], ..Model::default() }
}

fn link_local(interface: u32) -> LinkAddress {
    let address = "fe80::1".parse().unwrap();
    LinkAddress { interface: index(interface), address, prefix_len: 64, secondary: false, tentative: false }
}

fn requests(own: &mut OwnInterfaces, milliseconds: u64, interfaces: &Interfaces) -> Vec<Action> {
    let mut out = Vec::new();
    own.ensure_all(at(milliseconds), interfaces, &mut out);
    out
}

#[test]
fn interface_is_requested_only_if_it_is_missing_and_has_a_parent() {
    let (mut own, mut interfaces) = (wanting(Family::V4), Interfaces::default());
    assert_eq!(requests(&mut own, 0, &interfaces), []);
    interfaces.insert(parent());
    assert_eq!(requests(&mut own, 0, &interfaces).len(), 1);
    interfaces.insert(right(Family::V4));
    assert_eq!((requests(&mut own, 0, &interfaces), own.deadline()), (vec![], None));
}

#[test]
fn wrong_interface_is_requested_again() {
    let elsewhere = Stacking { parent: Some(index(9)), kind: StackingKind::PrivateMacvlan };
    let bridge = Stacking { parent: Some(index(PARENT)), kind: StackingKind::OtherMacvlan };
    let cases = [
        ("another MAC", Link { mac: Some(MacAddr([2; 6])), ..right(Family::V4) }),
        ("over another interface", Link { stacking: Some(elsewhere), ..right(Family::V4) }),
        ("in another mode", Link { stacking: Some(bridge), ..right(Family::V4) }),
        ("no macvlan", Link { stacking: None, ..right(Family::V4) }),
        ("in a VRF alone", Link { vrf: Some(index(5)), ..right(Family::V4) }),
        ("never up", Link { up: false, ..right(Family::V4) }),
    ];
    for (what, wrong) in cases {
        let (mut own, mut interfaces) = (wanting(Family::V4), Interfaces::default());
        interfaces.insert(parent());
        interfaces.insert(wrong);
        assert_eq!(requests(&mut own, 0, &interfaces).len(), 1, "{what}");
    }
}

#[test]
fn request_without_effect_is_repeated_after_a_second() {
    let (mut own, mut interfaces) = (wanting(Family::V4), Interfaces::default());
    interfaces.insert(parent());
    let given: Vec<usize> =
        [0, 1, 999, 1000, 1001].map(|now| requests(&mut own, now, &interfaces).len()).into();
    assert_eq!(given, [1, 0, 0, 1, 0]);
    assert_eq!(own.deadline(), Some(at(2000)));
}

#[test]
fn engine_wakes_up_every_second_to_request_a_missing_interface() {
    let (mut engine, mut out) = (Engine::new(model(Family::V4), at(0)), Vec::new());
    engine.handle(at(0), Event::Link(parent()), &mut out);
    engine.handle(at(0), Event::Start(&Resume::default()), &mut out);
    for now in [at(1000), at(2000)] {
        assert_eq!(engine.deadline(), Some(now));
        out.clear();
        engine.handle(now, Event::Due, &mut out);
        assert!(matches!(out[..], [Action::CreateInterface(_)]), "{out:?}");
    }
}

#[test]
fn interface_that_was_set_down_stays_down() {
    let (mut own, mut interfaces) = (wanting(Family::V4), Interfaces::default());
    interfaces.insert(parent());
    interfaces.insert(right(Family::V4));
    assert_eq!(requests(&mut own, 0, &interfaces), []);
    interfaces.insert(Link { up: false, ..right(Family::V4) });
    assert_eq!(requests(&mut own, 0, &interfaces), []);
    let mut out = Vec::new();
    OwnInterfaces::default().prepare(&[vmac(Family::V4)], &interfaces, &mut out);
    assert_eq!(out.len(), 1, "a start sets it up");
}

#[test]
fn a_link_local_address_of_the_parent_is_copied_when_it_is_there() {
    let (mut own, mut interfaces) = (wanting(Family::V6), Interfaces::default());
    interfaces.insert(parent());
    interfaces.insert(right(Family::V6));
    assert_eq!(requests(&mut own, 0, &interfaces), []);
    interfaces.insert_address(link_local(PARENT));
    let ordered = requests(&mut own, 0, &interfaces);
    let [Action::CreateInterface(make)] = ordered.as_slice() else { panic!("{ordered:?}") };
    assert_eq!(make.link_local, "fe80::1".parse().ok());
    interfaces.insert_address(link_local(7));
    assert_eq!(requests(&mut own, 0, &interfaces), []);
}

#[test]
fn reload_removes_changed_interfaces_and_prepares_only_new_names() {
    let mut own = wanting(Family::V4);
    let mut interfaces = Interfaces::default();
    interfaces.insert(parent());
    let mut out = Vec::new();
    own.prepare(&[vmac(Family::V6)], &interfaces, &mut out);
    assert_eq!(out, [], "the name is still in use");
    let renamed = OwnInterface { name: IfName::new("lan").unwrap(), ..vmac(Family::V6) };
    own.prepare(&[renamed], &interfaces, &mut out);
    assert_eq!(out.len(), 1);
    assert!(own.replace(&model(Family::V4)).is_empty());
    assert_eq!(own.replace(&model(Family::V6)), [Arc::new(vmac(Family::V4))]);
}

#[test]
fn parent_announces_its_link_local_address_when_a_vmac_loses_its_vips() {
    let virtual_address: IpAddr = "2001:db8::100".parse().unwrap();
    let address = vrrpd_model::config::VirtualAddress::plain(Prefix::host(virtual_address));
    let gone = [InterfaceAddress { interface: index(7), address }];
    let mut interfaces = Interfaces::default();
    interfaces.insert(parent());
    interfaces.insert_address(link_local(PARENT));
    interfaces.insert(right(Family::V6));
    assert_eq!(parent_announcement(&gone, &interfaces), None, "it has no copy");
    interfaces.insert_address(link_local(7));
    let own = Announcement {
        interface: index(PARENT),
        mac: parent().mac.unwrap(),
        address: link_local(PARENT).address,
    };
    assert_eq!(parent_announcement(&gone, &interfaces), Some(own));
    assert_eq!(parent_announcement(&[], &interfaces), None);
    let on_the_parent = [InterfaceAddress { interface: index(PARENT), ..gone[0].clone() }];
    assert_eq!(parent_announcement(&on_the_parent, &interfaces), None);
}
