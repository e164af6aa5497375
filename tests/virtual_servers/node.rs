//! A daemon in a network of its own, with its real servers, and everything that it tells.

use std::collections::HashMap;
use std::fs::{self, File, OpenOptions};
use std::io::{BufRead, BufReader, Write};
use std::net::SocketAddr;
use std::os::fd::AsFd;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::OnceLock;
use std::sync::mpsc::{self, Receiver, Sender};
use std::thread;
use std::time::{Duration, Instant};

use nix::sched::{CloneFlags, setns, unshare};
use nix::sys::signal::{Signal, kill};
use nix::sys::stat::Mode;
use nix::unistd::{Pid, mkfifo};
use vrrpd_sys::kernel::Ipvs;

use crate::case::{Action, Case};
use crate::mails;
use crate::servers::Server;
use crate::table;

/// Beginnings of the lines that alerts match.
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
/// Of cases in which somebody is to hear of changes by mail.
const MAILS: &str = "smtp_alert";
/// The real servers are addresses of the host itself.
const NETWORK: &str = "link set lo up
link add eth0 type dummy
link set eth0 multicast on up
address add 10.0.0.1/24 dev eth0
address add fd00::1/64 dev eth0 nodad
route add local 10.1.0.0/16 dev lo
route add local fd00:1::/64 dev lo
";
/// `Fri Nov 20 23:49:02 2026: `
const TIME: usize = 26;
/// Without the day.
const CLOCK: usize = 11;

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

/// Whether the keepalived beside us is an older one, as Debian 12 has it.
pub(crate) fn is_before_2_4() -> bool {
    static IS_OLD: OnceLock<bool> = OnceLock::new();
    *IS_OLD.get_or_init(|| {
        let output = Command::new("keepalived").arg("-v").output().unwrap();
        let version = String::from_utf8_lossy(&output.stderr).into_owned();
        ["v2.0.", "v2.1.", "v2.2.", "v2.3."].iter().any(|old| version.contains(old))
    })
}

pub(crate) struct Node {
    pub(crate) program: Program,
    folder: PathBuf,
    network: File,
    ipvs: Ipvs,
    files: [String; 2],
    servers: HashMap<&'static str, Server>,
    daemon: Option<Child>,
    notes: Receiver<String>,
    teller: Sender<String>,
    told: Vec<String>,
    log: Vec<String>,
}

impl Node {
    /// Everything but the daemon itself.
    pub(crate) fn new(program: Program, case: &Case) -> Self {
        let folder = PathBuf::from(format!("/work/{}/{}", case.name, program.name()));
        fs::create_dir_all(&folder).unwrap();
        let make = || {
            unshare(CloneFlags::CLONE_NEWNET).unwrap();
            ip(NETWORK);
            fs::write("/proc/sys/net/ipv6/ip_nonlocal_bind", "1").unwrap();
            (File::open("/proc/thread-self/ns/net").unwrap(), Ipvs::open().unwrap())
        };
        let (network, ipvs) = thread::scope(|scope| scope.spawn(make).join().unwrap());
        let (teller, notes) = mpsc::channel();
        let own = folder.to_str().unwrap();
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
            teller,
            told: Vec::new(),
            log: Vec::new(),
            folder,
        };
        for (name, kind) in [("fifo", "fifo"), ("hooks", "hook")] {
            let path = node.folder.join(name);
            mkfifo(&path, Mode::S_IRWXU).unwrap();
            // With a writer of our own it never ends.
            node.listen(kind, OpenOptions::new().read(true).write(true).open(path).unwrap());
        }
        if case.files[0].contains(MAILS) {
            let teller = node.teller.clone();
            node.within(|| mails::receive(teller));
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

    /// Every line from there is a note of this kind.
    fn listen(&self, kind: &'static str, from: impl std::io::Read + Send + 'static) {
        let teller = self.teller.clone();
        thread::spawn(move || {
            for line in BufReader::new(from).lines().map_while(Result::ok) {
                if teller.send(format!("{kind}: {line}")).is_err() {
                    return;
                }
            }
        });
    }

    /// Does something as one who is in its network.
    fn within<T: Send>(&self, what: impl FnOnce() -> T + Send) -> T {
        let network = self.network.as_fd();
        let there = move || {
            setns(network, CloneFlags::CLONE_NEWNET).unwrap();
            what()
        };
        thread::scope(|scope| scope.spawn(there).join().unwrap())
    }

    /// `ADDRESS PORT` or `ADDRESS:PORT`.
    fn up(&mut self, address: &'static str) {
        let at: SocketAddr = match address.split_once(' ') {
            Some((address, port)) => SocketAddr::new(address.parse().unwrap(), port.parse().unwrap()),
            None => address.parse().unwrap(),
        };
        let name: &'static str = at.to_string().leak();
        if !self.servers.contains_key(name) {
            let server = self.within(|| Server::start(at));
            self.servers.insert(name, server);
        }
    }

    pub(crate) fn take(&mut self, actions: &[Action]) {
        for action in actions {
            match *action {
                Action::Start => self.start_daemon(),
                Action::Down(address) => {
                    drop(self.servers.remove(address).unwrap_or_else(|| panic!("who is {address}?")))
                }
                Action::Up(address) => self.up(address),
                Action::Write(file, text) => fs::write(self.folder.join(file), format!("{text}\n")).unwrap(),
                Action::Ip(arguments) => self.within(|| ip(arguments)),
                Action::Reload => {
                    fs::write(self.folder.join("keepalived.conf"), &self.files[1]).unwrap();
                    self.signal(Signal::SIGHUP);
                }
                Action::Stop => {
                    self.signal(Signal::SIGTERM);
                    let status = self.daemon.take().unwrap().wait().unwrap();
                    self.teller.send(format!("ended: {status}")).unwrap();
                }
            }
        }
    }

    fn start_daemon(&mut self) {
        fs::write(self.folder.join("keepalived.conf"), &self.files[0]).unwrap();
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
            command.arg(option).arg(self.folder.join(file));
        }
        command.env("TMPDIR", &self.folder);
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped());
        let mut daemon = self.within(|| command.spawn().unwrap());
        self.listen("log", daemon.stderr.take().unwrap());
        self.daemon = Some(daemon);
    }

    fn signal(&self, signal: Signal) {
        let id = self.daemon.as_ref().unwrap().id();
        kill(Pid::from_raw(id.try_into().unwrap()), signal).unwrap();
    }

    /// Waits until the table is this and all of that has been told; else answers how it is.
    pub(crate) fn wait_for(
        &mut self,
        table: &[String],
        until: &[&str],
        limit: Duration,
    ) -> Result<(), String> {
        let end = Instant::now() + limit;
        loop {
            let is = table::lines(&self.ipvs.table().unwrap());
            // What stands there twice has to be told twice.
            let is_missing = |place: &usize| {
                let part = until[*place];
                let wanted = until[..=*place].iter().filter(|other| **other == part).count();
                self.told.iter().filter(|line| line.contains(part)).count() < wanted
            };
            let missing = (0..until.len()).find(is_missing).map(|place| &until[place]);
            if is == table && missing.is_none() {
                return Ok(());
            }
            if Instant::now() > end {
                let missing = missing.map(|part| format!("\n    and has not told `{part}`"));
                return Err(table::indented(&is) + &missing.unwrap_or_default());
            }
            self.wait_for_more();
        }
    }

    /// Waits a moment for something to be told.
    pub(crate) fn wait_for_more(&mut self) {
        let first = self.notes.recv_timeout(Duration::from_millis(100));
        let notes: Vec<String> = first.into_iter().chain(self.notes.try_iter()).collect();
        notes.into_iter().for_each(|note| self.note(note));
    }

    fn note(&mut self, note: String) {
        let Some(line) = note.strip_prefix("log: ") else { return self.told.push(note) };
        let text = line.get(TIME..).unwrap_or(line);
        if ALERTS.iter().any(|beginning| text.starts_with(beginning)) {
            self.told.push(format!("log: {text}"));
        }
        self.log.push(line.get(CLOCK..).unwrap_or(line).to_owned());
    }

    /// What was told since [`Self::forget`].
    pub(crate) fn told(&self) -> &[String] {
        &self.told
    }

    pub(crate) fn forget(&mut self) {
        self.told.clear();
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

/// One line for each call, without the name of the program.
fn ip(lines: &str) {
    let mut ip = Command::new("/usr/bin/ip").args(["-batch", "-"]).stdin(Stdio::piped()).spawn().unwrap();
    ip.stdin.take().unwrap().write_all(lines.as_bytes()).unwrap();
    assert!(ip.wait().unwrap().success(), "ip {lines}");
}
