//! Keeps an instance out of the election after an automatic switchover, while its new master cannot be heard.
//!
//! The firewall that has dropped the clients often drops adverts too. The instance would then time out and take the
//! VIPs back. Only the supervisor's polls show that there is a master, and each of its reports is valid only briefly,
//! so that no failure of another process can keep the instance out for long.

use std::net::IpAddr;
use std::time::Duration;

use rustc_hash::FxHashMap;
use vrrpd_model::units::Instant;

use crate::vrrp::InstanceId;

/// How long an instance stays out of the election without another report. It covers two lost polls.
pub(super) const REPORT_VALIDITY: Duration = Duration::from_millis(2500);

/// The instances that have received no advert since they became unserving.
#[derive(Debug, Default)]
pub(in crate::engine) struct UnheardMasters(FxHashMap<InstanceId, Option<Abstention>>);

/// A time in which an instance stays out of the election.
#[derive(Clone, Copy, Debug)]
struct Abstention {
    /// The source address of the master's adverts; `None` while the first report is awaited.
    master: Option<IpAddr>,
    until: Instant,
}

impl UnheardMasters {
    pub(super) fn begin(&mut self, id: InstanceId) {
        self.0.insert(id, None);
    }

    pub(crate) fn end(&mut self, id: InstanceId) {
        self.0.remove(&id);
    }

    pub(crate) fn contains(&self, id: InstanceId) -> bool {
        self.0.contains_key(&id)
    }

    pub(crate) fn abstains(&self, id: InstanceId) -> bool {
        self.abstention(id).is_some()
    }

    /// Returns the master that a valid report shows for the instance.
    pub(crate) fn reported_master(&self, id: InstanceId) -> Option<IpAddr> {
        self.abstention(id)?.master
    }

    fn abstention(&self, id: InstanceId) -> Option<Abstention> {
        *self.0.get(&id)?
    }

    /// Keeps the instance out of the election until the first report can have arrived.
    pub(crate) fn await_report(&mut self, now: Instant, id: InstanceId) {
        if let Some(abstention) = self.0.get_mut(&id) {
            abstention.get_or_insert(Abstention { master: None, until: now + REPORT_VALIDITY });
        }
    }

    pub(crate) fn record_report(&mut self, now: Instant, id: InstanceId, master: IpAddr) {
        if let Some(abstention) = self.0.get_mut(&id) {
            *abstention = Some(Abstention { master: Some(master), until: now + REPORT_VALIDITY });
        }
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        self.0.values().flatten().map(|abstention| abstention.until).min()
    }

    /// Ends the abstentions whose time has passed, and returns their instances. A later report can begin another.
    pub(super) fn expire(&mut self, now: Instant) -> Vec<InstanceId> {
        let mut expired = Vec::new();
        for (id, abstention) in &mut self.0 {
            if abstention.take_if(|abstention| abstention.until <= now).is_some() {
                expired.push(*id);
            }
        }
        expired
    }
}
