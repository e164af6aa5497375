//! Causes one failure or hiccup in a new cluster, and measures its effect on the clients.

use std::time::{Duration, Instant};
use std::{io, thread};

use super::clients::{Clients, KEEP_ALIVE_PAUSE};
use super::configuration::{Timing, install_script};
use super::fault::Fault;
use super::measurement::Measurement;
use super::record::Kind;
use super::scenario::Scenario;
use crate::connections::cluster::Cluster;
use crate::connections::topology::Topology;
use crate::pair::Node;
use crate::pair::configuration::GARP_DELAY;
use crate::pair::lab::Lab;
use crate::pair::process::Outcome;

/// The number of connections of each kind that are open before the event.
const OLD_CONNECTIONS: usize = 5;
/// The fractions of a hiccup after which further connections open, mostly to the interim master.
const LATE_CONNECTIONS: [f64; 5] = [0.55, 0.65, 0.75, 0.85, 0.95];
/// The clients run for at least this time before the event.
const WARM_UP: Duration = Duration::from_millis(500);
/// Only data that arrives this long after an event shows that a connection has survived, because vrrpd gives up on a
/// silent node after 3.7 s.
const SETTLE_TIME: Duration = Duration::from_secs(4);
/// A trial ends at the latest this long after its event. keepalived needs up to 9 s to replace a hanging proxy.
pub(super) const OBSERVATION_LIMIT: Duration = Duration::from_secs(12);
/// The longest acceptable time between two new clients after a failure, and the longest overrun of a hiccup.
const TOLERANCE: Duration = Duration::from_millis(75);

pub(super) fn run(scenario: Scenario) -> io::Result<Outcome<Measurement>> {
    let topology = Topology::new(scenario.variant().topology())?;
    let mut trial = Trial { lab: topology.lab(), scenario, cluster: Cluster::new(&topology, scenario)? };
    trial.run().map_err(|error| io::Error::other(format!("{error}\n{}", trial.cluster.logs())))
}

struct Trial<'a> {
    lab: &'a Lab,
    scenario: Scenario,
    cluster: Cluster<'a>,
}

impl<'a> Trial<'a> {
    fn run(&mut self) -> io::Result<Outcome<Measurement>> {
        self.start_daemons()?;
        let clients = self.start_clients()?;
        if self.cluster.has_been_master(Node::Backup) {
            return Ok(Outcome::Disturbed("the backup took over before the event".to_owned()));
        }
        require_working_connections(&clients)?;

        let began = Instant::now();
        self.cause_event(&clients, began)?;
        let ended = Instant::now();

        let settled = ended + SETTLE_TIME;
        let record = clients.wait_until_settled(settled, ended + OBSERVATION_LIMIT);
        let measurement = Measurement::of(&record, began, settled)
            .with_daemons(self.cluster.has_been_master(Node::Backup), &self.cluster.logs());

        let timing_error = if self.scenario.event().is_hiccup() {
            (ended - began).saturating_sub(self.scenario.duration())
        } else {
            require_failover(&measurement)?;
            record.resolution(began)
        };
        if timing_error > TOLERANCE {
            return Ok(Outcome::Disturbed(format!("the benchmark was {timing_error:.0?} off schedule")));
        }
        Ok(Outcome::Measured(measurement))
    }

    /// Returns when the master has no gratuitous ARPs pending, which could repair the client's neighbor entry.
    fn start_daemons(&mut self) -> io::Result<()> {
        for node in Node::ALL {
            install_script(&self.cluster.directory(node))?;
        }
        self.cluster.start_master()?;
        let took_over = Instant::now();
        self.cluster.start_backup()?;
        thread::sleep(GARP_DELAY.saturating_sub(took_over.elapsed()));
        Ok(())
    }

    /// Returns at the scenario's phase between two adverts and two health checks.
    fn start_clients(&self) -> io::Result<Clients<'a>> {
        let clients = Clients::start(self.lab)?;
        for index in 0..OLD_CONNECTIONS {
            // Staggered requests make the retransmissions of the connections differ, as those of real clients do.
            let delay = KEEP_ALIVE_PAUSE.mul_f64(index as f64 / OLD_CONNECTIONS as f64);
            clients.open(Kind::Download, delay)?;
            clients.open(Kind::KeepAlive, delay)?;
        }
        thread::sleep(WARM_UP + Timing::of(self.scenario.setup()).period().mul_f64(self.scenario.phase()));
        Ok(clients)
    }

    /// Returns when a failure has happened, or when a hiccup is over.
    fn cause_event(&self, clients: &Clients<'_>, began: Instant) -> io::Result<()> {
        let proxy = self.cluster.haproxy_pid(Node::Master).expect("the cluster has started HAProxy");
        let fault = Fault::new(self.lab, self.scenario, proxy);
        fault.cause()?;
        if !self.scenario.event().is_hiccup() {
            return Ok(());
        }

        let duration = self.scenario.duration();
        for fraction in LATE_CONNECTIONS {
            clients.open(Kind::KeepAlive, duration.mul_f64(fraction).saturating_sub(began.elapsed()))?;
        }
        thread::sleep(duration.saturating_sub(began.elapsed()));
        fault.undo()
    }
}

/// Without this check, a trial with no connections would look like a perfect result.
fn require_working_connections(clients: &Clients<'_>) -> io::Result<()> {
    let record = clients.record();
    let open = record.connections().iter().filter(|connection| connection.broken_at().is_none()).count();
    if open == 2 * OLD_CONNECTIONS && record.is_settled(Instant::now() - WARM_UP) {
        return Ok(());
    }
    Err(io::Error::other("the master did not serve all clients before the event"))
}

fn require_failover(measurement: &Measurement) -> io::Result<()> {
    if measurement.has_backup_taken_over() && measurement.has_recovered() {
        return Ok(());
    }
    Err(io::Error::other(format!("the backup did not serve new clients within {OBSERVATION_LIMIT:?}")))
}
