//! Measures the cost of receiving adverts and of discarding irrelevant packets.

use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;

use vrrpd_test_support::lan::Host;
use vrrpd_test_support::lan::observer::Tap;

use super::IDLE;
use crate::contestant::{Contestant, advert_frame};
use crate::load::{GROUP, Load, PRIORITY, WINDOW, cpu_time_during, every, micros, with_masters};

/// Time that the daemon gets to start before the measurement begins.
const STARTUP_TIME: Duration = Duration::from_secs(4);

/// Simulates the MASTER of every virtual router, at the far end of each interface of the second host.
pub(crate) struct Peer {
    links: Vec<(Tap, Vec<Vec<u8>>)>,
    load: Load,
}

impl Peer {
    pub(crate) fn new([other, host]: &[Host; 2], load: Load) -> io::Result<Self> {
        let far_end =
            |link| if link == 0 { Tap::on(other, "eth0") } else { Tap::on(host, &format!("stub{link}")) };
        let links = (0..).zip(load.frames(other)).map(|(link, frames)| Ok((far_end(link)?, frames)));
        Ok(Self { links: links.collect::<io::Result<_>>()?, load })
    }

    pub(crate) fn advertise(&self, time: Duration) -> io::Result<()> {
        every(self.load.interval(), time, || {
            self.links
                .iter()
                .try_for_each(|(link, frames)| frames.iter().try_for_each(|frame| link.send(frame)))
        })
    }
}

/// Returns the CPU microseconds that a BACKUP spends per received advert.
pub(crate) fn receive_cost(contestant: &Contestant, load: Load) -> io::Result<f64> {
    let peer = Peer::new(&contestant.hosts, load)?;
    let mut daemon = contestant.start(&load.configuration(100))?;
    peer.advertise(STARTUP_TIME)?;
    let host = &contestant.hosts[1];
    let before = dropped(host)?;
    let used = cpu_time_during(host, || peer.advertise(WINDOW))?;
    let (log, lost) = (daemon.log(), dropped(host)? - before);
    daemon.finish()?;
    if !log.contains("BACKUP STATE") || log.contains("MASTER STATE") {
        return Err(daemon.with_log(&io::Error::other(format!("{} did not stay BACKUP", contestant.name))));
    }
    Ok(if lost <= load.adverts() / 100 { load.per_advert(used) } else { f64::NAN })
}

/// Counts the packets dropped by raw sockets that are bound to the VRRP multicast group.
fn dropped(host: &Host) -> io::Result<u32> {
    let sockets = host.inside(|| std::fs::read_to_string("/proc/thread-self/net/raw"))?;
    let group = format!(" {:08X}:", u32::from_ne_bytes(GROUP.octets()));
    let listening = sockets.lines().filter(|line| line.contains(&group));
    Ok(listening.filter_map(|line| line.split_whitespace().last()?.parse::<u32>().ok()).sum())
}

#[derive(Clone, Copy)]
pub(crate) enum Junk {
    UnknownVrid,
    BadChecksum,
}

/// Returns the CPU microseconds that the daemon spends per packet of a flood of 50,000 per second.
///
/// The kernel's work before a packet is queued on a socket or dropped is not counted.
pub(crate) fn junk_cost(contestant: &Contestant, junk: Junk) -> io::Result<f64> {
    const PACKETS: u32 = 50_000;
    const AT_ONCE: u32 = 10;
    const TIME: Duration = Duration::from_secs(1);
    let [other, host] = &contestant.hosts;
    let (vrid, wrong) = match junk {
        Junk::UnknownVrid => (77, 0),
        Junk::BadChecksum => (1, 1),
    };
    let mut frame = advert_frame(other, vrid, 100, IDLE.interval, Ipv4Addr::new(10, 0, 1, vrid));
    if let Some(byte) = frame.last_mut() {
        *byte ^= wrong;
    }
    let link = Tap::on(other, "eth0")?;
    let flood = || every(TIME * AT_ONCE / PACKETS, TIME, || (0..AT_ONCE).try_for_each(|_| link.send(&frame)));
    let used =
        with_masters(contestant, IDLE, &IDLE.configuration(PRIORITY), |_| cpu_time_during(host, flood))?;
    Ok(micros(used) / f64::from(PACKETS))
}
