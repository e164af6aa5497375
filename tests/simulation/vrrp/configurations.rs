//! Tests of the simulator's API with parsed configurations: network setup, fault injection and the event history.

use std::time::Duration;

use vrrpd_model::config::Model;
use vrrpd_model::units::IfName;
use vrrpd_proto::vrrp::{NoticeKind, State};
use vrrpd_simulate::lan::{AddressHolder, Error, HostState, Lan, wire};

use super::harness::conf::{ms, secs};
use super::harness::models::{address, instance, model};
use super::history::{History, HistoryEntry, HostEvent};

const HOUR: Duration = secs(3_600);

/// Starts one host per configuration, and runs until nothing changes any more.
fn settled(texts: &[String]) -> Lan<History> {
    let machines = wire(texts.iter().map(|text| model(text))).unwrap();
    let mut lan = Lan::new(machines, 7, History::default()).unwrap();
    (0..texts.len()).for_each(|host| lan.start(host).unwrap());
    lan.settle(HOUR).unwrap();
    lan
}

fn holders(lan: &Lan<History>, vrid: u8) -> Vec<usize> {
    lan.holders(address(vrid)).into_iter().map(|holder| holder.host).collect()
}

#[test]
fn a_failover_is_recorded_with_its_time() {
    let texts = [instance("VI", 51, "eth0", 200, ""), instance("VI", 51, "ens3", 100, "")];
    let mut lan = settled(&texts);
    assert_eq!(holders(&lan, 51), [0]);
    lan.observer.clear();
    let died = lan.now();
    lan.crash(0).unwrap();
    let last = lan.settle(HOUR).unwrap();
    assert_eq!(lan.holders(address(51)), [AddressHolder { host: 1, since: last }]);
    assert!(last.since(died) < secs(4), "{last}");
    let notified = HostEvent::Notified("VI".into(), NoticeKind::Entered(State::Master));
    let of_last: Vec<&HistoryEntry> = lan.observer.entries().filter(|one| one.at == last).collect();
    assert!(
        of_last.iter().any(|one| one.host == 1 && one.what == HostEvent::AddedAddress(address(51))),
        "{of_last:?}"
    );
    assert!(of_last.iter().any(|one| one.host == 1 && one.what == notified), "{of_last:?}");
    lan.start(0).unwrap();
    lan.settle(HOUR).unwrap();
    assert_eq!(holders(&lan, 51), [0], "the higher-priority node preempts");
}

#[test]
fn unicast_peers_find_each_other_by_the_addresses_in_their_lists() {
    let peers = |list: &[u8]| {
        let lines: String = list.iter().map(|last| format!("  198.51.100.{last}\n")).collect();
        format!(" unicast_peer {{\n{lines} }}\n")
    };
    let texts = [
        instance("VI", 51, "eth0", 150, &peers(&[2, 3])),
        instance("VI", 51, "eth0", 200, &peers(&[1, 3])),
        instance("VI", 51, "eth0", 100, &peers(&[1, 2])),
    ];
    let mut lan = settled(&texts);
    assert_eq!(holders(&lan, 51), [1]);
    lan.stop(1).unwrap();
    lan.settle(HOUR).unwrap();
    assert_eq!(holders(&lan, 51), [0]);
}

#[test]
fn a_vmac_is_created_and_follows_its_parent() {
    let texts = [200, 100].map(|priority| instance("VI", 51, "eth0", priority, " use_vmac\n"));
    let mut lan = settled(&texts);
    assert_eq!(holders(&lan, 51), [0]);
    assert_eq!(lan.hosts()[0].links().count(), 2);
    let eth0 = IfName::new("eth0").unwrap();
    lan.set_link(0, &eth0, false).unwrap();
    lan.settle(HOUR).unwrap();
    assert_eq!(holders(&lan, 51), [1]);
    lan.set_link(0, &eth0, true).unwrap();
    lan.settle(HOUR).unwrap();
    assert_eq!(holders(&lan, 51), [0]);
}

#[test]
fn a_failing_check_moves_a_whole_sync_group() {
    let check = "vrrp_script web {\n script \"/bin/true\"\n interval 2\n fall 2\n}\n";
    let group = "vrrp_sync_group G {\n group {\n A\n B\n }\n}\n";
    let text = |priority| {
        let tracks = " track_script {\n web\n }\n";
        let members = instance("A", 51, "eth0", priority, tracks) + &instance("B", 52, "eth1", priority, "");
        format!("{check}{members}{group}")
    };
    let mut lan = settled(&[text(200), text(100)]);
    assert_eq!((holders(&lan, 51), holders(&lan, 52)), (vec![0], vec![0]));
    lan.set_check(0, "web", false).unwrap();
    lan.settle(HOUR).unwrap();
    assert_eq!((holders(&lan, 51), holders(&lan, 52)), (vec![1], vec![1]));
}

#[test]
fn a_cut_causes_a_split_brain_until_it_is_restored() {
    let mut lan = settled(&[instance("VI", 51, "eth0", 200, ""), instance("VI", 51, "eth0", 100, "")]);
    lan.network.cut(0, 0, 1);
    lan.settle(HOUR).unwrap();
    assert_eq!(holders(&lan, 51), [0, 1]);
    lan.network.restore(0, 0, 1);
    lan.settle(HOUR).unwrap();
    assert_eq!(holders(&lan, 51), [0]);
}

#[test]
fn the_seed_determines_the_whole_run() {
    let run = |seed| {
        let texts = [instance("VI", 51, "eth0", 200, ""), instance("VI", 51, "eth0", 100, "")];
        let mut lan =
            Lan::new(wire(texts.iter().map(|text| model(text))).unwrap(), seed, History::default()).unwrap();
        lan.network.loss = 500;
        lan.network.jitter = ms(20);
        lan.lateness = ms(5);
        lan.start(0).unwrap();
        lan.start(1).unwrap();
        lan.run_for(secs(600));
        lan.observer.entries().cloned().collect::<Vec<_>>()
    };
    assert_eq!(run(1), run(1));
    assert_ne!(run(1), run(2));
}

#[test]
fn invalid_operations_return_errors() {
    let mut lan = settled(&[instance("VI", 51, "eth0", 200, "")]);
    let eth1 = IfName::new("eth1").unwrap();
    assert_eq!(lan.crash(1), Err(Error::NoHost(1)));
    assert_eq!(lan.start(0), Err(Error::WrongState(0, HostState::Running)));
    assert_eq!(lan.set_link(0, &eth1, false), Err(Error::NoInterface(0, eth1)));
    assert_eq!(lan.set_check(0, "web", false), Err(Error::NoCheck(0, "web".to_owned())));
    assert_eq!(wire(vec![Model::default(); 300]).err(), Some(Error::TooManyHosts(254)));
}
