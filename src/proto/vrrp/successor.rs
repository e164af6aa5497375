//! How an instance begins: anew, or where a predecessor process that died had left off.

use serde::{Deserialize, Serialize};
use tracing::info;
use vrrpd_model::config::InstanceKey;
use vrrpd_model::units::Instant;

use super::authenticity::Memory;
use super::holding::{HeldResources, release};
use super::instance::Instance;
use super::{Action, Circumstances, Duty, NoticeKind, State};

/// What a predecessor process knew of an instance when it died.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Past {
    /// Which instance.
    pub key: InstanceKey,
    /// Its state.
    pub state: State,
    /// When it may have advertised last, at the earliest.
    pub last_advert: Instant,
    /// The hooks of that state had not been started.
    pub hooks_wait: bool,
    /// What it had sent and heard.
    pub memory: Memory,
}

impl Instance {
    /// Begins: takes away what an earlier run left, or goes on where a predecessor that just died was.
    ///
    /// `places` is what it would hold on the interfaces that exist, whether or not it has a path.
    pub fn begin(
        &mut self,
        now: Instant,
        conditions: Circumstances,
        places: HeldResources,
        past: Option<&Past>,
        out: &mut Vec<Action>,
    ) {
        let was_master = past.is_some_and(|past| past.state == State::Master);
        self.begin_as(now, conditions, places, past, was_master, out);
    }

    /// Like [`Self::begin`], for a predecessor that advertised as MASTER while its VIPs waited for services.
    pub fn begin_withheld(
        &mut self,
        now: Instant,
        conditions: Circumstances,
        places: HeldResources,
        past: &Past,
        out: &mut Vec<Action>,
    ) {
        // The predecessor may have died while it was removing the VIPs.
        release(&places.routing, &places.addresses, out);
        self.begin_as(now, conditions, places, Some(past), true, out);
    }

    fn begin_as(
        &mut self,
        now: Instant,
        conditions: Circumstances,
        places: HeldResources,
        past: Option<&Past>,
        was_master: bool,
        out: &mut Vec<Action>,
    ) {
        if let Some(past) = past {
            // The delay is for the start of a host, not for that of a successor.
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
                    // Our predecessor could not say it any more, and we cannot go on.
                    self.conditions.path = conditions.path.clone();
                    self.send_release(now, conditions.way_out, out);
                }
                release(&places.routing, &places.addresses, out);
                self.update(now, conditions, out);
            }
        }
    }

    /// Continues the mastership of a predecessor whose peers have not noticed its death.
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
