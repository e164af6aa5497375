//! What a daemon is given to do, and for how long it is watched at that.

use std::io;
use std::net::Ipv4Addr;
use std::thread::sleep;
use std::time::{Duration, Instant};

use crate::lan::Host;
use crate::lan::contest::advert_frame;

/// For one thing to happen.
pub(crate) const PATIENCE: Duration = Duration::from_secs(60);
/// What is measured of things that go on.
pub(crate) const WINDOW: Duration = Duration::from_secs(10);
/// An interface has no more virtual routers of one family than there are numbers.
pub(crate) const A_LINK: u32 = 255;
pub(crate) const GROUP: Ipv4Addr = Ipv4Addr::new(224, 0, 0, 18);
/// Where vrrpd is scraped, in the network of its host.
pub(crate) const METRICS: &str = "127.0.0.1:9165";

/// How many virtual routers there are, and the centiseconds between two adverts of one.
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
        self.routers.div_ceil(A_LINK) as u8
    }

    /// Of all virtual routers in a [`WINDOW`].
    pub(crate) fn adverts(self) -> u32 {
        self.routers * WINDOW.div_duration_f64(self.interval()) as u32
    }

    /// Microseconds for each of them.
    pub(crate) fn each(self, all: Duration) -> f64 {
        micros(all) / f64::from(self.adverts())
    }

    /// An advert of each virtual router, link by link.
    pub(crate) fn frames(self, from: &Host) -> Vec<Vec<Vec<u8>>> {
        let frame = |(_, vrid, address)| advert_frame(from, vrid, 250, self.interval, address);
        let all: Vec<_> = (0..self.routers).map(place).map(frame).collect();
        all.chunks(A_LINK as usize).map(<[_]>::to_vec).collect()
    }

    pub(crate) fn configuration(self, priority: u8) -> String {
        let instance = |router: u32| {
            let ((link, vrid, address), interval) = (place(router), self.interval().as_secs_f64());
            format!(
                "vrrp_instance VI_{router} {{\n    version 3\n    interface eth{link}\n    virtual_router_id {vrid}\n    \
                 priority {priority}\n    advert_int {interval}\n    virtual_ipaddress {{\n        {address}/16\n    }}\n}}\n"
            )
        };
        let global = format!("global_defs {{\n@vrrpd metrics {METRICS}\n}}\n");
        [global].into_iter().chain((0..self.routers).map(instance)).collect()
    }
}

/// The link, number and address of a virtual router.
fn place(router: u32) -> (u8, u8, Ipv4Addr) {
    let [link, vrid] = [router / A_LINK, router % A_LINK + 1].map(|number| number as u8);
    (link, vrid, Ipv4Addr::new(10, link, 1, vrid))
}

/// Addresses for one instance that has many.
pub(crate) fn addresses(count: u16) -> impl Iterator<Item = Ipv4Addr> {
    (0..count).map(u16::to_be_bytes).map(|[high, low]| Ipv4Addr::new(10, 100, high, low))
}

/// Does something at the begin of each interval, for so long.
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

/// What a host takes of a processor while `work` goes on elsewhere.
pub(crate) fn during(host: &Host, work: impl FnOnce() -> io::Result<()>) -> io::Result<Duration> {
    let (who, before) = (host.processes(), host.processor_time());
    work()?;
    let (after, left) = (host.processor_time(), host.processes());
    if who.is_empty() || !who.iter().all(|process| left.contains(process)) {
        // Its time has gone with it, which would make the best figure of all.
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
