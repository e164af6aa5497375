//! Runs a daemon and its real servers in a network namespace, and collects everything that the daemon
//! reports.

use std::collections::HashMap;
use std::fs::{self, OpenOptions};
use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::OnceLock;
use std::sync::mpsc::{self, Receiver, Sender};
use std::thread;
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::sys::stat::Mode;
use nix::unistd::{Pid, mkfifo};
use vrrpd_sys::kernel::Ipvs;
use vrrpd_test_support::command::ip_batch;
use vrrpd_test_support::namespace::{Namespace, write_sysctl};

use super::case::{Action, Case};
use super::mails;
use super::servers::Server;
use super::table;

/// Prefixes of the log lines that the tests compare, because operators' alert rules match them.
const ALERTS: &[&str] = &[
    "Adding ",
    "Removing ",
    "Enabling ",
    "Disabling ",
    "Shutting down ",
    "Changing weight ",
    "Gained quorum ",
    "Lost quorum ",
    "Starting with quorum ",
    "TCP connection ",
    "TCP_CHECK ",
    "Remote ",
    "HTTP_CHECK ",
    "SSL_CHECK ",
    "HTTP status code ",
    "UDP connection ",
    "UDP_CHECK ",
    "ICMP ",
    "SMTP_CHECK ",
    "DNS_CHECK ",
    "Misc check ",
    "Activating healthchecker ",
    "Suspending healthchecker ",
];
/// The keyword that makes the test start a mock mail server, if the configuration contains it.
const MAILS: &str = "smtp_alert";
/// `ip` commands that set up the namespace. The real servers are local addresses.
const NETWORK: &str = "link set lo up
link add eth0 type dummy
link set eth0 multicast on up
address add 10.0.0.1/24 dev eth0
address add fd00::1/64 dev eth0 nodad
route add local 10.1.0.0/16 dev lo
route add local fd00:1::/64 dev lo
";
/// Length of a log line's timestamp, such as `Fri Nov 20 23:49:02 2026: `.
const TIMESTAMP_LENGTH: usize = 26;
/// Offset of the time of day in a log line.
const TIME_OF_DAY_OFFSET: usize = 11;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Program {
    Keepalived,
    Vrrpd,
}

impl Program {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Keepalived => "keepalived",
            Self::Vrrpd => "vrrpd",
        }
    }
}

/// Returns whether the installed keepalived is older than 2.4, as in Debian 12.
pub(crate) fn is_before_2_4() -> bool {
    static IS_OLD: OnceLock<bool> = OnceLock::new();
    *IS_OLD.get_or_init(|| vrrpd_test_support::keepalived::is_before_2_4("keepalived".as_ref()))
}

/// The daemon did not reach the expected state in time.
pub(crate) struct Timeout {
    /// Diagnostics for a timed-out test: the IPVS table, and the first expected output line that is missing.
    pub(crate) state: String,
}

pub(crate) struct Node {
    pub(crate) program: Program,
    directory: PathBuf,
    network: Namespace,
    ipvs: Ipvs,
    files: [String; 2],
    servers: HashMap<&'static str, Server>,
    daemon: Option<Child>,
    notes: Receiver<String>,
    sender: Sender<String>,
    reports: Vec<String>,
    log: Vec<String>,
}

impl Node {
    /// Sets up the namespace, the FIFOs and the real servers, but does not start the daemon.
    pub(crate) fn new(program: Program, case: &Case) -> Self {
        let directory = PathBuf::from(format!("/work/{}/{}", case.name, program.name()));
        fs::create_dir_all(&directory).unwrap();
        let network = Namespace::new().unwrap();
        let ipvs = network.inside(|| {
            ip_batch(NETWORK).unwrap();
            write_sysctl("net/ipv6/ip_nonlocal_bind", "1");
            Ipvs::open().unwrap()
        });
        let (sender, notes) = mpsc::channel();
        let own = directory.to_str().unwrap();
        let files = case.files.each_ref().map(|text| {
            let text =
                text.replace("HOOK", &format!("/bin/hook {own}/hooks")).replace("DIR/", &format!("{own}/"));
            let mails = if text.contains(MAILS) { mails::SETTINGS } else { "" };
            format!("global_defs {{\n    lvs_notify_fifo {own}/fifo\n    script_user root\n{mails}}}\n{text}")
        });
        let mut node = Self {
            program,
            network,
            ipvs,
            files,
            servers: HashMap::new(),
            daemon: None,
            notes,
            sender,
            reports: Vec::new(),
            log: Vec::new(),
            directory,
        };
        for (name, kind) in [("fifo", "fifo"), ("hooks", "hook")] {
            let path = node.directory.join(name);
            mkfifo(&path, Mode::S_IRWXU).unwrap();
            // Open the FIFO for writing too, so that the reader never sees end of file.
            node.listen(kind, OpenOptions::new().read(true).write(true).open(path).unwrap());
        }
        if case.files[0].contains(MAILS) {
            let mail_sender = node.sender.clone();
            node.network.inside(|| mails::receive(mail_sender));
        }
        for text in &case.files {
            let words = text.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
            for line in words.filter(|line| line.first().is_some_and(|word| *word == "real_server")) {
                let address =
                    format!("{} {}", line[1], line.get(2).filter(|word| **word != "{").unwrap_or(&"80"));
                node.up(address.leak());
            }
        }
        node
    }

    /// Spawns a thread that records each line of the daemon's output `from`, prefixed with `kind`.
    fn listen(&self, kind: &'static str, from: impl std::io::Read + Send + 'static) {
        let sender = self.sender.clone();
        thread::spawn(move || {
            for line in BufReader::new(from).lines().map_while(Result::ok) {
                if sender.send(format!("{kind}: {line}")).is_err() {
                    return;
                }
            }
        });
    }

    /// Starts the real server at `ADDRESS PORT` or `ADDRESS:PORT` unless it is running.
    fn up(&mut self, address: &'static str) {
        let at: SocketAddr = match address.split_once(' ') {
            Some((address, port)) => SocketAddr::new(address.parse().unwrap(), port.parse().unwrap()),
            None => address.parse().unwrap(),
        };
        let name: &'static str = at.to_string().leak();
        if !self.servers.contains_key(name) {
            let server = self.network.inside(|| Server::start(at));
            self.servers.insert(name, server);
        }
    }

    pub(crate) fn perform(&mut self, actions: &[Action]) {
        for action in actions {
            match *action {
                Action::Start => self.start_daemon(),
                Action::Down(address) => drop(
                    self.servers
                        .remove(address)
                        .unwrap_or_else(|| panic!("no real server runs at {address}")),
                ),
                Action::Up(address) => self.up(address),
                Action::Write(file, text) => {
                    fs::write(self.directory.join(file), format!("{text}\n")).unwrap()
                }
                Action::Ip(arguments) => self.network.inside(|| ip_batch(arguments)).unwrap(),
                Action::Reload => {
                    fs::write(self.directory.join("keepalived.conf"), &self.files[1]).unwrap();
                    self.signal(Signal::SIGHUP);
                }
                Action::Stop => {
                    self.signal(Signal::SIGTERM);
                    let status = self.daemon.take().unwrap().wait().unwrap();
                    self.sender.send(format!("ended: {status}")).unwrap();
                }
            }
        }
    }

    fn start_daemon(&mut self) {
        fs::write(self.directory.join("keepalived.conf"), &self.files[0]).unwrap();
        let mut command = Command::new(self.program.name());
        command.args(["-n", "-l", "-G", "-D"]);
        let files = [
            ("-f", "keepalived.conf"),
            ("-p", "pid"),
            ("-r", "vrrp.pid"),
            ("-c", "checkers.pid"),
            ("-b", "bfd.pid"),
        ];
        for (option, file) in files {
            command.arg(option).arg(self.directory.join(file));
        }
        command.env("TMPDIR", &self.directory);
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped());
        let mut daemon = self.network.inside(|| command.spawn().unwrap());
        self.listen("log", daemon.stderr.take().unwrap());
        self.daemon = Some(daemon);
    }

    fn signal(&self, signal: Signal) {
        let id = self.daemon.as_ref().unwrap().id();
        kill(Pid::from_raw(id.try_into().unwrap()), signal).unwrap();
    }

    /// Waits until the IPVS table equals `table` and every text in `until` has been reported.
    pub(crate) fn wait_for(
        &mut self,
        table: &[String],
        until: &[&str],
        limit: Duration,
    ) -> Result<(), Timeout> {
        let end = Instant::now() + limit;
        loop {
            let is = table::lines(&self.ipvs.table().unwrap());
            // A text that is listed twice must be reported twice.
            let is_missing = |index: &usize| {
                let part = until[*index];
                let wanted = until[..=*index].iter().filter(|other| **other == part).count();
                self.reports.iter().filter(|line| line.contains(part)).count() < wanted
            };
            let missing = (0..until.len()).find(is_missing).map(|index| &until[index]);
            if is == table && missing.is_none() {
                return Ok(());
            }
            if Instant::now() > end {
                let missing = missing.map(|part| format!("\n    and has not reported `{part}`"));
                return Err(Timeout { state: table::indented(&is) + &missing.unwrap_or_default() });
            }
            self.wait_for_more();
        }
    }

    /// Waits up to 100 ms for more notifications, mails and log lines from the daemon, and records them.
    pub(crate) fn wait_for_more(&mut self) {
        let first = self.notes.recv_timeout(Duration::from_millis(100));
        let notes: Vec<String> = first.into_iter().chain(self.notes.try_iter()).collect();
        notes.into_iter().for_each(|note| self.note(note));
    }

    fn note(&mut self, note: String) {
        let Some(line) = note.strip_prefix("log: ") else { return self.reports.push(note) };
        let text = line.get(TIMESTAMP_LENGTH..).unwrap_or(line);
        if ALERTS.iter().any(|beginning| text.starts_with(beginning)) {
            self.reports.push(format!("log: {text}"));
        }
        self.log.push(line.get(TIME_OF_DAY_OFFSET..).unwrap_or(line).to_owned());
    }

    /// Returns the notifications, mails and log lines that the daemon has produced since they were last
    /// cleared.
    pub(crate) fn reports(&self) -> &[String] {
        &self.reports
    }

    pub(crate) fn clear_reports(&mut self) {
        self.reports.clear();
    }

    pub(crate) fn last_lines(&self) -> String {
        let last = &self.log[self.log.len().saturating_sub(60)..];
        format!("  log of {:?}\n{}", self.program, table::indented(last))
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        if let Some(mut daemon) = self.daemon.take() {
            let _ = kill(Pid::from_raw(daemon.id().cast_signed()), Signal::SIGTERM);
            let _ = daemon.wait();
        }
    }
}
