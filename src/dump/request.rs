//! Maps signals to dumps. The signal numbers and log lines are keepalived's.

use serde::{Deserialize, Serialize};
use tracing::info;

use super::DumpFile;

/// A dump requested by a signal or over D-Bus.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Dump {
    /// Write the configuration and state to `keepalived.data`.
    Data,
    /// Write the counters of the VRRP instances to `keepalived.stats`.
    Stats,
    /// Write the counters of the VRRP instances to `keepalived.stats`, and then reset them.
    StatsThenClear,
    /// Write the configuration, state and counters to `keepalived.json`.
    Json,
}

impl Dump {
    /// Returns the signal that requests this dump. Real-time signals have glibc's numbers, because scripts
    /// hard-code them; `SIGRTMIN` is higher in other C libraries.
    pub const fn signal(self) -> i32 {
        match self {
            Self::Data => libc::SIGUSR1,
            Self::Stats => libc::SIGUSR2,
            Self::StatsThenClear => 63,
            Self::Json => 36,
        }
    }

    /// Returns the file that the VRRP process writes for this dump.
    pub const fn file(self) -> DumpFile {
        match self {
            Self::Data => DumpFile::Data,
            Self::Stats | Self::StatsThenClear => DumpFile::Stats,
            Self::Json => DumpFile::Json,
        }
    }

    /// Logs that a dump is being written, in keepalived's wording.
    pub fn log(self) {
        let what = match self {
            Self::Data => "Printing VRRP data",
            Self::Stats => "Printing VRRP stats",
            Self::StatsThenClear => "Printing and clearing VRRP stats",
            Self::Json => return,
        };
        info!("{what} for process({}) on signal", std::process::id());
    }
}
