//! Finds the failures after which the master of a virtual router keeps the VIPs, although another node could take them.

use std::time::Duration;

use rustc_hash::FxHashSet;
use vrrpd_model::cluster::{PriorityRange, stop_exception};
use vrrpd_model::config::{Preemption, VrrpInstance};
use vrrpd_model::text::seconds;
use vrrpd_model::units::{IfName, Priority, Weight};

use super::Finding;
use super::health_checks::Subject;
use super::peers::Peer;

/// The code of a master that lacks a check which a backup has.
pub(super) const MASTER_WITHOUT_CHECK: &str = "master-without-check";
/// A longer `preempt_delay` before a failover by weight is an outage.
const LONGEST_PREEMPT_DELAY: Duration = Duration::from_secs(300);

/// Adds the findings for one virtual router, each with the index of its node. `peers` are sorted by falling priority.
pub(super) fn compare(peers: &[Peer<'_>], found: &mut Vec<(usize, Finding)>) {
    let [preferred, next, ..] = peers else { return };

    for peer in peers {
        // Without preemption, a node that has taken over stays MASTER.
        let stays_master =
            peer.priority == preferred.priority || preferred.instance.preemption == Preemption::Never;
        if stays_master && let Some(finding) = peers.iter().find_map(|other| missing_check(peer, other)) {
            found.push((peer.node, finding));
        }
    }

    found.extend(small_service_weight(preferred, next).map(|finding| (preferred.node, finding)));
    found.extend(late_preemption(preferred, next).map(|finding| (next.node, finding)));
}

/// Reports an object that `other` tracks, and for which `master` has no counterpart.
fn missing_check(master: &Peer<'_>, other: &Peer<'_>) -> Option<Finding> {
    let own = TrackedObjects::of(master.instance);
    let others = TrackedObjects::of(other.instance);

    // Nodes may test one service in different ways, under different names.
    let has_fewer_checks =
        own.checks.len() < others.checks.len() && own.checks.iter().all(|name| others.checks.contains(name));
    let has_fewer_links = own.links.len() < others.links.len()
        && own.links.len() + own.vip_links < others.links.len() + others.vip_links
        && own.checks.len() + own.links.len() < others.checks.len() + others.links.len();
    let (all, known, keyword) = if has_fewer_checks {
        (&others.checks, &own.checks, "track_script")
    } else if has_fewer_links {
        (&others.links, &own.links, "track_interface")
    } else {
        return None;
    };

    let missing = all.difference(known).min()?;
    let text = format!(
        "{} tracks `{missing}` and {} does not, so {1} stays MASTER when that fails; track it on all nodes",
        other.name, master.name
    );
    Some(Finding::of_instance(&master.instance.name, MASTER_WITHOUT_CHECK, keyword, text))
}

/// The names of the objects that an instance tracks.
struct TrackedObjects<'m> {
    /// Scripts, processes and files.
    checks: FxHashSet<&'m str>,
    /// BFD sessions, and interfaces other than those of the VIPs.
    links: FxHashSet<&'m str>,
    /// The number of VIP interfaces besides the instance's own, which are tracked without an entry.
    vip_links: usize,
}

impl<'m> TrackedObjects<'m> {
    fn of(instance: &'m VrrpInstance) -> Self {
        let mut checks: FxHashSet<&str> =
            instance.track_scripts.iter().map(|entry| entry.name.as_str()).collect();
        checks.extend(
            instance.track_processes.iter().chain(&instance.track_files).map(|entry| entry.name.as_str()),
        );

        let tracked_vips = instance.all_addresses().filter(|vip| !vip.no_track);
        let mut implied: FxHashSet<&IfName> = tracked_vips.filter_map(|vip| vip.dev.as_ref()).collect();
        implied.retain(|name| Some(*name) != instance.interface.as_ref());

        let mut links: FxHashSet<&str> =
            instance.track_bfds.iter().map(|entry| entry.name.as_str()).collect();
        for entry in &instance.track_interfaces {
            if !implied.contains(&entry.name) && Some(&entry.name) != instance.interface.as_ref() {
                links.insert(entry.name.as_str());
            }
        }
        Self { checks, links, vip_links: implied.len() }
    }
}

/// Returns the weights of the master's checks that may test its service, if at least one evidently does.
fn service_weights(master: &Peer<'_>) -> Option<Vec<Weight>> {
    let mut weights: Vec<Weight> = master.instance.track_processes.iter().map(|entry| entry.weight).collect();
    let mut is_evident = !weights.is_empty();
    for tracked in master.checks.tracked_by(master.instance) {
        if tracked.script.subject != Subject::Network && !tracked.reverse {
            weights.push(tracked.weight);
            is_evident |= tracked.script.tests_service();
        }
    }
    is_evident.then_some(weights)
}

/// Reports checks of a service that cause a failover only if other tracked objects fail at the same time.
fn small_service_weight(master: &Peer<'_>, backup: &Peer<'_>) -> Option<Finding> {
    let weights = service_weights(master)?;
    if weights.iter().any(|weight| weight.is_fault()) {
        return None;
    }

    let largest = weights.iter().map(|weight| i64::from(weight.get().abs())).max()?;
    let lowered = Priority::clamped(i64::from(master.priority.get()) - largest);
    if lowered < backup.priority {
        return None;
    }

    let code = "weight-too-small";
    let keyword = if master.instance.track_scripts.is_empty() { "track_process" } else { "track_script" };
    let text = format!(
        "a failed check of the service cannot cause a failover on its own: {} then has priority {lowered}, and {} has {}; \
         use a larger weight{}",
        master.name,
        backup.name,
        backup.priority,
        stop_exception(code, keyword)
    );
    Some(Finding::of_instance(&master.instance.name, code, keyword, text))
}

/// Reports a backup that does not, or only late, preempt a master whose failed service merely lowers its priority.
fn late_preemption(master: &Peer<'_>, backup: &Peer<'_>) -> Option<Finding> {
    if service_weights(master)?.iter().any(|weight| weight.is_fault()) {
        return None;
    }

    let (master_name, name) = (master.name, &backup.instance.name);
    match backup.instance.preemption {
        Preemption::Delayed(delay) if delay > LONGEST_PREEMPT_DELAY => {
            let text = format!(
                "a failed check only lowers the priority of {master_name}, and {} preempts it after {}; lower \
                 `preempt_delay` here, or remove the weight",
                backup.name,
                seconds(delay)
            );
            Some(Finding::of_instance(name, "slow-failover", "preempt_delay", text))
        }
        // With a weight of its own, the backup has this finding already.
        Preemption::Never if PriorityRange::of(backup.instance).is_none() => {
            let code = "nopreempt-with-weight";
            let text = format!(
                "a failed check only lowers the priority of {master_name}, and {} never preempts it; remove the weight or \
                 `nopreempt`{}",
                backup.name,
                stop_exception(code, "track_script")
            );
            Some(Finding::of_instance(name, code, "nopreempt", text))
        }
        Preemption::Immediate | Preemption::Delayed(_) | Preemption::Never => None,
    }
}
