//! Compares the own tests of a master and its backups, while the client probe against that master fails.

use serde::{Deserialize, Serialize};

use super::report::InstanceReport;
use crate::api::OwnTestState;

/// Where the own tests locate the fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Comparison {
    /// A result has not lasted long enough.
    Pending,
    /// No backup would do better.
    BackupsFail,
    /// The master's test fails, and that of a backup passes.
    MasterFails,
    /// The master's test passes, and it answers other hosts.
    ObserverFails,
    /// Only a move can show whether a backup does better.
    Inconclusive,
}

impl Comparison {
    /// `backups` are the instances that the VIPs could move to.
    pub(super) fn of(master: &InstanceReport, backups: &[&InstanceReport]) -> Self {
        let usable: Vec<&InstanceReport> =
            backups.iter().copied().filter(|backup| !backup.fails_own_test()).collect();
        if usable.is_empty() && !backups.is_empty() {
            return Self::BackupsFail;
        }
        if master.serves_other_hosts() {
            return Self::ObserverFails;
        }
        // A backup whose probe is paused tests itself only once a minute.
        let is_awaited = |backup: &&InstanceReport| backup.client_probe.is_some() && !is_confirmed(backup);
        if !is_confirmed(master) || usable.iter().any(is_awaited) {
            return Self::Pending;
        }

        let passes = |backup: &&InstanceReport| *backup.own_test_state() == OwnTestState::Passing;
        if master.fails_own_test() && usable.iter().any(passes) {
            Self::MasterFails
        } else {
            Self::Inconclusive
        }
    }
}

fn is_confirmed(instance: &InstanceReport) -> bool {
    instance.own_test.as_ref().is_none_or(|test| test.confirmed)
}
