//! When one node sent adverts, and when it held each VIP.

use std::io;
use std::net::IpAddr;
use std::ops::Range;
use std::time::{Duration, Instant};

use vrrpd_test_support::lan::observer::{NetworkEvent, Observation, Observer};
use vrrpd_test_support::lan::{Daemon, now};

use super::Node;
use super::lab::Lab;

const TIMEOUT: Duration = Duration::from_secs(20);

pub(crate) struct Timeline<'a> {
    lab: &'a Lab,
    node: Node,
    observer: Observer,
    adverts: Vec<Duration>,
    assignments: Vec<Assignment>,
}

/// A period in which the node had an address.
struct Assignment {
    address: IpAddr,
    added: Duration,
    removed: Option<Duration>,
}

impl<'a> Timeline<'a> {
    pub(crate) fn start(lab: &'a Lab, node: Node) -> io::Result<Self> {
        let observer = Observer::new(lab.host(node))?;
        Ok(Self { lab, node, observer, adverts: Vec::new(), assignments: Vec::new() })
    }

    /// Waits for the node's next advert, and returns its time.
    pub(crate) fn next_advert(&mut self) -> io::Result<Duration> {
        self.first_advert_after(now())
    }

    /// Returns the time of the node's first advert after `time`, and waits for it if necessary.
    pub(crate) fn first_advert_after(&mut self, time: Duration) -> io::Result<Duration> {
        self.wait_until("send an advert", |timeline| timeline.adverts.last() > Some(&time))?;
        Ok(self.adverts[self.adverts.partition_point(|advert| *advert <= time)])
    }

    pub(crate) fn wait_for_takeover(&mut self) -> io::Result<()> {
        self.wait_until("add the VIPs", |timeline| timeline.vips_held() == timeline.lab.vips().len())
    }

    /// Waits for the node's takeover, and returns the time from its first advert until it added its first address.
    pub(crate) fn takeover_delay(&mut self) -> io::Result<Duration> {
        // The VIP may not look held afterwards, because a node that was draining then removes its copy from `lo`.
        self.wait_until("add a VIP", |timeline| !timeline.assignments.is_empty())?;
        let advert = self.first_advert_after(Duration::ZERO)?;
        Ok(self.assignments[0].added.saturating_sub(advert))
    }

    pub(crate) fn wait_for_release(&mut self) -> io::Result<()> {
        self.wait_until("remove the VIPs", |timeline| timeline.vips_held() == 0)
    }

    /// Waits until `peer` is this node's backup. A backup sends no packets, so only its log shows that it has started.
    pub(crate) fn wait_for_backup(&mut self, peer: &Daemon<'_>) -> io::Result<()> {
        let deadline = now() + TIMEOUT;
        while !peer.log().contains("Entering BACKUP STATE") {
            if self.next_advert()? > deadline {
                return Err(io::Error::other(format!("the backup did not start within {TIMEOUT:?}")));
            }
        }
        Ok(())
    }

    /// The namespace of a killed daemon keeps its VIPs, unlike a host without power.
    pub(crate) fn record_power_loss(&mut self, time: Duration) {
        for &vip in self.lab.vips() {
            self.record_removal(vip, time);
        }
    }

    /// Counts how often the node added `vip` during `period`.
    pub(crate) fn takeovers(&self, vip: IpAddr, period: &Range<Duration>) -> usize {
        self.periods_with(vip).filter(|held| period.contains(&held.start)).count()
    }

    /// Returns for how much of `period` both this node and `peer` held `vip`.
    pub(crate) fn overlap(&self, peer: &Self, vip: IpAddr, period: &Range<Duration>) -> Duration {
        let mut overlap = Duration::ZERO;
        for ours in self.periods_with(vip) {
            for theirs in peer.periods_with(vip) {
                let start = period.start.max(ours.start).max(theirs.start);
                let end = period.end.min(ours.end).min(theirs.end);
                overlap += end.saturating_sub(start);
            }
        }
        overlap
    }

    fn periods_with(&self, vip: IpAddr) -> impl Iterator<Item = Range<Duration>> {
        let assignments = self.assignments.iter().filter(move |assignment| assignment.address == vip);
        assignments.map(|assignment| assignment.added..assignment.removed.unwrap_or(Duration::MAX))
    }

    fn vips_held(&self) -> usize {
        self.lab.vips().iter().filter(|vip| self.holds(**vip)).count()
    }

    fn holds(&self, address: IpAddr) -> bool {
        self.assignments
            .iter()
            .any(|assignment| assignment.address == address && assignment.removed.is_none())
    }

    fn wait_until(&mut self, action: &str, is_done: impl Fn(&Self) -> bool) -> io::Result<()> {
        while let Some(queued) = self.observer.next(Instant::now()) {
            self.record(queued);
        }
        let deadline = Instant::now() + TIMEOUT;
        while !is_done(self) {
            let Some(observation) = self.observer.next(deadline) else {
                return Err(io::Error::other(format!("{:?} did not {action} within {TIMEOUT:?}", self.node)));
            };
            self.record(observation);
        }
        Ok(())
    }

    fn record(&mut self, Observation { at, event }: Observation) {
        match event {
            NetworkEvent::AddressAdded(address) => self.record_addition(address.into(), at),
            NetworkEvent::Ipv6AddressAdded(address) => self.record_addition(address.into(), at),
            NetworkEvent::AddressRemoved(address) => self.record_removal(address.into(), at),
            NetworkEvent::Ipv6AddressRemoved(address) => self.record_removal(address.into(), at),
            NetworkEvent::Ipv6Advert { host } if host == self.lab.host(self.node).number() => {
                self.adverts.push(at)
            }
            _ if event.is_advert_of(self.lab.host(self.node)) => self.adverts.push(at),
            _ => {}
        }
    }

    fn record_addition(&mut self, address: IpAddr, added: Duration) {
        // The kernel sends the same notification when an address is only modified.
        if !self.holds(address) {
            self.assignments.push(Assignment { address, added, removed: None });
        }
    }

    fn record_removal(&mut self, address: IpAddr, time: Duration) {
        if let Some(latest) = self.assignments.iter_mut().rfind(|assignment| assignment.address == address) {
            latest.removed.get_or_insert(time);
        }
    }
}
