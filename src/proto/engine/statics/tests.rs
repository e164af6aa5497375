//! Tests of static addresses, routes and rules. In the expected actions, `+` is an addition and `-` a
//! removal.

use vrrpd_model::config::{Model, Prefix, Route, Rule, RuleAction, VirtualAddress};
use vrrpd_model::units::{Family, IfIndex, IfName, Instant};

use super::*;
use crate::engine::{Engine, Event};
use crate::track::Link;

fn name(name: &str) -> IfName {
    IfName::new(name).unwrap()
}

fn link(index: u32, device: &str, up: bool) -> Event<'static> {
    Event::Link(Link { up, ..Link::plain(IfIndex::new(index).unwrap(), name(device)) })
}

fn prefix(text: &str) -> Prefix {
    let (address, length) = text.split_once('/').unwrap();
    Prefix::new(address.parse().unwrap(), length.parse().unwrap()).unwrap()
}

fn address(text: &str, no_track: bool) -> VirtualAddress {
    VirtualAddress { dev: Some(name("eth1")), no_track, ..VirtualAddress::plain(prefix(text)) }
}

fn route(to: &str, dev: Option<&str>) -> Route {
    Route { dev: dev.map(name), ..Route::plain(prefix(to)) }
}

fn statics() -> Statics {
    Statics {
        addresses: vec![address("10.0.0.1/24", false), address("10.0.0.2/24", true)],
        routes: vec![route("10.1.0.0/16", Some("eth1")), route("10.2.0.0/16", None)],
        rules: vec![Rule::plain(Family::V4, 5, RuleAction::Nop)],
    }
}

fn model(statics: Statics) -> Model {
    Model { statics, ..Model::default() }
}

fn handle(engine: &mut Engine, event: Event<'_>) -> Vec<String> {
    let mut out = Vec::new();
    engine.handle(Instant::ZERO, event, &mut out);
    out.iter().flat_map(describe).collect()
}

fn describe(action: &Action) -> Vec<String> {
    let (sign, statics) = match action {
        Action::AddStatics(statics) => ('+', statics),
        Action::RemoveStatics(statics) => ('-', statics),
        other => panic!("{other:?}"),
    };
    let addresses = statics.addresses.iter().map(|held| format!("{sign}{}", held.address.prefix.address()));
    addresses.chain(statics.routing.iter().map(|routing| format!("{sign}{routing}"))).collect()
}

fn started() -> Engine {
    let mut engine = Engine::new(model(statics()), Instant::ZERO);
    assert_eq!(handle(&mut engine, link(3, "eth1", true)), Vec::<String>::new(), "nothing before the start");
    let all = handle(&mut engine, Event::Start(&Default::default()));
    assert_eq!(
        all,
        ["+10.0.0.1", "+10.0.0.2", "+route 10.1.0.0/16 dev eth1", "+route 10.2.0.0/16", "+rule 5: from all"]
    );
    engine
}

fn lost(last: u8) -> Event<'static> {
    let interface = IfIndex::new(3).unwrap();
    let address = [10, 0, 0, last].into();
    Event::AddressGone(LinkAddress { interface, address, prefix_len: 24, secondary: false, tentative: false })
}

#[test]
fn deleted_entry_is_restored_unless_it_has_no_track() {
    let mut engine = started();
    assert_eq!(handle(&mut engine, lost(1)), ["+10.0.0.1"]);
    assert_eq!(handle(&mut engine, lost(2)), Vec::<String>::new());
    assert_eq!(handle(&mut engine, lost(3)), Vec::<String>::new());
    let rule = Routing::Rule(Box::new(statics().rules.remove(0)));
    assert_eq!(handle(&mut engine, Event::RoutingGone(Box::new(rule))), ["+rule 5: from all"]);
    let other = Routing::Rule(Box::new(Rule::plain(Family::V6, 5, RuleAction::Nop)));
    assert_eq!(handle(&mut engine, Event::RoutingGone(Box::new(other))), Vec::<String>::new());
}

#[test]
fn addresses_are_restored_when_their_interface_comes_up() {
    let mut engine = started();
    assert_eq!(handle(&mut engine, link(3, "eth1", false)), Vec::<String>::new());
    assert_eq!(handle(&mut engine, link(3, "eth1", true)), ["+10.0.0.1"]);
    assert_eq!(handle(&mut engine, link(4, "eth2", true)), Vec::<String>::new());
}

#[test]
fn recreated_interface_gets_all_its_entries() {
    let mut engine = started();
    handle(&mut engine, Event::LinkGone(IfIndex::new(3).unwrap()));
    let again = handle(&mut engine, link(9, "eth1", false));
    assert_eq!(again, ["+10.0.0.1", "+10.0.0.2", "+route 10.1.0.0/16 dev eth1"]);
}

#[test]
fn a_reload_applies_changes_and_restores_routes_and_a_stop_removes_everything() {
    let mut engine = started();
    let unchanged = handle(&mut engine, Event::Reload(Box::new(model(statics()))));
    assert_eq!(unchanged, ["+route 10.1.0.0/16 dev eth1", "+route 10.2.0.0/16"]);
    let later = Statics {
        addresses: vec![address("10.0.0.1/24", false)],
        routes: vec![route("10.1.0.0/16", None), route("10.2.0.0/16", None)],
        rules: Vec::new(),
    };
    let changed = handle(&mut engine, Event::Reload(Box::new(model(later))));
    assert_eq!(
        changed,
        [
            "-10.0.0.2",
            "-route 10.1.0.0/16 dev eth1",
            "-rule 5: from all",
            "+route 10.1.0.0/16",
            "+route 10.2.0.0/16"
        ]
    );
    assert_eq!(handle(&mut engine, Event::Stop), ["-10.0.0.1", "-route 10.1.0.0/16", "-route 10.2.0.0/16"]);
}
