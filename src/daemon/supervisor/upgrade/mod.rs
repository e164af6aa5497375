//! `vrrpd upgrade`: replaces the running binary with the installed one, in the same process and without a failover.
//!
//! The new binary first runs as a child process to check that it can take over (`preflight`). The supervisor then executes
//! it and passes on its state and descriptors (`handover`). The old VRRP process keeps running until the new supervisor
//! replaces it as after a crash (`inherited`). Until the new VRRP process is ready, any failure leads back to the old binary
//! (`rollback`).

mod cutover;
mod handover;
mod inherited;
mod preflight;
mod renamed_host;
pub(crate) mod rollback;
mod state;

pub(super) use handover::{CheckerState, OpenBfd, OpenFifo, OpenFiles, SavedInstance, UpgradeHandover};
pub(super) use inherited::InheritedBfd;
pub(crate) use inherited::InheritedState;
pub(super) use preflight::{NewBinary, PreparedConfig};
pub use preflight::{PREFLIGHT_ARGUMENTS, run_preflight};
pub(super) use state::{Step, Upgrade, UpgradeError};
