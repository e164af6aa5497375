//! The state of an instance that passes from one VRRP worker to the next.

use serde::{Deserialize, Serialize};
use tracing::info;
use vrrpd_model::config::InstanceKey;
use vrrpd_model::units::Instant;

use super::authenticity::Memory;
use super::holding::{HeldResources, remove_resources};
use super::instance::Instance;
use super::{Action, Circumstances, Duty, NoticeKind, State};

/// The last state of an instance in the previous VRRP worker, from which a restarted worker resumes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
//=> ResumeState
pub struct Past {
    /// Identifies the instance.
    pub key: InstanceKey,
    /// The state that was last notified.
    pub state: State,
    /// A lower bound for the time of the last advert.
    pub last_advert: Instant,
    /// The notify scripts for `state` had not been started yet.
    pub hooks_wait: bool,
    /// The replay-protection state.
    pub memory: Memory,
}

impl Instance {
    /// Starts the instance: removes what an earlier run left, or resumes the state `past` of a worker that
    /// has just died.
    ///
    /// `resources` is what the instance would hold on the existing interfaces, whether or not it can
    /// advertise.
    //=> start
    pub fn begin(
        &mut self,
        now: Instant,
        conditions: Circumstances,
        resources: HeldResources,
        past: Option<&Past>,
        out: &mut Vec<Action>,
    ) {
        let was_master = past.is_some_and(|past| past.state == State::Master);
        self.begin_as(now, conditions, resources, past, was_master, out);
    }

    /// Like [`Self::begin`], for an instance that advertised as MASTER while its VIPs waited for services.
    //=> start_withheld
    pub fn begin_withheld(
        &mut self,
        now: Instant,
        conditions: Circumstances,
        resources: HeldResources,
        past: &Past,
        out: &mut Vec<Action>,
    ) {
        // The previous worker may have died while it was removing the VIPs.
        remove_resources(&resources.routing, &resources.addresses, out);
        self.begin_as(now, conditions, resources, Some(past), true, out);
    }

    //=> start_as
    fn begin_as(
        &mut self,
        now: Instant,
        conditions: Circumstances,
        resources: HeldResources,
        past: Option<&Past>,
        was_master: bool,
        out: &mut Vec<Action>,
    ) {
        if let Some(past) = past {
            // `vrrp_startup_delay` applies to the start of the daemon, not to the restart of a worker.
            self.quiet_until = now;
            self.authenticity.remember(&past.memory);
        }
        self.told = past.map(|past| past.state);
        self.tells_again = past.is_some_and(|past| past.hooks_wait);
        match past {
            Some(past)
                if was_master
                    && conditions.faults.is_empty()
                    && !self.lacks_lease()
                    && conditions.duty != Duty::Maintenance =>
            {
                self.conditions = conditions;
                self.resume(now, past.last_advert, out);
            }
            _ => {
                if was_master {
                    // The instance cannot continue as MASTER, and the previous worker did not send priority
                    // 0.
                    self.conditions.path = conditions.path.clone();
                    self.send_release(now, conditions.way_out, out);
                }
                remove_resources(&resources.routing, &resources.addresses, out);
                self.update(now, conditions, out);
            }
        }
    }

    /// Continues as MASTER after a restart of the worker.
    fn resume(&mut self, now: Instant, last_advert: Instant, out: &mut Vec<Action>) {
        if self.is_withheld {
            info!(instance = %self.name, "Resuming the adverts of a predecessor; the VIPs wait for services");
        } else {
            info!(instance = %self.name, "Resuming MASTER STATE of a predecessor");
        }
        self.start_mastership(now, last_advert);
        if self.notice_stall(now) {
            self.block(&self.held().into(), out);
        } else {
            self.advertise(now, out);
            self.take_addresses(out);
        }
        self.notify(NoticeKind::Entered(self.known_state()), out);
    }
}
