//! Turns the `probe` lines of each instance into a check that ranks the node, and applies the settings that they imply.

use std::sync::Arc;
use std::time::Duration;

use rustc_hash::{FxHashMap, FxHashSet};
use vrrpd_model::config::{
    Preemption, Probe, SyncGroup, TrackScript, VrrpInstance, VrrpScript, VrrpTakeover,
};
use vrrpd_model::units::{Priority, Rank, Weight};

use crate::context::Context;
use crate::draft::{GlobalDraft, InstanceDraft, Located, values};
use crate::problem_kind::ProblemKind;

/// With these three settings, even a split brain stays below the 15 ARP packets a second at which switches with dynamic
/// ARP inspection disable a port.
const GARP_INTERVAL: Duration = Duration::from_millis(150);
const GARP_REPEAT: u32 = 2;
const GARP_LOWER_PRIO_REPEAT: u32 = 1;

/// The `probe` lines of one instance. There is at least one.
pub(super) struct InstanceLines {
    instance: String,
    lines: Vec<Located<Probe>>,
}

/// Removes the `probe` lines from the drafts, and fills in the implied settings that the configuration does not have.
pub(super) fn take_from_instances(
    instances: &mut [InstanceDraft],
    global: &mut GlobalDraft,
) -> Vec<InstanceLines> {
    let mut taken = Vec::new();
    for draft in instances.iter_mut().filter(|draft| !draft.probes.is_empty()) {
        imply_settings(draft, global);
        taken.push(InstanceLines {
            instance: draft.name.value.clone(),
            lines: std::mem::take(&mut draft.probes),
        });
    }
    taken
}

fn imply_settings(draft: &mut InstanceDraft, global: &mut GlobalDraft) {
    if global.fast_handover.is_none() {
        draft.fast_handover.get_or_insert(true);
    }
    if !global.has_garp_interval {
        global.announce_gaps.arp = GARP_INTERVAL;
    }

    // `vrrp_garp_master_repeat` is also the default of `garp_lower_prio_repeat`.
    if global.garp.repeat.is_none() {
        draft.garp.repeat.get_or_insert(GARP_REPEAT);
        let is_strict = draft.strict.as_ref().map_or(global.strict, |strict| strict.value);
        if global.garp.lower_prio_repeat.is_none() && !is_strict {
            draft.garp.lower_prio_repeat.get_or_insert(GARP_LOWER_PRIO_REPEAT);
        }
    }
}

/// Returns a check for each instance with `probe` lines, and makes all members of that instance's sync group track it.
pub(super) fn complete(
    taken: Vec<InstanceLines>,
    instances: &mut [Arc<VrrpInstance>],
    groups: &[SyncGroup],
    takeovers: &[VrrpTakeover],
    context: &mut Context<'_>,
) -> Vec<VrrpScript> {
    if taken.is_empty() {
        return Vec::new();
    }
    let indexes: FxHashMap<String, usize> =
        instances.iter().map(|instance| instance.name.clone()).zip(0..).collect();
    let with_takeover: FxHashSet<&String> = takeovers.iter().flat_map(|takeover| &takeover.members).collect();

    let mut checks = Vec::new();
    for InstanceLines { instance, lines } in taken {
        // An instance that cannot run has been reported and omitted.
        let Some(&index) = indexes.get(&instance) else { continue };
        let position = lines[0].position;
        let check =
            VrrpScript::ranking(&instance, instances[index].advert_interval.duration(), values(lines));

        let group = groups.iter().find(|group| group.members.contains(&instance));
        let members = group.map_or(std::slice::from_ref(&instance), |group| &group.members);
        for &member in members.iter().filter_map(|name| indexes.get(name)) {
            let member = Arc::make_mut(&mut instances[member]);
            if let Some(reason) = conflict(member, with_takeover.contains(&member.name)) {
                context.problems.add(position, ProblemKind::UnrankedInstance { reason });
            }
            track(member, &check);
        }
        checks.push(check);
    }
    checks
}

/// Describes why ranks cannot work for `instance`, with the remedy.
fn conflict(instance: &VrrpInstance, has_takeover: bool) -> Option<String> {
    let VrrpInstance { name, priority, preemption, .. } = instance;
    if *preemption == Preemption::Never {
        Some(format!(
            "`{name}` has `nopreempt`, so no node would take over from a master with a lower rank; remove `nopreempt`, \
             or move the probe to a `vrrp_script` without a weight"
        ))
    } else if has_takeover {
        Some(format!(
            "a `vrrp_takeover` block applies to `{name}`, so its services run only on the master, and the probe would \
             fail on every backup; remove the line, because vrrpd monitors those services itself"
        ))
    } else if priority.is_owner() {
        Some(format!("`{name}` has priority 255, which no check can lower; use a priority of at most 254"))
    } else if priority.get() < Rank::MIN_HEALTHY {
        Some(format!(
            "`{name}` has priority {priority}, which is not above the priorities of the lower ranks; use a priority of \
             at least {}",
            Rank::MIN_HEALTHY
        ))
    } else {
        None
    }
}

fn track(instance: &mut VrrpInstance, check: &VrrpScript) {
    // The rank sets the priority. The weight only tells the lints and the reload plan how far that can fall.
    let lowest = Rank::Dead.priority().map_or(0, Priority::get);
    let weight = Weight::new(i16::from(lowest) - i16::from(instance.priority.get())).unwrap_or_default();

    instance.is_ranked = true;
    instance.track_scripts.push(TrackScript { name: check.name.clone(), weight, reverse: false });
}
