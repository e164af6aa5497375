//! Drops the privileges of a process that parses untrusted input: its user, its capabilities and most system calls.
//!
//! The main process determines one [`Confinement`] for each configuration and hands it to its children, and these to theirs.

use std::io;
use std::os::unix::process::parent_id;

use caps::{CapSet, CapsHashSet};
use nix::errno::Errno;
use nix::sys::prctl;
use nix::unistd::{Gid, Uid, geteuid, setgid, setgroups, setuid};
use serde::{Deserialize, Serialize};
use tracing::{info, warn};
use vrrpd_model::config::GlobalDefs;
use vrrpd_sys::seccomp::{self, Profile};

use super::account::{Account, USER_NAME};
use super::context::Context;
use super::privileges::reduce_capabilities;
use super::procfs;

/// How the unprivileged processes of a daemon are confined. A process that runs with another value must be replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(Default))]
pub(crate) struct Confinement {
    /// The user `vrrpd`, if it exists.
    named: Option<Account>,
    /// The account to switch to; `None` keeps the daemon's user.
    account: Option<Account>,
    has_seccomp: bool,
}

impl Confinement {
    /// Determines the confinement in the main process when it starts, and logs if the user `vrrpd` cannot be used.
    /// `named` is the result of [`Account::look_up`].
    pub(crate) fn new(named: Option<Account>, global: &GlobalDefs) -> Self {
        let confinement = Self::determine(named, global);
        if geteuid().is_root() {
            confinement.log_substitute();
        }
        confinement
    }

    /// Determines the confinement for a reloaded configuration. A user that was found earlier is kept, because a lookup
    /// also fails while a directory service is unreachable.
    pub(crate) fn reloaded(&self, named: Option<Account>, global: &GlobalDefs) -> Self {
        Self::determine(named.or(self.named), global)
    }

    fn determine(named: Option<Account>, global: &GlobalDefs) -> Self {
        Self { named, account: Account::for_children(named), has_seccomp: global.seccomp }
    }

    fn log_substitute(&self) {
        let substitute = match self.account {
            Some(account) => format!("UID {}", account.uid()),
            None => "root without capabilities".to_owned(),
        };
        if self.named.is_none() {
            let remedy = match self.account {
                Some(_) => format!("create it with `useradd --system {USER_NAME}` and reload"),
                None => "changing the user also requires CAP_SETUID, CAP_SETGID and CAP_KILL".to_owned(),
            };
            warn!(
                "there is no dedicated user `{USER_NAME}`, so the unprivileged processes run as {substitute}; {remedy}"
            );
        } else if self.named != self.account {
            info!(
                "The unprivileged processes run as {substitute}, because the user `{USER_NAME}` requires CAP_SETUID, \
                 CAP_SETGID, CAP_KILL and a user namespace that maps it"
            );
        }
    }

    /// The user `vrrpd`, if it exists.
    pub(crate) fn named_account(&self) -> Option<Account> {
        self.named
    }

    /// Confines this process permanently: switches the user, drops all capabilities except those in `keep`, sets
    /// `no_new_privs`, and installs the seccomp filter for `profile`.
    ///
    /// Call it before starting a thread, because capabilities are per thread. To switch the user, the process needs
    /// `CAP_SETUID` and `CAP_SETGID`. Its parent then needs `CAP_KILL` to signal it.
    ///
    /// # Errors
    /// The capabilities cannot be dropped, or the parent has exited.
    pub(crate) fn apply(&self, keep: &CapsHashSet, profile: Profile) -> io::Result<()> {
        if procfs::own_thread_count().is_some_and(|count| count > 1) {
            // Not fatal, because a preloaded library or an emulator may have started it.
            warn!(
                "a thread was started before this process dropped its privileges, and may keep its capabilities"
            );
        }
        // The bounding set comes first, because changing it takes `CAP_SETPCAP`. Without that, `no_new_privs` suffices.
        for capability in caps::all().difference(keep) {
            drop(caps::drop(None, CapSet::Bounding, *capability));
        }
        if let Some(account) = self.account {
            let (parent, death_signal) = (parent_id(), prctl::get_pdeathsig().ok().flatten());
            if let Err(error) = switch_user(account, !keep.is_empty()) {
                warn!("cannot switch to UID {}, so this process stays root: {error}", account.uid());
            }
            // The kernel clears the parent-death signal when the user changes.
            if death_signal.is_some() {
                prctl::set_pdeathsig(death_signal)?;
                if parent_id() != parent {
                    return Err(io::Error::other("the parent process has exited"));
                }
            }
        }
        keep_capabilities(keep).map_err(io::Error::other).context("drop capabilities")?;
        prctl::set_no_new_privs()?;
        if self.has_seccomp {
            seccomp::install(profile);
        }
        Ok(())
    }
}

/// Drops the privileges of a command that is about to parse a server's reply, as far as that is possible.
///
/// It gets no seccomp filter, because it reads no configuration that could turn the filter off.
pub fn confine_command() {
    let confinement = Confinement { named: None, account: Account::for_children(None), has_seccomp: false };
    drop(confinement.apply(&CapsHashSet::new(), Profile::CheckClient));
}

fn switch_user(account: Account, keeps_capabilities: bool) -> nix::Result<()> {
    if keeps_capabilities {
        prctl::set_keepcaps(true)?;
    }
    match setgroups(&[]) {
        // A user namespace can deny `setgroups` and still permit the other calls.
        Ok(()) | Err(Errno::EPERM) => {}
        Err(error) => return Err(error),
    }
    setgid(Gid::from_raw(account.gid()))?;
    setuid(Uid::from_raw(account.uid()))?;
    // Whatever `fs.suid_dumpable` is, one unprivileged process must not be able to trace another.
    prctl::set_dumpable(false)
}

fn keep_capabilities(keep: &CapsHashSet) -> Result<(), caps::errors::CapsError> {
    reduce_capabilities(|permitted| &permitted & keep)?;
    // This also clears the ambient set.
    caps::clear(None, CapSet::Inheritable)
}
