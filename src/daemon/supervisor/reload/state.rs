//! The state machine of a reload. The supervisor keeps handling other events during each stage.

use std::future::pending;
use std::path::Path;
use std::time::Duration;

use tracing::{error, warn};
use vrrpd_control::Outcome;
use vrrpd_host::resources::shortage;
use vrrpd_model::config::Model;
use vrrpd_model::units::{IfName, Instant};
use vrrpd_plan::PlanRejection;
use vrrpd_proto::health::{Code, ObjectKind, Problem};
use vrrpd_sys::kernel;
use vrrpd_sys::notify::FifoFiles;

use super::clients::Clients;
use super::known_interfaces::KnownInterfaces;
use super::marker::ReloadMarker;
use super::reader::{ReadError, Reading};
use super::review::{self, Review, Running};
use super::schedule::ScheduledReload;
use crate::cli::Options;
use crate::daemon::ipc::vrrp::StoredConfig;
use crate::daemon::subprocess::supervised::sleep_until;
use crate::daemon::supervisor::reload_policy::ReloadPolicy;
use crate::daemon::supervisor::upgrade::UpgradeHandover;
use crate::daemon::workers::config_reader::{LoadedConfig, ReadRequest, ReadResult, UnusableConfig};

/// Delay before a reload that failed because of a resource shortage is repeated.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// The reload in progress, if any, and the requests for further ones.
pub(crate) struct Reload {
    stage: Stage,
    /// Guard for the `reload_file`, if one is configured. That file exists only while a reload is in progress.
    marker: Option<ReloadMarker>,
    /// Number of reloads so far, which numbers the copies in `config_save_dir`.
    count: u32,
    /// The policy of the reload in progress, or of the last one.
    policy: ReloadPolicy,
    /// Set if another reload must follow, because one was requested while none could start or too late for the current
    /// one.
    queued: Option<ReloadPolicy>,
    clients: Clients,
    /// The errors of the configuration that was read last, in one line without secrets.
    error_summary: Option<String>,
    /// The health problem of a rejected reload, until a reload is applied.
    rejection: Option<Problem>,
    /// The last read of the configuration was aborted in favor of a newer reload. Two reads in a row are
    /// never aborted, or a large configuration would never be read while reloads are requested every few
    /// seconds.
    was_superseded: bool,
    /// When to repeat the last reload, if it failed because of a resource shortage.
    retry_at: Option<Instant>,
    schedule: ScheduledReload,
    interfaces: KnownInterfaces,
}

#[derive(Default)]
enum Stage {
    #[default]
    Idle,
    Reading(Reading),
    /// The new configuration is valid, and the reload is waiting for its probes and for the other nodes.
    Reviewing(Box<(Review, LoadedConfig)>),
    /// The new configuration is accepted, and the reload is waiting for the notify FIFO scripts to exit.
    StoppingFifoScripts(Box<LoadedConfig>),
    /// The configuration has been sent to the VRRP process, which has not confirmed it yet.
    Applying(Box<StoredConfig>),
}

/// An event that tells the supervisor to start a reload or to advance the one in progress.
pub(crate) enum ReloadEvent {
    /// A scheduled reload, or the retry of a failed one, is due.
    Due(ReloadPolicy),
    /// The configuration has been read: call [`Reload::validate`].
    Read(Box<Result<ReadResult, ReadError>>),
    /// The plan can be made: call [`Reload::decide`].
    Reviewed(Box<(Review, LoadedConfig)>),
    /// The configuration can be sent to the VRRP process: call [`Reload::set_applying`].
    Ready(Box<LoadedConfig>),
}

impl Reload {
    /// Creates the reload state machine for a daemon that runs `model`, after an upgrade if there is a
    /// `handover`.
    pub(crate) fn new(model: &Model, handover: Option<&UpgradeHandover>) -> Self {
        Self {
            stage: Stage::Idle,
            marker: None,
            count: handover.map_or(0, |handover| handover.reloads + 1),
            policy: ReloadPolicy::RejectErrors,
            queued: None,
            clients: Clients::default(),
            error_summary: None,
            rejection: None,
            was_superseded: false,
            retry_at: None,
            schedule: ScheduledReload::new(&model.global.reload),
            interfaces: KnownInterfaces::new(model, handover),
        }
    }

    /// Adds the reload count and the known interfaces to an upgrade handover.
    pub(crate) fn save(&self, handover: &mut UpgradeHandover) {
        handover.reloads = self.count;
        handover.interfaces = self.interfaces.names();
    }

    pub(crate) fn is_idle(&self) -> bool {
        matches!(self.stage, Stage::Idle)
    }

    /// Whether a reload is in progress that will still see a change made to the configuration now.
    fn has_yet_to_read(&self) -> bool {
        matches!(&self.stage, Stage::Reading(Reading::Child(reader)) if !reader.has_begun())
    }

    /// Makes the `vrrpd reload` command `id` wait for the first reload that sees the configuration as it is now. The
    /// caller must start or queue that reload.
    pub(crate) fn add_client(&mut self, id: u32, policy: ReloadPolicy) {
        self.clients.add(id, policy, self.has_yet_to_read());
    }

    /// Starts a reload of a daemon that runs `current`. No reload may be in progress.
    pub(crate) fn start(&mut self, options: &Options, current: &StoredConfig, policy: ReloadPolicy) {
        self.policy = policy;
        self.clients.start();
        self.marker = ReloadMarker::create(&current.global);
        self.count = self.count.wrapping_add(1);
        self.retry_at = None;
        let request = ReadRequest::for_reload(options, Some(current), self.count, self.interfaces.names());
        self.stage = Stage::Reading(Reading::start(request));
    }

    /// Remembers a request for a reload that cannot start now, unless the reload in progress covers it.
    pub(crate) fn enqueue(&mut self, policy: ReloadPolicy) {
        match &mut self.stage {
            Stage::Reading(Reading::Child(reader)) if !reader.has_begun() => {
                self.policy = self.policy.max(policy);
                return;
            }
            Stage::Reading(Reading::Child(reader)) if !self.was_superseded => reader.hurry(),
            _ => {}
        }
        self.queued = self.queued.max(Some(policy));
    }

    /// Removes the queued reload, if there is one, and returns its policy.
    pub(crate) fn take_queued(&mut self) -> Option<ReloadPolicy> {
        self.queued.take()
    }

    /// Waits until a scheduled reload is due or the reload in progress can advance. Cancel-safe.
    pub(crate) async fn next(&mut self, fifos: &mut FifoFiles) -> ReloadEvent {
        tokio::select! {
            biased;
            () = self.schedule.due() => ReloadEvent::Due(ReloadPolicy::Force),
            () = sleep_until(self.retry_at) => {
                self.retry_at = None;
                ReloadEvent::Due(self.policy)
            }
            event = self.stage.finished(fifos) => event,
        }
    }

    /// Decides whether a configuration that has been read is valid. If not, the reload ends.
    pub(crate) fn validate(
        &mut self,
        result: Result<ReadResult, ReadError>,
        mut running: Running<'_>,
    ) -> Result<(), ReadError> {
        self.was_superseded = matches!(result, Err(ReadError::Superseded(_)));
        if self.was_superseded {
            // The next reload also serves the requests of this one.
            self.queued = self.queued.max(Some(self.policy));
        }
        let hit_shortage = match &result {
            Ok(read) => read.hit_shortage(),
            Err(error) => matches!(error, ReadError::NotStarted(error) if shortage::is_shortage(error)),
        };
        self.retry_at = hit_shortage.then(|| kernel::now() + RETRY_INTERVAL);
        let marker = self.marker.take();
        let read = result?;
        read.log();
        let new_errors = read.errors().added_to(&running.config.errors);
        self.clients.set_messages(read.reply_text(), new_errors.is_some());
        let summary = new_errors.or_else(|| read.errors().summary());
        let config = review::validate(read, &running, self.policy);
        self.error_summary = summary.filter(|_| matches!(config, Err(UnusableConfig::Invalid)));
        let config =
            config.map_err(ReadError::from).inspect_err(|error| self.clients.set_plan(error.to_plan()))?;
        let review = if self.clients.are_waiting() || self.policy != ReloadPolicy::Force {
            Review::observing(&mut running, &config)
        } else {
            Review::of_takeovers(running.config, &config)
        };
        self.stage = Stage::Reviewing(Box::new((review, config)));
        self.marker = marker;
        Ok(())
    }

    /// Makes the plan. If it rejects the configuration, the reload ends.
    pub(crate) fn decide(
        &mut self,
        (review, config): (Review, LoadedConfig),
        running: &Running<'_>,
    ) -> Result<(), PlanRejection> {
        let plan = review.into_plan(running, self.policy);
        let result = plan.rejection.clone().map_or(Ok(()), Err);
        if result.is_ok() {
            self.stage = Stage::StoppingFifoScripts(Box::new(config));
        } else {
            self.marker = None;
            for (number, step) in (1..).zip(&plan.procedure) {
                warn!("Safe order for this edit, step {number}: {step}");
            }
        }
        self.clients.set_plan(plan);
        result
    }

    /// Returns the request to read the configuration for a preview.
    pub(crate) fn preview_request(&self, options: &Options, current: &StoredConfig) -> ReadRequest {
        ReadRequest::for_preview(options, current, self.interfaces.names())
    }

    /// Schedules another attempt at a reload that has failed because of a resource shortage.
    pub(crate) fn retry_later(&mut self) {
        self.retry_at = Some(kernel::now() + RETRY_INTERVAL);
    }

    /// Records that `config` is being sent to the VRRP process.
    pub(crate) fn set_applying(&mut self, config: StoredConfig) {
        self.stage = Stage::Applying(Box::new(config));
    }

    /// Returns the configuration that the VRRP process has been sent and has not confirmed yet.
    pub(crate) fn applying(&self) -> Option<&StoredConfig> {
        if let Stage::Applying(config) = &self.stage { Some(config) } else { None }
    }

    /// Ends the reload and returns its configuration. Does nothing unless the configuration has been sent to
    /// the VRRP process.
    pub(crate) fn take_applying(&mut self) -> Option<StoredConfig> {
        self.applying()?;
        self.marker = None;
        if let Stage::Applying(config) = std::mem::take(&mut self.stage) { Some(*config) } else { None }
    }

    /// Abandons the reload in progress, unless the VRRP process is already applying it.
    pub(crate) fn cancel(&mut self) {
        if self.applying().is_none() {
            self.stage = Stage::Idle;
            self.marker = None;
        }
    }

    /// Whether the last reload was aborted in favor of a newer one.
    pub(crate) fn was_superseded(&self) -> bool {
        self.was_superseded
    }

    /// Logs and records that the configuration in `file` has been rejected, and returns the replies to `vrrpd reload`.
    /// `reason` is `None` if the configuration's errors, which have been logged, are the reason.
    pub(crate) fn reject(&mut self, file: &Path, reason: Option<String>) -> Vec<(u32, Outcome)> {
        let retry = if self.retry_at.is_some() { "; the reload will be retried" } else { "" };
        let describe = |reason: Option<String>| {
            let reason = reason.map_or(String::new(), |reason| format!(": {reason}"));
            format!("Reload rejected, the previous configuration is still running{reason}{retry}")
        };
        let message = describe(reason.clone());
        error!("{message}");
        let since = self.rejection.as_ref().map_or_else(kernel::now, Problem::since);
        let cause = describe(reason.or(self.error_summary.take()));
        self.rejection =
            Some(Problem::new(Code::ReloadRejected, ObjectKind::File, file.display(), since, cause));
        self.clients.finish(Some(&message))
    }

    /// Returns the replies to `vrrpd reload` for a reload that has been applied.
    pub(crate) fn confirm(&mut self) -> Vec<(u32, Outcome)> {
        self.clients.finish(None)
    }

    /// Returns the health problem of the last reload, if that was rejected.
    pub(crate) fn problem(&self) -> Option<Problem> {
        self.rejection.clone()
    }

    /// Records that a configuration has just taken effect, with its reload schedule and its interfaces.
    pub(crate) fn configure(&mut self, model: &Model) {
        self.rejection = None;
        self.schedule.configure(&model.global.reload);
        self.interfaces.set_configuration(model);
    }

    /// Records interfaces that have appeared, so that a later reload accepts their names.
    pub(crate) fn record_interfaces(&mut self, names: Vec<IfName>) {
        self.interfaces.record(names);
    }
}

impl Stage {
    /// Waits until the current stage of a reload is complete, and resets `self` to `Idle`. Cancel-safe.
    async fn finished(&mut self, fifos: &mut FifoFiles) -> ReloadEvent {
        match self {
            Self::Idle | Self::Applying(_) => return pending().await,
            Self::Reading(reading) => {
                let result = reading.result().await;
                *self = Self::Idle;
                return ReloadEvent::Read(result);
            }
            Self::Reviewing(reviewed) => reviewed.0.observed().await,
            Self::StoppingFifoScripts(_) => fifos.wait_for_readers().await,
        }
        match std::mem::take(self) {
            Self::Reviewing(reviewed) => ReloadEvent::Reviewed(reviewed),
            Self::StoppingFifoScripts(config) => ReloadEvent::Ready(config),
            Self::Idle | Self::Applying(_) | Self::Reading(_) => pending().await,
        }
    }
}
