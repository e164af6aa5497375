//! Random faults for a LAN of three nodes that share a lease.

use std::sync::Arc;

use vrrpd_model::config::Model;
use vrrpd_model::units::IfName;
use vrrpd_proto::engine::{CommandInfo, OperatorAction, OperatorCommand};
use vrrpd_simulate::lan::{HostState, Lan, Observer, Random};

use super::conf::ms;
use super::models::address;

/// Injects one random fault, repair or command. `model` builds the configuration of a node with a given
/// priority, for reloads.
pub(crate) fn inject_fault<W: Observer>(
    lan: &mut Lan<W>,
    random: &mut Random,
    model: &dyn Fn(usize, u8) -> Model,
) {
    let host = random.below(3);
    let other = (host + 1 + random.below(2)) % 3;
    let state = lan.hosts()[host].state();
    let runs = state == HostState::Running;
    let eth0 = IfName::new("eth0").unwrap();
    match random.below(21) {
        0 => lan.network.cut(0, host, other),
        1 => {
            lan.network.cut(0, host, other);
            lan.network.cut(0, other, host);
        }
        2 => lan.network.partition(0, &[&[host], &[other]]),
        3 => lan.network.heal(),
        4 => lan.etcd.cut.push(host),
        5 => lan.etcd.cut.clear(),
        6 => lan.etcd.is_down = !lan.etcd.is_down,
        7 => lan.elect_leader(ms([300, 1_700, 5_000][random.below(3)])),
        8 => lan.etcd.loss = [0, 100, 500][random.below(3)],
        9 if runs => lan.kill_worker(host).unwrap(),
        10 if state == HostState::WorkerDead => lan.respawn_worker(host).unwrap(),
        11 if matches!(state, HostState::WorkerDead | HostState::Off | HostState::Stopped) => {
            lan.start(host).unwrap()
        }
        12 if runs => lan.pause(host).unwrap(),
        13 if matches!(state, HostState::Paused | HostState::Suspended) => lan.wake(host).unwrap(),
        14 if runs => lan.crash(host).unwrap(),
        15 if runs => lan.stop(host).unwrap(),
        16 if runs => {
            let task = OperatorAction::SwitchOver { release: random.below(2) == 0 };
            lan.send_command(
                host,
                OperatorCommand {
                    id: 1,
                    names: Vec::new(),
                    action: task,
                    info: Arc::<CommandInfo>::default(),
                },
            )
            .unwrap();
        }
        17 if runs => lan.reload(host, model(host, [200, 150, 100][random.below(3)])).unwrap(),
        18 if runs => lan.suspend(host).unwrap(),
        19 => lan.set_link(host, &eth0, random.below(2) == 0).unwrap(),
        20 => lan.remove_address(host, address(51)).unwrap(),
        _ => {}
    }
}

/// Repairs all faults of the network, etcd and the hosts.
pub(crate) fn repair_all<W: Observer>(lan: &mut Lan<W>) {
    lan.network.heal();
    lan.etcd.cut.clear();
    lan.etcd.is_down = false;
    lan.etcd.loss = 0;
    for host in 0..3 {
        lan.set_link(host, &IfName::new("eth0").unwrap(), true).unwrap();
        match lan.hosts()[host].state() {
            HostState::Paused | HostState::Suspended => lan.wake(host).unwrap(),
            HostState::WorkerDead => lan.respawn_worker(host).unwrap(),
            HostState::Off | HostState::Stopped => lan.start(host).unwrap(),
            HostState::Running => {}
        }
    }
}
