//! The parts of one node's daemon that the simulated LAN lacks, and what a restart or an upgrade leaves of them.

use std::time::Duration;

use vrrpd_control::InstanceTransition;
use vrrpd_control::moves::Moves;
use vrrpd_control::nodes::NodeReport;
use vrrpd_model::config::Model;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::Engine;
use vrrpd_proto::vrrp::{Reason, State};

use super::layout::INSTANCE;
use super::probe::Probe;
use super::timeline::InstanceEvent;
use crate::forecast::control::Control;
use crate::vrrp::harness::conf::ms;

/// How long a `notify_master` script runs. The service answers only afterwards.
const SCRIPT_TIME: Duration = ms(700);

pub(super) struct Daemon {
    pub(super) moves: Moves,
    pub(super) control: Control,
    pub(super) probe: Probe,
    /// The commands that the VRRP process has not answered yet.
    pub(super) awaiting_vrrp: Vec<u32>,
    has_scripts: bool,
    scripts_end: Instant,
}

impl Daemon {
    pub(super) fn start(now: Instant, node: usize, model: &Model) -> Self {
        let has_scripts = !model.instances_that_act_on_master().is_empty();
        let mut moves = Moves::default();
        moves.configure(model);
        Self {
            moves,
            control: Control::new(node, model),
            probe: Probe::new(now, model),
            awaiting_vrrp: Vec::new(),
            has_scripts,
            scripts_end: now,
        }
    }

    pub(super) fn is_busy(&self) -> bool {
        self.moves.is_busy() || !self.awaiting_vrrp.is_empty()
    }

    /// Keeps only what an upgrade hands over of the moves.
    pub(super) fn replace_supervisor(&mut self, model: &Model) {
        let records = serde_json::to_string(self.moves.records()).unwrap();
        self.moves = Moves::new(serde_json::from_str(&records).unwrap());
        self.moves.configure(model);
        self.control.set_moves(Vec::new());
    }

    pub(super) fn replace_vrrp_process(&mut self, now: Instant, model: &Model, is_master: bool) {
        self.probe = Probe::new(now, model);
        if is_master {
            self.probe.record_event(now, InstanceEvent::Entered(State::Master, Reason::Start));
        }
        self.probe.resume(now);
    }

    pub(super) fn record_event(&mut self, now: Instant, event: InstanceEvent) {
        self.probe.record_event(now, event);
        if let InstanceEvent::Entered(state, reason) = event {
            self.control.record_transition(&InstanceTransition::new(INSTANCE.into(), now, state, reason));
            if state == State::Master && self.has_scripts && reason != Reason::Start {
                self.scripts_end = now + SCRIPT_TIME;
            }
        }
    }

    pub(super) fn runs_script(&self, now: Instant) -> bool {
        now < self.scripts_end
    }

    /// Brings the control cache up to date.
    pub(super) fn refresh(&self, now: Instant, engine: &Engine) {
        let probed = engine.instances().next().unwrap();
        self.control.refresh_with(now, engine, None, |index, status| {
            if index == 0 {
                status.client_probe = Some(Box::new(self.probe.status(now, probed)));
                status.notified_at = (!self.runs_script(now)).then(|| self.scripts_end.max(status.since));
            }
        });
    }

    pub(super) fn report(&self, now: Instant, engine: &Engine) -> NodeReport {
        self.refresh(now, engine);
        self.control.own_report()
    }
}
