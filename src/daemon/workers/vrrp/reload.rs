//! Prepares a new configuration for the VRRP process without delaying adverts.

use std::future::pending;
use std::time::Duration;

use vrrpd_control::Identity;
use vrrpd_host::resources::blocking::{self, Task};
use vrrpd_model::config::Model;
use vrrpd_model::config::virtual_server::VirtualService;
use vrrpd_model::units::Instant;
use vrrpd_sys::kernel::{self, FileUpdate, FileWatch, FirewallTicket};
use vrrpd_sys::notify::FifoWriters;

use crate::daemon::ipc::vrrp::{PackedConfig, WorkerConfig, select_fifos};

/// Maximum time that the creation of VMACs waits for their firewall rules. After that they are created anyway.
pub(super) const FIREWALL_TIMEOUT: Duration = Duration::from_secs(1);
/// Timeout for opening the tracked files and notify FIFOs of a new configuration, whose file system may hang.
const READ_TIMEOUT: Duration = Duration::from_secs(10);

/// A configuration that is ready to be applied.
pub(super) struct Unpacked {
    pub(super) config: WorkerConfig<VirtualService>,
    pub(super) identities: Vec<Identity>,
    /// The inotify watch on the `track_file` files, and their current values.
    pub(super) files: (FileWatch, Vec<FileUpdate>),
    pub(super) fifos: FifoWriters,
    fingerprints: Vec<u64>,
}

/// Takes a configuration through the steps before it is applied: deserialization, then the firewall rules of its VMACs.
pub(super) struct Reloader {
    /// A hash of each running instance, by which a reload recognizes the unchanged ones.
    fingerprints: Vec<u64>,
    /// The background task that deserializes a reloaded configuration, and its deadline.
    unpacking: Option<(Task<Unpacked>, Instant)>,
    staged: Option<Staged>,
    /// A configuration has been applied, and the supervisor has yet to receive the confirmation.
    is_unconfirmed: bool,
}

/// A configuration that waits for the firewall rules of its VMACs.
struct Staged {
    unpacked: Unpacked,
    rules: FirewallTicket,
    timeout_at: Instant,
}

impl Reloader {
    pub(super) fn new(fingerprints: Vec<u64>) -> Self {
        Self { fingerprints, unpacking: None, staged: None, is_unconfirmed: false }
    }

    /// Starts deserializing `packed` and opening its files on a pool thread. Both can take longer than an advert interval.
    pub(super) fn start(&mut self, packed: PackedConfig, running: &Model) {
        let (fingerprints, instances) = (self.fingerprints.clone(), running.instances.clone());
        let unpack = move || {
            let (config, fingerprints) =
                packed.unpack_after(&fingerprints.into_iter().zip(instances).collect());
            let files = FileWatch::start(&config.model.without_servers().track_files);
            let identities = Identity::of_all(&config.model.without_servers().instances);
            let fifos = open_fifos(&config);
            Unpacked { config, identities, files, fifos, fingerprints }
        };
        self.unpacking = Some((blocking::spawn_or_run(unpack), kernel::now() + READ_TIMEOUT));
    }

    /// Waits until a reloaded configuration is deserialized; `None` after a timeout. Never completes unless
    /// [`Self::start`] has begun a reload. Cancel-safe.
    pub(super) async fn unpacked(&mut self) -> Option<Unpacked> {
        let Some((task, deadline)) = &mut self.unpacking else { return pending().await };
        let unpacked = tokio::select! {
            unpacked = task => Some(unpacked),
            () = kernel::sleep_until(*deadline) => None,
        };
        self.unpacking = None;
        unpacked
    }

    /// Delays a reloaded configuration until the firewall `rules` for its VMAC interfaces are installed.
    pub(super) fn stage(&mut self, unpacked: Unpacked, rules: FirewallTicket) {
        self.staged = Some(Staged { unpacked, rules, timeout_at: kernel::now() + FIREWALL_TIMEOUT });
    }

    /// When a reloaded configuration is applied even if the firewall rules of its VMACs are not installed
    /// yet.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.staged.as_ref().map(|staged| staged.timeout_at)
    }

    /// Returns the reloaded configuration for the caller to apply, once its firewall rules are installed or timed out.
    pub(super) fn take_ready(&mut self, is_installed: impl Fn(FirewallTicket) -> bool) -> Option<Unpacked> {
        let is_ready = |staged: &mut Staged| is_installed(staged.rules) || staged.timeout_at <= kernel::now();
        let mut unpacked = self.staged.take_if(is_ready)?.unpacked;
        self.fingerprints = std::mem::take(&mut unpacked.fingerprints);
        self.is_unconfirmed = true;
        Some(unpacked)
    }

    /// Whether a configuration has been applied but not yet confirmed to the supervisor.
    pub(super) fn is_unconfirmed(&self) -> bool {
        self.is_unconfirmed
    }

    pub(super) fn confirm(&mut self) {
        self.is_unconfirmed = false;
    }
}

/// Opens the notify FIFOs to which the VRRP process writes.
pub(super) fn open_fifos(config: &WorkerConfig<VirtualService>) -> FifoWriters {
    FifoWriters::open(&select_fifos(config.model.global(), &config.fifos, |fifo| !fifo.virtual_servers_only))
}
