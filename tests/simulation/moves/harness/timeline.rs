//! Records where the VIPs are, from the simulated kernels, and collects the actions that concern the client probes.

use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::units::Instant;
use vrrpd_proto::engine::Action;
use vrrpd_proto::vrrp::{NoticeKind, Reason, State};
use vrrpd_simulate::lan::{Observer, Step};

use crate::vrrp::harness::action_trace;

/// The longest times for which a VIP has not been on exactly one node.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Lapses {
    pub(super) on_none: Duration,
    pub(super) on_two: Duration,
}

impl Lapses {
    pub(super) fn is_within(self, limit: Self) -> bool {
        self.on_none <= limit.on_none && self.on_two <= limit.on_two
    }

    pub(super) fn max(self, other: Self) -> Self {
        Self { on_none: self.on_none.max(other.on_none), on_two: self.on_two.max(other.on_two) }
    }

    fn include(&mut self, now: Instant, placement: &Placement) {
        match placement.holders.len() {
            0 => self.on_none = self.on_none.max(now.since(placement.since)),
            1 => {}
            _ => self.on_two = self.on_two.max(now.since(placement.since)),
        }
    }
}

/// What has happened to the instance with the client probe.
#[derive(Clone, Copy, Debug)]
pub(super) enum InstanceEvent {
    Entered(State, Reason),
    MasterChanged,
}

struct Placement {
    vip: IpAddr,
    holders: Vec<usize>,
    since: Instant,
}

#[derive(Default)]
pub(super) struct Timeline {
    placements: Vec<Placement>,
    lapses: Lapses,
    /// The nodes that have been the only holder of the first VIP, in order.
    path: Vec<usize>,
    /// How often the first holder has run `notify_drain`.
    drain_scripts: usize,
    /// The events that have not been taken yet, each with its node.
    events: Vec<(usize, InstanceEvent)>,
}

impl Timeline {
    /// Forgets the past, and follows `vips`, which are on `holder`.
    pub(super) fn begin(&mut self, now: Instant, vips: &[IpAddr], holder: usize) {
        self.placements =
            vips.iter().map(|&vip| Placement { vip, holders: vec![holder], since: now }).collect();
        self.lapses = Lapses::default();
        self.path = vec![holder];
        self.drain_scripts = 0;
    }

    pub(super) fn lapses(&self, now: Instant) -> Lapses {
        let mut lapses = self.lapses;
        for placement in &self.placements {
            lapses.include(now, placement);
        }
        lapses
    }

    pub(super) fn path(&self) -> &[usize] {
        &self.path
    }

    pub(super) fn drain_scripts(&self) -> usize {
        self.drain_scripts
    }

    pub(super) fn take_events(&mut self) -> Vec<(usize, InstanceEvent)> {
        std::mem::take(&mut self.events)
    }

    fn record_events(&mut self, step: &Step<'_>) {
        let probed = step.hosts[step.host].engine().and_then(|engine| engine.ids().next());
        for action in step.actions {
            match action {
                Action::MasterChanged(id) if Some(*id) == probed => {
                    self.events.push((step.host, InstanceEvent::MasterChanged));
                }
                Action::Vrrp(id, action) if Some(*id) == probed => {
                    if let Some((state, notice)) = action.transition() {
                        self.events.push((step.host, InstanceEvent::Entered(state, notice.reason)));
                    }
                    let kind = action.script_notice().map(|notice| notice.kind);
                    if kind == Some(NoticeKind::Draining) && self.path.first() == Some(&step.host) {
                        self.drain_scripts += 1;
                    }
                }
                _ => {}
            }
        }
    }
}

impl Observer for Timeline {
    fn observe(&mut self, step: &Step<'_>) {
        action_trace::record(step);
        self.record_events(step);

        for placement in &mut self.placements {
            let holds = |node: &usize| step.hosts[*node].holds_since(placement.vip).is_some();
            let holders: Vec<usize> = (0..step.hosts.len()).filter(holds).collect();
            if holders != placement.holders {
                self.lapses.include(step.at, placement);
                placement.holders = holders;
                placement.since = step.at;
            }
        }

        if let Some(first) = self.placements.first()
            && let [holder] = first.holders[..]
            && self.path.last() != Some(&holder)
        {
            self.path.push(holder);
        }
    }
}
