//! Readiness announcements: how a new master reports on the link that its last service has started.
//!
//! An advert proves nothing about services, because a node advertises before it starts them. The ordinary gratuitous ARP or
//! unsolicited neighbour advertisement proves that the services listed before `address` have started. A second signal
//! is sent only where that is not enough. `peer_watch` is the receiving side.

use std::time::Duration;

use vrrpd_model::config::{OnFail, VrrpTakeover};
use vrrpd_model::units::Instant;

use super::engine::Engine;
use super::{Action, InstanceId};

/// Number of announcements after each start. They are not acknowledged, and one may be lost.
const REPEAT: u32 = 4;
/// Time between two announcements.
const INTERVAL: Duration = Duration::from_millis(500);

/// Whether the VIP can be assigned while a service is not running: one that starts after it, or has `on_fail retry`.
pub(super) fn needs_readiness_announcement(settings: &VrrpTakeover) -> bool {
    !settings.below.is_empty() || settings.services().any(|service| service.on_fail == OnFail::Retry)
}

/// The announcement schedules of all takeovers whose services are up.
#[derive(Debug, Default)]
pub(super) struct Readiness {
    schedules: Vec<Schedule>,
}

#[derive(Clone, Copy, Debug)]
struct Schedule {
    /// The first member of the takeover, which identifies it across reloads.
    takeover: InstanceId,
    remaining: u32,
    next_at: Instant,
}

impl Readiness {
    /// When the next announcement is due.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.schedules.iter().filter(|one| one.remaining > 0).map(|one| one.next_at).min()
    }
}

impl Engine {
    /// Sends the readiness announcements that are due, for the first VIP of each member.
    pub(super) fn announce_readiness(&mut self, now: Instant, out: &mut Vec<Action>) {
        let before = std::mem::take(&mut self.readiness.schedules);
        for one in &self.takeovers.list {
            if !needs_readiness_announcement(one.takeover.settings()) || !self.is_fully_up(&one.members) {
                continue;
            }
            let Some(takeover) = one.members.first().map(|slot| self.routers[*slot].id) else { continue };
            let known = before.iter().find(|known| known.takeover == takeover).copied();
            let mut schedule = known.unwrap_or(Schedule { takeover, remaining: REPEAT, next_at: now });
            if schedule.remaining > 0 && schedule.next_at <= now {
                schedule.remaining -= 1;
                schedule.next_at = now + INTERVAL;
                let members = one.members.iter().map(|slot| &self.routers[*slot].instance);
                let speaking = members.filter(|member| !member.keeps_silent(now));
                let vips = speaking.filter_map(|member| member.announced().first().copied());
                out.extend(vips.map(Action::AnnounceReady));
            }
            self.readiness.schedules.push(schedule);
        }
    }
}
