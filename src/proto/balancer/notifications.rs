//! The notifications of one reload, ordered so that all DOWN notifications precede all UP notifications.
//!
//! The scripts of a removed virtual server and of its replacement often act on the same object, such as an
//! anycast address. If `quorum_down` finished last, it would undo `quorum_up`.

use std::collections::{BTreeMap, HashSet};
use std::net::IpAddr;

use vrrpd_model::config::Command;

use super::Action;
use super::pool::{Pool, Real, fifo_line};

/// The notify scripts, FIFO lines and emails that one load balancer reload causes.
#[derive(Default)]
pub(super) struct Notifications {
    down: Vec<Action>,
    up: Vec<Action>,
    /// The address and `notify_down` script of each real server that the reload removed.
    removed: HashSet<(IpAddr, Command)>,
    /// For each virtual or real server that a reload renames: its old name in the notify FIFO, and whether it was up.
    old_names: BTreeMap<String, bool>,
    /// For each virtual or real server that a reload renames: its new name in the notify FIFO, and whether it is up.
    new_names: BTreeMap<String, bool>,
}

impl Notifications {
    /// Returns the list of UP notifications if `is_up`, otherwise the list of DOWN notifications.
    pub(super) fn of_state(&mut self, is_up: bool) -> &mut Vec<Action> {
        if is_up { &mut self.up } else { &mut self.down }
    }

    pub(super) fn record_removed(&mut self, reals: &[Real]) {
        self.removed.extend(reals.iter().filter_map(down_script));
    }

    /// Whether the real server `real` replaces a removed one with the same address and `notify_down` script.
    /// Its `notify_up` script must then undo the effect of `notify_down`.
    pub(super) fn replaces_removed(&self, real: &Real) -> bool {
        down_script(real).is_some_and(|script| self.removed.contains(&script))
    }

    /// Records a virtual server's notify FIFO names and states before a reload. The reload may change a name such as
    /// `[GROUP]:N`, in which `N` depends on the server's position in the configuration.
    pub(super) fn record_old_names(&mut self, pool: &Pool) {
        self.old_names.extend(pool.fifo_states());
    }

    /// Records the notify FIFO names and states of a virtual server after a reload has renamed it.
    pub(super) fn record_new_names(&mut self, pool: &Pool) {
        self.new_names.extend(pool.fifo_states());
    }

    /// Appends all notifications to `out`, DOWN before UP.
    pub(super) fn emit(mut self, out: &mut Vec<Action>) {
        // A change of name runs no script, but FIFO readers track states by name.
        for (name, was_up) in &self.old_names {
            if *was_up && !self.new_names.contains_key(name) {
                self.down.push(fifo_line(name, false));
            }
        }
        for (name, is_up) in std::mem::take(&mut self.new_names) {
            if self.old_names.get(&name) != Some(&is_up) {
                self.of_state(is_up).push(fifo_line(&name, is_up));
            }
        }
        out.append(&mut self.down);
        out.push(Action::AwaitDownScripts);
        out.append(&mut self.up);
    }
}

fn down_script(real: &Real) -> Option<(IpAddr, Command)> {
    Some((real.plan.member.address, real.plan.notify_down.as_deref()?.clone()))
}
