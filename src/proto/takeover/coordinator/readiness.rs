//! Readiness announcements: how a new master reports on the link that its last service has started.
//!
//! Adverts cannot report this, because a node advertises before it starts its services. The usual gratuitous ARP or
//! unsolicited neighbour advertisement shows only that the services listed before `address` have started. The master
//! announces again once they all run, even if it has no others: the node that waits in the engine's `peer_watch`
//! may have a different list of services.

use std::time::Duration;

use vrrpd_model::units::Instant;

use super::effect::TakeoverEffect;
use super::entry::TakeoverEntry;
use super::view::Context;
use crate::vrrp::InstanceId;

/// How many times a master announces that its services have started. The announcements are not acknowledged
/// and may be lost.
const REPEAT: u32 = 4;
/// Time between two gratuitous ARPs or neighbor advertisements that announce that all services have started.
const INTERVAL: Duration = Duration::from_millis(500);

/// Schedules the announcements that all services of a `vrrp_takeover` block have started.
#[derive(Debug, Default)]
pub(super) struct Readiness {
    schedules: Vec<Schedule>,
}

#[derive(Clone, Copy, Debug)]
struct Schedule {
    /// The first instance of the `vrrp_takeover` block, which identifies the block across reloads.
    member: InstanceId,
    remaining: u32,
    next_at: Instant,
}

impl Readiness {
    /// Returns when the next announcement that all services have started is due.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.schedules.iter().filter(|schedule| schedule.remaining > 0).map(|schedule| schedule.next_at).min()
    }

    /// Announces on the link, for the first VIP of each instance, that all services have started, if an
    /// announcement is due.
    pub(super) fn announce(&mut self, takeovers: &[TakeoverEntry], cx: &mut Context<'_>) {
        let Context { now, view, .. } = *cx;
        let before = std::mem::take(&mut self.schedules);

        for takeover in takeovers {
            if !takeover.is_fully_up(view) {
                continue;
            }
            let Some(member) = takeover.members().first().map(|slot| view.id(*slot)) else { continue };

            let previous = before.iter().find(|previous| previous.member == member).copied();
            let mut schedule = previous.unwrap_or(Schedule { member, remaining: REPEAT, next_at: now });
            if schedule.remaining > 0 && schedule.next_at <= now {
                schedule.remaining -= 1;
                schedule.next_at = now + INTERVAL;
                announce_first_vips(takeover, cx);
            }
            self.schedules.push(schedule);
        }
    }
}

fn announce_first_vips(takeover: &TakeoverEntry, cx: &mut Context<'_>) {
    for &slot in takeover.members() {
        let member = cx.view.instance(slot);
        if !member.election().is_stalled(cx.now)
            && let Some(&vip) = member.vips().announced().first()
        {
            cx.effects.push(TakeoverEffect::AnnounceReady(vip));
        }
    }
}
