//! Settings of the kernel under `/proc/sys`: changed, verified, kept while somebody needs them, and put back as they were.
//!
//! In: settings with their values, and for whom; when to look at them again. Out: what is changed, for a successor; why
//! something could not be.
//! Never here: which settings an interface needs.

mod notices;
mod upkeep;

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

pub(super) use notices::FilterNotices;
use serde::{Deserialize, Serialize};
use tracing::{debug, warn};
use upkeep::Upkeep;
use vrrpd_model::units::{Instant, LogLimit};

use crate::kernel::now;

/// How often the log says that others change what is needed.
const SAID_EVERY: Duration = Duration::from_secs(3600);

/// A setting that was changed, with what it was before.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangedSetting {
    /// Path below `/proc/sys`.
    path: String,
    before: String,
    ours: String,
    /// Names of those for whom it was changed; put back when the last one is gone.
    users: BTreeSet<String>,
    /// They cannot do with another value. A build without this field did not look after it.
    #[serde(default)]
    needed: bool,
}

/// Why a setting is not as it should be.
#[derive(Debug, thiserror::Error)]
pub(super) enum SettingError {
    /// It can be neither read nor written, in a container for example.
    #[error("{path}: {source}")]
    Io {
        /// Below `/proc/sys`.
        path: String,
        /// The kernel's refusal.
        #[source]
        source: io::Error,
    },
    /// The kernel took the value and has another one.
    #[error("{path} is {is} after {wanted} was written")]
    Unchanged {
        /// Below `/proc/sys`.
        path: String,
        /// What was written.
        wanted: String,
        /// What was read afterwards.
        is: String,
    },
}

/// All settings that were changed or are needed as they are, in the order in which that was done.
#[derive(Debug)]
pub(super) struct Settings {
    changed: Vec<ChangedSetting>,
    /// Whether the list is another one than when it was last told.
    untold: bool,
    upkeep: Upkeep,
    said: LogLimit<()>,
}

impl Settings {
    /// Goes on with what a predecessor changed.
    pub(super) fn new(changed: Vec<ChangedSetting>) -> Self {
        let mut settings =
            Self { changed, untold: false, upkeep: Upkeep::default(), said: LogLimit::new(SAID_EVERY) };
        if settings.needs_upkeep() {
            settings.upkeep.begin(now());
        }
        settings
    }

    /// Everything that is changed now, when that is news.
    pub(super) fn news(&mut self) -> Option<Vec<ChangedSetting>> {
        std::mem::take(&mut self.untold).then(|| self.changed.clone())
    }

    /// Whether anything is changed on behalf of `user`.
    pub(super) fn has_user(&self, user: &str) -> bool {
        self.changed.iter().any(|setting| setting.users.contains(user))
    }

    /// Gives a setting the value that `user` needs, and sees to it that it keeps it: see [`Self::look_again`].
    ///
    /// # Errors
    /// Whatever leaves it at another value.
    pub(super) fn need(&mut self, path: &str, value: &str, user: &str) -> Result<(), SettingError> {
        let before = change(path, value)?;
        self.note(path, before, value, user, true);
        self.upkeep.begin(now());
        Ok(())
    }

    /// Gives a setting a value on behalf of `user`; others may change it.
    ///
    /// # Errors
    /// Whatever leaves it at another value.
    pub(super) fn set(&mut self, path: &str, value: &str, user: &str) -> Result<(), SettingError> {
        let before = change(path, value)?;
        self.note(path, before, value, user, false);
        Ok(())
    }

    /// Those who need that setting as it is.
    pub(super) fn users_of(&self, path: &str) -> impl Iterator<Item = &str> {
        let setting = self.changed.iter().find(|setting| setting.needed && setting.path == path);
        setting.into_iter().flat_map(|setting| &setting.users).map(String::as_str)
    }

    /// Whether anything is to be looked at again.
    pub(super) fn needs_upkeep(&self) -> bool {
        self.changed.iter().any(|setting| setting.needed)
    }

    /// The kernel says that settings were changed.
    pub(super) fn others_changed(&mut self) {
        self.upkeep.hint(now());
    }

    /// When [`Self::look_again`] wants to be called.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.upkeep.deadline().filter(|_| self.needs_upkeep())
    }

    /// Looks at the next few settings, and gives those back their values that others have changed though they are needed.
    /// Answers which these are, with what others wanted.
    pub(super) fn look_again(&mut self, now: Instant) -> Vec<(String, String)> {
        let slice = self.upkeep.slice(now, self.changed.len());
        let mut found = Vec::new();
        for setting in self.changed.get_mut(slice).unwrap_or_default().iter_mut().filter(|found| found.needed)
        {
            match read(&setting.path) {
                Ok(is) if is != setting.ours => {
                    match change(&setting.path, &setting.ours) {
                        Ok(_) => found.push((setting.path.clone(), is.clone())),
                        Err(error) => debug!(%error, "others changed a setting that is needed"),
                    }
                    // That is what they will want when nobody needs it any more.
                    setting.before = is;
                    self.untold = true;
                }
                // Gone with its interface, or as it should be.
                Ok(_) | Err(_) => {}
            }
        }
        self.upkeep.looked(now, !found.is_empty());
        if let Some((path, wanted)) = found.last()
            && let Some(left_out) = self.said.admit(now, &())
        {
            let ours = self.changed.iter().find(|setting| setting.path == *path);
            let is = ours.map_or("as it was", |setting| &setting.ours);
            warn!(
                "somebody set {path} to {wanted}; it is {is} again, without which virtual addresses fail{left_out}"
            );
        }
        found
    }

    /// Makes `user` one more for whom the settings that satisfy `which` were changed, but for those that others need.
    pub(super) fn share(&mut self, user: &str, which: impl Fn(&str) -> bool) {
        for setting in self.changed.iter_mut().filter(|setting| !setting.needed && which(&setting.path)) {
            self.untold |= setting.users.insert(user.to_owned());
        }
    }

    /// Puts back what nobody but `user` needed, the last change first; what somebody else changed since, or what is
    /// gone with its interface, stays as it is.
    pub(super) fn release(&mut self, user: &str) -> Vec<SettingError> {
        let mut failed = Vec::new();
        for place in (0..self.changed.len()).rev() {
            let setting = &mut self.changed[place];
            self.untold |= setting.users.remove(user);
            if setting.users.is_empty() {
                failed.extend(put_back(&self.changed.remove(place)).err());
            }
        }
        failed
    }

    fn note(&mut self, path: &str, before: String, ours: &str, user: &str, needed: bool) {
        let known = self.changed.iter_mut().find(|setting| setting.path == path);
        match known {
            Some(setting) => {
                // It was changed by somebody else in between, or belongs to a new interface of that name.
                if before != setting.ours {
                    setting.before = before;
                }
                setting.ours = ours.to_owned();
                setting.needed |= needed;
                self.untold |= setting.users.insert(user.to_owned());
            }
            None if needed || before != ours => {
                let users = BTreeSet::from([user.to_owned()]);
                let (path, ours) = (path.to_owned(), ours.to_owned());
                self.changed.push(ChangedSetting { path, before, ours, users, needed });
                self.untold = true;
            }
            None => {}
        }
    }
}

/// Gives a setting a value, which it may have; answers what it was.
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

fn put_back(setting: &ChangedSetting) -> Result<(), SettingError> {
    match read(&setting.path) {
        Ok(now) if now == setting.ours && now != setting.before => write(&setting.path, &setting.before),
        Ok(_) => Ok(()),
        Err(SettingError::Io { source, .. }) if source.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
    }
}

/// The value without the line's end.
///
/// # Errors
/// That of the file.
pub(super) fn read(path: &str) -> Result<String, SettingError> {
    let text = fs::read_to_string(file(path));
    text.map(|text| text.trim_end().to_owned())
        .map_err(|source| SettingError::Io { path: path.to_owned(), source })
}

/// As it is, without a look at what came of it.
///
/// # Errors
/// That of the file.
pub(super) fn write(path: &str, value: &str) -> Result<(), SettingError> {
    fs::write(file(path), value).map_err(|source| SettingError::Io { path: path.to_owned(), source })
}

fn file(path: &str) -> PathBuf {
    PathBuf::from("/proc/sys").join(path)
}
