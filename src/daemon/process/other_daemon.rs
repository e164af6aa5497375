//! Detects a running daemon that holds no lock on its pid files. keepalived took none before 2.3, and two
//! daemons would fight over the same VIPs.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::unistd::geteuid;
use tracing::warn;

use super::pid_file;
use super::procfs::Stat;
use crate::cli::Options;

/// Interval between checks whether a process has exited.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// Tolerance for comparing file modification times, which some file systems round down to whole seconds.
const TIMESTAMP_RESOLUTION: Duration = Duration::from_secs(1);

/// The kind of process that a pid file names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    Daemon,
    Vrrp,
    Checker,
    Bfd,
}

impl Role {
    /// Whether a daemon with these command-line options may run this kind of process.
    pub(crate) const fn is_enabled(self, options: &Options) -> bool {
        match self {
            Self::Daemon => true,
            Self::Vrrp => !options.config.without_vrrp,
            Self::Checker => !options.config.vrrp_only,
            Self::Bfd => !options.without_bfd,
        }
    }

    /// Returns the pid file that the command-line options set for this kind of process.
    const fn pid_file(self, options: &Options) -> Option<&PathBuf> {
        match self {
            Self::Daemon => options.pid_file.as_ref(),
            Self::Vrrp => options.vrrp_pid_file.as_ref(),
            Self::Checker => options.checkers_pid_file.as_ref(),
            Self::Bfd => options.bfd_pid_file.as_ref(),
        }
    }
}

/// A running keepalived or vrrpd process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct OtherDaemon {
    pub(crate) pid: i32,
    pub(crate) program: String,
}

impl OtherDaemon {
    /// Returns the daemon process that a pid file names. Returns `None` if the file is empty or stale, or
    /// names a process that does not conflict with this daemon.
    pub(crate) fn named_in(path: &Path, role: Role) -> Option<Self> {
        let process = Stat::running(pid_file::read_pid(path)?)?;
        let program = process.program()?;
        // Pids in a container are small and soon reused, so the file may name an ancestor of this process.
        if process.is_our_ancestor() {
            return None;
        }
        // A child whose parent has exited releases its resources and exits by itself.
        if role != Role::Daemon && process.is_orphan() {
            return None;
        }
        // Any user can give a program the name of a daemon, and fork until it has the pid in a stale file. The children
        // of a real daemon may have dropped its user.
        let daemon = if role == Role::Daemon { process.id } else { Stat::running(process.parent)?.id };
        if daemon.uid().is_some_and(|uid| !could_have_written(uid, path)) {
            return None;
        }
        process.owns(path, role).then_some(Self { pid: process.id.pid, program })
    }
}

/// Returns the pid of the checker process in a pid file, if that process has lost its supervisor. Such an orphan may still be
/// removing its IPVS services.
pub(crate) fn orphan_named_in(path: &Path) -> Option<i32> {
    let process = Stat::running(pid_file::read_pid(path)?)?;
    let is_ours = process.program().is_some() && !process.is_our_ancestor();
    (is_ours && process.is_orphan() && process.owns(path, Role::Checker)).then_some(process.id.pid)
}

/// Waits at most `timeout` for an orphaned daemon process to exit.
pub(crate) async fn wait_for_exit(orphan: i32, timeout: Duration) {
    let exited = async {
        while Stat::running(orphan).is_some_and(|process| process.program().is_some()) {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    if tokio::time::timeout(timeout, exited).await.is_err() {
        warn!("process {orphan} of a previous, killed daemon is still running");
    }
}

impl Stat {
    /// Whether this process really owns the pid file at `path`, which contains its pid. After a crash or a reboot, the
    /// pid may have been reused by a process of another daemon.
    fn owns(&self, path: &Path, role: Role) -> bool {
        let options = Options::of_other_process(self.id.arguments().into_iter().skip(1));
        let Some(options) = options else { return !self.is_newer_than(path) };
        if !role.is_enabled(&options) {
            return false;
        }
        match role.pid_file(&options) {
            // The age is not consulted here, because a step of the wall clock distorts it.
            Some(own) if own.is_absolute() => self.is_same_file(own, path),
            // The directory that a relative path started from is unknown: daemons change to `/`.
            Some(own) => own.file_name() == path.file_name() && !self.is_newer_than(path),
            None => !self.is_newer_than(path),
        }
    }

    /// Whether the path `own`, resolved in the mount namespace of the inspected process, is the same file as `path` in the
    /// caller's mount namespace.
    fn is_same_file(&self, own: &Path, path: &Path) -> bool {
        let root = PathBuf::from(format!("/proc/{}/root", self.id.pid));
        let inode = |path: &Path| fs::metadata(path).map(|file| (file.dev(), file.ino()));
        match (inode(&root.join(own.strip_prefix("/").unwrap_or(own))), inode(path)) {
            (Ok(theirs), Ok(ours)) => theirs == ours,
            _ => own == path,
        }
    }

    /// Whether this process started after the file at `path` was last modified.
    fn is_newer_than(&self, path: &Path) -> bool {
        let file_age =
            fs::metadata(path).and_then(|file| file.modified()).ok().and_then(|at| at.elapsed().ok());
        file_age.zip(self.id.age()).is_some_and(|(file, process)| file > process + TIMESTAMP_RESOLUTION)
    }

    /// Returns the name of the process's binary if that is keepalived or vrrpd. The executable is checked
    /// rather than the process name, which `process_name` changes and which a script may share.
    fn program(&self) -> Option<String> {
        let file = fs::read_link(format!("/proc/{}/exe", self.id.pid)).ok();
        let file = file.as_deref().and_then(Path::file_name).map(|name| name.to_string_lossy().into_owned());
        let name = file.unwrap_or_else(|| self.name.clone());
        // The binary has been replaced by a package upgrade.
        let name = name.trim_end_matches(" (deleted)");
        is_daemon_binary(name).then(|| name.to_owned())
    }

    /// Whether the process's parent is neither keepalived nor vrrpd.
    fn is_orphan(&self) -> bool {
        Self::running(self.parent).and_then(|parent| parent.program()).is_none()
    }

    fn is_our_ancestor(&self) -> bool {
        let parent = |pid: &i32| Some(Self::running(*pid)?.parent);
        std::iter::successors(Some(std::process::id().cast_signed()), parent).any(|pid| pid == self.id.pid)
    }
}

/// Whether the user `uid` is root, the owner of the pid file at `path`, or the user of this daemon.
fn could_have_written(uid: u32, path: &Path) -> bool {
    uid == 0 || uid == geteuid().as_raw() || fs::metadata(path).is_ok_and(|file| file.uid() == uid)
}

/// Whether `name` is that of a keepalived or vrrpd binary. `keepalived.real` and `keepalived-2.2.7` match;
/// `keepalived-exporter` does not.
fn is_daemon_binary(name: &str) -> bool {
    let is_version = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    ["keepalived", "vrrpd"].iter().filter_map(|program| name.strip_prefix(program)).any(|rest| {
        rest.is_empty() || rest.starts_with('.') || rest.strip_prefix('-').is_some_and(is_version)
    })
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::CommandExt;
    use std::process::{Child, Command, Stdio};

    use super::*;

    /// A process that runs under a given binary name until it is dropped.
    struct Running {
        child: Child,
        _temp_dir: tempfile::TempDir,
    }

    impl Running {
        fn start(name: &str) -> Self {
            Self::copy_of("/bin/sleep", name, &["60"])
        }

        /// Copies the program `original` to a file called `name`, and runs the copy with a stdin that stays open.
        fn copy_of(original: &str, name: &str, arguments: &[&str]) -> Self {
            let temp_dir = tempfile::tempdir().unwrap();
            let program = temp_dir.path().join(name);
            // Copied by a separate process: a child forked by another test could inherit a descriptor that is
            // open for writing, and executing the copy would fail with `ETXTBSY`.
            assert!(Command::new("cp").arg(original).arg(&program).status().unwrap().success());
            let child = Command::new(&program)
                .arg0("keepalived")
                .args(arguments)
                .stdin(Stdio::piped())
                .spawn()
                .unwrap();
            // `spawn` can return while `/proc` still shows the binary and arguments of this test, or no arguments.
            let started = std::time::Instant::now();
            while !fs::read(format!("/proc/{}/cmdline", child.id())).unwrap().starts_with(b"keepalived\0") {
                assert!(started.elapsed() < Duration::from_secs(60), "{name} was not executed");
                std::thread::sleep(Duration::from_millis(1));
            }
            Self { child, _temp_dir: temp_dir }
        }

        fn pid(&self) -> i32 {
            self.child.id().cast_signed()
        }
    }

    impl Drop for Running {
        fn drop(&mut self) {
            self.child.kill().unwrap();
            self.child.wait().unwrap();
        }
    }

    fn named(pid: impl std::fmt::Display, role: Role) -> Option<i32> {
        let temp_dir = tempfile::tempdir().unwrap();
        let path = temp_dir.path().join("pid");
        fs::write(&path, format!("{pid}\n")).unwrap();
        OtherDaemon::named_in(&path, role).map(|other| other.pid)
    }

    #[test]
    fn only_a_running_daemon_is_found() {
        let other = Running::start("keepalived");
        assert_eq!(named(other.pid(), Role::Daemon), Some(other.pid()));
        // The parent of the process is this test, so it counts as an orphan.
        assert_eq!(named(other.pid(), Role::Vrrp), None, "an orphan exits by itself");
        let pid = other.pid();
        drop(other);
        assert_eq!(named(pid, Role::Daemon), None, "it has ended");
        let unrelated = Running::start("keepalived-exporter");
        assert_eq!(named(unrelated.pid(), Role::Daemon), None, "its number belongs to another program");
        for content in ["", "x", "0", "-1", "99999999999", "1 2"] {
            assert_eq!(named(content, Role::Daemon), None, "{content:?}");
        }
        assert_eq!(named(std::process::id(), Role::Daemon), None, "this process or an ancestor");
    }

    #[tokio::test]
    async fn an_orphan_is_waited_for() {
        let temp_dir = tempfile::tempdir().unwrap();
        let path = temp_dir.path().join("pid");
        assert_eq!(orphan_named_in(&path), None);
        let orphan = Running::start("vrrpd");
        let pid = orphan.pid();
        fs::write(&path, format!("{pid}\n")).unwrap();
        assert_eq!(orphan_named_in(&path), Some(pid));
        let started = std::time::Instant::now();
        wait_for_exit(pid, POLL_INTERVAL).await;
        assert!(started.elapsed() >= POLL_INTERVAL, "it runs");
        drop(orphan);
        wait_for_exit(pid, Duration::from_secs(60)).await;
        assert!(started.elapsed() < Duration::from_secs(60));
        assert_eq!(orphan_named_in(&path), None);
    }

    #[test]
    fn daemon_binaries_are_recognized_by_name() {
        for (name, want) in [
            ("keepalived", true),
            ("vrrpd", true),
            ("keepalived.real", true),
            ("keepalived-2.2.7", true),
            ("keepalived-exporter", false),
            ("vrrpd-0bfb5ef82c706212", false),
            ("keepalived_exporter", false),
            ("bash", false),
        ] {
            assert_eq!(is_daemon_binary(name), want, "{name}");
        }
    }

    #[test]
    fn a_stale_pid_file_whose_pid_was_reused_by_another_daemon_is_ignored() {
        let directory = tempfile::tempdir().unwrap();
        let [ours, theirs] = ["ours", "theirs"].map(|name| {
            fs::create_dir(directory.path().join(name)).unwrap();
            directory.path().join(name).join("main.pid")
        });
        let link = directory.path().join("link");
        std::os::unix::fs::symlink("ours", &link).unwrap();
        fs::write(&theirs, "").unwrap();
        let (fresh, old) = (Duration::ZERO, Duration::from_secs(3600));
        for (own, age, is_running) in [
            (Some(ours.clone()), old, true),
            (Some(link.join("main.pid")), fresh, true),
            (Some(theirs), fresh, false),
            (Some("main.pid".into()), fresh, true),
            (Some("main.pid".into()), old, false),
            (Some("other.pid".into()), fresh, false),
            (None, fresh, true),
            (None, old, false),
        ] {
            // The shell reads commands from its standard input and ignores the arguments.
            let mut arguments = vec!["-s", "namespace"];
            arguments.extend(own.iter().flat_map(|own| ["-p", own.to_str().unwrap()]));
            let other = Running::copy_of("/bin/sh", "keepalived", &arguments);
            fs::write(&ours, format!("{}\n", other.pid())).unwrap();
            fs::File::open(&ours).unwrap().set_modified(std::time::SystemTime::now() - age).unwrap();
            assert_eq!(OtherDaemon::named_in(&ours, Role::Daemon).is_some(), is_running, "{own:?} {age:?}");
        }
    }
}
