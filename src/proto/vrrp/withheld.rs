//! A master whose addresses wait: services have to run before they come, or have to stop before others take over.

use std::fmt::Display;

use tracing::{info, warn};
use vrrpd_model::units::{Instant, WirePriority};

use super::instance::Instance;
use super::phase::{Phase, Wait};
use super::{Action, NoticeKind, Reason, State};

impl Instance {
    /// The state that hooks and readers know: a master without its addresses is BACKUP to them.
    pub fn known_state(&self) -> State {
        match self.state() {
            State::Master if self.is_withheld => State::Backup,
            state => state,
        }
    }

    /// It begins to advertise.
    pub(super) fn log_mastership(&self, why: &str) {
        if self.is_withheld {
            info!(instance = %self.name, reason = %why, "taking over; its services come first");
        } else {
            info!(instance = %self.name, reason = %why, "Entering MASTER STATE");
        }
    }

    /// From now on a master has no addresses, until [`Self::release`].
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

    /// The addresses may come.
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

    /// Leaves MASTER because its services do not run here: another node may take over, and this one comes back after as long
    /// a silence as for any master.
    pub fn resign_for_services(&mut self, now: Instant, out: &mut Vec<Action>) {
        if matches!(self.phase, Phase::Master(_)) {
            self.send(now, WirePriority::Release, out);
            self.withdraw(out);
            self.enter_backup(now, Wait::MasterDown, Reason::Services, out);
        }
    }
}
