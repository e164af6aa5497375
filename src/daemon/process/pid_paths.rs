//! The paths of the pid files: keepalived's defaults, unless command-line options override them.

use std::fs;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use tracing::warn;
use vrrpd_host::with_suffix;
use vrrpd_model::config::GlobalDefs;
use vrrpd_model::units::any_bytes::path_of;

use crate::cli::Options;

/// Directory of the pid files with `instance`, `net_namespace` or a bare `use_pid_dir`.
const PID_DIRECTORY: &str = "/run/keepalived";
/// keepalived's default pid files for the checker process (`-c`) and the BFD process (`-b`).
const CHECKERS_PID_FILE: &str = "/run/checkers.pid";
const BFD_PID_FILE: &str = "/run/bfd.pid";
/// Suffix added to the name of the VRRP process's pid file when the daemon runs only the load balancer (`-C`).
const WITHOUT_VRRP: &str = "lvs";
/// Default directory of the control sockets.
const CONTROL_DIRECTORY: &str = "/run/vrrpd";

/// The paths of all pid files, and the directories that are created for them. Part of the upgrade handover
/// format.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PidPaths {
    pub(crate) daemon: PathBuf,
    pub(crate) worker: PathBuf,
    /// The pid files of the checker process and the BFD process.
    pub(crate) others: [PathBuf; 2],
    /// The directories to create for the pid files, parents first.
    #[serde(rename = "folders")]
    directories: Vec<PathBuf>,
}

/// The pid file paths that command-line options set.
#[derive(Default)]
struct GivenPaths<'a> {
    daemon: Option<&'a Path>,
    worker: Option<&'a Path>,
    checkers: Option<&'a Path>,
    bfd: Option<&'a Path>,
}

impl PidPaths {
    /// Returns the pid file paths for a daemon that starts with these options and global settings.
    pub(crate) fn of(options: &Options, global: &GlobalDefs) -> Self {
        if options.config.without_vrrp {
            Self::without_vrrp(options, global)
        } else {
            Self::with_vrrp(options, global)
        }
    }

    /// Returns the pid file paths of the running daemon that these options refer to. With neither `-P` (VRRP
    /// only) nor `-C` (checker only), a `-C` daemon is selected if no VRRP daemon has a pid file.
    pub(crate) fn of_running(options: &Options, global: &GlobalDefs) -> Self {
        let (vrrp, lvs) = (Self::with_vrrp(options, global), Self::without_vrrp(options, global));
        let is_lvs = options.config.without_vrrp
            || (!options.config.vrrp_only && !vrrp.worker.exists() && lvs.worker.exists());
        if is_lvs { lvs } else { vrrp }
    }

    /// Returns the pid file paths of a daemon that runs VRRP (no `-C`).
    pub(crate) fn with_vrrp(options: &Options, global: &GlobalDefs) -> Self {
        let given = GivenPaths {
            daemon: options.pid_file.as_deref(),
            worker: options.vrrp_pid_file.as_deref(),
            checkers: options.checkers_pid_file.as_deref(),
            bfd: options.bfd_pid_file.as_deref(),
        };
        Self::resolve(&given, global)
    }

    /// Returns the pid file paths of a daemon that runs only the load balancer (`-C`).
    ///
    /// Its VRRP pid file gets a suffix, and so do the sockets and state files that are named after that file. A
    /// VRRP-only daemon (`-P`) can therefore run on the same host.
    fn without_vrrp(options: &Options, global: &GlobalDefs) -> Self {
        let paths = Self::with_vrrp(options, global);
        let worker = options.vrrp_pid_file.as_ref().unwrap_or(&paths.others[0]);
        Self { worker: with_suffix(worker, WITHOUT_VRRP), ..paths }
    }

    /// Returns the default pid file paths, which apply when no command-line option overrides them.
    pub(crate) fn defaults(global: &GlobalDefs) -> Self {
        Self::resolve(&GivenPaths::default(), global)
    }

    fn resolve(given: &GivenPaths<'_>, global: &GlobalDefs) -> Self {
        let mut directories = configured_directories(global);
        let suffix = match &global.place.instance {
            Some(instance) => format!("_{instance}"),
            None => String::new(),
        };
        let choose = |given: Option<&Path>, name: &str, default: &str| match (given, directories.last()) {
            (Some(path), _) => path.to_owned(),
            (None, Some(directory)) => directory.join(format!("{name}{suffix}.pid")),
            (None, None) => PathBuf::from(default),
        };

        let daemon = choose(given.daemon, "keepalived", Options::PID_FILE);
        let worker = choose(given.worker, "vrrp", Options::VRRP_PID_FILE);
        let checkers = choose(given.checkers, "checkers", CHECKERS_PID_FILE);
        let bfd = choose(given.bfd, "bfd", BFD_PID_FILE);

        // A directory is not created if the command line puts all pid files elsewhere.
        let files = [&daemon, &worker, &checkers, &bfd];
        directories.retain(|directory| files.iter().any(|file| file.starts_with(directory)));
        Self { daemon, worker, others: [checkers, bfd], directories }
    }

    /// Creates the missing pid file directories. A failure is only logged, because creating the pid file then fails
    /// too.
    pub(crate) fn create_directories(&self) {
        for directory in &self.directories {
            match fs::DirBuilder::new().recursive(true).mode(0o755).create(directory) {
                Err(error) if !directory.is_dir() => {
                    warn!("cannot create the pid file directory {}: {error}", directory.display())
                }
                _ => {}
            }
        }
    }

    /// Returns the path of the read-only control socket: in `/run/vrrpd`, or in a directory next to a
    /// non-default VRRP pid file.
    pub(crate) fn control_socket(&self) -> PathBuf {
        let directory = if self.worker == Path::new(Options::VRRP_PID_FILE) {
            PathBuf::from(CONTROL_DIRECTORY)
        } else {
            with_suffix(&self.worker, "d")
        };
        directory.join("read.sock")
    }

    /// Removes the pid file directory of a network namespace if it is empty. Its parent, or the directory of `use_pid_dir`,
    /// stays, so that it keeps its owner and mode across a restart.
    pub(crate) fn remove_directories(&self) {
        for directory in self.directories.iter().skip(1) {
            // Another daemon on this host may have files there.
            let _ = fs::remove_dir(directory);
        }
    }
}

/// Returns the pid file directories that the configuration selects, parents first. The pid files go into the last one.
fn configured_directories(global: &GlobalDefs) -> Vec<PathBuf> {
    let base = Path::new(PID_DIRECTORY);
    if let Some(directory) = &global.pid_directory {
        vec![path_of(directory).into_owned()]
    } else if let Some(namespace) = &global.place.net_namespace {
        vec![base.to_owned(), base.join(namespace)]
    } else if global.use_pid_dir || global.place.instance.is_some() {
        vec![base.to_owned()]
    } else {
        Vec::new()
    }
}

#[cfg(test)]
mod tests {
    use vrrpd_model::config::Place;

    use super::*;

    fn paths(global: &GlobalDefs) -> (String, String) {
        let paths = PidPaths::defaults(global);
        (paths.daemon.display().to_string(), paths.worker.display().to_string())
    }

    #[test]
    fn pid_files_are_named_as_keepalived_names_them() {
        let name = |text: &str| Some(text.to_owned());
        let place = |namespace: &str, instance: &str| Place {
            net_namespace: name(namespace).filter(|name| !name.is_empty()),
            instance: name(instance).filter(|name| !name.is_empty()),
            ..Place::default()
        };
        for (place, use_pid_dir, daemon, worker) in [
            (place("", ""), false, "/run/keepalived.pid", "/run/vrrp.pid"),
            (place("", ""), true, "/run/keepalived/keepalived.pid", "/run/keepalived/vrrp.pid"),
            (place("", "foo"), false, "/run/keepalived/keepalived_foo.pid", "/run/keepalived/vrrp_foo.pid"),
            (
                place("blue", ""),
                false,
                "/run/keepalived/blue/keepalived.pid",
                "/run/keepalived/blue/vrrp.pid",
            ),
            (
                place("blue", "foo"),
                true,
                "/run/keepalived/blue/keepalived_foo.pid",
                "/run/keepalived/blue/vrrp_foo.pid",
            ),
        ] {
            let global = GlobalDefs { place, use_pid_dir, ..GlobalDefs::default() };
            assert_eq!(paths(&global), (daemon.to_owned(), worker.to_owned()));
        }
    }

    #[test]
    fn a_configured_directory_is_used_in_any_namespace_and_outlasts_the_daemon() {
        let parent = tempfile::tempdir().unwrap();
        let directory = parent.path().join("site/pids");
        let place =
            Place { net_namespace: Some("blue".into()), instance: Some("foo".into()), ..Place::default() };
        let pid_directory = Some(directory.display().to_string());
        let paths = PidPaths::defaults(&GlobalDefs { place, pid_directory, ..GlobalDefs::default() });
        assert_eq!(paths.daemon, directory.join("keepalived_foo.pid"));

        paths.create_directories();
        paths.remove_directories();
        assert!(directory.is_dir());
    }
}
