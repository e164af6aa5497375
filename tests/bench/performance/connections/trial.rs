//! Makes one move in a new cluster under load, and counts the connections that break.

use std::time::{Duration, Instant};
use std::{io, thread};

use serde::{Deserialize, Serialize};

use super::cluster::Cluster;
use super::scenario::{Move, Scenario};
use super::tally::Tally;
use super::topology::Topology;
use super::traffic::{Connection, DOWNLOAD_INTERVAL, DOWNLOAD_TIME, Traffic};
use crate::pair::Node;

/// The default of `advert_int`.
const ADVERT_INTERVAL: Duration = Duration::from_secs(1);
/// For how long a rebooting node is off.
const DOWNTIME: Duration = Duration::from_secs(1);

#[derive(Serialize, Deserialize)]
pub(super) struct Outcome {
    tally: Tally,
    /// A line for each broken connection, followed by the logs of the daemons.
    details: String,
}

impl Outcome {
    pub(super) fn tally(&self) -> Tally {
        self.tally
    }

    pub(super) fn details(&self) -> &str {
        &self.details
    }
}

pub(super) fn run(scenario: Scenario) -> io::Result<Outcome> {
    let topology = Topology::new(scenario.variant())?;
    let mut cluster = Cluster::new(&topology, scenario)?;
    measure(&topology, &mut cluster, scenario.kind())
        .map_err(|error| io::Error::other(format!("{error}\n{}", cluster.logs())))
}

fn measure(topology: &Topology, cluster: &mut Cluster<'_>, kind: Move) -> io::Result<Outcome> {
    cluster.start_master()?;
    if kind != Move::Failback {
        cluster.start_backup()?;
    }

    let (began, connections) = Traffic::during(topology, |traffic| {
        traffic.wait_for_replies(Node::Master)?;
        // The move begins at a random point between two adverts.
        thread::sleep(ADVERT_INTERVAL.mul_f64(fastrand::f64()));
        let began = Instant::now();
        Trial { cluster, traffic }.make_move(kind)?;
        // The load continues, in case the VIP moves again.
        thread::sleep(ADVERT_INTERVAL);
        Ok(began)
    })?;

    let details = describe_broken(&connections, began) + &cluster.logs();
    Ok(Outcome { tally: Tally::of(&connections), details })
}

struct Trial<'a, 'lab> {
    cluster: &'a mut Cluster<'lab>,
    traffic: &'a Traffic<'a>,
}

impl Trial<'_, '_> {
    /// Every move waits for replies from the new master, or a VIP that never moved would look like a perfect result.
    fn make_move(&mut self, kind: Move) -> io::Result<()> {
        match kind {
            Move::Switchover => self.switch_over(),
            Move::Maintenance => self.maintain(),
            Move::Failback => self.fail_back(),
            Move::Restart => self.restart(),
            Move::Reboot => self.reboot(),
            Move::Back => self.switch_over_and_back(),
        }
    }

    fn switch_over(&mut self) -> io::Result<()> {
        self.cluster.switch_over()?;
        self.traffic.wait_for_replies(Node::Backup)
    }

    fn maintain(&mut self) -> io::Result<()> {
        self.cluster.enter_maintenance()?;
        self.traffic.wait_for_replies(Node::Backup)?;
        self.cluster.power_off_master()
    }

    fn fail_back(&mut self) -> io::Result<()> {
        self.cluster.start_daemon(Node::Backup)?;
        self.traffic.wait_for_replies(Node::Backup)
    }

    fn restart(&mut self) -> io::Result<()> {
        self.cluster.stop_master()?;
        self.cluster.start_daemon(Node::Master)?;
        self.traffic.wait_for_replies(Node::Backup)?;
        self.traffic.wait_for_replies(Node::Master)
    }

    fn reboot(&mut self) -> io::Result<()> {
        self.cluster.stop_master()?;
        self.cluster.power_off_master()?;
        thread::sleep(DOWNTIME);
        self.cluster.boot_master()?;
        self.traffic.wait_for_replies(Node::Backup)?;
        self.traffic.wait_for_replies(Node::Master)
    }

    fn switch_over_and_back(&mut self) -> io::Result<()> {
        self.switch_over()?;
        let moved = Instant::now();
        // The preemption takes three advert intervals, in which the backup accepts downloads of its own.
        self.cluster.switch_back()?;
        self.traffic.wait_for_replies(Node::Master)?;

        let absence = moved.elapsed();
        if absence > DOWNLOAD_TIME - DOWNLOAD_INTERVAL {
            return Err(io::Error::other(format!(
                "the VIP returned after {absence:.1?}, when the master's downloads had ended; use an idle machine"
            )));
        }
        Ok(())
    }
}

/// Times are in seconds since the move `began`.
fn describe_broken(connections: &[Connection], began: Instant) -> String {
    let mut lines = String::new();
    for connection in connections {
        if let Err(breakage) = connection.result() {
            let kind = if connection.is_download() { "download" } else { "request" };
            let opened = offset(connection.opened(), began);
            let ended = offset(connection.ended(), began);
            lines += &format!("the {kind} from {opened:+.3} s to {ended:+.3} s {breakage}\n");
        }
    }
    lines
}

/// Returns the seconds from `origin` to `time`, which are negative if `time` is earlier.
pub(super) fn offset(time: Instant, origin: Instant) -> f64 {
    time.duration_since(origin).as_secs_f64() - origin.duration_since(time).as_secs_f64()
}
