//! The client probe of one instance: what its next run does, and what its results show.

use std::net::IpAddr;
use std::time::Duration;

use rustc_hash::FxHashSet;
use vrrpd_model::config::{ClientProbe, VipIndex};
use vrrpd_model::units::Instant;
use vrrpd_proto::drain::ProbeReport;
use vrrpd_proto::engine::{Engine, InstanceId};
use vrrpd_proto::track::{
    AnswerTally, ClientProbeMonitor, ClientProbeStatus, HeardMaster, Outage, OwnTest, PauseReason, ProbeKey,
    ProbeOutages, ProbePath, SeenPacket, SkippedLine,
};
use vrrpd_proto::vrrp::{AdvertStatus, Instance, Reason};

use super::destinations::{Destinations, Selection};
use super::nat_check::CheckedRun;
use super::own_test::{test_addresses, untestable_lines};
use crate::daemon::ipc::probes::{ClientRunRequest, key_of};

/// The first run against a new master is repeated this often and this soon, until one is answered. A command is waiting
/// for that, and a lost SYN would be sent again only after 1 s.
const EARLY_RETRIES: u8 = 2;
const EARLY_RETRY_INTERVAL: Duration = Duration::from_millis(300);

pub(super) struct Entry {
    key: ProbeKey,
    period: Duration,
    /// The index of the instance in the configuration.
    position: usize,
    destinations: Destinations,
    /// The lines that the last run has left out.
    skipped: Vec<SkippedLine>,
    phase: Phase,
    monitor: ClientProbeMonitor,
    outages: ProbeOutages,
    /// The outages that have ended, until they are taken.
    ended: Vec<Outage>,
    acts_on_master: bool,
    /// `None` if all lines are among `untestable`.
    own_test: Option<OwnTest>,
    untestable: Vec<usize>,
    tally: AnswerTally,
    /// When the supervisor's last request to count the clients ends.
    tally_until: Instant,
}

/// What the next run is.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    FirstOfNewMaster,
    /// An early retry. The number counts it and the later ones.
    Retry(u8),
    Periodic,
}

impl Entry {
    /// `previous` is the instance's entry before a reload.
    pub(super) fn new(
        now: Instant,
        client_probe: &ClientProbe,
        position: usize,
        engine: &Engine,
        vips: &VipIndex<'_>,
        acts_on_master: bool,
        previous: Option<Self>,
    ) -> Self {
        let (key, timing) = (key_of(client_probe), client_probe.timing);
        let mut skipped = Vec::new();
        let mut own_test = None;
        let mut outages = ProbeOutages::default();
        let (mut monitor, destinations, phase) = match previous {
            Some(mut previous) => {
                outages = previous.outages;
                if previous.key == key {
                    skipped = previous.skipped;
                    own_test = previous.own_test;
                } else {
                    previous.monitor.restart(now, timing);
                }
                (previous.monitor, Some(previous.destinations), previous.phase)
            }
            None => (ClientProbeMonitor::new(now, timing), None, Phase::Periodic),
        };
        monitor.set_acts_on_master(acts_on_master);
        monitor.set_failover(client_probe.failover);

        let own_test = own_test.unwrap_or_else(|| {
            let mut own_test = OwnTest::new(now, timing);
            if acts_on_master {
                own_test.expect_stop(now);
            }
            own_test
        });
        let untestable = untestable_lines(client_probe, vips);
        Self {
            key,
            period: timing.period(),
            position,
            destinations: Destinations::new(client_probe, engine, vips, destinations),
            skipped,
            phase,
            monitor,
            outages,
            ended: Vec::new(),
            acts_on_master,
            own_test: (untestable.len() < client_probe.probes.len()).then_some(own_test),
            untestable,
            tally: AnswerTally::default(),
            tally_until: now,
        }
    }

    pub(super) fn key(&self) -> ProbeKey {
        self.key
    }

    pub(super) fn resume(&mut self, now: Instant) {
        self.monitor.resume(now);
    }

    pub(super) fn report(&self, instance: InstanceId) -> ProbeReport {
        ProbeReport::new(instance, &self.monitor, self.phase == Phase::FirstOfNewMaster)
    }

    /// Whether the instance was MASTER when this entry last saw it.
    pub(super) fn holds_vip(&self) -> bool {
        self.monitor.holds_vip()
    }

    /// Records that the instance is MASTER.
    pub(super) fn record_own_vips(&mut self, now: Instant) {
        self.pause(now, PauseReason::HoldsVip);
    }

    /// Records that the instance has left MASTER for `reason`.
    pub(super) fn record_departure(&mut self, now: Instant, reason: Reason) {
        if !matches!(reason, Reason::HigherPriority(..) | Reason::Group) {
            self.monitor.record_resignation(now);
        }
        if let Some(own_test) = self.own_test.as_mut().filter(|_| self.acts_on_master) {
            own_test.expect_stop(now);
        }
        self.tally_until = now;
    }

    pub(super) fn next_own_test(&self) -> Option<Instant> {
        self.own_test.as_ref().map(OwnTest::next_run)
    }

    /// Returns the run of the own test that is due. `vips` are those of all instances.
    pub(super) fn request_own_test(
        &mut self,
        now: Instant,
        engine: &Engine,
        vips: &FxHashSet<IpAddr>,
    ) -> Option<ClientRunRequest> {
        self.own_test.as_mut()?.start_run(now);
        let own = test_addresses(self.instance(engine).ok()?.settings(), engine.view().interfaces(), vips);
        Some(ClientRunRequest::new(self.key, self.untestable.iter().copied()).for_own_test(own))
    }

    /// Keeps the own test current `until` that time, and counts the `packets` at the paths that have `failed`.
    pub(super) fn watch(
        &mut self,
        now: Instant,
        until: Instant,
        failed: &[ProbePath],
        packets: &[SeenPacket],
        engine: &Engine,
    ) {
        if let Some(own_test) = &mut self.own_test {
            own_test.require(now, until.since(now));
        }
        if self.tally_until <= now {
            self.tally = AnswerTally::default();
        }
        let is_own = |address| engine.view().interfaces().holding(address).is_some();
        self.tally.record(now, failed, packets, is_own);
        self.tally_until = until;
    }

    /// Discards the results, because another node has become MASTER or is about to.
    pub(super) fn record_new_master(&mut self, now: Instant) {
        self.pause(now, PauseReason::NoAdverts);
        self.phase = Phase::FirstOfNewMaster;
    }

    /// Returns the run that is due, unless the probe is paused or needs no retry.
    pub(super) fn request_run(&mut self, now: Instant, engine: &Engine) -> Option<ClientRunRequest> {
        let phase = self.phase;
        let is_needless_retry = matches!(phase, Phase::Retry(_)) && self.monitor.is_answered();
        self.phase = match phase {
            Phase::FirstOfNewMaster => Phase::Retry(EARLY_RETRIES),
            Phase::Retry(left) if left > 1 && !is_needless_retry => Phase::Retry(left - 1),
            Phase::Retry(_) | Phase::Periodic => Phase::Periodic,
        };
        if is_needless_retry {
            return None;
        }

        match self.prepare_run(now, engine, phase) {
            Ok(master) => {
                self.monitor.observe(now, master);
                Some(ClientRunRequest::new(self.key, self.skipped.iter().map(|line| line.position)))
            }
            Err(reason) => {
                self.pause(now, reason);
                None
            }
        }
    }

    pub(super) fn time_to_next_run(&self) -> Duration {
        if self.phase == Phase::Periodic { self.period } else { self.period.min(EARLY_RETRY_INTERVAL) }
    }

    /// Selects the lines to run. Returns the master that they reach, or why the result would not be that of a client.
    fn prepare_run(
        &mut self,
        now: Instant,
        engine: &Engine,
        phase: Phase,
    ) -> Result<HeardMaster, PauseReason> {
        let instance = self.instance(engine)?;
        let master = heard_master(now, instance)?;
        let routable = self.look_up_routes(now, instance, engine)?;
        let selection = self.destinations.without_new_vips(routable, instance)?;
        self.skipped = selection.skipped;

        let has_own_interface = instance.settings().own_interfaces().next().is_some();
        for route in &selection.routes {
            // The cache may have an earlier master, whose successor's announcement is late or was ignored.
            let may_be_outdated = phase == Phase::FirstOfNewMaster;
            // This node's VMAC interface takes the master's solicitations, because it has their source MAC address.
            // Only a solicitation from here tells the master where to send its reply.
            let must_solicit = has_own_interface && route.is_ipv6();
            if may_be_outdated || must_solicit {
                route.forget_neighbor();
            }
        }
        Ok(master)
    }

    pub(super) fn record_run(&mut self, now: Instant, engine: &Engine, checked: &CheckedRun) {
        if checked.key != self.key {
            if let Some(own_test) = &mut self.own_test {
                own_test.record(&checked.run);
            }
            return;
        }

        let master = match self.reachable_master(now, engine) {
            Ok(master) => master,
            Err(reason) => return self.pause(now, reason),
        };
        // The run began before the change of master or of a route, or before the probe paused.
        if !self.monitor.is_running() {
            return;
        }

        if let Some(destination) = checked.redirected {
            return self.monitor.record_inconclusive(
                now,
                master,
                &checked.run,
                PauseReason::Translated(destination),
            );
        }
        if let Some(own_test) = &mut self.own_test {
            own_test.record_probe(now, &checked.run);
        }
        self.monitor.record(now, master, &checked.run);
        self.ended.extend(self.outages.record(now, &checked.run, &self.monitor));
        if checked.run.failure.is_none() {
            self.destinations.record_service(&self.skipped);
        }
    }

    fn reachable_master(&mut self, now: Instant, engine: &Engine) -> Result<HeardMaster, PauseReason> {
        let instance = self.instance(engine)?;
        let master = heard_master(now, instance)?;
        self.look_up_routes(now, instance, engine)?;
        Ok(master)
    }

    /// Returns the lines that have a route. If they have changed, this discards the runs so far: a failure may be due to
    /// the lost route, and the network behind a new route may not be ready yet.
    fn look_up_routes(
        &mut self,
        now: Instant,
        instance: &Instance,
        engine: &Engine,
    ) -> Result<Selection, PauseReason> {
        let routable = self.destinations.routable_lines(instance.settings(), engine)?;
        let before = self.skipped.iter().filter(|line| !matches!(line.reason, PauseReason::NewVip(_)));
        if self.monitor.is_running() && !before.eq(&routable.skipped) {
            self.monitor.discard_runs(now);
            self.skipped.clone_from(&routable.skipped);
        }
        Ok(routable)
    }

    fn instance<'e>(&self, engine: &'e Engine) -> Result<&'e Instance, PauseReason> {
        engine.instances().nth(self.position).ok_or(PauseReason::NoAdverts)
    }

    fn pause(&mut self, now: Instant, reason: PauseReason) {
        self.skipped.clear();
        if reason == PauseReason::HoldsVip {
            self.destinations.record_service(&[]);
        }
        self.monitor.pause(now, reason);
        self.ended.extend(self.outages.pause(now));
    }

    pub(super) fn record_stop(&mut self, now: Instant) {
        self.ended.extend(self.outages.stop(now));
    }

    pub(super) fn take_outages(&mut self) -> Vec<Outage> {
        std::mem::take(&mut self.ended)
    }

    pub(super) fn status(&self, now: Instant, instance: &Instance) -> ClientProbeStatus {
        ClientProbeStatus {
            skipped: self.skipped.clone(),
            own_test: self.own_test.as_ref().map(|own_test| own_test.status(now)),
            answers_clients: now < self.tally_until && self.tally.answers_most(),
            ..self.monitor.status(now, heard_master(now, instance))
        }
    }
}

fn heard_master(now: Instant, instance: &Instance) -> Result<HeardMaster, PauseReason> {
    match instance.adverts(now) {
        _ if instance.is_master() => Err(PauseReason::HoldsVip),
        AdvertStatus::From(address, _) => {
            Ok(HeardMaster { address, adverts_received: Some(instance.adverts_heard()) })
        }
        AdvertStatus::Absent | AdvertStatus::Unknown => {
            match instance.election().conditions().reported_master {
                Some(address) => Ok(HeardMaster { address, adverts_received: None }),
                None => Err(PauseReason::NoAdverts),
            }
        }
    }
}
