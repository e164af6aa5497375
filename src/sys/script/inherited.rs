//! What our own processes have otherwise than their children, who get it as the daemon was started with it.
//!
//! Open files: the worker needs one for each link, children may count on the limit (`ulimit -n`). Some close every number
//! below it, or cannot use large ones. Huge pages: the kernel would clear two megabytes where we use some hundred kilobytes.

use std::ffi::OsString;
use std::io;
use std::sync::OnceLock;

use nix::sys::prctl::{get_thp_disable, set_thp_disable};
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use tracing::{debug, warn};

/// The soft limit before it was raised.
static FILES: OnceLock<u64> = OnceLock::new();
/// There were huge pages before.
static HUGE_PAGES: OnceLock<()> = OnceLock::new();

/// Word for huge pages on the command line of a child.
const HUGE: &str = "huge-pages";

/// Lets this process open as many as the host allows (the hard limit).
pub fn open_as_many_as_allowed() {
    let raised = getrlimit(Resource::RLIMIT_NOFILE).and_then(|(soft, hard)| {
        if soft < hard {
            setrlimit(Resource::RLIMIT_NOFILE, hard, hard)?;
            debug!("open files: {hard} instead of {soft}");
            // Only the first call knows.
            let _ = FILES.set(soft);
        }
        Ok(())
    });
    raised.unwrap_or_else(|error| warn!("the limit of open files cannot be raised: {error}"));
}

/// Has the kernel give this process small pages only; one that cannot is no worse than before.
pub fn do_without_huge_pages() {
    if get_thp_disable() == Ok(false) && set_thp_disable(true).is_ok() {
        let _ = HUGE_PAGES.set(());
    }
}

/// What a child gets back.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Inherited {
    /// Most open files.
    pub(super) files: Option<u64>,
    pub(super) huge_pages: bool,
}

impl Inherited {
    /// Where that is not what it would inherit from this process.
    pub(super) fn of_children() -> Self {
        Self { files: FILES.get().copied(), huge_pages: HUGE_PAGES.get().is_some() }
    }

    /// As words of a command line.
    pub(super) fn words(self) -> impl Iterator<Item = OsString> {
        let huge = self.huge_pages.then(|| HUGE.to_owned());
        self.files.map(|files| files.to_string()).into_iter().chain(huge).map(OsString::from)
    }

    /// What [`Self::words`] said.
    pub(super) fn read(words: &[OsString]) -> Option<Self> {
        let (huge_pages, files) = match words {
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

    /// Gives it to this process.
    pub(super) fn take(self) -> io::Result<()> {
        if self.huge_pages {
            set_thp_disable(false)?;
        }
        let Some(soft) = self.files else { return Ok(()) };
        let (_, hard) = getrlimit(Resource::RLIMIT_NOFILE)?;
        Ok(setrlimit(Resource::RLIMIT_NOFILE, soft.min(hard), hard)?)
    }
}
