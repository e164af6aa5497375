//! How the process that balances survives an upgrade: it is killed, the kernel goes on by its table, and the next program
//! starts another one.

use vrrpd_model::config::{FirewallMarks, GlobalDefs, Model};

use super::{Checkers, part_of};
use crate::daemon::ipc::vrrp::{WorkerConfig, take_pools};
use crate::daemon::supervisor::handover::{Balancing, Handover};

impl Checkers {
    /// Ends the process; [`Self::start`] begins another one, which finds everything as it was.
    pub(in crate::daemon) async fn pause(&mut self) {
        let Some(child) = self.child.take() else { return };
        child.end().await;
    }

    /// Whether somebody waits for what it does.
    pub(in crate::daemon) fn is_asked(&self) -> bool {
        !self.asked.is_empty()
    }

    /// For the next program.
    pub(in crate::daemon) fn left(&self) -> Balancing {
        Balancing {
            has_served: self.has_served,
            quorum_pending: self.quorum_pending,
            traces: self.traces.clone(),
            marks: self.marks.given.clone().into_iter().collect(),
            proven: self.proven.iter().cloned().collect(),
        }
    }

    /// Goes on where that of the program before this one was.
    pub(in crate::daemon) fn succeed(&mut self, config: &WorkerConfig, before: &Handover) {
        let Balancing { has_served, quorum_pending, traces, marks, proven } = before.balancing.clone();
        self.proven = proven.into_iter().collect();
        self.has_served = has_served;
        self.quorum_pending = quorum_pending;
        self.traces = traces;
        let old = &before.model.global.balancing;
        self.marks = FirewallMarks { given: marks.into_iter().collect(), ..old.marks.clone() };
        let old_marks = self.marks.clone();
        if before.open.checkers.is_some() {
            // The pid file was handed over, so it must name a running process again.
            self.config = Some(part_of(config, &self.marks));
        }
        self.set(config);
        let now = self.model();
        let is_same = now.virtual_servers == before.model.virtual_servers
            && now.virtual_server_groups == before.model.virtual_server_groups;
        if has_served && !is_same {
            // It takes away what this file does not have.
            let global = GlobalDefs { balancing: old.clone(), ..config.model.global.clone() };
            let mut model = Model { global, ..before.model.clone() };
            let pools = take_pools(&mut model);
            let (permissions, fifos) = (config.permissions.clone(), config.fifos.clone());
            self.served = Some(part_of(&WorkerConfig { model, pools, permissions, fifos }, &old_marks));
        }
    }
}
