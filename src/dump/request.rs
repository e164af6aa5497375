//! Which signal asks for which dump, and what the log says of it. The numbers and the words are keepalived's.

use serde::{Deserialize, Serialize};
use tracing::info;

use super::DumpFile;

/// What somebody wants to have written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Dump {
    /// Configuration and state.
    Data,
    /// Counters.
    Stats,
    /// Counters, which begin at 0 afterwards.
    StatsThenClear,
    /// Both, for programs.
    Json,
}

impl Dump {
    /// The signal that asks for it. Those in real time are counted as glibc does, for scripts send the number; other
    /// C libraries begin later.
    pub const fn signal(self) -> i32 {
        match self {
            Self::Data => libc::SIGUSR1,
            Self::Stats => libc::SIGUSR2,
            Self::StatsThenClear => 63,
            Self::Json => 36,
        }
    }

    /// The file that the worker writes.
    pub const fn file(self) -> DumpFile {
        match self {
            Self::Data => DumpFile::Data,
            Self::Stats | Self::StatsThenClear => DumpFile::Stats,
            Self::Json => DumpFile::Json,
        }
    }

    /// Says what the worker writes.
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
