//! The files by which a store and this node know each other. Often only root can read them, so that is done before this
//! process gives up its privileges; when they have changed another process reads them.

use std::fs::{File, Metadata, OpenOptions, read};
use std::io;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::sync::Arc;
use std::time::Duration;

use vrrpd_config::decode_password;
use vrrpd_model::config::{StoreAccess, StoreUser};
use vrrpd_model::units::Instant;
use vrrpd_sys::checker::Verified;

/// Who replaces a certificate and its key does so one after the other.
const PATIENCE: Duration = Duration::from_secs(2);
/// Who is refused for so long reads the files again: a folder above them may be another one now, which cannot be watched.
const REFUSED: Duration = Duration::from_secs(10);
/// For the same reason nothing that was read is used for longer: before a certificate ends there is a new one.
const AGE: Duration = Duration::from_secs(12 * 60 * 60);

/// What was read, and how the files were then.
pub(super) struct Secrets {
    /// For `https`.
    pub(super) tls: Option<Verified>,
    /// For an etcd with authentication.
    pub(super) credentials: Option<Credentials>,
}

/// The configured user and the content of its password file.
pub(super) struct Credentials {
    pub(super) user: StoreUser,
    /// An error matters only when etcd asks for a login.
    pub(super) password: Result<String, PasswordError>,
}

/// Why the password file is unusable.
#[derive(Clone, Debug, thiserror::Error)]
pub(super) enum PasswordError {
    #[error("cannot read {path}: {error}")]
    Unreadable { path: String, error: Arc<io::Error> },
    #[error("{path} is empty or not Unicode text")]
    NotText { path: String },
}

/// Files that are watched without the right to read them.
pub(super) struct Watched {
    /// Each file, and the link that leads to it.
    seen: Vec<(File, [i64; 3])>,
    changed: Option<Instant>,
    /// When they were read, if there are any.
    read: Option<Instant>,
    /// Since when no server has taken what was read.
    refused: Option<Instant>,
}

impl Secrets {
    /// Reads the files. Fails if one of the TLS files is unusable.
    pub(super) fn read(access: &StoreAccess) -> Result<Self, String> {
        let tls = access.is_encrypted.then(|| Verified::new(&access.tls)).transpose()?;
        let credentials = access.user.clone().map(|user| {
            let path = &user.password_file;
            let password = read(path)
                .map_err(|error| PasswordError::Unreadable { path: path.clone(), error: error.into() })
                .and_then(|bytes| {
                    decode_password(bytes).ok_or_else(|| PasswordError::NotText { path: path.clone() })
                });
            Credentials { user, password }
        });
        Ok(Self { tls, credentials })
    }
}

impl Watched {
    /// To be called before they are read.
    pub(super) fn new(access: &StoreAccess, now: Instant) -> Self {
        let StoreAccess { tls, user, .. } = access;
        let password = user.as_ref().map(|user| &user.password_file);
        let paths = [&tls.ca, &tls.certificate, &tls.key].into_iter().flatten().chain(password);
        let look = |path: &String| {
            [libc::O_PATH, libc::O_PATH | libc::O_NOFOLLOW].map(|flags| {
                let file = OpenOptions::new().read(true).custom_flags(flags).open(path).ok()?;
                let stamp = stamp(&file.metadata().ok()?);
                Some((file, stamp))
            })
        };
        let read = (access.is_encrypted || user.is_some()).then_some(now);
        Self { seen: paths.flat_map(look).flatten().collect(), changed: None, read, refused: None }
    }

    /// Whether another process is to read them.
    pub(super) fn are_old(&mut self, now: Instant, is_of_use: bool, is_refused: bool) -> bool {
        self.refused = self.refused.or(Some(now)).filter(|_| is_refused);
        let is_over = |since: Option<Instant>, time| since.is_some_and(|since| now.since(since) >= time);
        self.have_changed(now, is_of_use) || is_over(self.refused, REFUSED) || is_over(self.read, AGE)
    }

    /// That counts at once if what was read is of no use. A file that was replaced has a name less.
    fn have_changed(&mut self, now: Instant, is_of_use: bool) -> bool {
        let is_new = |(file, before): &(File, [i64; 3])| {
            file.metadata().is_ok_and(|metadata| stamp(&metadata) != *before)
        };
        if self.changed.is_none() && self.seen.iter().any(is_new) {
            self.changed = Some(now);
        }
        self.changed.is_some_and(|since| !is_of_use || now.since(since) >= PATIENCE)
    }
}

/// Whatever is done to a file or to its names changes this; that it is read does not.
fn stamp(metadata: &Metadata) -> [i64; 3] {
    [metadata.ctime(), metadata.ctime_nsec(), metadata.nlink().cast_signed()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_read_again_when_they_are_refused_or_old_though_none_has_changed() {
        let at = |seconds| Instant::ZERO + Duration::from_secs(seconds);
        let user = StoreUser { name: "vrrpd".to_owned(), password_file: "/proc/self/exe".to_owned() };
        let with_files = StoreAccess { user: Some(user), ..StoreAccess::default() };
        let mut files = Watched::new(&with_files, at(0));
        for (seconds, is_refused, are_old) in [
            (1, true, false),
            (10, true, false),
            (10, false, false),
            (12, true, false),
            (21, true, false),
            (22, true, true),
            (43_199, false, false),
            (43_200, false, true),
        ] {
            assert_eq!(files.are_old(at(seconds), !is_refused, is_refused), are_old, "{seconds}");
        }
        assert!(!Watched::new(&StoreAccess::default(), at(0)).are_old(at(99_999), true, false));
    }
}
