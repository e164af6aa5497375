//! A reload from the request until the worker runs the new configuration. The supervisor goes on with everything else
//! meanwhile.

use std::future::pending;
use std::time::Duration;

use vrrpd_host::resources::shortage;
use vrrpd_model::units::{IfName, Instant};
use vrrpd_sys::kernel;
use vrrpd_sys::notify::FifoFiles;

use super::configuration::{Findings, Wanted};
use super::reader::{ReadError, Reader};
use super::reload_marker::ReloadMarker;
use crate::cli::Options;
use crate::daemon::ipc::vrrp::StoredConfig;

/// Delay before a reload that failed because of a resource shortage is repeated.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// How far a reload has come, with what that state needs.
#[derive(Default)]
pub(in crate::daemon) enum Reload {
    /// There is none.
    #[default]
    Idle,
    /// A process reads the file.
    Reading(Box<Reader>, Option<ReloadMarker>),
    /// It has answered.
    Read(Box<Result<Findings, ReadError>>, Option<ReloadMarker>),
    /// This is to run when the scripts that read FIFOs have ended.
    EndingReaders(Box<Findings>, Option<ReloadMarker>),
    /// The worker is about to run this.
    Running { config: Box<StoredConfig>, _marker: Option<ReloadMarker> },
}

impl Reload {
    /// Waits until the next step can be taken; for ever when there is none. Cancel-safe.
    pub(in crate::daemon) async fn ready(&mut self, fifos: &mut FifoFiles) {
        match self {
            Self::Idle | Self::Running { .. } => pending().await,
            Self::Reading(reader, marker) => {
                let answer = reader.answer().await;
                *self = Self::Read(Box::new(answer), marker.take());
            }
            Self::Read(..) => {}
            Self::EndingReaders(..) => fifos.readers_have_ended().await,
        }
    }

    /// What the worker is about to run.
    pub(in crate::daemon) fn running(&self) -> Option<&StoredConfig> {
        match self {
            Self::Running { config, .. } => Some(config),
            _ => None,
        }
    }

    /// The same when there is no way back; the reload is over.
    pub(in crate::daemon) fn take_running(&mut self) -> Option<StoredConfig> {
        match std::mem::take(self) {
            Self::Running { config, .. } => Some(*config),
            other => {
                *self = other;
                None
            }
        }
    }
}

/// The requests for reloads.
#[derive(Debug, Default)]
pub(in crate::daemon) struct Requests {
    /// How often the file has been read.
    readings: u32,
    /// One came that is too late for the reload under way.
    another: bool,
    /// The last reading was given up for the one that follows, which is not: else a large file would never be read
    /// while reloads are asked for every few seconds.
    gave_up: bool,
    /// When to repeat the last reload, if it failed because of a resource shortage.
    retry_at: Option<Instant>,
}

impl Requests {
    /// The program before this one has read the file so often.
    pub(in crate::daemon) fn after(readings: u32) -> Self {
        Self { readings, ..Self::default() }
    }

    /// How often the file has been read.
    pub(in crate::daemon) fn readings(&self) -> u32 {
        self.readings
    }

    /// Begins a reload of a daemon that runs by `current`.
    pub(in crate::daemon) fn begin(
        &mut self,
        options: &Options,
        current: &StoredConfig,
        known_interfaces: Vec<IfName>,
    ) -> Reload {
        let marker = ReloadMarker::make(&current.global);
        self.readings = self.readings.wrapping_add(1);
        let wanted = Wanted::for_reload(options, &current.global, self.readings).after(current);
        let wanted = wanted.with_known_interfaces(known_interfaces);
        self.retry_at = None;
        match Reader::start(wanted.clone()) {
            Ok(reader) => Reload::Reading(Box::new(reader), marker),
            // Only when PIDs are exhausted: without memory or descriptors the supervisor could not read it either.
            Err(ReadError::NotStarted(error)) if error.raw_os_error() == Some(libc::EAGAIN) => {
                shortage::report("Cannot fork, reading the configuration in the main process", &error);
                wanted.settle();
                Reload::Read(Box::new(Ok(wanted.read(|| {}))), marker)
            }
            Err(error) => Reload::Read(Box::new(Err(error)), marker),
        }
    }

    /// Another one is asked for while `reload` is under way.
    pub(in crate::daemon) fn add(&mut self, reload: &mut Reload) {
        match reload {
            // It will read what is there now.
            Reload::Reading(reader, _) if !reader.has_begun() => return,
            Reload::Reading(reader, _) if !self.gave_up => reader.hurry(),
            _ => {}
        }
        self.another = true;
    }

    /// Whether there was one since the last call.
    pub(in crate::daemon) fn take_another(&mut self) -> bool {
        std::mem::take(&mut self.another)
    }

    /// The file was read, or that was given up for the next reading.
    pub(in crate::daemon) fn answered(&mut self, answer: &Result<Findings, ReadError>) {
        self.gave_up = matches!(answer, Err(ReadError::GivenUp(_)));
        let hit_shortage = match answer {
            Ok(findings) => findings.hit_shortage,
            Err(error) => matches!(error, ReadError::NotStarted(error) if shortage::is_shortage(error)),
        };
        self.retry_at = hit_shortage.then(|| kernel::now() + RETRY_INTERVAL);
    }

    /// Whether the last reload failed because of a resource shortage and will be repeated.
    pub(in crate::daemon) fn will_retry(&self) -> bool {
        self.retry_at.is_some()
    }

    /// Waits until a failed reload is to be repeated; forever if there is none. Cancel-safe.
    pub(in crate::daemon) async fn retry_due(&mut self) {
        let Some(at) = self.retry_at else { return pending().await };
        tokio::time::sleep(at.since(kernel::now())).await;
        self.retry_at = None;
    }

    /// Whether the last reading was given up.
    pub(in crate::daemon) fn gave_up(&self) -> bool {
        self.gave_up
    }
}
