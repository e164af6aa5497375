//! The workloads of the benchmark, and helpers for timing them.

use std::io;
use std::net::Ipv4Addr;
use std::thread::sleep;
use std::time::{Duration, Instant};

use vrrpd_test_support::lan::{Daemon, Host};

use crate::contestant::{Contestant, advert_frame};

/// Timeout for each wait in the steady-state benchmark.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);
/// Duration of a steady-state measurement.
pub(crate) const WINDOW: Duration = Duration::from_secs(5);
/// Number of instances per interface, which has at most 255 VRIDs per address family.
pub(crate) const VRIDS_PER_LINK: u32 = 255;
pub(crate) const GROUP: Ipv4Addr = Ipv4Addr::new(224, 0, 0, 18);
/// Address of vrrpd's metrics endpoint inside its namespace.
pub(crate) const METRICS: &str = "127.0.0.1:9165";

/// The priority of a MASTER.
pub(crate) const PRIORITY: u8 = 200;
/// Delay before a benchmark measurement. It outlasts a new master's two gratuitous ARP bursts and the idle threads of
/// vrrpd's pool, whose wake-ups would otherwise vanish from the count when they exit. It ends between adverts.
pub(crate) const SETTLE_TIME: Duration = Duration::from_millis(11_450);
/// Interval at which a condition is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A number of virtual routers and their advert interval in centiseconds.
#[derive(Clone, Copy)]
pub(crate) struct Load {
    pub(crate) routers: u32,
    pub(crate) interval: u16,
}

impl Load {
    pub(crate) fn interval(self) -> Duration {
        Duration::from_millis(10) * self.interval.into()
    }

    pub(crate) fn links(self) -> u8 {
        self.routers.div_ceil(VRIDS_PER_LINK) as u8
    }

    /// Returns the number of adverts that all virtual routers send in one [`WINDOW`].
    pub(crate) fn adverts(self) -> u32 {
        self.routers * WINDOW.div_duration_f64(self.interval()) as u32
    }

    /// Converts the CPU time of one [`WINDOW`] to microseconds per advert.
    pub(crate) fn per_advert(self, all: Duration) -> f64 {
        micros(all) / f64::from(self.adverts())
    }

    /// Returns one advert for each virtual router, grouped by interface.
    pub(crate) fn frames(self, from: &Host) -> Vec<Vec<Vec<u8>>> {
        let frame = |(_, vrid, address)| advert_frame(from, vrid, 250, self.interval, address);
        let all: Vec<_> = (0..self.routers).map(place).map(frame).collect();
        all.chunks(VRIDS_PER_LINK as usize).map(<[_]>::to_vec).collect()
    }

    /// Returns the instances and, for vrrpd, a metrics endpoint.
    pub(crate) fn configuration(self, priority: u8) -> String {
        format!("global_defs {{\n@vrrpd metrics {METRICS}\n}}\n{}", self.instances(priority))
    }

    pub(crate) fn instances(self, priority: u8) -> String {
        let instance = |router: u32| {
            let ((link, vrid, address), interval) = (place(router), self.interval().as_secs_f64());
            format!(
                "vrrp_instance VI_{router} {{\n    version 3\n    interface eth{link}\n    virtual_router_id {vrid}\n    \
                 priority {priority}\n    advert_int {interval}\n    virtual_ipaddress {{\n        {address}/16\n    }}\n}}\n"
            )
        };
        (0..self.routers).map(instance).collect()
    }
}

/// Returns the interface number, VRID and VIP of a virtual router.
fn place(router: u32) -> (u8, u8, Ipv4Addr) {
    let [link, vrid] = [router / VRIDS_PER_LINK, router % VRIDS_PER_LINK + 1].map(|number| number as u8);
    (link, vrid, Ipv4Addr::new(10, link, 1, vrid))
}

/// Returns `count` VIPs for a single instance.
pub(crate) fn addresses(count: u16) -> impl Iterator<Item = Ipv4Addr> {
    (0..count).map(u16::to_be_bytes).map(|[high, low]| Ipv4Addr::new(10, 100, high, low))
}

/// Starts the daemon, waits until all instances of `load` have settled as MASTER, and calls `measure`.
pub(crate) fn with_masters<T>(
    contestant: &Contestant,
    load: Load,
    configuration: &str,
    measure: impl FnOnce(&Daemon<'_>) -> io::Result<T>,
) -> io::Result<T> {
    let host = &contestant.hosts[1];
    let all = host.addresses()? + load.routers as usize;
    let mut daemon = contestant.start(configuration)?;
    until(&daemon, || Ok(host.addresses()? >= all))?;
    sleep(SETTLE_TIME);
    let found = measure(&daemon)?;
    daemon.finish()?;
    Ok(found)
}

/// Polls until `condition` finds the VIPs of `daemon`.
pub(crate) fn until(daemon: &Daemon<'_>, mut condition: impl FnMut() -> io::Result<bool>) -> io::Result<()> {
    let began = Instant::now();
    while !condition()? {
        if began.elapsed() > TIMEOUT {
            return Err(io::Error::other(format!("not all VIPs were added\n{}", daemon.log())));
        }
        sleep(POLL_INTERVAL);
    }
    Ok(())
}

/// Calls `work` at the start of each `interval`, for the duration `time`.
pub(crate) fn every(
    interval: Duration,
    time: Duration,
    mut work: impl FnMut() -> io::Result<()>,
) -> io::Result<()> {
    let began = Instant::now();
    for next in (1..).map(|round| interval * round).take_while(|next| *next <= time) {
        work()?;
        sleep(next.saturating_sub(began.elapsed()));
    }
    Ok(())
}

/// Returns the CPU time that the processes on `host` use while `work` runs.
pub(crate) fn cpu_time_during(host: &Host, work: impl FnOnce() -> io::Result<()>) -> io::Result<Duration> {
    let (processes, before) = (host.processes(), host.cpu_time());
    work()?;
    let (after, left) = (host.cpu_time(), host.processes());
    if processes.is_empty() || !processes.iter().all(|process| left.contains(process)) {
        // The CPU time of a process that exited is lost, which would make the result look too good.
        return Err(io::Error::other("a process of the daemon ended while it was measured"));
    }
    Ok(after.saturating_sub(before))
}

pub(crate) fn micros(time: Duration) -> f64 {
    time.as_secs_f64() * 1e6
}

pub(crate) fn millis(time: Duration) -> f64 {
    time.as_secs_f64() * 1e3
}
