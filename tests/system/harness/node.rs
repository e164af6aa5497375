//! A host on the test network's bridge, and a daemon that runs on it.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::ffi::{OsStr, OsString};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tempfile::TempDir;
use vrrpd_test_support::{keepalived, sandbox};

use crate::harness::namespace::Namespace;
use crate::harness::notifier::{Lines, Notifier};
use crate::harness::summary;

/// Time limit for an event that is certain to happen, such as the exit of a killed process or the arrival of a log line.
const EVENT_TIMEOUT: Duration = Duration::from_secs(10);

/// A wrapper for [`Host::start_wrapped`] with the restrictions of an unprivileged container: a read-only `/proc/sys`, and
/// only two capabilities. It mounts the binary elsewhere, because root can then no longer enter a user's home directory.
pub(crate) const CONTAINER: [&str; 5] = [
    "unshare",
    "--mount",
    "sh",
    "-ec",
    r#"binary=$TMPDIR/${0##*/}; : > "$binary"; mount --bind "$(command -v "$0")" "$binary"
       mount --bind -o ro /proc/sys /proc/sys
       exec setpriv --bounding-set=-all,+net_admin,+net_raw --no-new-privs "$binary" "$@""#,
];

/// Which daemon a node runs: the program under test, or the peer that it must interoperate with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Program {
    Subject,
    Peer,
    /// The vrrpd of this build, whatever `SUBJECT` and `PEER` select.
    Vrrpd,
}

impl Program {
    /// Whether the environment variable `SUBJECT` selects keepalived as the program under test.
    pub(crate) fn is_keepalived_under_test() -> bool {
        match std::env::var("SUBJECT").as_deref() {
            Err(_) | Ok("vrrpd") => false,
            Ok("keepalived") => true,
            Ok(other) => panic!("SUBJECT is vrrpd or keepalived, not {other}"),
        }
    }

    pub(crate) fn is_vrrpd(self) -> bool {
        match self {
            Self::Subject => !Self::is_keepalived_under_test(),
            Self::Peer => std::env::var("PEER").is_ok_and(|peer| peer == "vrrpd"),
            Self::Vrrpd => true,
        }
    }

    /// Replaces a keepalived before 2.4 with vrrpd, and records that in the summary. Those versions have neither
    /// `auth_hmac` nor `v3_checksum_as_v2`, and take over when a reload changes the advertised addresses.
    pub(crate) fn at_least_2_4(self) -> Self {
        if self.is_vrrpd() || !keepalived::is_before_2_4(self.path().as_ref()) {
            return self;
        }
        summary::list_test_under(
            "Ran with vrrpd in place of keepalived, because KEEPALIVED is older than 2.4",
        );
        Self::Vrrpd
    }

    fn path(self) -> OsString {
        if self.is_vrrpd() {
            return env!("CARGO_BIN_EXE_vrrpd").into();
        }
        let named = std::env::var_os("PEER").filter(|_| self == Self::Peer);
        let path = named.or_else(|| std::env::var_os("KEEPALIVED")).unwrap_or_else(|| "keepalived".into());
        // A relative path is relative to the working directory of the tests, which is the package root.
        fs::canonicalize(&path).map_or(path, PathBuf::into_os_string)
    }
}

/// A node's network namespace and interface, whether or not a daemon runs there.
#[derive(Clone)]
pub(crate) struct Host {
    number: usize,
    namespace: Arc<Namespace>,
    bridge: Arc<Namespace>,
    notifier: Notifier,
    /// Takes the place of `/var/lib/vrrpd` for the history files of this host's daemons.
    state_directory: Arc<TempDir>,
}

impl Host {
    pub(crate) fn new(
        number: usize,
        namespace: Arc<Namespace>,
        bridge: Arc<Namespace>,
        notifier: Notifier,
    ) -> Self {
        let state_directory = Arc::new(sandbox::directory());
        // A daemon may run as another user.
        fs::set_permissions(state_directory.path(), fs::Permissions::from_mode(0o777)).unwrap();
        Self { number, namespace, bridge, notifier, state_directory }
    }

    /// Whether an interface of this host has `address`, given as `10.0.0.100/24`.
    pub(crate) fn has_address(&self, address: &str) -> bool {
        self.namespace.addresses().iter().any(|have| have == address)
    }

    pub(crate) fn state_directory(&self) -> &Path {
        self.state_directory.path()
    }

    pub(crate) fn namespace(&self) -> &Namespace {
        &self.namespace
    }

    /// Runs a command on this host and returns its standard output.
    pub(crate) fn output(&self, command: &str) -> String {
        self.namespace.output(command)
    }

    /// Returns the sysctl settings of all interfaces, as lines like `net/ipv4/conf/eth0/arp_ignore = 0`.
    pub(crate) fn settings(&self) -> BTreeSet<String> {
        self.namespace.inside(crate::harness::namespace::interface_sysctls)
    }

    pub(crate) fn ip(&self, arguments: &str) {
        self.namespace.ip(arguments);
    }

    /// Runs `ip` on this host and returns its output.
    pub(crate) fn ip_output(&self, arguments: &str) -> String {
        self.namespace.ip_output(arguments)
    }

    /// Reads a sysctl setting of this host, such as `net/ipv4/conf/eth0/forwarding`.
    pub(crate) fn sysctl(&self, name: &str) -> String {
        let path = format!("/proc/sys/{name}");
        self.namespace.inside(|| fs::read_to_string(&path).unwrap().trim().to_owned())
    }

    pub(crate) fn set_sysctl(&self, name: &str, value: &str) {
        self.namespace.inside(|| crate::harness::namespace::write_sysctl(name, value));
    }

    /// Polls until `condition` is true and returns the time that took, or `None` after `limit`.
    pub(crate) fn wait(&self, limit: Duration, condition: impl FnMut() -> bool) -> Option<Duration> {
        self.notifier.wait(limit, condition)
    }

    /// Returns the number of `ip monitor` lines of this host that contain the given text.
    pub(crate) fn count_events(&self, text: &str) -> usize {
        self.namespace.monitor_output.count(|line| line.contains(text))
    }

    /// Takes the bridge port down, so that `eth0` loses its carrier.
    pub(crate) fn unplug(&self) {
        self.bridge.ip(&format!("link set port{} down", self.number));
    }

    /// Takes the port of the second bridge down, so that `eth1` loses its carrier.
    pub(crate) fn unplug_second(&self) {
        self.bridge.ip(&format!("link set back{} down", self.number));
    }

    pub(crate) fn plug_second(&self) {
        self.bridge.ip(&format!("link set back{} up", self.number));
    }

    /// Returns the inode of the network namespace, as `/proc/PID/ns/net` shows it.
    pub(crate) fn inode(&self) -> u64 {
        self.namespace.inode()
    }

    pub(crate) fn namespace_name(&self) -> &str {
        self.namespace.name()
    }

    /// Kills all processes of this node and waits until they have exited, so that none still sends or holds a lock.
    pub(crate) fn kill_all(&self) {
        let processes = self.namespace.processes();
        self.namespace.kill_all();
        let exited = self.wait(EVENT_TIMEOUT, || processes.iter().copied().all(has_exited));
        assert!(exited.is_some() || std::thread::panicking(), "one of {processes:?} survived SIGKILL");
    }

    pub(crate) fn plug(&self) {
        self.bridge.ip(&format!("link set port{} up", self.number));
    }

    /// Returns how many removals of `address` the kernel has reported.
    pub(crate) fn count_removals(&self, address: &str) -> usize {
        self.namespace
            .monitor_output
            .count(|line| line.starts_with("Deleted") && line.contains(&format!(" {address} ")))
    }

    /// Starts a daemon with this configuration. All its files are in a new temporary directory.
    ///
    /// If the environment variable `IN_CONTAINER` is set, the program under test runs in a [`CONTAINER`].
    pub(crate) fn start(&self, program: Program, configuration: &str) -> Node {
        if program == Program::Subject && std::env::var_os("IN_CONTAINER").is_some() {
            return self.start_wrapped(&CONTAINER, program, configuration);
        }
        self.start_with(program, configuration, &[])
    }

    /// Starts a copy of vrrpd from the daemon's directory, where an upgrade test can replace it.
    pub(crate) fn start_copy(&self, configuration: &str, options: &[&str]) -> Node {
        self.start_copy_of(Path::new(env!("CARGO_BIN_EXE_vrrpd")), configuration, options)
    }

    /// Like [`Self::start_copy`], with the given vrrpd binary.
    pub(crate) fn start_copy_of(&self, binary: &Path, configuration: &str, options: &[&str]) -> Node {
        let directory = run_directory(configuration);
        let copy = directory.path().join("vrrpd");
        // `cp` writes the copy. A child forked by another test could inherit our descriptor and cause
        // `ETXTBSY`.
        let copied = Command::new("cp").arg(binary).arg(&copy).status().unwrap();
        assert!(copied.success());
        let mut command = self.command(copy, directory.path());
        command.args(options);
        self.spawn_node(&self.namespace, Program::Subject, directory, command)
    }

    /// Like [`Self::start`], with the given vrrpd binary.
    pub(crate) fn start_binary(&self, binary: &Path, configuration: &str) -> Node {
        let directory = run_directory(configuration);
        let command = self.command(binary, directory.path());
        self.spawn_node(&self.namespace, Program::Vrrpd, directory, command)
    }

    /// Like [`Self::start`], with extra command-line options.
    pub(crate) fn start_with(&self, program: Program, configuration: &str, options: &[&str]) -> Node {
        let directory = run_directory(configuration);
        let mut command = self.command(program.path(), directory.path());
        command.args(options);
        self.spawn_node(&self.namespace, program, directory, command)
    }

    /// Like [`Self::start`], through a wrapper command such as `unshare`, `setpriv` or `env`.
    pub(crate) fn start_wrapped(&self, by: &[&str], program: Program, configuration: &str) -> Node {
        let directory = run_directory(configuration);
        // The wrapper may switch to another user.
        fs::set_permissions(directory.path(), fs::Permissions::from_mode(0o777)).unwrap();
        let daemon = self.command(program.path(), directory.path());
        let mut command = Command::new(by[0]);
        command.args(&by[1..]).arg(daemon.get_program()).args(daemon.get_args());
        command.env("TMPDIR", directory.path());
        self.spawn_node(&self.namespace, program, directory, command)
    }

    /// Starts a daemon in the bridge's namespace, so that it has to enter this host's namespace itself.
    pub(crate) fn start_from_bridge(&self, program: Program, configuration: &str, options: &[&str]) -> Node {
        let directory = run_directory(configuration);
        let mut command = self.command(program.path(), directory.path());
        command.args(options);
        self.spawn_node(&self.bridge, program, directory, command)
    }

    fn spawn_node(
        &self,
        from: &Namespace,
        program: Program,
        directory: TempDir,
        mut command: Command,
    ) -> Node {
        let log = Lines::default();
        let started = Instant::now();
        let (child, _) = self.spawn(from, &log, &mut command);
        let (child, allows_blocked_calls) = (RefCell::new(child), Cell::new(false));
        Node { host: self.clone(), directory, child, log, program, started, allows_blocked_calls }
    }

    fn spawn(&self, from: &Namespace, log: &Lines, command: &mut Command) -> (Child, JoinHandle<()>) {
        command.stdout(Stdio::null()).stderr(Stdio::piped()).stdin(Stdio::null());
        // Network namespaces do not isolate the host's system bus.
        command.env("DBUS_SYSTEM_BUS_ADDRESS", "unix:path=/nonexistent");
        command.env("STATE_DIRECTORY", self.state_directory());
        let program = command.get_program().to_owned();
        let spawned = from.inside(|| command.spawn());
        let mut child = spawned.unwrap_or_else(|error| panic!("cannot start {program:?}: {error}"));
        let follower = log.follow(child.stderr.take().unwrap(), &self.notifier);
        (child, follower)
    }

    fn command(&self, binary: impl AsRef<OsStr>, directory: &Path) -> Command {
        let mut command = Command::new(binary);
        command.args(["-n", "-l", "-D", "-G", "-f"]).arg(directory.join("daemon.conf"));
        for (option, file) in [("-p", "parent"), ("-r", "vrrp"), ("-c", "checkers"), ("-b", "bfd")] {
            command.arg(option).arg(directory.join(format!("{file}.pid")));
        }
        command.env("TMPDIR", directory).env_remove("NOTIFY_SOCKET");
        command
    }

    /// Runs a daemon that is expected to exit by itself, and returns its exit status and log.
    pub(crate) fn run(
        &self,
        program: Program,
        configuration: &str,
        options: &[&str],
    ) -> (Option<i32>, String) {
        self.run_with(program, configuration, |command| command.args(options))
    }

    /// Runs a daemon until it exits, leaving this host's other processes running. Returns its exit status and log.
    pub(crate) fn run_alongside(
        &self,
        program: Program,
        configuration: &str,
        options: &[&str],
    ) -> (Option<i32>, String) {
        let directory = run_directory(configuration);
        self.run_to_exit(self.command(program.path(), directory.path()).args(options), || {})
    }

    /// Like [`Self::run`], without `--dont-fork`. Returns the exit status and output of the foreground
    /// process.
    pub(crate) fn run_as_daemon(&self, program: Program, configuration: &str) -> (Option<i32>, String) {
        self.run_with(program, configuration, |command| {
            *command = in_background(command);
            command
        })
    }

    /// Starts a daemon without `--dont-fork`. The node's first process is the foreground process that waits
    /// for the startup.
    pub(crate) fn start_forking(&self, program: Program, configuration: &str) -> Node {
        let directory = run_directory(configuration);
        let command = in_background(&self.command(program.path(), directory.path()));
        self.spawn_node(&self.namespace, program, directory, command)
    }

    /// Starts a daemon in the background and leaves it running. Returns the exit status and output of the
    /// foreground process.
    pub(crate) fn start_daemon(
        &self,
        program: Program,
        configuration: &str,
        options: &[&str],
    ) -> (Option<i32>, String) {
        let directory = run_directory(configuration);
        let command = self.command(program.path(), directory.path());
        self.run_to_exit(in_background(&command).args(options), || {})
    }

    fn run_with(
        &self,
        program: Program,
        configuration: &str,
        change: impl FnOnce(&mut Command) -> &mut Command,
    ) -> (Option<i32>, String) {
        let directory = run_directory(configuration);
        let mut command = self.command(program.path(), directory.path());
        self.run_to_exit(change(&mut command), || self.namespace.kill_all())
    }

    fn run_to_exit(&self, command: &mut Command, tidy_up: impl FnOnce()) -> (Option<i32>, String) {
        let log = Lines::default();
        let (mut child, follower) = self.spawn(&self.namespace, &log, command);
        let ended = self.notifier.wait(Duration::from_secs(10), || child.try_wait().unwrap().is_some());
        if ended.is_none() {
            self.namespace.kill_all();
            panic!("still running after 10 s: {command:?}:\n{}", log.text());
        }
        tidy_up();
        // All writers have exited, but the pipe may still contain output.
        follower.join().unwrap();
        (child.wait().unwrap().code(), log.text())
    }
}

/// Whether all threads of a process have exited. It may not have been reaped yet.
fn has_exited(pid: Pid) -> bool {
    let Ok(status) = fs::read_to_string(format!("/proc/{pid}/status")) else { return true };
    status.contains("State:\tZ") && status.contains("Threads:\t1\n")
}

/// Returns `command` without `-n` (`--dont-fork`).
fn in_background(command: &Command) -> Command {
    let mut daemon = Command::new(command.get_program());
    daemon.args(command.get_args().filter(|arg| *arg != "-n")).env_remove("NOTIFY_SOCKET");
    daemon
}

/// Creates the directory for a daemon's files and writes its configuration. It is on tmpfs, like `/run`.
fn run_directory(configuration: &str) -> TempDir {
    let directory = sandbox::directory();
    fs::write(directory.path().join("daemon.conf"), configuration).unwrap();
    directory
}

/// A running daemon. On drop all its processes are killed, and its log is printed if the test has failed.
pub(crate) struct Node {
    host: Host,
    directory: TempDir,
    child: RefCell<Child>,
    log: Lines,
    program: Program,
    started: Instant,
    allows_blocked_calls: Cell<bool>,
}

impl Node {
    pub(crate) fn host(&self) -> &Host {
        &self.host
    }

    pub(crate) fn has_address(&self, address: &str) -> bool {
        self.host.has_address(address)
    }

    /// Exempts this node from the rule that a system call which a seccomp filter blocks fails the test.
    pub(crate) fn allow_blocked_calls(&self) {
        self.allows_blocked_calls.set(true);
    }

    /// Returns the number of log lines so far that contain the given text.
    pub(crate) fn count_log(&self, text: &str) -> usize {
        self.log.count(|line| line.contains(text))
    }

    /// Asserts that exactly `count` log lines contain `text`.
    ///
    /// Waits for missing lines, because a line can arrive later than the effect that it reports.
    #[track_caller]
    pub(crate) fn assert_logged(&self, text: &str, count: usize) {
        self.host.wait(EVENT_TIMEOUT, || self.count_log(text) >= count);
        assert_eq!(self.count_log(text), count, "log lines with `{text}`");
    }

    /// Waits until a log line contains `text`.
    #[track_caller]
    pub(crate) fn wait_for_log(&self, text: &str) {
        assert!(
            self.host.wait(EVENT_TIMEOUT, || self.count_log(text) > 0).is_some(),
            "no log line with `{text}`"
        );
    }

    pub(crate) fn logged_since(&self, since: Instant, text: &str) -> bool {
        self.log.since(since).iter().any(|line| line.contains(text))
    }

    /// Returns the time since just before the daemon was first started.
    pub(crate) fn uptime(&self) -> Duration {
        self.started.elapsed()
    }

    pub(crate) fn log(&self) -> String {
        self.log.text()
    }

    /// Returns the PID of the VRRP process.
    pub(crate) fn worker(&self) -> Option<Pid> {
        self.pid_in("vrrp.pid")
    }

    /// Returns the PID of the checker process.
    pub(crate) fn checker(&self) -> Option<Pid> {
        self.pid_in("checkers.pid")
    }

    fn pid_in(&self, file: &str) -> Option<Pid> {
        let text = fs::read_to_string(self.directory.path().join(file)).ok()?;
        text.trim().parse().ok().map(Pid::from_raw)
    }

    /// Returns the PID of the process that the test started.
    pub(crate) fn supervisor(&self) -> Pid {
        Pid::from_raw(self.child.borrow().id().cast_signed())
    }

    /// Sends a signal to the supervisor, as `kill` and systemd do.
    pub(crate) fn signal(&self, signal: Signal) {
        kill(Pid::from_raw(self.child.borrow().id().cast_signed()), signal).unwrap();
    }

    /// Kills all processes of the node at once, and waits until they have exited.
    pub(crate) fn kill(&self) {
        self.host.kill_all();
    }

    /// Restarts the daemon with the files and kernel state that the previous one left.
    pub(crate) fn restart(&self) {
        self.restart_as(self.program.path().as_ref());
    }

    /// Like [`Self::restart`], with the given binary.
    pub(crate) fn restart_as(&self, binary: &Path) {
        self.restart_with(binary, &[]);
    }

    /// Like [`Self::restart_as`], with command line options.
    pub(crate) fn restart_with(&self, binary: &Path, options: &[&str]) {
        // The previous supervisor locks its pid file until it has exited. It is reaped only after the start.
        self.host.wait(EVENT_TIMEOUT, || has_exited(self.supervisor()));
        let mut command = self.host.command(binary, self.directory.path());
        command.args(options);
        let (child, _) = self.host.spawn(&self.host.namespace, &self.log, &mut command);
        let _status = self.child.replace(child).wait();
    }

    /// Returns the directory with the daemon's configuration and pid files.
    pub(crate) fn directory(&self) -> &Path {
        self.directory.path()
    }

    /// Sends SIGTERM and returns the exit status. Panics if the daemon still runs after `limit`.
    pub(crate) fn stop(&self, limit: Duration) -> ExitStatus {
        self.signal(Signal::SIGTERM);
        let ended = self.host.notifier.wait(limit, || self.exit_status().is_some());
        assert!(ended.is_some(), "still running {limit:?} after SIGTERM");
        self.exit_status().unwrap()
    }

    /// Returns the supervisor's exit status, or `None` while it runs.
    pub(crate) fn exit_status(&self) -> Option<ExitStatus> {
        self.child.borrow_mut().try_wait().unwrap()
    }

    /// Keeps a hard link named `kept` to the vrrpd binary of a node that was started with
    /// [`Host::start_copy`].
    pub(crate) fn save_binary(&self) {
        fs::hard_link(self.directory().join("vrrpd"), self.directory().join("kept")).unwrap();
    }

    /// Replaces the node's binary as a package manager does, by a rename.
    pub(crate) fn install_binary(&self, binary: &Path) {
        let new = self.directory().join("new");
        assert!(Command::new("cp").arg(binary).arg(&new).status().unwrap().success());
        fs::rename(new, self.directory().join("vrrpd")).unwrap();
    }

    /// Restores the binary that [`Self::save_binary`] saved.
    pub(crate) fn restore_binary(&self) {
        fs::rename(self.directory().join("kept"), self.directory().join("vrrpd")).unwrap();
    }

    pub(crate) fn write_configuration(&self, configuration: &str) {
        fs::write(self.directory.path().join("daemon.conf"), configuration).unwrap();
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.kill();
        let _status = self.child.borrow_mut().wait();
        if std::thread::panicking() {
            let (number, program) = (self.host.number, self.program);
            eprintln!(
                "log of node {number}, the {program:?}, with {:?}:\n{}",
                self.host.namespace.addresses(),
                self.log()
            );
        } else if !self.allows_blocked_calls.get() {
            assert_eq!(self.count_log("seccomp filter blocked"), 0, "{}", self.log());
        }
    }
}
