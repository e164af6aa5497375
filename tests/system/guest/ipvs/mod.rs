//! Checks that the IPVS entries that vrrpd writes and reads back match the output of ipvsadm.
//!
//! The host's kernel may lack IPVS, and its table may be in use, so this test runs itself in a guest
//! (`tests/guest/scenarios/ipvs.sh`).

mod every_kind;

use std::time::{Duration, Instant};

use every_kind::{DestinationSettings, destination, every_kind, service};
use vrrpd::units::IfName;
use vrrpd_proto::balancer::{Change, ServiceId, TableEntry};
use vrrpd_sys::kernel::{Ipvs, SyncDaemon, SyncRole, Timeouts};
use vrrpd_test_support::command::run;
use vrrpd_test_support::guest::Machine;

use crate::harness::guest;

type Case = (&'static str, fn(&mut Ipvs));

#[test]
fn the_ipvs_table_matches_ipvsadm() {
    if !guest::is_inside() {
        return guest::rerun_in_scenario(Machine::UserModeLinux, "ipvs.sh", &[], "");
    }
    let cases: [Case; 7] = [
        ("every kind of service matches ipvsadm", every_kind_of_service_matches_ipvsadm),
        ("additions and removals are idempotent", additions_and_removals_are_idempotent),
        ("changes are made in their order", changes_are_made_in_their_order),
        ("a rejection affects one change and has a reason", a_rejection_affects_one_change_and_has_a_reason),
        ("timeouts are kept where none is given", timeouts_are_kept_where_none_is_given),
        ("both ends of the synchronisation start and stop", both_ends_of_the_synchronisation_start_and_stop),
        ("thousands of real servers take one call", thousands_of_real_servers_take_one_call),
    ];
    let mut ipvs = Ipvs::open().unwrap_or_else(|error| panic!("{error}"));
    for (name, case) in cases {
        assert_eq!(ipvs.perform(&[Change::Flush]), [Ok(())]);
        case(&mut ipvs);
        println!("ipvs: ok: {name}");
    }
}

fn every_kind_of_service_matches_ipvsadm(ipvs: &mut Ipvs) {
    let (entries, lines): (Vec<TableEntry>, Vec<&str>) = every_kind().into_iter().unzip();
    succeed(ipvs, &entries.iter().flat_map(additions).collect::<Vec<_>>());
    let saved = ipvsadm("-Sn");
    let mut expected: Vec<&str> = lines.iter().flat_map(|lines| lines.lines().map(str::trim)).collect();
    let mut found: Vec<&str> = saved.lines().map(str::trim).collect();
    expected.sort_unstable();
    found.sort_unstable();
    assert_eq!(found, expected);
    let table = ipvs.table().unwrap();
    assert_eq!(table.len(), entries.len());
    for entry in &entries {
        let found = table.iter().find(|found| found.id == entry.id).map(sorted);
        assert_eq!(found, Some(sorted(entry)));
    }
}

fn additions_and_removals_are_idempotent(ipvs: &mut Ipvs) {
    let (service, settings) = service("10.0.0.100:80");
    let (id, got) = destination("10.1.1.2:80");
    let add = [Change::AddService(service, settings.clone()), Change::AddDestination(service, id, got)];
    succeed(ipvs, &add);
    succeed(ipvs, &add);
    let entry = TableEntry { id: service, settings, destinations: vec![(id, got)] };
    assert_eq!(ipvs.table().unwrap(), [entry]);
    let remove = [Change::RemoveDestination(service, id), Change::RemoveService(service)];
    succeed(ipvs, &remove);
    succeed(ipvs, &remove);
    succeed(ipvs, &remove[1..]);
    assert_eq!(ipvs.table().unwrap(), []);
}

fn changes_are_made_in_their_order(ipvs: &mut Ipvs) {
    let (service, settings) = service("10.0.0.100:80");
    let (first, got) = destination("10.1.1.2:80");
    let (second, _) = destination("10.1.2.2:80");
    let weight = |weight| DestinationSettings { weight, ..got };
    succeed(
        ipvs,
        &[
            Change::AddService(service, settings.clone()),
            Change::AddDestination(service, first, got),
            Change::SetDestination(service, first, weight(0)),
            Change::SetDestination(service, first, weight(7)),
            // Setting a missing destination adds it.
            Change::SetDestination(service, second, weight(3)),
            Change::RemoveDestination(service, second),
        ],
    );
    let only = |destinations| [TableEntry { id: service, settings: settings.clone(), destinations }];
    assert_eq!(ipvs.table().unwrap(), only(vec![(first, weight(7))]));
    succeed(ipvs, &[Change::RemoveDestination(service, first), Change::SetDestination(service, second, got)]);
    assert_eq!(ipvs.table().unwrap(), only(vec![(second, got)]));
}

fn a_rejection_affects_one_change_and_has_a_reason(ipvs: &mut Ipvs) {
    let (id, settings) = service("10.0.0.100:80");
    let (other, _) = service("10.0.0.100:81");
    let (real, got) = destination("10.1.1.2:80");
    let mut unknown = settings.clone();
    unknown.scheduler = "nonesuch".to_owned();
    let answers = ipvs.perform(&[
        Change::AddService(other, unknown),
        Change::AddDestination(other, real, got),
        Change::SetDestination(other, real, got),
        Change::AddService(id, settings),
        Change::AddDestination(id, real, got),
    ]);
    let messages = answers.iter().map(|answer| answer.as_ref().map_err(ToString::to_string).err());
    let messages: Vec<String> = messages.map(Option::unwrap_or_default).collect();
    let expected = [
        "IPVS cmd IP_VS_SO_SET_ADD(1154) error: Scheduler or persistence engine not found(2) (10.0.0.100:tcp:81)",
        "IPVS cmd IP_VS_SO_SET_ADDDEST(1159) error: No such file or directory(2) (10.0.0.100:tcp:81 -> 10.1.1.2:80)",
        "IPVS cmd IP_VS_SO_SET_EDITDEST(1161) error: No such file or directory(2) (10.0.0.100:tcp:81 -> 10.1.1.2:80)",
        "",
        "",
    ];
    assert_eq!(messages, expected);
    assert_eq!(ipvs.table().unwrap().len(), 1);
}

fn timeouts_are_kept_where_none_is_given(ipvs: &mut Ipvs) {
    let before = ipvs.timeouts().unwrap();
    let [tcp, udp] = [1000, 77].map(Duration::from_secs);
    ipvs.set_timeouts(&Timeouts { tcp, udp, ..Timeouts::default() }).unwrap();
    assert_eq!(ipvs.timeouts().unwrap(), Timeouts { tcp, udp, ..before });
    let shown = ipvsadm("-L --timeout");
    assert!(shown.contains("1000 120 77"), "{shown}");
    ipvs.set_timeouts(&before).unwrap();
    assert_eq!(ipvs.timeouts().unwrap(), before);
}

fn both_ends_of_the_synchronisation_start_and_stop(ipvs: &mut Ipvs) {
    let plain = SyncDaemon {
        interface: IfName::new("rs1").unwrap(),
        id: 7,
        max_length: 0,
        port: 0,
        ttl: 0,
        group: None,
    };
    let chosen = SyncDaemon {
        max_length: 1300,
        port: 9000,
        ttl: 3,
        group: Some([224, 0, 0, 99].into()),
        ..plain.clone()
    };
    ipvs.start_sync_daemon(SyncRole::Master, &chosen).unwrap();
    ipvs.start_sync_daemon(SyncRole::Backup, &plain).unwrap();
    let again = ipvs.start_sync_daemon(SyncRole::Backup, &plain).unwrap_err();
    assert_eq!(
        again.to_string(),
        "IPVS cmd IP_VS_SO_SET_STARTDAEMON(1163) error: Daemon has already run(17)"
    );
    let shown = ipvsadm("-L --daemon");
    for line in [
        "master sync daemon (mcast=rs1, syncid=7, maxlen=1300, group=224.0.0.99, port=9000, ttl=3)",
        "backup sync daemon (mcast=rs1, syncid=7,",
        "group=224.0.0.81, port=8848, ttl=1)",
    ] {
        assert!(shown.contains(line), "no `{line}` in:\n{shown}");
    }
    let running = ipvs.sync_daemons().unwrap();
    let of = |role| running.iter().find(|(other, _)| *other == role).map(|(_, daemon)| daemon).unwrap();
    assert!(of(SyncRole::Master).matches(&chosen) && !of(SyncRole::Master).matches(&plain), "{running:?}");
    assert!(of(SyncRole::Backup).matches(&plain) && !of(SyncRole::Backup).matches(&chosen), "{running:?}");
    for role in [SyncRole::Master, SyncRole::Backup, SyncRole::Master] {
        ipvs.stop_sync_daemon(role).unwrap();
    }
    assert_eq!(ipvsadm("-L --daemon"), "");
}

fn thousands_of_real_servers_take_one_call(ipvs: &mut Ipvs) {
    const SERVICES: u16 = 20;
    const REAL_SERVERS: u16 = 250;
    let mut changes = Vec::new();
    for port in 1..=SERVICES {
        let (id, settings) = service(&format!("10.0.0.100:{port}"));
        changes.push(Change::AddService(id, settings));
        for last in 1..=REAL_SERVERS {
            let (real, got) = destination(&format!("10.1.1.{last}:{port}"));
            changes.push(Change::AddDestination(id, real, got));
        }
    }
    let start = Instant::now();
    succeed(ipvs, &changes);
    let added = start.elapsed();
    let table = ipvs.table().unwrap();
    assert_eq!(table.len(), usize::from(SERVICES));
    assert!(table.iter().all(|entry| entry.destinations.len() == usize::from(REAL_SERVERS)));
    println!(
        "ipvs: ok: {} changes took {added:?}, to read them {:?}",
        changes.len(),
        start.elapsed() - added
    );
}

/// Returns the IPVS changes that create the service `entry` and its real servers.
fn additions(entry: &TableEntry) -> Vec<Change> {
    let service: ServiceId = entry.id;
    let add = Change::AddService(service, entry.settings.clone());
    let real = entry.destinations.iter().map(|(id, got)| Change::AddDestination(service, *id, *got));
    std::iter::once(add).chain(real).collect()
}

/// Returns an IPVS table entry with its real servers sorted, because the kernel lists them in its own order.
fn sorted(entry: &TableEntry) -> TableEntry {
    let mut entry = entry.clone();
    entry.destinations.sort_by_key(|(id, _)| (id.address, id.port));
    entry
}

fn succeed(ipvs: &mut Ipvs, changes: &[Change]) {
    for (change, answer) in changes.iter().zip(ipvs.perform(changes)) {
        assert_eq!(answer, Ok(()), "{change:?}");
    }
}

fn ipvsadm(options: &str) -> String {
    run("ipvsadm", &options.split(' ').collect::<Vec<_>>())
}
