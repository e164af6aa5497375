//! Records the outages and overlaps of the VIPs, and the actions of node 0.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::units::{Instant, WirePriority};
use vrrpd_proto::engine::Action;
use vrrpd_proto::vrrp;
use vrrpd_simulate::lan::{Observer, Step};

use super::super::action_trace;

#[derive(Default)]
pub(crate) struct Record {
    holders: BTreeMap<IpAddr, Holders>,
    longest_outage: Duration,
    longest_overlap: Duration,
    actions: Vec<String>,
    releases: Vec<Release>,
    /// For each node, when it has last announced VIPs.
    announced_at: BTreeMap<usize, Instant>,
}

/// A priority 0 advert of node 0.
pub(crate) struct Release {
    pub(crate) at: Instant,
    pub(crate) vrid: u8,
}

/// The number of nodes that have one VIP.
struct Holders {
    count: usize,
    since: Instant,
}

impl Record {
    pub(crate) fn clear(&mut self) {
        *self = Self { holders: std::mem::take(&mut self.holders), ..Self::default() };
    }

    /// Returns the longest period without a holder that has ended.
    pub(crate) fn longest_outage(&self) -> Duration {
        self.longest_outage
    }

    /// Returns the longest period with several holders that has ended.
    pub(crate) fn longest_overlap(&self) -> Duration {
        self.longest_overlap
    }

    /// Returns the actions of node 0. An advert appears as its priority.
    pub(crate) fn actions(&self) -> String {
        self.actions.join(" ")
    }

    pub(crate) fn releases(&self) -> &[Release] {
        &self.releases
    }

    /// Whether `node` has announced VIPs after `since`.
    pub(crate) fn has_announced(&self, node: usize, since: Instant) -> bool {
        self.announced_at.get(&node).is_some_and(|at| *at > since)
    }

    fn count_holders(&mut self, vip: IpAddr, step: &Step<'_>) {
        let count = step.hosts.iter().filter(|host| host.holds_since(vip).is_some()).count();
        let Some(before) = self.holders.get_mut(&vip) else {
            self.holders.insert(vip, Holders { count, since: step.at });
            return;
        };
        let length = step.at.since(before.since);
        match before.count {
            0 => self.longest_outage = self.longest_outage.max(length),
            1 => {}
            _ if count > 1 => return,
            _ => self.longest_overlap = self.longest_overlap.max(length),
        }
        *before = Holders { count, since: step.at };
    }
}

impl Observer for Record {
    fn observe(&mut self, step: &Step<'_>) {
        action_trace::record(step);
        for vip in step.added.iter().chain(step.removed) {
            self.count_holders(*vip, step);
        }
        if step.actions.iter().any(|action| matches!(action, Action::Vrrp(_, vrrp::Action::Announce { .. })))
        {
            self.announced_at.insert(step.host, step.at);
        }

        if step.host != 0 {
            return;
        }
        for action in step.actions {
            self.actions.extend(describe(action));
            if let Action::Vrrp(_, advert @ vrrp::Action::Send(sent)) = action
                && advert.is_release()
            {
                self.releases.push(Release { at: step.at, vrid: sent.advert.vrid.get() });
            }
        }
    }
}

fn describe(action: &Action) -> Option<String> {
    let Action::Vrrp(_, action) = action else { return None };
    Some(match action {
        vrrp::Action::Send(sent) => match sent.advert.priority {
            WirePriority::Is(priority) => priority.to_string(),
            WirePriority::Release => "0".to_owned(),
        },
        vrrp::Action::Announce { .. } => "announce".to_owned(),
        vrrp::Action::RemoveAddresses(_) => "remove".to_owned(),
        vrrp::Action::Probe(_) => "probe".to_owned(),
        vrrp::Action::Notify(notice) | vrrp::Action::NotifyScripts(notice) => {
            format!("{}:{:?}", notice.name, notice.kind)
        }
        vrrp::Action::RecordTransition(notice) => format!("history:{}", notice.reason.code()),
        _ => return None,
    })
}
