//! Finds the edits that are harmless if they are correct, but that cannot be tried beforehand. If a mistake would run a
//! service twice or get this node fenced, the reload needs `--force`.

use vrrpd_model::config::{StoreLoss, Transport, VrrpInstance, VrrpTakeover};
use vrrpd_proto::vrrp::State;

use super::edit::Edit;
use super::facts::Facts;
use super::pair::Pair;
use super::report::{ImpactKind, Plan, PlanRejection, RejectionCode};

pub(super) fn add(edit: &Edit<'_>, facts: &Facts, plan: &mut Plan) {
    for pair in &edit.instances {
        let Some(VrrpInstance { name, .. }) = pair.before() else { continue };
        match *pair {
            Pair::Kept(old, new) if !facts.maintenance.contains(name) => {
                let mut risks = Risks {
                    name,
                    is_master: facts.is(name, State::Master),
                    is_forced: facts.is_forced,
                    plan,
                };
                let takeover = edit.new.takeover_of(new);
                risks.of_peers(old, new, takeover);
                if let Some(takeover) = takeover {
                    risks.of_lease(edit.old.takeover_of(old), takeover);
                    risks.of_new_services(edit.old.takeover_of(old), takeover);
                }
            }
            Pair::Removed(_) if facts.maintenance.contains(name) => {
                let message =
                    format!("the maintenance of {name} ends, so it may take over if it is added again");
                plan.add_impact(ImpactKind::VipMove, name, message);
            }
            _ => {}
        }
    }
}

/// Adds the risks for one running instance to a plan.
struct Risks<'a> {
    name: &'a str,
    is_master: bool,
    is_forced: bool,
    plan: &'a mut Plan,
}

impl Risks<'_> {
    /// Adds a warning. With an `alternative`, it also rejects a reload that is not forced.
    fn add(&mut self, kind: ImpactKind, warning: String, alternative: Option<&str>) {
        if let Some(alternative) = alternative.filter(|_| !self.is_forced) {
            let message =
                format!("{warning}. {alternative}, or run `vrrpd reload --force` to apply it anyway");
            self.plan.rejection.get_or_insert(PlanRejection { code: RejectionCode::NeedsForce, message });
        }
        self.plan.add_impact(kind, self.name, warning);
    }

    fn of_peers(&mut self, old: &VrrpInstance, new: &VrrpInstance, takeover: Option<&VrrpTakeover>) {
        let (Transport::Unicast(old), Transport::Unicast(new)) = (&old.transport, &new.transport) else {
            return;
        };
        let name = self.name;
        let removed = old.peers.iter().find(|one| new.peers.iter().all(|other| other.address != one.address));
        let warning = if let Some(peer) = removed {
            format!(
                "split brain if {} still runs {name}, because it is no longer a `unicast_peer`",
                peer.address
            )
        } else if old.ttl != new.ttl
            || new.check_source && !old.check_source
            || old.peers.iter().any(|one| !new.peers.contains(one))
        {
            format!("split brain if the adverts of {name} do not pass the changed TTL or source checks")
        } else {
            return;
        };
        let is_unguarded =
            takeover.is_some_and(|one| one.services().next().is_some() && !has_strict_lease(one));
        let alternative = "Its services would then run twice. Correct the edit if it is wrong";
        self.add(ImpactKind::SplitBrain, warning, is_unguarded.then_some(alternative));
    }

    fn of_lease(&mut self, old: Option<&VrrpTakeover>, new: &VrrpTakeover) {
        let leases = old.and_then(|old| old.lease.as_ref()).zip(new.lease.as_ref());
        let Some((before, after)) = leases.filter(|_| self.is_master) else { return };
        // Endpoints are used only when others fail, so the remaining ones may never have been tried.
        let removes_endpoint = before.servers.iter().any(|one| !after.servers.contains(one))
            || before.hosts.iter().any(|one| !after.hosts.contains(one));
        let failure = if before.access == after.access {
            removes_endpoint.then_some("none of the remaining etcd endpoints works")
        } else {
            Some("etcd rejects the changed TLS settings or credentials")
        };
        if let Some(failure) = failure {
            let fenced = if new.fence.is_some() { ", and this node is fenced," } else { "" };
            let warning = format!("{} loses its lease{fenced} if {failure}", self.name);
            let alternative = "Reload a backup first, check `vrrpd status` there, and run `vrrpd switchover` before this reload";
            self.add(ImpactKind::VipMove, warning, new.fence.as_ref().map(|_| alternative));
        }
        if before.on_loss != StoreLoss::Release && after.on_loss == StoreLoss::Release {
            // The state file does not show whether etcd has granted the lease or the node has extended it.
            let condition = "at once if etcd is unavailable (`on_store_loss release`); see `vrrpd status`";
            let warning = format!("{} releases its VIPs {condition}", self.name);
            self.add(ImpactKind::Interruption, warning, None);
            for name in new.services().map(|one| &one.name) {
                self.plan.add_impact(
                    ImpactKind::ServiceStop,
                    name,
                    format!("service {name} stops {condition}"),
                );
            }
        }
    }

    fn of_new_services(&mut self, old: Option<&VrrpTakeover>, new: &VrrpTakeover) {
        let is_new = |name: &&String| old.is_none_or(|old| old.services().all(|one| one.name != **name));
        for service in new.services().map(|one| &one.name).filter(is_new) {
            if self.is_master {
                let warning = format!(
                    "the VIPs of {} may be released if the new service {service} fails to start",
                    self.name
                );
                self.add(ImpactKind::VipMove, warning, None);
            } else {
                self.plan.add_impact(
                    ImpactKind::ServiceStop,
                    service,
                    format!("service {service} stops if it is running here"),
                );
            }
        }
    }
}

/// Whether a lease keeps the services on one node even if the nodes do not receive each other's adverts.
pub(super) fn has_strict_lease(takeover: &VrrpTakeover) -> bool {
    takeover.lease.as_ref().is_some_and(|lease| lease.on_loss != StoreLoss::Vrrp)
}
