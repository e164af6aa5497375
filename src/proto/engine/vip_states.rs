//! Tells the queue of tickles which node holds each VIP.

use std::net::IpAddr;

use rustc_hash::FxHashMap;
use vrrpd_model::config::Preemption;
use vrrpd_model::units::Instant;

use super::view::EngineView;
use crate::tickle::{SILENCE_TIME, VipState};
use crate::vrrp::{AdvertStatus, Instance, InstanceId, State};

/// Returns the state of each VIP of the instances with `reset_connections` or `drain_connections`.
pub fn vip_states(view: EngineView<'_>, now: Instant) -> FxHashMap<IpAddr, VipState> {
    let mut states = FxHashMap::default();
    for (id, instance) in view.instances.ids().zip(view.instances.iter()) {
        let settings = instance.settings();
        if !settings.reset_connections && settings.drain_connections.is_none() {
            continue;
        }
        let state = state_of(view, now, id, instance);
        for vip in settings.all_addresses() {
            let has_link = view.has_link_for(settings, vip);
            states.insert(vip.prefix.address(), if has_link { state } else { VipState::Offline });
        }
    }
    states
}

fn state_of(view: EngineView<'_>, now: Instant, id: InstanceId, instance: &Instance) -> VipState {
    // The rules of a forwarding would take a tickle for a segment of this node's own connection.
    let has_drain = view.drains.involves(id);
    if instance.is_master() {
        let last_sign = instance.heard_at().max(view.drains.answered_at(id));
        return VipState::Master {
            is_alone: !has_drain && last_sign.is_none_or(|at| at + SILENCE_TIME <= now),
        };
    }

    let settings = instance.settings();
    match instance.adverts(now) {
        _ if instance.state() == State::Init => VipState::Offline,
        AdvertStatus::From(_, priority) if !has_drain => VipState::Backup {
            may_preempt: settings.preemption != Preemption::Never && settings.priority > priority,
        },
        _ => VipState::Undecided,
    }
}
