//! Process settings that vrrpd changes for itself, and restores to their original values for its children.
//!
//! The open file limit is raised because the worker needs a descriptor per interface. Children get the
//! original limit, since some close every descriptor below it or cannot handle large numbers. Transparent
//! huge pages are disabled because the kernel would clear 2 MB where a few hundred kB are used.

use std::fs;
use std::sync::{LazyLock, Mutex, OnceLock, PoisonError};

use nix::fcntl::{OFlag, open};
use nix::sys::prctl::{get_dumpable, get_thp_disable, set_dumpable, set_thp_disable};
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::sys::stat::Mode;
use nix::unistd::write;
use tracing::{debug, warn};

/// The soft open file limit before it was raised.
static FILES: OnceLock<u64> = OnceLock::new();
/// Set if transparent huge pages were enabled before vrrpd disabled them for itself.
static HUGE_PAGES: OnceLock<()> = OnceLock::new();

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
#[derive(Clone, Copy, Debug)]
pub(super) struct Inherited {
    /// The soft limit of open files.
    files: Option<u64>,
    huge_pages: bool,
    /// Whether the daemon is protected from the OOM killer. The unit's `OOMScoreAdjust` is not meant for scripts.
    resets_oom_score: bool,
}

impl Inherited {
    pub(super) fn of_children() -> Self {
        static PROTECTED: LazyLock<bool> = LazyLock::new(|| {
            fs::read_to_string("/proc/self/oom_score_adj")
                .is_ok_and(|score| score.trim_start().starts_with('-'))
        });
        Self {
            files: FILES.get().copied(),
            huge_pages: HUGE_PAGES.get().is_some(),
            resets_oom_score: *PROTECTED,
        }
    }

    /// Restores the original settings in a new child, without allocating. Its program runs even if that fails.
    pub(super) fn apply(self) {
        if self.huge_pages {
            let _ = set_thp_disable(false);
        }
        if self.resets_oom_score {
            let score = open(c"/proc/self/oom_score_adj", OFlag::O_WRONLY | OFlag::O_CLOEXEC, Mode::empty());
            let _ = score.and_then(|score| write(score, b"0"));
        }
        // Last, because more descriptors than the original limit may be open.
        if let (Some(soft), Ok((_, hard))) = (self.files, getrlimit(Resource::RLIMIT_NOFILE)) {
            let _ = setrlimit(Resource::RLIMIT_NOFILE, soft.min(hard), hard);
        }
    }
}

/// Exists while a new child shares this process's address space.
///
/// Two settings belong to the address space, so the child changes them for its parent too: it enables huge pages, and the
/// kernel disables core dumps and tracing when the child changes its user. They are restored when no such child is left.
pub(super) struct SharedAddressSpace(());

/// The children that share the address space.
struct Sharing {
    children: usize,
    /// Whether this process was dumpable before the first of them started.
    was_dumpable: bool,
}

static SHARING: Mutex<Sharing> = Mutex::new(Sharing { children: 0, was_dumpable: false });

impl SharedAddressSpace {
    pub(super) fn begin() -> Self {
        let mut sharing = SHARING.lock().unwrap_or_else(PoisonError::into_inner);
        if sharing.children == 0 {
            sharing.was_dumpable = get_dumpable() == Ok(true);
        }
        sharing.children += 1;
        Self(())
    }
}

impl Drop for SharedAddressSpace {
    fn drop(&mut self) {
        let mut sharing = SHARING.lock().unwrap_or_else(PoisonError::into_inner);
        sharing.children -= 1;
        if sharing.children > 0 {
            return;
        }
        if sharing.was_dumpable {
            let _ = set_dumpable(true);
        }
        if HUGE_PAGES.get().is_some() {
            let _ = set_thp_disable(true);
        }
    }
}
