//! Runs server programs from Debian packages that are unpacked but not installed.
//!
//! The host therefore does not start them as services, and its own mail server is not replaced.

use std::fs;
use std::net::TcpListener;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use tempfile::TempDir;
use vrrpd_test_support::sandbox;

use crate::harness::downloads;

/// The users that OpenSMTPD switches to.
const USERS: [&str; 2] = ["opensmtpd", "opensmtpq"];

/// Returns a TCP port that is currently free.
pub(crate) fn free_port() -> u16 {
    TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port()
}

/// The working directory of a server that has not been started yet.
pub(crate) struct Server(TempDir);

/// A running server, which is stopped on drop.
pub(crate) struct Running {
    process: Child,
    _directory: TempDir,
}

impl Drop for Running {
    fn drop(&mut self) {
        // SIGTERM lets the server stop its own children.
        drop(Command::new("kill").arg(self.process.id().to_string()).status());
        drop(self.process.wait());
    }
}

impl Server {
    pub(crate) fn new(name: &str) -> Self {
        sandbox::enter();
        Self(tempfile::Builder::new().prefix(name).tempdir().unwrap())
    }

    pub(crate) fn file(self, name: &str, text: &str) -> Self {
        fs::write(self.0.path().join(name), text).unwrap();
        self
    }

    /// Runs a program in the server's directory and asserts that it succeeds.
    pub(crate) fn run(self, program: &str, arguments: &str) -> Self {
        let mut command = Command::new(program);
        let status = command.args(arguments.split(' ')).current_dir(&self.0).stderr(Stdio::null()).status();
        assert!(status.unwrap().success(), "{program} {arguments}");
        self
    }

    /// Starts `program`, whose path is relative to the unpacked packages.
    pub(crate) fn start(self, program: &str, arguments: &str) -> Running {
        let root = downloads::path("servers");
        let mut command = Command::new(root.join(program));
        self.spawn(command.args(arguments.split(' ')), &root)
    }

    /// Like [`Self::start`], in a private mount namespace that provides its user accounts and spool directories.
    pub(crate) fn start_isolated(self, program: &str, arguments: &str) -> Running {
        let root = downloads::path("servers");
        let users = |file: &str| {
            let known = fs::read_to_string(format!("/etc/{file}")).unwrap();
            let more = USERS.iter().zip(64_991..).map(|(name, id)| match file {
                "group" => format!("{name}:x:{id}:\n"),
                _ => format!("{name}:x:{id}:{id}::/:/usr/sbin/nologin\n"),
            });
            known + &more.collect::<String>()
        };
        let (passwd, group) = (users("passwd"), users("group"));
        let server = self.file("passwd", &passwd).file("group", &group);
        let script = format!(
            "mount --bind passwd /etc/passwd && mount --bind group /etc/group && mount -t tmpfs spool /var/spool && \
             mkdir -m 711 /var/spool/smtpd && mount -t tmpfs lib /var/lib && mkdir -p /var/lib/opensmtpd/empty && \
             exec {} {arguments}",
            root.join(program).display()
        );
        let mut command = Command::new("unshare");
        server.spawn(command.args(["-m", "sh", "-c", &script]), &root)
    }

    fn spawn(self, command: &mut Command, root: &Path) -> Running {
        let libraries: Vec<String> = ["usr/lib", "lib"]
            .iter()
            .map(|directory| root.join(directory))
            .flat_map(|directory| fs::read_dir(directory).into_iter().flatten())
            .map(|entry| entry.unwrap().path().display().to_string())
            .filter(|directory| directory.ends_with("-linux-gnu"))
            .collect();
        let command = command.env("LD_LIBRARY_PATH", libraries.join(":")).current_dir(&self.0);
        let process = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
        Running { process, _directory: self.0 }
    }
}
