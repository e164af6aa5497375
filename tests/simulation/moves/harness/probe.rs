//! Schedules the runs of one node's client probe as the VRRP process does, and passes their results to the real monitor.

use std::collections::VecDeque;
use std::time::Duration;

use vrrpd_model::config::ClientProbeTiming;
use vrrpd_model::units::Instant;
use vrrpd_proto::drain::ProbeReport;
use vrrpd_proto::engine::InstanceId;
use vrrpd_proto::track::{
    ClientFailure, ClientProbeMonitor, ClientProbeStatus, ClientRun, FailureKind, HeardMaster, PauseReason,
};
use vrrpd_proto::vrrp::{AdvertStatus, Instance, Reason, State};

use super::timeline::InstanceEvent;
use crate::vrrp::harness::conf::ms;

const FIRST_RUN_DELAY: Duration = ms(100);
const EARLY_RETRIES: u8 = 2;
const EARLY_RETRY_INTERVAL: Duration = ms(300);

pub(super) struct Probe {
    monitor: ClientProbeMonitor,
    next_run: Instant,
    /// How many more runs follow quickly, unless the new master answers.
    retries: u8,
    /// The runs in progress, each with the time at which it ends.
    running: VecDeque<(Instant, ClientRun)>,
}

impl Probe {
    pub(super) fn new(now: Instant, acts_on_master: bool) -> Self {
        let mut monitor = ClientProbeMonitor::new(now, ClientProbeTiming::default());
        monitor.set_acts_on_master(acts_on_master);
        Self { monitor, next_run: now, retries: 0, running: VecDeque::new() }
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
                Ok(master) if self.monitor.is_running() => self.monitor.record(now, master, &run),
                Ok(_) => {}
                Err(reason) => self.monitor.pause(now, reason),
            }
        }
    }

    fn start_run(&mut self, now: Instant, instance: &Instance, failure: Option<FailureKind>) {
        let timing = ClientProbeTiming::default();
        let retries = self.retries > 0 && !self.monitor.is_answered();
        self.next_run = now + if retries { EARLY_RETRY_INTERVAL } else { timing.period() };
        self.retries = self.retries.saturating_sub(1);

        match heard_master(now, instance) {
            Ok(master) => self.monitor.observe(now, master),
            Err(reason) => return self.monitor.pause(now, reason),
        }
        let end = now + if failure == Some(FailureKind::Silent) { timing.timeout() } else { ms(1) };
        let failure = failure.map(|kind| ClientFailure { kind, text: "no answer".into() });
        self.running.push_back((end, ClientRun { began: now, failure, flows: Vec::new() }));
    }

    pub(super) fn report(&self, instance: InstanceId) -> ProbeReport {
        ProbeReport::new(instance, &self.monitor, self.retries == EARLY_RETRIES)
    }

    pub(super) fn status(&self, now: Instant, instance: &Instance) -> ClientProbeStatus {
        self.monitor.status(now, heard_master(now, instance))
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
