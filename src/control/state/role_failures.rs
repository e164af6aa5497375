//! Finds the failing checks with `selects_role`. They raise no health problem, but other nodes must know of them.

use std::collections::{BTreeSet, HashMap, HashSet};

use vrrpd_model::config::RoleChecks;
use vrrpd_proto::engine::{InstanceStatus, Tracked};
use vrrpd_proto::health::Failure;
use vrrpd_proto::vrrp::{Fault, State};

use super::cache::StateCache;
use super::description::InstanceDescription;

/// The failing role checks of this node.
pub(super) struct RoleFailures<'a> {
    roles: &'a RoleChecks,
    /// The role checks that put each sync group into FAULT.
    by_group: HashMap<&'a str, BTreeSet<Failure>>,
    /// The sync groups in which a member has a fault that no role check causes.
    broken_groups: HashSet<&'a str>,
}

impl<'a> RoleFailures<'a> {
    pub(super) fn new(cache: &'a StateCache) -> Self {
        let roles = &cache.description().role_checks;
        let mut found = Self { roles, by_group: HashMap::new(), broken_groups: HashSet::new() };
        if !found.has_role_checks() {
            return found;
        }

        for (described, status) in cache.instances() {
            let Some(group) = described.group.as_deref() else { continue };
            for fault in &status.faults {
                if let Some(check) = found.cause_of(fault) {
                    found.by_group.entry(group).or_default().insert(check);
                } else if !matches!(fault, Fault::SyncGroup(_)) {
                    found.broken_groups.insert(group);
                }
            }
        }
        found
    }

    /// Whether the configuration has any check with `selects_role`.
    pub(super) fn has_role_checks(&self) -> bool {
        !self.roles.scripts.is_empty() || !self.roles.files.is_empty()
    }

    /// Returns the role checks that put an instance into FAULT or lower its priority.
    pub(super) fn of(&self, status: &InstanceStatus) -> BTreeSet<Failure> {
        let mut checks = BTreeSet::new();
        for fault in &status.faults {
            checks.extend(self.cause_of(fault));
            if let Fault::SyncGroup(group) = fault
                && let Some(of_group) = self.by_group.get(&**group)
            {
                checks.extend(of_group.iter().cloned());
            }
        }
        checks.extend(status.penalties.iter().filter_map(|tracked| self.role_check(tracked)));
        checks
    }

    /// Returns the faults that an instance would have if all role checks passed.
    pub(super) fn remaining_faults(
        &self,
        described: &InstanceDescription,
        status: &InstanceStatus,
    ) -> Vec<Fault> {
        let mut remaining = status.faults.clone();
        remaining.retain(|fault| match fault {
            Fault::SyncGroup(group) => !self.by_group.contains_key(&**group),
            _ => self.cause_of(fault).is_none(),
        });

        // The sync group's fault was removed because a role check explains it. If another member also has a fault of
        // its own, the group would stay in FAULT without that check, so the fault still applies.
        if remaining.is_empty()
            && status.state == State::Fault
            && let Some(group) = described.group.as_deref()
            && self.broken_groups.contains(group)
        {
            remaining.push(Fault::SyncGroup(group.into()));
        }
        remaining
    }

    /// Returns the role check of the instance itself that causes `fault`.
    fn cause_of(&self, fault: &Fault) -> Option<Failure> {
        self.role_check(&Tracked::of_fault(fault)?)
    }

    /// Returns the failure of `tracked`, if that is a role check.
    pub(super) fn role_check(&self, tracked: &Tracked) -> Option<Failure> {
        tracked.is_role_check(self.roles).then(|| tracked_failure(tracked))
    }
}

pub(super) fn tracked_failure(tracked: &Tracked) -> Failure {
    match tracked.clone() {
        Tracked::Script(name) => Failure::Check(name),
        Tracked::Interface(name) => Failure::Interface(name),
        Tracked::File(name) => Failure::TrackedFile(name),
        Tracked::Process(name) => Failure::TrackedProcess(name),
        Tracked::Bfd(name) => Failure::BfdSession(name),
    }
}
