//! A reload from the request until the worker runs the new configuration. The supervisor goes on with everything else
//! meanwhile.

use std::future::pending;

use super::configuration::{Findings, Wanted};
use super::reader::{ReadError, Reader};
use super::reload_marker::ReloadMarker;
use crate::cli::Options;
use crate::daemon::vrrp_worker::protocol::StoredConfig;
use crate::notify::FifoFiles;
use crate::units::IfName;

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
        match Reader::start(wanted.with_known_interfaces(known_interfaces)) {
            Ok(reader) => Reload::Reading(Box::new(reader), marker),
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
    }

    /// Whether the last reading was given up.
    pub(in crate::daemon) fn gave_up(&self) -> bool {
        self.gave_up
    }
}
