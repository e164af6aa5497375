//! Changes sysctls, enforces their values while they are needed, and restores the original values afterwards.

mod netlink;
mod notifications;
mod schedule;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use netlink::SetRequest;
use nix::unistd::{AccessFlags, access};
pub(super) use notifications::RpFilterWatch;
use schedule::Schedule;
use serde::{Deserialize, Serialize};
use tracing::warn;
use vrrpd_model::units::{Family, IfName, Instant, LogLimit};

use crate::kernel::now;

/// Minimum interval between warnings that another process changed a required sysctl.
const LOG_INTERVAL: Duration = Duration::from_secs(3600);

/// A sysctl that vrrpd has changed, with its original value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangedSetting {
    /// The path relative to `/proc/sys`.
    path: String,
    before: String,
    ours: String,
    /// The names of the owners, such as interfaces, that need the changed value. The sysctl is restored when
    /// the last owner releases it.
    users: BTreeSet<String>,
    /// Whether the sysctl is reset when another process changes it. Defaults to false for data from vrrpd
    /// versions that lacked this field.
    #[serde(default)]
    needed: bool,
}

/// Why a sysctl could not be set.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SettingError {
    /// The sysctl at `path`, relative to `/proc/sys`, cannot be read or written, for example in a container.
    #[error("{path}: {source}")]
    Io { path: String, source: io::Error },
    /// The kernel accepted a write of `wanted` to the sysctl, but reports the value `is`.
    #[error("{path} is {is} after {wanted} was written")]
    Unchanged { path: String, wanted: String, is: String },
}

impl SettingError {
    /// Whether the sysctl does not exist, because its interface is gone or the kernel lacks IPv6.
    pub(super) fn is_absent(&self) -> bool {
        matches!(self, Self::Io { source, .. } if source.kind() == io::ErrorKind::NotFound)
    }
}

/// A required sysctl that vrrpd cannot set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnmetSetting {
    /// The path relative to `/proc/sys`.
    pub path: String,
    pub wanted: String,
    pub actual: String,
    pub since: Instant,
    /// The names of the owners, such as interfaces, that need the value.
    pub users: BTreeSet<String>,
}

/// All sysctls that vrrpd has changed or requires, in the order of their first use.
#[derive(Debug)]
pub(super) struct Settings {
    changed: Vec<ChangedSetting>,
    /// The required sysctls that could not be set, by path.
    unmet: BTreeMap<String, UnmetSetting>,
    /// The list of sysctls has changed since the last [`Self::take_update`].
    is_modified: bool,
    schedule: Schedule,
    log_limit: LogLimit<()>,
}

impl Settings {
    /// Creates the list, starting with the sysctls that an earlier vrrpd process changed.
    pub(super) fn new(changed: Vec<ChangedSetting>) -> Self {
        let mut schedule = Schedule::default();
        if changed.iter().any(|setting| setting.needed) {
            schedule.begin(now());
        }
        Self {
            changed,
            unmet: BTreeMap::new(),
            is_modified: false,
            schedule,
            log_limit: LogLimit::new(LOG_INTERVAL),
        }
    }

    /// The changed sysctls, if the list has been modified since the last call.
    pub(super) fn take_update(&mut self) -> Option<Vec<ChangedSetting>> {
        std::mem::take(&mut self.is_modified).then(|| self.changed.clone())
    }

    /// Whether any sysctl has been changed on behalf of `user`, which names an object such as a VMAC interface.
    pub(super) fn has_user(&self, user: &str) -> bool {
        self.changed.iter().any(|setting| setting.users.contains(user))
    }

    /// Sets a sysctl to the value that `user` requires; [`Self::enforce`] keeps it there. After a failure it keeps
    /// trying, and [`Self::unmet`] lists the sysctl.
    pub(super) fn require(&mut self, path: &str, value: &str, user: &str) -> Result<(), SettingError> {
        let before = change(path, value);
        if !before.as_ref().is_err_and(SettingError::is_absent) {
            // After a failure there is no value to restore.
            self.record(path, before.as_deref().unwrap_or(value), value, user, true);
            self.schedule.begin(now());
        }
        before.map(drop)
    }

    /// The required sysctls that [`Self::enforce`] could not set at its last attempt.
    pub(super) fn unmet(&self) -> impl Iterator<Item = &UnmetSetting> {
        self.unmet.values()
    }

    /// Sets a sysctl on behalf of `user`, without enforcing the value.
    pub(super) fn set(&mut self, path: &str, value: &str, user: &str) -> Result<(), SettingError> {
        self.record(path, &change(path, value)?, value, user, false);
        Ok(())
    }

    /// The names of the owners, such as interfaces, that require the current value of this sysctl.
    pub(super) fn users_of(&self, path: &str) -> impl Iterator<Item = &str> {
        let setting = self.changed.iter().find(|setting| setting.needed && setting.path == path);
        setting.into_iter().flat_map(|setting| &setting.users).map(String::as_str)
    }

    /// Whether any sysctl is being enforced.
    pub(super) fn is_enforcing(&self) -> bool {
        self.changed.iter().any(|setting| setting.needed)
    }

    /// Schedules a check of the required sysctls, because the kernel reported a change.
    pub(super) fn schedule_check(&mut self) {
        self.schedule.hint(now());
    }

    /// When the required sysctls are next due for a check by [`Self::enforce`].
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.schedule.deadline().filter(|_| self.is_enforcing())
    }

    /// Checks the next few required sysctls, and resets those that another process changed. Returns their
    /// paths and the values found.
    pub(super) fn enforce(&mut self, now: Instant) -> Vec<(String, String)> {
        let slice = self.schedule.slice(now, self.changed.len());
        let mut found = Vec::new();
        for setting in self.changed.get_mut(slice).unwrap_or_default().iter_mut().filter(|found| found.needed)
        {
            let since = self.unmet.remove(&setting.path).map_or(now, |unmet| unmet.since);
            // The read fails if the interface has been deleted.
            let Some(actual) = read(&setting.path).ok().filter(|actual| *actual != setting.ours) else {
                continue;
            };
            if change(&setting.path, &setting.ours).is_ok() {
                found.push((setting.path.clone(), actual.clone()));
                // Restore the other process's value once the sysctl is no longer required.
                setting.before = actual;
                self.is_modified = true;
            } else {
                let ChangedSetting { path, ours: wanted, users, .. } = setting.clone();
                self.unmet.insert(path.clone(), UnmetSetting { path, wanted, actual, since, users });
            }
        }
        self.schedule.record_step(now, !found.is_empty());
        if let Some((path, wanted)) = found.last()
            && let Some(left_out) = self.log_limit.admit(now, &())
        {
            let ours = self.changed.iter().find(|setting| setting.path == *path);
            let is = ours.map_or("its previous value", |setting| &setting.ours);
            warn!("another process set {path} to {wanted}; restored {is}, which the VIPs require{left_out}");
        }
        found
    }

    /// Makes `user` a co-owner of the changed sysctls whose path satisfies `which`, so that they are not restored until
    /// `user` releases them. Sysctls whose value vrrpd enforces are skipped.
    pub(super) fn share(&mut self, user: &str, which: impl Fn(&str) -> bool) {
        for setting in self.changed.iter_mut().filter(|setting| !setting.needed && which(&setting.path)) {
            self.is_modified |= setting.users.insert(user.to_owned());
        }
    }

    /// Restores, in reverse order, the sysctls that only the owner `user` still needs, and logs failures. A
    /// sysctl that another process has changed since, or whose interface is gone, is left alone.
    pub(super) fn release(&mut self, user: &str) {
        self.unmet.retain(|_, unmet| {
            unmet.users.remove(user);
            !unmet.users.is_empty()
        });
        for index in (0..self.changed.len()).rev() {
            let setting = &mut self.changed[index];
            self.is_modified |= setting.users.remove(user);
            if setting.users.is_empty()
                && let Err(error) = restore(&self.changed.remove(index))
            {
                warn!("cannot restore a sysctl: {error}");
            }
        }
    }

    fn record(&mut self, path: &str, before: &str, ours: &str, user: &str, needed: bool) {
        let before = before.to_owned();
        match self.changed.iter_mut().find(|setting| setting.path == path) {
            Some(setting) => {
                // Another process changed the value in between, or the interface was recreated.
                if before != setting.ours {
                    setting.before = before;
                }
                setting.ours = ours.to_owned();
                setting.needed |= needed;
                self.is_modified |= setting.users.insert(user.to_owned());
            }
            None if needed || before != ours => {
                let users = BTreeSet::from([user.to_owned()]);
                let (path, ours) = (path.to_owned(), ours.to_owned());
                self.changed.push(ChangedSetting { path, before, ours, users, needed });
                self.is_modified = true;
            }
            None => {}
        }
    }
}

/// Sets a sysctl if it differs, verifies the result, and returns the previous value.
fn change(path: &str, value: &str) -> Result<String, SettingError> {
    let before = read(path)?;
    if before != value {
        write(path, value)?;
        let is = read(path)?;
        if is != value {
            return Err(SettingError::Unchanged { path: path.to_owned(), wanted: value.to_owned(), is });
        }
    }
    Ok(before)
}

fn restore(setting: &ChangedSetting) -> Result<(), SettingError> {
    match read(&setting.path) {
        Ok(now) if now == setting.ours && now != setting.before => write(&setting.path, &setting.before),
        Ok(_) => Ok(()),
        Err(error) if error.is_absent() => Ok(()),
        Err(error) => Err(error),
    }
}

/// Reads a sysctl, without the trailing newline.
pub(crate) fn read(path: &str) -> Result<String, SettingError> {
    let text = fs::read_to_string(file(path));
    text.map(|text| text.trim_end().to_owned())
        .map_err(|source| SettingError::Io { path: path.to_owned(), source })
}

/// Returns the interface names in `/proc/sys/net/ipv4/conf`, including `default` but not `all`.
pub(super) fn interface_names() -> Vec<String> {
    let directory = fs::read_dir("/proc/sys/net/ipv4/conf").into_iter().flatten().flatten();
    directory.filter_map(|entry| entry.file_name().into_string().ok()).filter(|name| name != "all").collect()
}

/// Whether no interface forwards packets of `family`. Returns `false` if the sysctls cannot be read.
pub fn is_forwarding_off(family: Family) -> bool {
    let directory = file(match family {
        Family::V4 => "net/ipv4/conf",
        Family::V6 => "net/ipv6/conf",
    });
    let is_zero = |path: PathBuf| fs::read_to_string(path).ok().map(|text| text.trim_end() == "0");
    // Forwarding can be enabled for single interfaces, with IPv6 through `force_forwarding`.
    let forwards = |interface: fs::DirEntry| {
        ["forwarding", "force_forwarding"]
            .iter()
            .any(|name| is_zero(interface.path().join(name)) == Some(false))
    };
    is_zero(directory.join("all/forwarding")) == Some(true)
        && fs::read_dir(directory).is_ok_and(|interfaces| !interfaces.flatten().any(forwards))
}

/// Whether IPv6 is disabled on `interface`, or in the whole kernel.
pub(super) fn is_ipv6_disabled(interface: &IfName) -> bool {
    match read(&format!("net/ipv6/conf/{interface}/disable_ipv6")) {
        Ok(value) => value != "0",
        // A sandbox may hide all sysctls.
        Err(error) => error.is_absent() && file("net/ipv4/conf").exists(),
    }
}

/// Writes a sysctl without verifying the result. Uses netlink if the file cannot be written.
pub(super) fn write(path: &str, value: &str) -> Result<(), SettingError> {
    fs::write(file(path), value)
        .or_else(|error| SetRequest::new(path, value).map_or(Err(error), SetRequest::send))
        .map_err(|source| SettingError::Io { path: path.to_owned(), source })
}

/// Whether a sysctl exists, but on a read-only mount.
pub(super) fn is_read_only(path: &str) -> bool {
    access(&file(path), AccessFlags::W_OK) == Err(nix::errno::Errno::EROFS)
}

fn file(path: &str) -> PathBuf {
    PathBuf::from("/proc/sys").join(path)
}
