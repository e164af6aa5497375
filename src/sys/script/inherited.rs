//! Process settings that vrrpd changes for itself, and restores to their original values for its children.
//!
//! The open file limit is raised because the worker needs a descriptor per interface. Children get the
//! original limit, since some close every descriptor below it or cannot handle large numbers. Transparent
//! huge pages are disabled because the kernel would clear 2 MB where a few hundred kB are used.

use std::ffi::OsString;
use std::fmt::Display;
use std::sync::{LazyLock, OnceLock};
use std::{fs, io};

use nix::sys::prctl::{get_thp_disable, set_thp_disable};
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use tracing::{debug, warn};

/// The soft open file limit before it was raised.
static FILES: OnceLock<u64> = OnceLock::new();
/// Set if transparent huge pages were enabled before vrrpd disabled them for itself.
static HUGE_PAGES: OnceLock<()> = OnceLock::new();

/// The argument that makes `vrrpd __script` enable transparent huge pages again.
const HUGE: &str = "huge-pages";

/// Raises the soft limit of open files to the hard limit.
pub fn raise_open_file_limit() {
    let raised = getrlimit(Resource::RLIMIT_NOFILE).and_then(|(soft, hard)| {
        if soft < hard {
            setrlimit(Resource::RLIMIT_NOFILE, hard, hard)?;
            debug!("Raised the open file limit from {soft} to {hard}");
            // Only the first call sees the original limit.
            let _ = FILES.set(soft);
        }
        Ok(())
    });
    raised.unwrap_or_else(|error| warn!("Cannot raise the open file limit: {error}"));
}

/// Disables transparent huge pages for this process. A failure is harmless and ignored.
pub fn disable_huge_pages() {
    if get_thp_disable() == Ok(false) && set_thp_disable(true).is_ok() {
        let _ = HUGE_PAGES.set(());
    }
}

/// The original process settings to restore in a child.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Inherited {
    /// The soft limit of open files.
    pub(super) files: Option<u64>,
    pub(super) huge_pages: bool,
}

impl Inherited {
    /// The original open file limit and huge page setting, as far as vrrpd has changed them for itself.
    pub(super) fn of_children() -> Self {
        Self { files: FILES.get().copied(), huge_pages: HUGE_PAGES.get().is_some() }
    }

    /// Encodes the original open file limit and huge page setting as command-line arguments.
    pub(super) fn to_args(self) -> impl Iterator<Item = OsString> {
        let huge = self.huge_pages.then(|| HUGE.to_owned());
        self.files.map(|files| files.to_string()).into_iter().chain(huge).map(OsString::from)
    }

    /// Parses the open file limit and huge page setting from command-line arguments built by [`Self::to_args`].
    pub(super) fn from_args(args: &[OsString]) -> Option<Self> {
        let (huge_pages, files) = match args {
            [files @ .., last] if last == HUGE => (true, files),
            files => (false, files),
        };
        let files = match files {
            [] => None,
            [files] => Some(files.to_str()?.parse().ok()?),
            _ => return None,
        };
        Some(Self { files, huge_pages })
    }

    /// Restores the original open file limit and huge page setting in this process.
    pub(super) fn apply(self) -> io::Result<()> {
        if self.huge_pages {
            set_thp_disable(false)?;
        }
        let Some(soft) = self.files else { return Ok(()) };
        let (_, hard) = getrlimit(Resource::RLIMIT_NOFILE)?;
        Ok(setrlimit(Resource::RLIMIT_NOFILE, soft.min(hard), hard)?)
    }
}

/// Resets the OOM score of a child, since the unit's `OOMScoreAdjust` is meant only for the daemon. `process`
/// is a PID or `self`.
pub(super) fn reset_oom_score(process: &dyn Display) {
    static PROTECTED: LazyLock<bool> = LazyLock::new(|| {
        fs::read_to_string("/proc/self/oom_score_adj").is_ok_and(|score| score.trim_start().starts_with('-'))
    });
    if *PROTECTED {
        // The process may already have exited.
        let _ = fs::write(format!("/proc/{process}/oom_score_adj"), "0");
    }
}
