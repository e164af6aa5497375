//! Causes one event in a new cluster, and measures its effect on the clients.
//!
//! An event happens halfway between two adverts, which gives the mean outage of an event at a random time. A service
//! fails halfway between two health checks, and its check then fails halfway between two adverts.

use std::ops::Range;
use std::time::Duration;
use std::{io, thread};

use nix::sys::signal::Signal;
use vrrpd_test_support::command::print_line;
use vrrpd_test_support::lan::now;

use super::check;
use super::client::sleep_until;
use super::cluster::Cluster;
use super::measurement::{Figure, Measurement};
use super::scenario::{Event, Scenario};
use crate::load::millis;
use crate::pair::Node;
use crate::pair::configuration::GARP_DELAY;
use crate::pair::lab::Lab;
use crate::pair::process::Outcome;

const PAUSE: Duration = Duration::from_millis(40);
/// The clients continue for more than an advert interval after a handover, in case the VIP moves again.
const FOLLOW_UP: Duration = Duration::from_millis(1200);
/// The largest acceptable error in the phase of an event, and the longest acceptable stall of a client.
const TOLERANCE: Duration = Duration::from_millis(75);
/// In a guest, all hosts share one slow CPU, so every new process delays the others.
const GUEST_TOLERANCE: Duration = Duration::from_millis(250);

/// Runs a trial and prints the logs of its daemons.
pub(super) fn run(scenario: Scenario) -> io::Result<Outcome<Measurement>> {
    let lab = Lab::new(scenario.network())?;
    let mut trial = Trial { lab: &lab, scenario, cluster: Cluster::new(&lab, scenario)?, disturbance: None };
    let outcome = trial.run();
    print_line(&trial.cluster.logs())?;
    outcome
}

struct Trial<'a> {
    lab: &'a Lab,
    scenario: Scenario,
    cluster: Cluster<'a>,
    disturbance: Option<String>,
}

/// When an event happened, and when a daemon detected it.
struct EventTimes {
    began: Duration,
    detected: Duration,
}

impl EventTimes {
    fn without_detection(began: Duration) -> Self {
        Self { began, detected: began }
    }
}

impl Trial<'_> {
    fn run(&mut self) -> io::Result<Outcome<Measurement>> {
        self.cluster.start()?;
        let times = self.cause_event()?;
        let ended = self.wait_until_settled()?;
        if self.scenario.event().causes_failover() {
            self.require_failover(&(times.began..ended))?;
        }

        let measurement = self.measure(&times, ended);
        Ok(match self.disturbance.take() {
            Some(reason) => Outcome::Disturbed(reason),
            None => Outcome::Measured(measurement),
        })
    }

    fn cause_event(&mut self) -> io::Result<EventTimes> {
        match self.scenario.event() {
            Event::Stop => self.stop(),
            Event::Restart => self.restart(),
            Event::Switchover => self.run_command(&["switchover", "--all"]),
            Event::Maintenance => self.run_command(&["maintenance", "on", "--all"]),
            Event::WeightedCheck | Event::WeightedCheckAtHighPriority | Event::UnweightedCheck => {
                self.fail_service()
            }
            Event::PowerLoss => self.cut_power(),
            Event::HealedPartition { first_advert } => self.heal_partition(first_advert),
            Event::Pause => self.pause(),
        }
    }

    fn stop(&mut self) -> io::Result<EventTimes> {
        let began = self.wait_for_midpoint()?;
        self.cluster.stop_master()?;
        Ok(EventTimes::without_detection(began))
    }

    fn restart(&mut self) -> io::Result<EventTimes> {
        let times = self.stop()?;
        self.cluster.start_daemon(Node::Master)?;
        // With a short advert interval, the backup may hold the VIPs too briefly to wait for that state.
        self.cluster.timeline_mut(Node::Backup).first_advert_after(times.began)?;
        self.cluster.timeline_mut(Node::Master).next_advert()?;
        Ok(times)
    }

    fn run_command(&mut self, arguments: &[&str]) -> io::Result<EventTimes> {
        let began = self.wait_for_midpoint()?;
        self.cluster.run_on_master(arguments)?;
        Ok(EventTimes::without_detection(began))
    }

    fn fail_service(&mut self) -> io::Result<EventTimes> {
        let passed = self.cluster.check().next_success()?;
        sleep_until(passed + check::INTERVAL / 2);
        let began = now();
        self.cluster.kill_service(Node::Master);
        let detected = self.cluster.check().next_failure()?;

        let interval = self.scenario.advert_interval();
        let advert = self.cluster.timeline_mut(Node::Master).first_advert_after(detected - interval)?;
        self.check_timing("the health check", detected.abs_diff(advert + interval / 2));
        Ok(EventTimes { began, detected })
    }

    fn cut_power(&mut self) -> io::Result<EventTimes> {
        let began = self.wait_for_midpoint()?;
        self.cluster.power_off_master()?;
        let detected = self.cluster.timeline_mut(Node::Backup).first_advert_after(began)?;
        Ok(EventTimes { began, detected })
    }

    /// Isolates the master until the clients use the backup, and reconnects it so that `first` sends the next advert.
    fn heal_partition(&mut self, first: Node) -> io::Result<EventTimes> {
        let isolated = self.wait_for_midpoint()?;
        self.lab.connect_master(false)?;
        self.cluster.wait_for_replies(Node::Backup)?;
        // The gratuitous ARPs of the master's startup must not repair the client's neighbor entry.
        sleep_until(isolated + GARP_DELAY);

        let advert = self.cluster.timeline_mut(first.peer()).next_advert()?;
        let began = now();
        self.lab.connect_master(true)?;
        self.check_timing("the reconnection", now() - advert);
        let detected = self.cluster.timeline_mut(first).first_advert_after(began)?;
        Ok(EventTimes { began, detected })
    }

    /// Pauses only the daemon, as CPU starvation would. The service continues to reply.
    fn pause(&mut self) -> io::Result<EventTimes> {
        // Measure a master in its steady state, which has no gratuitous ARPs pending.
        thread::sleep(GARP_DELAY);
        let began = self.wait_for_midpoint()?;
        self.cluster.signal_master(Signal::SIGSTOP)?;
        thread::sleep(PAUSE);
        self.cluster.signal_master(Signal::SIGCONT)?;
        let length = now() - began;
        if length > PAUSE + PAUSE / 8 {
            self.disturbance = Some(format!("the pause took {length:.0?}"));
        }
        Ok(EventTimes::without_detection(began))
    }

    /// Waits until the master is halfway between two adverts, and returns that time.
    fn wait_for_midpoint(&mut self) -> io::Result<Duration> {
        let advert = self.cluster.timeline_mut(Node::Master).next_advert()?;
        let midpoint = advert + self.scenario.advert_interval() / 2;
        sleep_until(midpoint);
        self.check_timing("the event", now().abs_diff(midpoint));
        Ok(now())
    }

    /// Returns the time at which the measurement ends.
    fn wait_until_settled(&mut self) -> io::Result<Duration> {
        let holder = self.scenario.event().final_holder();
        self.cluster.wait_for_sole_holder(holder)?;
        thread::sleep(FOLLOW_UP);
        self.cluster.wait_for_sole_holder(holder)?;

        let ended = now();
        // A request that is still in flight would count as lost.
        self.cluster.wait_for_replies(holder)?;
        Ok(ended)
    }

    /// Without this check, a VIP that never moved would look like a perfect handover.
    fn require_failover(&self, period: &Range<Duration>) -> io::Result<()> {
        for &vip in self.lab.vips() {
            if self.cluster.timeline(Node::Backup).takeovers(vip, period) == 0 {
                return Err(io::Error::other(format!("the backup did not take over {vip} after the event")));
            }
        }
        Ok(())
    }

    fn measure(&mut self, times: &EventTimes, ended: Duration) -> Measurement {
        let period = times.began..ended;
        let master = self.cluster.timeline(Node::Master);
        let backup = self.cluster.timeline(Node::Backup);
        let mut measurement = Measurement::default();
        let mut resolution = Duration::ZERO;

        for client in self.cluster.clients() {
            let trace = client.trace();
            let takeovers = master.takeovers(client.vip(), &period) + backup.takeovers(client.vip(), &period);
            measurement.record(Figure::Handover, millis(trace.udp_outage(&(times.detected..ended))));
            measurement.record(Figure::Outage, millis(trace.udp_outage(&period)));
            measurement.record(Figure::TcpGap, millis(trace.longest_tcp_gap(&period)));
            measurement.record(Figure::Overlap, millis(master.overlap(backup, client.vip(), &period)));
            measurement.record(Figure::Takeovers, takeovers as f64);
            resolution = resolution.max(trace.resolution(&period));
        }
        measurement.record(Figure::Detection, millis(times.detected - times.began));
        measurement.record(Figure::Resolution, millis(resolution));
        self.check_timing("a request", resolution);
        measurement
    }

    fn check_timing(&mut self, subject: &str, error: Duration) {
        let tolerance = if self.scenario.needs_guest() { GUEST_TOLERANCE } else { TOLERANCE };
        if error > tolerance {
            self.disturbance = Some(format!("{subject} was {error:.0?} off schedule"));
        }
    }
}
