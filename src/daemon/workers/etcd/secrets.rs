//! The TLS files and the password file for etcd. Often only root can read them, so they are read before the
//! process drops its privileges. When they change, the process exits and a new one reads them.

use std::collections::HashMap;
use std::fs::{self, File, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use nix::fcntl::{self, OFlag};
use nix::sys::stat::Mode;
use vrrpd_config::decode_password;
use vrrpd_host::read_regular;
use vrrpd_model::config::{StoreAccess, StoreUser};
use vrrpd_model::units::Instant;
use vrrpd_sys::checker::{TlsError, TlsFiles, VerifyingClient};

/// Delay before changed etcd credential files are reread, because a certificate and its key are replaced one after the
/// other.
const SETTLE_TIME: Duration = Duration::from_secs(2);
/// Time after a file's ctime by which a master has used it: [`SETTLE_TIME`], three renewals, the ctime's truncation to
/// seconds, and slack.
const TRIAL_TIME: Duration = Duration::from_secs(7);
/// How long etcd may reject the credentials before their files are reread even though they seem unchanged. A
/// replacement below a directory that only root can search cannot be detected.
const MAX_REJECTION_TIME: Duration = Duration::from_secs(10);
/// Maximum time between reads of the etcd credential files, so that a renewed certificate is in use before the old one
/// expires.
const MAX_AGE: Duration = Duration::from_secs(12 * 60 * 60);
/// Maximum size of the password file in bytes.
const MAX_PASSWORD_BYTES: u64 = 4096;

/// The credentials for etcd, as read from their files.
pub(super) struct Secrets {
    /// The TLS context for `https` endpoints, or why one of its files is unusable.
    pub(super) tls: Result<Option<VerifyingClient>, TlsError>,
    /// The content of the TLS files, if it is usable.
    pub(super) tls_files: Option<TlsFiles>,
    /// The login for an etcd with authentication.
    pub(super) credentials: Option<Credentials>,
}

/// The configured user and the content of its password file.
pub(super) struct Credentials {
    pub(super) user: StoreUser,
    /// The password, or why its file is unusable. The error matters only if etcd requires a login.
    pub(super) password: Result<String, PasswordError>,
}

/// Why the password file is unusable.
#[derive(Clone, Debug, thiserror::Error)]
pub(super) enum PasswordError {
    #[error("cannot read {path}: {error}")]
    Unreadable { path: String, error: Arc<io::Error> },
    #[error("{path} is empty or not valid UTF-8")]
    NotText { path: String },
}

/// Detects changes to the credential files without needing permission to read them.
pub(super) struct FileWatch {
    /// For each etcd credential file and any symlink to it: an `O_PATH` descriptor, and its ctime and link count.
    files: Vec<(File, [i64; 3])>,
    /// The directories above the files, each with its [`identity`]. Replacing one leaves the old files unchanged.
    directories: HashMap<PathBuf, (u64, u64)>,
    changed: Option<Instant>,
    /// When the credential files were read; `None` if there are none.
    read: Option<Instant>,
    /// Since when etcd has been rejecting the credentials.
    refused: Option<Instant>,
}

impl Secrets {
    /// Reads the TLS files and the password file for etcd.
    pub(super) fn read(access: &StoreAccess) -> Self {
        let files = access.is_encrypted.then(|| TlsFiles::read(&access.tls));
        let tls = files.as_ref().map(VerifyingClient::new).transpose();
        let credentials = access.user.clone().map(|user| {
            let path = &user.password_file;
            let password = read_regular(Path::new(path), MAX_PASSWORD_BYTES)
                .map_err(|error| PasswordError::Unreadable { path: path.clone(), error: error.into() })
                .and_then(|bytes| {
                    decode_password(bytes).ok_or_else(|| PasswordError::NotText { path: path.clone() })
                });
            Credentials { user, password }
        });
        Self { tls_files: files.filter(|_| tls.is_ok()), tls, credentials }
    }
}

impl FileWatch {
    /// Starts watching the etcd credential files. Must be called before they are read, so that no change is
    /// missed.
    pub(super) fn new(access: &StoreAccess, now: Instant) -> Self {
        let open = |path: &String| {
            // Not `OpenOptions`: with musl it drops `O_PATH`, and the descriptor would then be readable.
            [OFlag::O_PATH, OFlag::O_PATH | OFlag::O_NOFOLLOW].map(|flags| {
                let file =
                    File::from(fcntl::open(path.as_str(), flags | OFlag::O_CLOEXEC, Mode::empty()).ok()?);
                let stamp = stamp(&file.metadata().ok()?);
                Some((file, stamp))
            })
        };
        let read = (access.is_encrypted || access.user.is_some()).then_some(now);
        let directories = paths(access).flat_map(|path| Path::new(path).ancestors().skip(1));
        let directories = directories.filter_map(|path| Some((path.to_owned(), identity(path)?))).collect();
        Self {
            files: paths(access).flat_map(open).flatten().collect(),
            directories,
            changed: None,
            read,
            refused: None,
        }
    }

    /// Whether the etcd client process should exit, so that a new one reads the credential files again.
    pub(super) fn needs_reread(&mut self, now: Instant, queries_succeed: bool, is_refused: bool) -> bool {
        self.refused = self.refused.or(Some(now)).filter(|_| is_refused);
        let is_over = |since: Option<Instant>, time| since.is_some_and(|since| now.since(since) >= time);
        self.have_changed(now, queries_succeed)
            || is_over(self.refused, MAX_REJECTION_TIME)
            || is_over(self.read, MAX_AGE)
    }

    /// Whether an etcd credential file has changed and should be reread. A change counts only after [`SETTLE_TIME`], or
    /// at once if etcd queries are failing.
    fn have_changed(&mut self, now: Instant, queries_succeed: bool) -> bool {
        let is_new = |(file, before): &(File, [i64; 3])| {
            file.metadata().is_ok_and(|metadata| stamp(&metadata) != *before)
        };
        let is_replaced = |(path, before): (&PathBuf, &_)| identity(path).is_some_and(|now| now != *before);
        if self.changed.is_none()
            && (self.files.iter().any(is_new) || self.directories.iter().any(is_replaced))
        {
            self.changed = Some(now);
        }
        self.changed.is_some_and(|since| !queries_succeed || now.since(since) >= SETTLE_TIME)
    }
}

/// Returns how long a master may still need to try the current content of the credential files.
pub(crate) fn time_until_tried(access: &StoreAccess) -> Duration {
    let files_and_directories = paths(access).flat_map(|path| Path::new(path).ancestors().take(2));
    let metadata =
        files_and_directories.flat_map(|path| [fs::metadata(path), fs::symlink_metadata(path)]).flatten();
    let ages = metadata.filter_map(|metadata| {
        let changed = UNIX_EPOCH + Duration::from_secs(metadata.ctime().try_into().ok()?);
        changed.elapsed().ok()
    });
    ages.min().map_or(Duration::ZERO, |age| TRIAL_TIME.saturating_sub(age))
}

fn paths(StoreAccess { tls, user, .. }: &StoreAccess) -> impl Iterator<Item = &String> {
    let password = user.as_ref().map(|user| &user.password_file);
    [&tls.ca, &tls.certificate, &tls.key].into_iter().flatten().chain(password)
}

/// Returns the device and inode number of the file that `path` currently names.
fn identity(path: &Path) -> Option<(u64, u64)> {
    fs::metadata(path).ok().map(|metadata| (metadata.dev(), metadata.ino()))
}

/// Returns the ctime and link count, which change when a file is modified, renamed or replaced, but not when
/// it is read.
fn stamp(metadata: &Metadata) -> [i64; 3] {
    [metadata.ctime(), metadata.ctime_nsec(), metadata.nlink().cast_signed()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_read_again_when_their_directory_is_replaced_but_not_when_it_gains_a_file() {
        let root = tempfile::tempdir().unwrap();
        let path = |name| root.path().join(name);
        for directory in ["etcd", "new"] {
            fs::create_dir(path(directory)).unwrap();
            fs::write(path(directory).join("password"), directory).unwrap();
        }
        let password_file = path("etcd/password").display().to_string();
        let user = StoreUser { name: "vrrpd".to_owned(), password_file };
        let mut files =
            FileWatch::new(&StoreAccess { user: Some(user), ..StoreAccess::default() }, Instant::ZERO);
        fs::write(path("etcd/other"), "").unwrap();
        assert!(!files.needs_reread(Instant::ZERO, false, false));
        fs::rename(path("etcd"), path("old")).unwrap();
        fs::rename(path("new"), path("etcd")).unwrap();
        assert!(files.needs_reread(Instant::ZERO, false, false));
    }

    #[test]
    fn files_are_read_again_when_they_are_refused_or_old_though_none_has_changed() {
        let at = |seconds| Instant::ZERO + Duration::from_secs(seconds);
        let user = StoreUser { name: "vrrpd".to_owned(), password_file: "/proc/self/exe".to_owned() };
        let with_files = StoreAccess { user: Some(user), ..StoreAccess::default() };
        let mut files = FileWatch::new(&with_files, at(0));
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
            assert_eq!(files.needs_reread(at(seconds), !is_refused, is_refused), are_old, "{seconds}");
        }
        assert!(!FileWatch::new(&StoreAccess::default(), at(0)).needs_reread(at(99_999), true, false));
    }
}
