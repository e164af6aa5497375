//! How the engine begins: every instance anew, or where a predecessor process that died had left it.

use std::collections::{HashMap, VecDeque};

use vrrpd_model::units::Instant;

use super::engine::{Engine, Stage};
use super::{Action, assess};
use crate::track::Verdict;
use crate::vrrp::{self, Past};

impl Engine {
    pub(super) fn start(&mut self, now: Instant, past: &[Past], out: &mut Vec<Action>) {
        self.stage = Stage::Running;
        self.own_interfaces.keep_all(now, &self.interfaces, out);
        self.keep_statics(out);
        let mut known: HashMap<_, VecDeque<&Past>> = HashMap::new();
        for past in past {
            known.entry(&past.key).or_default().push_back(past);
        }
        let mut before = Vec::with_capacity(self.routers.len());
        for slot in 0..self.routers.len() {
            let key = self.routers[slot].instance.settings().key();
            before.push(known.get_mut(&key).and_then(VecDeque::pop_front));
        }
        self.begin_leases(now, out);
        self.begin_takeovers(now, &before);
        self.service_commands.apply_unmanaged(&mut self.takeovers);
        for (slot, past) in before.iter().enumerate() {
            if past.is_some_and(|past| past.state == vrrp::State::Master)
                || self.takeovers.resuming.contains(&slot)
            {
                self.assume_no_faults(slot);
            }
        }
        self.weigh_groups();
        self.assume_notified(|slot| before[slot].map(|past| past.state));
        let first = out.len();
        // Who serves goes on before the others take away what an earlier run left: it may be the same.
        let mut before: Vec<(usize, Option<&Past>)> = before.into_iter().enumerate().collect();
        before.sort_by_key(|(_, past)| past.is_none_or(|past| past.state != vrrp::State::Master));
        for (slot, past) in before {
            self.begin(now, slot, past, out);
        }
        self.takeovers.resuming.clear();
        self.tell_groups_at_start(first, out);
    }

    /// A predecessor that was MASTER had seen no fault in its scripts.
    fn assume_no_faults(&mut self, slot: usize) {
        for script in &self.routers[slot].tracks.scripts {
            let fault_when_up = script.weight.is_fault() && script.reverse;
            let verdict = if fault_when_up { Verdict::Down } else { Verdict::Up };
            self.checks[script.check].check.assume(verdict);
        }
    }

    pub(super) fn begin(&mut self, now: Instant, slot: usize, past: Option<&Past>, out: &mut Vec<Action>) {
        let conditions = self.assess(slot);
        let places = assess::places(self.routers[slot].instance.settings(), &self.interfaces);
        self.set_listen(slot, &conditions, out);
        let is_resuming = self.takeovers.resuming.contains(&slot);
        self.order_alone(slot, out, |instance, orders| match past {
            Some(past) if is_resuming && past.state != vrrp::State::Master => {
                instance.begin_withheld(now, conditions, places, past, orders);
            }
            _ => instance.begin(now, conditions, places, past, orders),
        });
    }
}
