//! How a master responds when another host announces one of its virtual IPs, which may redirect neighbours to that host.
//!
//! Addresses with `no_track` are never defended: an external manager such as OpenStack Neutron moves them between hosts
//! before it updates the configuration.

use tracing::{info, warn};
use vrrpd_model::units::{IfIndex, IfName, Instant};

use super::instance::Instance;
use super::phase::Phase;
use super::remarks::Remark;
use super::{Action, Announcement, Conflict};
use crate::packet::Claim;

impl Instance {
    /// Returns the VIPs that the instance announces: all of them while it holds them, otherwise none.
    pub fn announced(&self) -> &[Announcement] {
        match (&self.phase, &self.conditions.path) {
            (Phase::Master(_), Some(path)) if !self.is_withheld => &path.announcements,
            _ => &[],
        }
    }

    /// Returns the VIPs that the instance announces when it holds them, whatever its current state.
    pub fn announceable(&self) -> &[Announcement] {
        self.conditions.path.as_ref().map_or(&[], |path| &path.announcements)
    }

    /// Returns the announced VIPs that are defended against other hosts.
    ///
    /// Addresses with `no_track` are never defended: an external manager such as OpenStack Neutron moves them
    /// between hosts before it updates the configuration.
    pub fn defended(&self) -> &[Announcement] {
        match (&self.phase, &self.conditions.path) {
            (Phase::Master(_), Some(path)) if !self.is_withheld => &path.defended,
            _ => &[],
        }
    }

    /// Whether `claim` maps a defended address on `interface` to another MAC address.
    pub fn is_contradicted_by(&self, interface: IfIndex, claim: &Claim) -> bool {
        let matches = |own: &Announcement| own.interface == interface && own.address == claim.address;
        self.defended().iter().any(|own| matches(own) && own.mac != claim.mac)
    }

    /// Answers another host's `claim` to a VIP by announcing the defended addresses, with exponential
    /// backoff.
    //=> handle_claim
    pub fn claimed(&mut self, now: Instant, interface: &IfName, claim: &Claim, out: &mut Vec<Action>) {
        if self.keeps_silent(now) {
            return;
        }
        let Phase::Master(master) = &mut self.phase else { return };
        let rounds = master.bursts.claims.provoked(now, 1);
        let is_a_fight = master.bursts.claims.is_a_fight();
        let Claim { address, mac } = claim;
        if is_a_fight && self.remarks.is_new(now, Remark::Contested) {
            warn!(
                instance = %self.name(),
                "{mac} on {interface} goes on to claim {address}, which we serve: another host has that address, or \
                 another router serves it and does not hear our adverts"
            );
        } else if !is_a_fight && self.remarks.is_new(now, Remark::Claimed) {
            info!(instance = %self.name(), "{mac} on {interface} claims {address} as well; announcing our addresses again");
        }
        self.defend(rounds, out);
        self.is_claimed(now, Conflict::Claimed(*address, *mac), is_a_fight, out);
    }

    /// Announces each defended address `repeat` times.
    pub(super) fn defend(&self, repeat: u32, out: &mut Vec<Action>) {
        if repeat > 0 && !self.defended().is_empty() {
            out.push(Action::Announce { addresses: self.defended().into(), repeat });
        }
    }
}
