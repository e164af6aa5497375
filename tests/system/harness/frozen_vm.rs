//! A node in a QEMU virtual machine that is frozen, as for a migration or a snapshot. All of the guest's
//! clocks stop.

use std::cell::OnceCell;
use std::io::{self, Write as _};
use std::os::unix::net::UnixStream;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use tempfile::TempDir;

use crate::harness::cluster::{ADDRESS, ArpProber, Disruption, EtcdCluster, configuration};
use crate::harness::lab::Lab;
use crate::harness::node::Program;

/// Time limit for each wait in the virtual machine tests. It is long because the guest's CPU is emulated.
const LIMIT: Duration = Duration::from_secs(120);

/// A virtual machine that replaces node 1 of a lab.
struct Machine {
    /// The `tests/guest/run.sh` process.
    guest: Child,
    /// Temporary directory for QEMU's monitor socket and the guest's console log.
    directory: TempDir,
    monitor: OnceCell<UnixStream>,
}

impl Machine {
    fn start(lab: &Lab, configuration: &str) -> Self {
        lab.bridge.ip("link delete port1");
        lab.bridge.ip("tuntap add port1 mode tap");
        lab.bridge.ip("link set port1 master br0 up");
        let directory = TempDir::with_prefix("vrrpd-machine-").unwrap();
        let monitor = directory.path().join("monitor");
        let mut guest = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/guest/run.sh"));
        guest.args(["--qemu", env!("CARGO_BIN_EXE_vrrpd"), "leased.sh"]);
        guest.env("GUEST_WORDS", configuration).env(
            "GUEST_OPTIONS",
            format!(
                "-netdev tap,id=lab,ifname=port1,script=no,downscript=no \
                 -device virtio-net-pci,netdev=lab,mac=02:00:00:00:00:01 \
                 -chardev socket,id=monitor,path={},server=on,wait=off -mon monitor",
                monitor.display()
            ),
        );
        let console = std::fs::File::create(directory.path().join("console")).unwrap();
        guest.stdin(Stdio::null()).stderr(console.try_clone().unwrap()).stdout(console);
        let guest = lab.bridge.inside(move || guest.spawn()).unwrap();
        Self { guest, directory, monitor: OnceCell::new() }
    }

    /// Sends a command to the QEMU monitor: `stop`, `cont` or `quit`.
    fn send_command(&self, order: &str) -> io::Result<()> {
        if self.monitor.get().is_none() {
            // Keep the connection open, because QEMU may drop a command from a connection that closes
            // immediately.
            let _first = self.monitor.set(UnixStream::connect(self.directory.path().join("monitor"))?);
        }
        self.monitor.get().map_or(Ok(()), |mut monitor| writeln!(monitor, "{order}"))
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        if self.send_command("quit").is_err() {
            let _ended_already = self.guest.kill();
        }
        let _status = self.guest.wait();
        if std::thread::panicking() {
            let console = std::fs::read(self.directory.path().join("console")).unwrap_or_default();
            eprintln!("the virtual machine:\n{}", String::from_utf8_lossy(&console));
        }
    }
}

/// Freezes the master for twice its lease TTL. Returns the split brain and outage times after it resumes.
pub(crate) fn a_frozen_machine() -> Disruption {
    let lab = Lab::new(5);
    let _store = EtcdCluster::start(&lab);
    let machine = Machine::start(&lab, &configuration(150, "release"));
    let prober = ArpProber::new(&lab);
    lab.wait(LIMIT, "node 1 holds the VIP", || prober.now() == [true, false]);
    let second = lab.host(2).start(Program::Subject, &configuration(100, "release"));
    lab.wait(LIMIT, "node 2 is BACKUP", || second.count_log("Entering BACKUP STATE") > 0);
    machine.send_command("stop").unwrap();
    let stopped = Instant::now();
    lab.wait(LIMIT, "node 2 holds the VIP", || second.has_address(ADDRESS));
    lab.assert_holds(
        Duration::from_secs(12).saturating_sub(stopped.elapsed()),
        "node 2 keeps the VIP",
        || second.has_address(ADDRESS),
    );
    let woken = Instant::now();
    machine.send_command("cont").unwrap();
    lab.assert_holds(Duration::from_secs(8), "node 2 keeps the VIP", || second.has_address(ADDRESS));
    assert_eq!(prober.now(), [false, true]);
    prober.since(woken)
}
