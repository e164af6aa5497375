//! Estimates from adverts and checks when the clients of each instance got no answer.
//!
//! A master sees its own failure, and waits until another node is MASTER. The next master sees only the time without
//! adverts. The control process combines both.

use std::time::Duration;

use rustc_hash::FxHashMap;
use vrrpd_model::text::Redacted;
use vrrpd_model::units::Instant;

use super::assess::{HostView, Tracked};
use super::before::Before;
use super::causes::{Circumstances, describe_failure};
use super::hiccups::HiccupLog;
use super::impairments::{Impairment, ImpairmentTable, Source};
use crate::track::{Outage, OutageSource};
use crate::vrrp::{AdvertStatus, Fault, Hiccup, Instance, InstanceId, Reason, State};

/// A shorter time without a master is only the skew time of a planned move.
const MIN_LENGTH: Duration = Duration::from_millis(50);
const NO_MASTER: &str = "no node was MASTER";

/// One observation for the list of outages. Several nodes and several observations may describe the same outage.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Interruption {
    Outage(Outage),
    Hiccup(Hiccup),
    /// This node has left MASTER. Its reason explains an outage or a takeover on another node.
    Departure {
        at: Instant,
        reason: Reason,
        cause: Option<Redacted>,
    },
}

/// The outages that are in progress, and the observations that the daemon has not taken yet.
#[derive(Debug, Default)]
pub(super) struct OutageWatch {
    open: FxHashMap<InstanceId, OpenOutage>,
    hiccups: HiccupLog,
    observed: Vec<(InstanceId, Interruption)>,
}

/// An outage that has not ended.
#[derive(Debug)]
struct OpenOutage {
    began: Instant,
    source: OutageSource,
    cause: String,
    /// The name of the check that has failed.
    check: Option<String>,
    /// Whether the instance may have missed the adverts of another master, because its link was down.
    was_disconnected: bool,
}

impl OutageWatch {
    /// Handles the state change that an instance has just made, for which it has this `cause`.
    pub(super) fn record_transition(
        &mut self,
        now: Instant,
        of: &Circumstances<'_>,
        impairments: &ImpairmentTable,
        before: Before,
        cause: Option<&Redacted>,
    ) {
        let election = of.instance.election();
        if before.state == State::Backup && of.instance.is_master() {
            self.record_takeover(now, of.id, of.instance, of.since);
        }
        if before.reported_state == State::Master && election.reported_state() != State::Master {
            let departure =
                Interruption::Departure { at: now, reason: election.reason(), cause: cause.cloned() };
            self.observed.push((of.id, departure));

            let failure = service_failure(now, of, impairments, of.since);
            let outage = failure.unwrap_or_else(|| OpenOutage::without_master(now, NO_MASTER.to_owned()));
            // The check's recovery no longer ends the outage.
            self.open.entry(of.id).or_insert(outage).check = None;
        }
        self.update(now, of, impairments, now);
    }

    /// Begins or ends the outage of an instance whose checks or links may have changed.
    pub(super) fn review(&mut self, now: Instant, of: &Circumstances<'_>, impairments: &ImpairmentTable) {
        self.update(now, of, impairments, of.since);
    }

    /// `since` is when the instance entered its current state.
    fn update(
        &mut self,
        now: Instant,
        of: &Circumstances<'_>,
        impairments: &ImpairmentTable,
        since: Instant,
    ) {
        if of.instance.election().reported_state() != State::Master {
            self.record_non_master(now, of.id, of.instance);
        } else if let Some(failure) = service_failure(now, of, impairments, since) {
            self.open.entry(of.id).or_insert(failure);
        } else {
            let check = self.open.get(&of.id).and_then(|open| of.host.check(open.check.as_ref()?));
            let recovered_at = check.and_then(|check| check.estimated_recovery());
            self.end(recovered_at.map_or(now, |at| at.min(now)), of.id, false);
        }
    }

    /// Records that `instance` has won the election, after it had been a backup since `backup_since`.
    fn record_takeover(&mut self, now: Instant, id: InstanceId, instance: &Instance, backup_since: Instant) {
        // An instance that has followed no master cannot know since when there is none.
        let Some(last_advert) = instance.heard_at().filter(|at| *at >= backup_since) else { return };
        let interval = instance.election().known_master().interval().duration();
        // A silent master has failed between its last advert and the next one.
        let failed_at = last_advert + interval / 2;
        let reason = instance.election().reason();
        let outage = match reason {
            Reason::MasterDown(..) => OpenOutage::without_master(failed_at, reason.to_string()),
            Reason::Group if now.since(last_advert) > interval * 2 => {
                OpenOutage::without_master(failed_at, NO_MASTER.to_owned())
            }
            // With `fast_handover`, the old master has kept its VIPs.
            Reason::Release(_) if !instance.settings().fast_handover => {
                OpenOutage::without_master(last_advert, reason.to_string())
            }
            // The outage lasts only if services must start first.
            _ => OpenOutage::without_master(now, "the services were starting".to_owned()),
        };
        self.open.entry(id).or_insert(outage);
    }

    /// Ends the outage of an instance that does not hold its VIPs, once another node does.
    #[inline]
    pub(super) fn record_non_master(&mut self, now: Instant, id: InstanceId, instance: &Instance) {
        let Some(open) = self.open.get_mut(&id) else { return };
        open.was_disconnected |= !instance.election().conditions().can_advertise();
        let is_stopped = instance.election().reason() == Reason::Stop;
        if !is_stopped && (instance.is_master() || !matches!(instance.adverts(now), AdvertStatus::From(..))) {
            return;
        }

        if open.was_disconnected {
            self.open.remove(&id);
        } else {
            self.end(now, id, is_stopped);
        }
    }

    fn end(&mut self, at: Instant, id: InstanceId, is_cut_short: bool) {
        let Some(OpenOutage { began, source, cause, .. }) = self.open.remove(&id) else { return };
        let length = at.since(began);
        if length >= MIN_LENGTH {
            self.observed
                .push((id, Interruption::Outage(Outage { began, length, source, cause, is_cut_short })));
        }
    }

    pub(super) fn record_hiccup(&mut self, id: InstanceId, hiccup: Hiccup) {
        if self.hiccups.record(id, hiccup.clone()) {
            self.observed.push((id, Interruption::Hiccup(hiccup)));
        }
    }

    pub(super) fn hiccups(&self) -> &HiccupLog {
        &self.hiccups
    }

    /// Forgets an instance that a reload has removed.
    pub(super) fn remove(&mut self, id: InstanceId) {
        self.open.remove(&id);
        self.hiccups.remove(id);
    }

    pub(super) fn has_observations(&self) -> bool {
        !self.observed.is_empty()
    }

    pub(super) fn take_observations(&mut self) -> Vec<(InstanceId, Interruption)> {
        std::mem::take(&mut self.observed)
    }
}

/// Returns the outage that a failure of the service causes on a node that has been MASTER since `master_since`.
fn service_failure(
    now: Instant,
    of: &Circumstances<'_>,
    impairments: &ImpairmentTable,
    master_since: Instant,
) -> Option<OpenOutage> {
    impairments.of(of.id).iter().find_map(|one| OpenOutage::of_service(now, one, &of.host, master_since))
}

impl OpenOutage {
    fn without_master(began: Instant, cause: String) -> Self {
        Self { began, source: OutageSource::Adverts, cause, check: None, was_disconnected: false }
    }

    /// Returns the outage that `impairment` shows on a node that has been MASTER since `master_since`. A check or a
    /// process that has never been healthy shows none, because it may only express a preference for another node.
    fn of_service(
        now: Instant,
        impairment: &Impairment,
        host: &HostView<'_>,
        master_since: Instant,
    ) -> Option<Self> {
        let (fault, failed_at, check) = match &impairment.source {
            Source::Tracked(Tracked::Script(name)) => {
                (Fault::Script(name.clone()), host.check(name)?.estimated_failure()?, Some(name.clone()))
            }
            Source::Tracked(Tracked::Process(name)) if !impairment.is_initial => {
                let tracked = host.tracks.processes.iter().find(|tracked| tracked.name == *name)?;
                let quorum = Some(&host.tracking.quorums()[tracked.key]).filter(|quorum| !quorum.is_met())?;
                (Fault::Process(name.clone()), impairment.since - quorum.settings().terminate_delay, None)
            }
            Source::Tracked(_) | Source::Instance(_) => return None,
        };
        Some(Self {
            began: failed_at.min(now).max(master_since),
            source: OutageSource::Check,
            cause: describe_failure(&fault, host).to_string(),
            check,
            was_disconnected: false,
        })
    }
}
