//! A master whose addresses wait: services have to run before they come, or have to stop before others take over.

use std::fmt::Display;

use tracing::{info, warn};
use vrrpd_model::units::{Instant, WirePriority};

use super::instance::Instance;
use super::phase::{Phase, Wait};
use super::{Action, NoticeKind, Reason, State};

impl Instance {
    /// Returns the state that notify scripts and status output show: a master whose VIPs are withheld appears
    /// as BACKUP.
    //=> reported_state
    pub fn known_state(&self) -> State {
        match self.state() {
            State::Master if self.is_withheld => State::Backup,
            state => state,
        }
    }

    pub(super) fn log_mastership(&self, why: &str) {
        if self.is_withheld {
            info!(instance = %self.name, reason = %why, "taking over; its services come first");
        } else {
            info!(instance = %self.name, reason = %why, "Entering MASTER STATE");
        }
    }

    /// Withholds the VIPs until [`Self::release`]: a master removes them but keeps advertising.
    //=> withhold_vips
    pub fn withhold(&mut self, out: &mut Vec<Action>) {
        if self.is_withheld {
            return;
        }
        if matches!(self.phase, Phase::Master(_)) {
            self.withdraw(out);
            self.is_withheld = true;
            info!(instance = %self.name, "its addresses wait for services");
            self.notify(NoticeKind::Entered(State::Backup), out);
        }
        self.is_withheld = true;
    }

    /// Stops withholding the VIPs. A master adds them now.
    //=> allow_vips
    pub fn release(&mut self, now: Instant, out: &mut Vec<Action>) {
        if !std::mem::take(&mut self.is_withheld) {
            return;
        }
        if let Phase::Master(master) = self.phase {
            if !master.listening {
                self.phase = Phase::Master(self.with_bursts_anew(now, master));
                self.take_addresses(out);
            }
            info!(instance = %self.name, "Entering MASTER STATE");
            self.notify(NoticeKind::Entered(State::Master), out);
        }
    }

    /// Assigns the VIPs, routes and rules again after another program removed `lost`, without leaving MASTER.
    pub fn reassign(&mut self, now: Instant, lost: &dyn Display, out: &mut Vec<Action>) {
        if let Phase::Master(master) = self.phase
            && !master.listening
            && !self.is_withheld
        {
            warn!(instance = %self.name, "{lost} was removed by another program; restoring it, because services run here");
            self.phase = Phase::Master(self.with_bursts_anew(now, master));
            self.take_addresses(out);
        }
    }

    /// Leaves MASTER because the services cannot run here. If no peer takes over, the instance becomes MASTER
    /// again after the master-down interval.
    pub fn resign_for_services(&mut self, now: Instant, out: &mut Vec<Action>) {
        if matches!(self.phase, Phase::Master(_)) {
            self.send(now, WirePriority::Release, out);
            self.withdraw(out);
            self.enter_backup(now, Wait::MasterDown, Reason::Services, out);
        }
    }
}
