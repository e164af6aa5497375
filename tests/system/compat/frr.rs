//! Failover between the router under test and FRR's VRRP daemon, in both directions.

use std::fs;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, User, chown};
use tempfile::TempDir;

use crate::harness::bench::{Bench, START};
use crate::harness::cli::run_command;
use crate::harness::node::Host;
use crate::harness::notifier::Lines;
use crate::harness::pair::SLACK;
use crate::harness::protocol::{HIGH, LOW, Protocol};

const FRR: &str = "/usr/lib/frr";
/// Name of the macvlan that FRR requires for a virtual router. It has the virtual MAC address and the VIP.
const MACVLAN: &str = "virtual";
/// How early a takeover by FRR may be, because it rounds its timers down to centiseconds.
const ROUNDED: Duration = Duration::from_millis(10);

macro_rules! with_protocols {
    ($($module:ident: $protocol:ident,)*) => {$(
        mod $module {
            use crate::harness::protocol::Protocol::$protocol;

            #[test]
            fn a_higher_priority_frr_is_master_and_is_replaced_when_it_fails() {
                super::frr_has_higher_priority($protocol);
            }

            #[test]
            fn a_lower_priority_frr_is_backup_and_takes_over() {
                super::frr_has_lower_priority($protocol);
            }

            #[test]
            fn a_switchover_moves_the_vip_to_frr_and_back() {
                let name = "a_switchover_moves_the_vip_to_frr_and_back";
                crate::harness::known_differences::fails_in_keepalived(name, || super::switch_over_to_frr($protocol));
            }
        }
    )*};
}

with_protocols! {
    v2: V2,
    v3: V3,
    v3_ipv6: V3Ipv6,
}

/// FRR's zebra and VRRP daemon on node 1. Both are killed on drop.
struct Frr {
    host: Host,
    daemons: [Child; 2],
    log: Lines,
    _directory: TempDir,
}

impl Frr {
    fn start(bench: &Bench, priority: u8) -> Self {
        Self::with_configuration(bench, &configuration(bench, priority))
    }

    /// Starts FRR with all VIPs of the subject, which for IPv6 include a link-local one.
    fn with_all_vips(bench: &Bench, priority: u8) -> Self {
        let mut text = configuration(bench, priority);
        if bench.is_ipv6() {
            bench.lab.host(1).ip(&format!("address add fe80::100/64 dev {MACVLAN}"));
            text += " vrrp 51 ipv6 fe80::100\n";
        }
        Self::with_configuration(bench, &text)
    }

    fn with_configuration(bench: &Bench, text: &str) -> Self {
        let host = bench.lab.host(1);
        let frr = User::from_name("frr").unwrap().expect("the package frr is needed");
        let directory = TempDir::with_prefix("vrrpd-frr-").unwrap();
        chown(directory.path(), Some(frr.uid), Some(frr.gid)).unwrap();
        fs::write(directory.path().join("vrrpd.conf"), text).unwrap();
        let log = Lines::default();
        let start = |daemon: &str| {
            let path = |file: &str| directory.path().join(file);
            let mut command = Command::new(format!("{FRR}/{daemon}"));
            command.args(["-P", "0", "--log", "stdout", "--log-level", "debug"]);
            command.arg("-f").arg(path(&format!("{daemon}.conf"))).arg("-i").arg(path(daemon));
            command.arg("-z").arg(path("zserv")).arg("--vty_socket").arg(directory.path());
            command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null());
            let mut child =
                host.namespace().inside(move || command.spawn()).expect("the package frr is needed");
            log.follow(child.stdout.take().unwrap(), &bench.lab.notifier);
            child
        };
        let zebra = start("zebra");
        bench.lab.wait(START, "zebra listens", || directory.path().join("zserv").exists());
        let daemons = [zebra, start("vrrpd")];
        Self { host, daemons, log, _directory: directory }
    }

    fn count_log(&self, text: &str) -> usize {
        self.log.count(|line| line.contains(text))
    }

    /// Kills all processes of the node, like a power failure.
    fn kill(&self) {
        self.host.kill_all();
    }

    fn stop(&self) {
        kill(Pid::from_raw(self.daemons[1].id().cast_signed()), Signal::SIGTERM).unwrap();
    }
}

impl Drop for Frr {
    fn drop(&mut self) {
        self.kill();
        for daemon in &mut self.daemons {
            let _status = daemon.wait();
        }
        if std::thread::panicking() {
            eprintln!("log of FRR:\n{}", self.log.text());
        }
    }
}

fn configuration(bench: &Bench, priority: u8) -> String {
    let (version, interval) = (bench.protocol.version(), bench.protocol.interval().as_millis());
    let family = if bench.is_ipv6() { "ipv6" } else { "ip" };
    format!(
        "interface eth0\n vrrp 51 version {version}\n vrrp 51 priority {priority}\n \
         vrrp 51 advertisement-interval {interval}\n vrrp 51 {family} {}\n",
        bench.vip()
    )
}

fn bench(protocol: Protocol) -> Bench {
    let bench = Bench::new(protocol);
    let host = bench.lab.host(1);
    let mac = bench.virtual_mac().map(|byte| format!("{byte:02x}")).join(":");
    host.ip(&format!("link add link eth0 name {MACVLAN} address {mac} type macvlan mode bridge"));
    host.ip(&format!("address add {} dev {MACVLAN}", protocol.vip()));
    host.ip(&format!("link set {MACVLAN} up"));
    bench
}

/// Waits until FRR advertises.
fn wait_for_frr(bench: &Bench, limit: Duration) {
    let since = bench.adverts().last().map_or(Duration::ZERO, |advert| advert.at);
    let advertises = || bench.adverts_after(since).iter().any(|advert| !bench.is_from_subject(advert));
    bench.lab.wait(limit, "FRR advertises", advertises);
}

fn frr_has_higher_priority(protocol: Protocol) {
    let bench = bench(protocol);
    let vip = protocol.vip();
    let frr = Frr::start(&bench, HIGH);
    wait_for_frr(&bench, START);
    let node = bench.start(LOW, &[]);
    bench.lab.wait(START, "node 2 is BACKUP", || node.count_log("Entering BACKUP STATE") > 0);
    bench.lab.assert_holds(protocol.master_down(LOW) * 3 / 2, "FRR's adverts are accepted", || {
        !node.has_address(vip)
    });

    frr.kill();
    let last = bench.adverts().last().expect("FRR advertised").at;
    bench.assert_advertises(last, protocol.master_down(LOW), "the first advert after those of a killed FRR");
    bench.lab.wait(SLACK, "node 2 holds the VIP", || node.has_address(vip));

    let frr = Frr::start(&bench, HIGH);
    bench.lab.wait(START, "node 2 gives way to FRR", || !node.has_address(vip));
    frr.stop();
    let priority = if bench.is_ipv6() { 56 } else { 36 };
    let release =
        || bench.adverts().into_iter().find(|advert| advert.bytes[priority] == 0).map(|advert| advert.at);
    bench.lab.wait(START, "FRR sends a release", || release().is_some());
    bench.assert_advertises(
        release().unwrap(),
        protocol.skew(LOW),
        "the first advert after the release of FRR",
    );
}

fn frr_has_lower_priority(protocol: Protocol) {
    let bench = bench(protocol);
    let frr = Frr::start(&bench, LOW);
    wait_for_frr(&bench, START);
    let node = bench.start(HIGH, &[]);
    // FRR reacts to the first advert, which is sent before the VIP is added.
    bench.lab.wait(START, "FRR gives way", || {
        frr.count_log("Master -> Backup") == 1 && node.has_address(protocol.vip())
    });
    let alone = || frr.count_log("Backup -> Master") == 1 && node.has_address(protocol.vip());
    bench.lab.assert_holds(protocol.master_down(LOW) * 3 / 2, "FRR accepts the adverts of node 2", alone);

    node.kill();
    let last = bench.adverts().last().expect("node 2 advertised").at;
    let due = protocol.master_down(LOW) - ROUNDED;
    bench.assert_advertises(last, due, "the first advert of FRR after those of a killed node 2");

    let node = bench.start(HIGH, &[]);
    bench.lab.wait(START, "FRR gives way again", || {
        frr.count_log("Master -> Backup") == 2 && node.has_address(protocol.vip())
    });
    node.stop(START);
    let last = bench.adverts().into_iter().rfind(|advert| bench.is_from_subject(advert)).unwrap();
    let due = protocol.skew(LOW) - ROUNDED;
    bench.assert_advertises(last.at, due, "the first advert of FRR after the release of node 2");
}

fn switch_over_to_frr(protocol: Protocol) {
    let bench = bench(protocol);
    let frr = Frr::with_all_vips(&bench, LOW);
    wait_for_frr(&bench, START);
    let node = bench.start(HIGH, &[]);
    let gave_way = |times| frr.count_log("Master -> Backup") == times && node.has_address(protocol.vip());
    bench.lab.wait(START, "FRR gives way", || gave_way(1));
    let (status, output) = run_command(&node, &["switchover", "VI_1"]);
    assert_eq!((status, node.has_address(protocol.vip())), (Some(0), false), "{output}");
    bench.lab.wait(START, "FRR logs its second takeover", || frr.count_log("Backup -> Master") == 2);
    bench.lab.assert_holds(protocol.master_down(HIGH) * 3 / 2, "the VIP stays on the peer", || {
        !node.has_address(protocol.vip())
    });
    let (status, output) = run_command(&node, &["switchover", "--back", "VI_1"]);
    assert_eq!(status, Some(0), "{output}");
    bench.lab.wait(START, "FRR gives way again", || gave_way(2));
}
