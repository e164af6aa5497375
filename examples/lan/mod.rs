//! A network of two hosts inside this process tree, for the examples: two network namespaces and one cable.
//!
//! Works as root, and for everybody where the kernel allows user namespaces. Nothing is left behind: the namespaces
//! have no names and end with their last process.
// Each example uses its part.
#![allow(dead_code)]

pub(crate) mod contest;
pub(crate) mod guest;
pub(crate) mod observer;
pub(crate) mod switch;
pub(crate) mod table;

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::net::Ipv4Addr;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitCode, Stdio};
use std::thread;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use nix::ifaddrs::{InterfaceAddress, getifaddrs};
use nix::sched::{CloneFlags, setns, unshare};
use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, getegid, geteuid};
use rtnetlink::packet_route::link::LinkMessage;
use rtnetlink::{Handle, LinkUnspec, LinkVeth};

/// `cargo run --example` builds no `vrrpd` binary, so each example is the daemon too: with a first argument of `daemon`
/// it runs as `vrrpd` with the rest, as do the processes that the daemon starts by the same command line; what it executes
/// scripts by (`__script`) goes to [`vrrpd::main`] unchanged. Anything else is for `work`.
pub(crate) fn daemon_or(name: &str, work: impl FnOnce(Option<String>) -> io::Result<()>) -> ExitCode {
    let first = std::env::args().nth(1);
    match first.as_deref() {
        Some("daemon") => vrrpd::main(std::env::args_os().take(1).chain(std::env::args_os().skip(2))),
        Some(role) if role.starts_with("__") => vrrpd::main(std::env::args_os()),
        _ => match work(first) {
            Ok(()) => ExitCode::SUCCESS,
            Err(error) => {
                let _closed = writeln!(io::stderr(), "{name}: {error}");
                ExitCode::FAILURE
            }
        },
    }
}

/// The word that asks an example for less.
pub(crate) const QUICK: &str = "quick";
/// Folder beside a configuration with the libraries that a daemon keeps to itself, if it does.
const LIBRARIES: &str = "libraries";

pub(crate) fn say(line: &str) -> io::Result<()> {
    writeln!(io::stdout(), "{line}")
}

/// Where the two hosts are: each has `eth0` with 10.0.0.N/24 and the MAC 02:00:00:00:00:0N.
pub(crate) struct Host {
    number: u8,
    namespace: File,
}

/// Makes two hosts; must be called while this process has one thread only.
pub(crate) fn two_hosts() -> io::Result<[Host; 2]> {
    let hosts = new_hosts()?;
    hosts[0].plug("peer", &hosts[1])?;
    hosts[1].configure(async |netlink| {
        let ours = LinkUnspec::new_with_name("peer");
        let renamed = ours.index(index_of("peer")).name("eth0").address(hosts[1].mac().to_vec()).build();
        netlink.link().set(renamed).execute().await
    })?;
    hosts.iter().try_for_each(Host::bring_up)?;
    Ok(hosts)
}

/// Their numbers begin with 1.
fn new_hosts<const HOSTS: usize>() -> io::Result<[Host; HOSTS]> {
    if !geteuid().is_root() {
        become_root_of_a_user_namespace()?;
    }
    let hosts = (1..).take(HOSTS).map(Host::new).collect::<io::Result<Vec<Host>>>()?;
    hosts.try_into().map_err(|_| io::Error::other("too many hosts"))
}

impl Host {
    fn new(number: u8) -> io::Result<Self> {
        let made = thread::spawn(|| {
            unshare(CloneFlags::CLONE_NEWNET)
                .map_err(|error| io::Error::other(format!("no network namespace can be made: {error}")))?;
            File::open("/proc/thread-self/ns/net")
        });
        Ok(Self { number, namespace: made.join().expect("it does not panic")? })
    }

    pub(crate) fn address(&self) -> Ipv4Addr {
        Ipv4Addr::new(10, 0, 0, self.number)
    }

    pub(crate) fn mac(&self) -> [u8; 6] {
        [2, 0, 0, 0, 0, self.number]
    }

    /// Makes `eth0`, whose other end is called `name` in `other`.
    fn plug(&self, name: &str, other: &Host) -> io::Result<()> {
        self.configure(async |netlink| {
            let cable: LinkMessage = LinkVeth::new("eth0", name).address(self.mac().to_vec()).build();
            netlink.link().add(cable).execute().await?;
            let end = LinkUnspec::new_with_name(name).setns_by_fd(other.namespace.as_raw_fd()).build();
            netlink.link().set(end).execute().await
        })
    }

    fn bring_up(&self) -> io::Result<()> {
        self.configure(async |netlink| {
            let (index, loopback) = (index_of("eth0"), index_of("lo"));
            netlink.address().add(index, self.address().into(), 24).execute().await?;
            for index in [loopback, index] {
                let up = LinkUnspec::new_with_index(index).up().build();
                netlink.link().set(up).execute().await?;
            }
            Ok(())
        })
    }

    /// Adds `ethL`, an empty link with 10.L.0.N/24.
    pub(crate) fn add_empty_link(&self, link: u8) -> io::Result<()> {
        let (ours, theirs) = (format!("eth{link}"), format!("nobody{link}"));
        let address = Ipv4Addr::new(10, link, 0, self.number);
        self.configure(async |netlink| {
            let cable: LinkMessage = LinkVeth::new(&ours, &theirs).build();
            netlink.link().add(cable).execute().await?;
            netlink.address().add(index_of(&ours), address.into(), 24).execute().await
        })?;
        [&theirs, &ours].into_iter().try_for_each(|name| self.set_link(name, true).map(|_| ()))
    }

    /// Adds 10.9.I.N/24 to `eth0` for each I below `count`.
    pub(crate) fn add_addresses(&self, count: u8) -> io::Result<()> {
        self.configure(async |netlink| {
            for network in 0..count {
                let address = Ipv4Addr::new(10, 9, network, self.number);
                netlink.address().add(index_of("eth0"), address.into(), 24).execute().await?;
            }
            Ok(())
        })
    }

    /// How many IPv4 addresses there are.
    pub(crate) fn addresses(&self) -> io::Result<usize> {
        let is_ipv4 = |found: &InterfaceAddress| {
            found.address.is_some_and(|address| address.as_sockaddr_in().is_some())
        };
        self.inside(|| Ok(getifaddrs()?.filter(is_ipv4).count()))
    }

    /// Brings a link up or down; says when that was asked for.
    pub(crate) fn set_link(&self, name: &str, up: bool) -> io::Result<Duration> {
        let mut asked = Duration::ZERO;
        self.configure(async |netlink| {
            let link = LinkUnspec::new_with_index(index_of(name));
            let link = if up { link.up() } else { link.down() }.build();
            asked = now();
            netlink.link().set(link).execute().await
        })?;
        Ok(asked)
    }

    /// Does `work` with a netlink connection to this host.
    fn configure(
        &self,
        work: impl AsyncFnOnce(Handle) -> Result<(), rtnetlink::Error> + Send,
    ) -> io::Result<()> {
        self.inside(|| {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
            runtime.block_on(async {
                let (connection, handle, _messages) = rtnetlink::new_connection()?;
                tokio::spawn(connection);
                work(handle).await.map_err(io::Error::other)
            })
        })
    }

    /// Does `work` on a thread that is inside; what it spawns or opens stays inside.
    pub(crate) fn inside<T: Send>(&self, work: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
        let entered = || {
            setns(&self.namespace, CloneFlags::CLONE_NEWNET)?;
            work()
        };
        thread::scope(|scope| scope.spawn(entered).join().expect("it does not panic"))
    }

    /// Starts a daemon here with the configuration `text`; its files and its log stand in `directory`.
    pub(crate) fn start(
        &self,
        program: &OsStr,
        first: &[&str],
        directory: &Path,
        text: &str,
    ) -> io::Result<Daemon<'_>> {
        let file = |suffix: &str| directory.join(format!("{}.{suffix}", self.number));
        fs::write(file("conf"), text)?;
        let mut command = Command::new(program);
        command.args(first).args(["-n", "-l", "-D", "-G", "-f"]).arg(file("conf"));
        for (option, suffix) in [("-p", "pid"), ("-r", "vrrp"), ("-c", "checkers"), ("-b", "bfd")] {
            command.arg(option).arg(file(suffix));
        }
        // Where dumps go.
        command.env("TMPDIR", directory);
        let libraries = directory.join(LIBRARIES);
        command.envs(libraries.exists().then_some(("LD_LIBRARY_PATH", libraries)));
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(File::create(file("log"))?);
        let began = Instant::now();
        let child = self.inside(move || command.spawn())?;
        let checker = file("checkers");
        Ok(Daemon { host: self, child, began, configuration: file("conf"), checker, log: file("log") })
    }

    /// Who runs here.
    pub(crate) fn processes(&self) -> Vec<Pid> {
        let inode = self.namespace.metadata().map(|found| found.ino()).unwrap_or_default();
        let inside =
            |pid: &Pid| fs::metadata(format!("/proc/{pid}/ns/net")).is_ok_and(|found| found.ino() == inode);
        fs::read_dir("/proc")
            .into_iter()
            .flatten()
            .filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok())
            .map(Pid::from_raw)
            .filter(inside)
            .collect()
    }

    /// The time for which all processes here have had a processor.
    pub(crate) fn processor_time(&self) -> Duration {
        self.processes().into_iter().map(processor_time).sum()
    }

    /// How often any thread here went to sleep until now.
    pub(crate) fn sleeps(&self) -> f64 {
        let threads = self.processes().into_iter().flat_map(|pid| fs::read_dir(format!("/proc/{pid}/task")));
        let statuses =
            threads.flatten().flatten().filter_map(|it| fs::read_to_string(it.path().join("status")).ok());
        statuses.map(|text| number(&text, "voluntary_ctxt_switches:")).sum()
    }

    /// How many packets have come in, and how many have left, by any link.
    pub(crate) fn packets(&self) -> io::Result<[u64; 2]> {
        /// Columns of /proc/net/dev behind the name of a link.
        const COLUMNS: [usize; 2] = [1, 9];
        let links = self.inside(|| fs::read_to_string("/proc/thread-self/net/dev"))?;
        Ok(COLUMNS.map(|column| {
            let counts =
                links.lines().filter_map(|line| line.split_once(':')?.1.split_whitespace().nth(column));
            counts.filter_map(|count| count.parse::<u64>().ok()).sum()
        }))
    }

    /// Megabytes of all processes here, by a line of their `smaps_rollup`.
    pub(crate) fn memory(&self, kind: &str) -> f64 {
        let all = self.processes().into_iter();
        let rollups = all.filter_map(|pid| fs::read_to_string(format!("/proc/{pid}/smaps_rollup")).ok());
        rollups.map(|text| number(&text, kind)).sum::<f64>() / 1000.0
    }

    /// Ends every process here at once, as a power cut would, and says when that was.
    fn cut_the_power(&self) -> Duration {
        let all = self.processes();
        for signal in [Signal::SIGSTOP, Signal::SIGKILL] {
            for pid in &all {
                let _gone_already = kill(*pid, signal);
            }
        }
        now()
    }
}

/// A running daemon with its children; killed when dropped.
pub(crate) struct Daemon<'a> {
    host: &'a Host,
    child: Child,
    /// When it was started; its file was there by then.
    pub(crate) began: Instant,
    configuration: PathBuf,
    /// pid file of the process that balances.
    checker: PathBuf,
    log: PathBuf,
}

impl Daemon<'_> {
    /// Its first process.
    pub(crate) fn pid(&self) -> Pid {
        Pid::from_raw(self.child.id().cast_signed())
    }

    /// kill -9 of all its processes at once; says when.
    pub(crate) fn kill(&mut self) -> Duration {
        let when = self.host.cut_the_power();
        let _status = self.child.wait();
        when
    }

    /// Its process that looks at real servers.
    pub(crate) fn checker(&self) -> io::Result<Pid> {
        let pid = fs::read_to_string(&self.checker)?.trim().parse().map_err(io::Error::other)?;
        Ok(Pid::from_raw(pid))
    }

    /// Writes another configuration, for [`Self::reload`].
    pub(crate) fn configure(&self, text: &str) -> io::Result<()> {
        fs::write(&self.configuration, text)
    }

    /// SIGHUP.
    pub(crate) fn reload(&self) -> io::Result<()> {
        Ok(kill(self.pid(), Signal::SIGHUP)?)
    }

    /// SIGTERM, as an operator stops it: it takes its address back.
    pub(crate) fn stop(&mut self) -> io::Result<()> {
        kill(self.pid(), Signal::SIGTERM)?;
        self.child.wait().map(|_status| ())
    }

    pub(crate) fn log(&self) -> String {
        fs::read_to_string(&self.log).unwrap_or_default()
    }
}

impl Drop for Daemon<'_> {
    fn drop(&mut self) {
        self.kill();
    }
}

/// The time for which a process has had a processor, in all its threads.
pub(crate) fn processor_time(process: Pid) -> Duration {
    let tasks = fs::read_dir(format!("/proc/{process}/task")).into_iter().flatten().flatten();
    tasks.filter_map(|task| ran(&task.path())).sum()
}

/// The same of this thread.
pub(crate) fn own_time() -> io::Result<Duration> {
    ran(Path::new("/proc/thread-self")).ok_or_else(|| io::Error::other("this kernel has no schedstat"))
}

/// The same of the thread that this folder of /proc describes.
fn ran(thread: &Path) -> Option<Duration> {
    let text = fs::read_to_string(thread.join("schedstat")).ok()?;
    text.split_whitespace().next()?.parse().ok().map(Duration::from_nanos)
}

/// The number behind `name` in a file of /proc.
pub(crate) fn number(text: &str, name: &str) -> f64 {
    let rest = text.lines().find_map(|line| line.strip_prefix(name));
    rest.and_then(|rest| rest.split_whitespace().next()?.parse().ok()).unwrap_or_default()
}

/// The time since the epoch, on the clock that the kernel stamps frames with.
pub(crate) fn now() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
}

fn index_of(interface: &str) -> u32 {
    nix::net::if_::if_nametoindex(interface).unwrap_or_default()
}

/// The way for everybody: inside a user namespace of our own we may make network namespaces.
fn become_root_of_a_user_namespace() -> io::Result<()> {
    let (user, group) = (geteuid(), getegid());
    unshare(CloneFlags::CLONE_NEWUSER | CloneFlags::CLONE_NEWNET | CloneFlags::CLONE_NEWNS).map_err(
        |error| io::Error::other(format!("no user namespace ({error}): run this as root instead")),
    )?;
    let write = |path: &str, text: String| File::options().write(true).open(path)?.write_all(text.as_bytes());
    write("/proc/self/setgroups", "deny".to_owned())?;
    write("/proc/self/uid_map", format!("0 {user} 1"))?;
    write("/proc/self/gid_map", format!("0 {group} 1"))
}
