//! Schedules the runs of one node's client probe as the VRRP process does, and passes their results to the real monitor.

use std::collections::VecDeque;
use std::ops::Range;
use std::time::Duration;

use vrrpd_control::moves::ServiceWatch;
use vrrpd_model::config::{ClientProbeTiming, Model};
use vrrpd_model::units::Instant;
use vrrpd_proto::drain::ProbeReport;
use vrrpd_proto::engine::InstanceId;
use vrrpd_proto::track::{
    ClientFailure, ClientProbeMonitor, ClientProbeStatus, ClientRun, FailureKind, HeardMaster, OwnTest,
    PauseReason,
};
use vrrpd_proto::vrrp::{AdvertStatus, Instance, Reason, State};

use super::timeline::InstanceEvent;
use crate::vrrp::harness::conf::ms;

const FIRST_RUN_DELAY: Duration = ms(100);
const EARLY_RETRIES: u8 = 2;
const EARLY_RETRY_INTERVAL: Duration = ms(300);
/// The time between the requests of other hosts.
const CLIENT_INTERVAL: Duration = ms(250);

pub(super) struct Probe {
    timing: ClientProbeTiming,
    acts_on_master: bool,
    monitor: ClientProbeMonitor,
    own_test: OwnTest,
    /// The runs of the own test that are in progress.
    testing: VecDeque<(Instant, ClientRun)>,
    /// Since and until when the supervisor has the clients counted.
    watch: Range<Instant>,
    pub(super) answers_clients: bool,
    next_run: Instant,
    /// How many more runs follow quickly, unless the new master answers.
    retries: u8,
    /// The runs in progress, each with the time at which it ends.
    running: VecDeque<(Instant, ClientRun)>,
}

impl Probe {
    pub(super) fn new(now: Instant, model: &Model) -> Self {
        let (timing, acts_on_master) =
            (model.client_probes[0].timing, !model.instances_that_act_on_master().is_empty());
        let mut monitor = ClientProbeMonitor::new(now, timing);
        monitor.set_acts_on_master(acts_on_master);
        monitor.set_failover(model.client_probes[0].failover);
        let mut own_test = OwnTest::new(now, timing);
        if acts_on_master {
            own_test.expect_stop(now);
        }
        Self {
            timing,
            acts_on_master,
            monitor,
            own_test,
            testing: VecDeque::new(),
            watch: now..now,
            answers_clients: false,
            next_run: now,
            retries: 0,
            running: VecDeque::new(),
        }
    }

    pub(super) fn watch(&mut self, now: Instant) {
        self.own_test.require(now, ServiceWatch::DURATION);
        let since = if self.watch.contains(&now) { self.watch.start } else { now };
        self.watch = since..now + ServiceWatch::DURATION;
    }

    /// Starts and ends the runs of the own test that are due. `failure` is what a run that starts now meets.
    pub(super) fn advance_own_test(&mut self, now: Instant, failure: Option<FailureKind>) {
        if self.own_test.next_run() <= now {
            self.own_test.start_run(now);
            self.testing.push_back(self.run(now, failure));
        }
        while let Some(index) = self.testing.iter().position(|(end, _)| *end <= now) {
            self.own_test.record(&self.testing.remove(index).unwrap().1);
        }
    }

    /// Returns a run that starts now, and when it ends.
    fn run(&self, now: Instant, failure: Option<FailureKind>) -> (Instant, ClientRun) {
        let end =
            now + if failure.is_some_and(FailureKind::is_timeout) { self.timing.timeout() } else { ms(1) };
        let failure = failure.map(|kind| ClientFailure { kind, text: "no answer".into(), paths: Vec::new() });
        (end, ClientRun { began: now, failure, flows: Vec::new() })
    }

    /// Records that the VRRP process continues the work of an earlier one.
    pub(super) fn resume(&mut self, now: Instant) {
        self.monitor.resume(now);
    }

    pub(super) fn record_event(&mut self, now: Instant, event: InstanceEvent) {
        match event {
            InstanceEvent::Entered(State::Master, _) => {
                return self.monitor.pause(now, PauseReason::HoldsVip);
            }
            InstanceEvent::Entered(..) if !self.monitor.holds_vip() => return,
            InstanceEvent::Entered(_, Reason::HigherPriority(..) | Reason::Group)
            | InstanceEvent::MasterChanged => {}
            InstanceEvent::Entered(..) => self.monitor.record_resignation(now),
        }
        if self.acts_on_master && self.monitor.holds_vip() {
            self.own_test.expect_stop(now);
        }
        self.monitor.pause(now, PauseReason::NoAdverts);
        self.next_run = now + FIRST_RUN_DELAY;
        self.retries = EARLY_RETRIES;
    }

    pub(super) fn run_now(&mut self, now: Instant) {
        self.next_run = now;
    }

    /// Starts and ends the runs that are due. `failure` is what a run that starts now meets.
    pub(super) fn advance(&mut self, now: Instant, instance: &Instance, failure: Option<FailureKind>) {
        if self.next_run <= now {
            self.start_run(now, instance, failure);
        }

        while let Some(index) = self.running.iter().position(|(end, _)| *end <= now) {
            let (_, run) = self.running.remove(index).unwrap();
            match heard_master(now, instance) {
                Ok(master) if self.monitor.is_running() => {
                    self.own_test.record_probe(now, &run);
                    self.monitor.record(now, master, &run);
                }
                Ok(_) => {}
                Err(reason) => self.monitor.pause(now, reason),
            }
        }
    }

    fn start_run(&mut self, now: Instant, instance: &Instance, failure: Option<FailureKind>) {
        let retries = self.retries > 0 && !self.monitor.is_answered();
        self.next_run = now + if retries { EARLY_RETRY_INTERVAL } else { self.timing.period() };
        self.retries = self.retries.saturating_sub(1);

        match heard_master(now, instance) {
            Ok(master) => self.monitor.observe(now, master),
            Err(reason) => return self.monitor.pause(now, reason),
        }
        self.running.push_back(self.run(now, failure));
    }

    pub(super) fn report(&self, instance: InstanceId) -> ProbeReport {
        ProbeReport::new(instance, &self.monitor, self.retries == EARLY_RETRIES)
    }

    pub(super) fn status(&self, now: Instant, instance: &Instance) -> ClientProbeStatus {
        let has_seen_clients = self.watch.contains(&now) && now.since(self.watch.start) >= CLIENT_INTERVAL;
        ClientProbeStatus {
            own_test: Some(self.own_test.status(now)),
            answers_clients: self.answers_clients && has_seen_clients && instance.is_master(),
            ..self.monitor.status(now, heard_master(now, instance))
        }
    }
}

fn heard_master(now: Instant, instance: &Instance) -> Result<HeardMaster, PauseReason> {
    if instance.is_master() {
        return Err(PauseReason::HoldsVip);
    }
    if let AdvertStatus::From(address, _) = instance.adverts(now) {
        return Ok(HeardMaster { address, adverts_received: Some(instance.adverts_heard()) });
    }
    let address = instance.election().conditions().reported_master.ok_or(PauseReason::NoAdverts)?;
    Ok(HeardMaster { address, adverts_received: None })
}
