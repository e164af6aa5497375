//! Simulated nodes whose priorities are lowered through a tracked file.

use std::sync::Arc;
use std::time::Duration;

use vrrpd_proto::engine::{OperatorAction, OperatorCommand, OperatorReply, TargetOutcome};
use vrrpd_simulate::lan::{HostState, Lan, wire};

use super::super::conf::{ms, secs};
use super::super::models::{address, instance, model};
use super::record::Record;

pub(crate) const SWITCHOVER: OperatorAction = OperatorAction::SwitchOver { release: false };
pub(crate) const MAINTENANCE: OperatorAction =
    OperatorAction::EnterMaintenance { release: false, force: false };

const PENALTY_FILE: &str = "track_file penalty {\n file /run/penalty\n weight -1\n}\n";
const TRACK_PENALTY: &str = "track_file {\n penalty\n}";

/// Returns a configuration with the instance `VI` (VRID 51) and the extra `lines`.
pub(crate) fn single(priority: u8, lines: &str) -> String {
    PENALTY_FILE.to_owned() + &instance("VI", 51, "eth0", priority, &format!("{TRACK_PENALTY}\n{lines}"))
}

/// Like [`single`], with a second instance `VJ` (VRID 52) in the sync group `G`.
pub(crate) fn grouped(priority: u8, lines: &str) -> String {
    let members = instance("VI", 51, "eth0", priority, lines) + &instance("VJ", 52, "eth0", priority, lines);
    format!("{PENALTY_FILE}{members}vrrp_sync_group G {{\n group {{\n VI\n VJ\n }}\n{TRACK_PENALTY}\n}}\n")
}

pub(crate) struct Cluster {
    pub(crate) lan: Lan<Record>,
}

impl Cluster {
    /// Starts one node after another, so that node 0 is MASTER unless another preempts it.
    pub(crate) fn start(seed: u64, configurations: &[String]) -> Self {
        let machines = wire(configurations.iter().map(|text| model(text))).unwrap();
        let mut cluster = Self { lan: Lan::new(machines, seed, Record::default()).unwrap() };
        for node in 0..configurations.len() {
            cluster.lan.start(node).unwrap();
            cluster.settle();
        }
        cluster.lan.observer.clear();
        cluster
    }

    pub(crate) fn settle(&mut self) {
        self.lan.settle(secs(600)).expect("the cluster settles");
    }

    pub(crate) fn record(&self) -> &Record {
        &self.lan.observer
    }

    pub(crate) fn holders(&self, vrid: u8) -> Vec<usize> {
        self.lan.holders(address(vrid)).iter().map(|holder| holder.host).collect()
    }

    pub(crate) fn set_penalty(&mut self, node: usize, penalty: i32) {
        self.lan.set_file(node, "/run/penalty", penalty).unwrap();
    }

    /// Stops a node's daemon, which must remove its VIPs in time. Returns how long that took.
    pub(crate) fn stop(&mut self, node: usize) -> Duration {
        let began = self.lan.now();
        self.lan.stop(node).unwrap();
        while self.lan.hosts()[node].state() != HostState::Stopped {
            assert!(self.lan.now().since(began) < secs(2), "node {node} is still running");
            self.lan.run_for(ms(1));
        }
        assert_eq!(self.lan.hosts()[node].addresses().count(), 0, "node {node} has left a VIP behind");
        self.lan.now().since(began)
    }

    pub(crate) fn send(&mut self, node: usize, action: OperatorAction) {
        let command = OperatorCommand { id: 1, names: vec!["VI".to_owned()], action, info: Arc::default() };
        self.lan.send_command(node, command).unwrap();
    }

    /// Runs a command on node 0 to its end.
    pub(crate) fn command(&mut self, action: OperatorAction) -> TargetOutcome {
        self.send(0, action);
        self.lan.run_for(secs(10));
        match self.lan.take_replies(0).pop() {
            Some((_, OperatorReply::Ended(mut outcomes))) => outcomes.pop().unwrap().1,
            other => panic!("{action:?} returned {other:?}"),
        }
    }
}
