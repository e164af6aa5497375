//! Tests of how tracked files, processes, BFD sessions, virtual servers and link delays affect instances.

use std::net::IpAddr;

use vrrpd_model::config::virtual_server::{GroupEntry, Service};
use vrrpd_model::config::{TrackInterface, VirtualServer, VirtualServerGroup};

use super::*;
use crate::bfd::SessionUpdate;
use crate::engine::{FailedVirtualServers, IpvsStatus};

fn tracked(name: &str, weight: i16, reverse: bool) -> Tracked {
    Tracked { name: name.into(), weight: Weight::new(weight).unwrap(), reverse }
}

fn priorities(host: &Host) -> Vec<u8> {
    host.engine.instances().map(|instance| instance.election().priority().get()).collect()
}

#[test]
fn tracked_file_changes_the_priority_or_causes_a_fault() {
    let mut model = Model { instances: members(&[100, 100]), ..Model::default() };
    let (name, path) = ("f".to_owned(), "/run/number".to_owned());
    model.track_files.push(TrackFile { name, weight: Weight::FAULT, reverse: false, path, initial: None });
    Arc::make_mut(&mut model.instances[0]).track_files.push(tracked("f", 2, false));
    Arc::make_mut(&mut model.instances[1]).track_files.push(tracked("f", 0, false));
    let mut host = Host::started(model);
    let mut set_value = |value| host.handle(1, Event::File { path: "/run/number".into(), value });
    assert_eq!(set_value(10), ["V2 FAULT"]);
    assert_eq!(set_value(0), ["V2 BACKUP"]);
    assert_eq!(set_value(-127), ["V1 FAULT", "V2 FAULT"]);
    assert_eq!(set_value(-126), ["V1 BACKUP"]);
    assert_eq!(priorities(&host), [1, 100]);
    host.handle(1, Event::File { path: "/run/number".into(), value: 1_000 });
    assert_eq!(priorities(&host), [254, 100]);
}

#[test]
fn rejected_virtual_server_puts_the_instance_with_its_vip_into_fault() {
    let without = Model { instances: members(&[100, 100]), ..Model::default() };
    let service = Service::Address { address: ip("10.0.2.100"), port: 80 };
    let mut host =
        Host::started(Model { virtual_servers: vec![VirtualServer::of(service)], ..without.clone() });
    let unserved =
        FailedVirtualServers { reason: "no scheduler".into(), addresses: Some(vec![ip("10.0.2.100")]) };
    assert_eq!(host.handle(1, Event::Ipvs(IpvsStatus::Except(unserved.clone()))), ["V2 FAULT"]);
    assert_eq!(host.handle(2, Event::Ipvs(IpvsStatus::All)), ["V2 BACKUP"]);
    // Removing the last virtual server also ends the checker process, which would have reported the recovery.
    assert_eq!(host.handle(3, Event::Ipvs(IpvsStatus::Except(unserved))), ["V2 FAULT"]);
    assert_eq!(host.handle(4, Event::Reload(Box::new(without))), ["V2 BACKUP"]);
}

#[test]
fn one_working_virtual_server_keeps_an_instance_and_its_sync_group_out_of_fault() {
    let addresses = [ip("10.0.1.100"), ip("10.0.2.100")];
    let virtual_servers =
        Vec::from(addresses.map(|address| VirtualServer::of(Service::Address { address, port: 80 })));
    let losing = |lost: &[IpAddr]| {
        Event::Ipvs(IpvsStatus::Except(FailedVirtualServers {
            reason: "no scheduler".into(),
            addresses: Some(lost.to_vec()),
        }))
    };
    let both = addresses.map(|address| VirtualAddress::plain(Prefix::host(address))).into();
    let single = Model {
        instances: vec![VrrpInstance { addresses: both, ..member(1, 100) }.into()],
        ..Model::default()
    };
    for model in [single, grouped(members(&[100, 100]))] {
        let mut host = Host::started(Model { virtual_servers: virtual_servers.clone(), ..model });
        assert_eq!(host.handle(1, losing(&addresses[..1])), [""; 0]);
        assert!(host.handle(2, losing(&addresses)).contains(&"V1 FAULT".to_owned()));
    }
}

#[test]
fn without_ipvs_a_group_affects_the_vips_in_its_ranges_and_a_firewall_mark_affects_all() {
    let range = |first, last| GroupEntry::Range { first: ip(first), last: ip(last), port: 80 };
    let group = |name: &str, entry| VirtualServerGroup { name: name.into(), entries: vec![entry] };
    let groups = vec![
        group("low", range("10.0.1.90", "10.0.1.100")),
        group("high", range("10.0.2.100", "10.0.2.110")),
        group("marked", GroupEntry::Fwmark { mark: 1, family: None }),
    ];
    for (service, expected) in [
        (Service::Group("low".into()), [State::Fault, State::Backup]),
        (Service::Group("high".into()), [State::Backup, State::Fault]),
        (Service::Group("marked".into()), [State::Fault; 2]),
        (Service::Fwmark(1), [State::Fault; 2]),
    ] {
        let mut host = Host::started(Model {
            instances: members(&[100, 100]),
            virtual_servers: vec![VirtualServer::of(service.clone())],
            virtual_server_groups: groups.clone(),
            ..Model::default()
        });
        let failed = FailedVirtualServers { reason: "no IPVS".into(), addresses: None };
        host.handle(1, Event::Ipvs(IpvsStatus::Except(failed)));
        assert_eq!(host.states(), expected, "{service:?}");
    }
}

#[test]
fn owner_of_a_balanced_vip_waits_for_the_ipvs_table() {
    let started = |saved: &[ResumeState]| {
        let service = Service::Address { address: ip("10.0.2.100"), port: 80 };
        let (instances, virtual_servers) = (members(&[255, 255]), vec![VirtualServer::of(service)]);
        let mut host = Host::gathering(Model { instances, virtual_servers, ..Model::default() });
        host.handle(0, Event::Ipvs(IpvsStatus::NotYet));
        let trace = host.handle(0, Event::Start(&Resume { instances: saved.to_vec(), ..Resume::default() }));
        (host, trace.into_iter().filter(|line| line.contains("sends")).collect::<Vec<_>>())
    };
    let (mut host, trace) = started(&[]);
    assert_eq!(trace, ["V1 sends 255"]);
    assert_eq!(host.handle(1, Event::Ipvs(IpvsStatus::All))[0], "V2 sends 255");
    let unserved = FailedVirtualServers { reason: "no IPVS".into(), addresses: None };
    assert_eq!(started(&[]).0.handle(1, Event::Ipvs(IpvsStatus::Except(unserved))), ["V2 FAULT"]);
    // The IPVS table of a killed daemon is still in the kernel, so its master resumes.
    let (key, memory) = (member(2, 255).key(), Default::default());
    let saved = ResumeState {
        key,
        state: State::Master,
        last_advert: at(0),
        is_notify_pending: false,
        replay: memory,
    };
    assert_eq!(started(&[saved]).1, ["V2 sends 255", "V1 sends 255"]);
}

/// Returns the `vrrp_track_process` block `p`, with a quorum of 2 and a `terminate_delay` of 2 s.
fn process_block() -> TrackProcess {
    TrackProcess {
        name: "p".into(),
        weight: Weight::FAULT,
        reverse: false,
        process: "nginx".into(),
        parameters: Vec::new(),
        parameter_match: None,
        full_command: false,
        quorum: 2,
        quorum_max: None,
        terminate_delay: Duration::from_secs(2),
        fork_delay: Duration::ZERO,
    }
}

fn counted(count: u32) -> Event<'static> {
    Event::Processes { of: Arc::new(process_block()), count }
}

#[test]
fn process_quorum_applies_at_once_and_later_changes_after_their_delays() {
    let block = process_block();
    let mut model = Model { instances: members(&[100, 100]), ..Model::default() };
    model.track_processes.push(block.clone());
    Arc::make_mut(&mut model.instances[0]).track_processes.push(tracked("p", 0, false));
    Arc::make_mut(&mut model.instances[1]).track_processes.push(tracked("p", -20, false));
    let mut host = Host::started(model.clone());
    assert_eq!(host.states(), [State::Fault, State::Backup], "uncounted is unmet");
    assert_eq!(host.handle(1, counted(2)), ["V1 BACKUP"]);
    assert_eq!(priorities(&host), [100, 100]);
    assert_eq!(host.handle(1_000, counted(1)), Vec::<String>::new());
    host.run_until(2_999);
    assert_eq!(host.states(), ALL_BACKUP);
    host.run_until(3_000);
    assert_eq!(host.states(), [State::Fault, State::Backup]);
    assert_eq!(priorities(&host), [100, 80]);
    // The count for a changed block is reported before the reload, so that the instance does not flap.
    let fewer = TrackProcess { quorum: 1, ..block };
    let ahead = Event::Processes { of: Arc::new(fewer.clone()), count: 1 };
    assert_eq!(host.handle(3_100, ahead), Vec::<String>::new());
    model.track_processes = vec![fewer];
    assert_eq!(host.handle(3_100, Event::Reload(Box::new(model))), ["V1 BACKUP"]);
    assert_eq!(priorities(&host), [100, 100]);
}

#[test]
fn a_reload_keeps_the_quorum_and_the_running_delay_of_an_unchanged_process() {
    let mut model =
        Model { instances: members(&[100]), track_processes: vec![process_block()], ..Model::default() };
    Arc::make_mut(&mut model.instances[0]).track_processes.push(tracked("p", 0, false));
    let mut host = Host::started(model.clone());
    host.handle(0, counted(2));
    host.run_until(5_000);
    host.handle(5_000, counted(1));
    model.track_processes.insert(0, TrackProcess { name: "other".into(), ..process_block() });
    host.handle(5_500, Event::Reload(Box::new(model)));
    host.run_until(6_999);
    assert_eq!(host.states(), [State::Master]);
    host.run_until(7_000);
    assert_eq!(host.states(), [State::Fault]);
}

#[test]
fn the_weights_of_an_interface_and_a_process_add_up_and_are_named_as_the_cause() {
    let (name, weight) = (IfName::new("eth2").unwrap(), Weight::new(-30).unwrap());
    let instance = VrrpInstance {
        track_interfaces: vec![TrackInterface { name, weight, reverse: false }],
        track_processes: vec![tracked("p", -20, false)],
        ..member(1, 150)
    };
    let (instances, track_processes) = (vec![instance.into()], vec![process_block()]);
    let mut host = Host::started(Model { instances, track_processes, ..Model::default() });
    host.handle(0, counted(1));
    host.run_until(5_000);
    host.receive(5_000, 1, 110);
    assert_eq!(host.states(), [State::Master]);
    host.handle(5_000, Event::Link(link(2, false)));
    assert!(host.receive(5_000, 1, 110).contains(&"V1 removes".to_owned()));
    host.handle(5_000, Event::Link(link(2, true)));
    for now in (6_000..12_000).step_by(1_000) {
        host.run_until(now);
        host.receive(now, 1, 110);
    }
    let lost = "V1: priority lowered to 100: interface eth2 is down (weight -30); \
        tracked process p: 1 running (weight -20)";
    assert_eq!(host.causes, [lost, "V1: interface eth2 is up again"]);
    assert_eq!(host.states(), [State::Master]);
}

#[test]
fn a_link_with_a_delay_is_down_when_it_has_been_down_for_so_long() {
    let name = IfName::new("eth1").unwrap();
    let (down, up) = (Duration::from_millis(500), Duration::from_secs(1));
    let link_delays = vec![UpDownDelay { name, down, up }];
    let model = Model { instances: members(&[150, 150]), link_delays, ..Model::default() };
    let mut host = Host::started(model);
    host.run_until(3_900);
    assert_eq!(host.states(), ALL_MASTER);
    assert_eq!(host.handle(4_000, Event::Link(link(1, false))), Vec::<String>::new());
    host.handle(4_400, Event::Link(link(1, true)));
    assert_eq!(host.handle(5_000, Event::Link(link(1, false))), Vec::<String>::new());
    host.run_until(5_499);
    assert_eq!(host.states(), ALL_MASTER);
    host.run_until(5_500);
    assert_eq!(host.states(), [State::Fault, State::Master]);
    host.handle(6_000, Event::Link(link(1, true)));
    host.run_until(6_999);
    assert_eq!(host.states(), [State::Fault, State::Master]);
    host.run_until(7_000);
    assert_eq!(host.states(), [State::Backup, State::Master]);
}

/// Returns a state report of the BFD session `b`.
fn session(up: bool) -> Event<'static> {
    Event::Bfd(SessionUpdate { name: "b".to_owned(), up, sent: at(0) })
}

/// Returns a configuration in which V1 and V2 track the BFD session `b` with these weights.
fn with_session(weights: [(i16, bool); 2]) -> Model {
    let mut instances = members(&[100, 100]);
    for (instance, (weight, reverse)) in instances.iter_mut().zip(weights) {
        Arc::make_mut(instance).track_bfds.push(tracked("b", weight, reverse));
    }
    let session = crate::bfd::tests::session("b").config().clone();
    Model { instances, bfd_instances: vec![session], ..Model::default() }
}

#[test]
fn bfd_session_takes_effect_at_once_and_is_down_until_reported() {
    let mut host = Host::started(with_session([(0, false), (0, true)]));
    assert_eq!(host.states(), [State::Fault, State::Backup]);
    assert_eq!(host.handle(1, session(false)), Vec::<String>::new());
    assert_eq!(host.handle(2, session(true)), ["V1 BACKUP", "V2 FAULT"]);
    assert_eq!(host.handle(3, session(true)), Vec::<String>::new());
    let faults = host.engine.instances().flat_map(|instance| instance.election().conditions().faults.clone());
    assert_eq!(faults.map(|fault| fault.to_string()).collect::<Vec<_>>(), ["BFD session b is up"]);
    assert_eq!(host.handle(4, session(false)), ["V1 FAULT", "V2 BACKUP"]);
}

#[test]
fn a_session_moves_a_priority_by_its_weight() {
    let each = [(20, false), (-20, false), (20, true), (-20, true)];
    for (weight, [down, up]) in each.into_iter().zip([[100, 120], [80, 100], [100, 80], [120, 100]]) {
        let mut host = Host::started(with_session([weight, (0, true)]));
        assert_eq!(priorities(&host)[0], down, "{weight:?}");
        host.handle(1, session(true));
        assert_eq!(priorities(&host)[0], up, "{weight:?}");
    }
}

#[test]
fn bfd_session_keeps_its_state_over_a_start_and_a_reload() {
    let mut model = with_session([(0, false), (20, false)]);
    let mut host = Host::gathering(model.clone());
    host.handle(0, session(true));
    host.handle(0, Event::Start(&Default::default()));
    assert_eq!((host.states(), priorities(&host)), (ALL_BACKUP.into(), vec![100, 120]));
    Arc::make_mut(&mut model.instances[0]).priority = Priority::new(90).unwrap();
    assert_eq!(host.handle(1, Event::Reload(Box::new(model.clone()))), Vec::<String>::new());
    assert_eq!(priorities(&host), [90, 120]);
    // A session that was removed and added again has lost its state.
    let sessions = std::mem::take(&mut model.bfd_instances);
    host.handle(2, Event::Reload(Box::new(model.clone())));
    model.bfd_instances = sessions;
    host.handle(3, Event::Reload(Box::new(model)));
    assert_eq!(priorities(&host), [90, 100]);
}
