//! Validates sync groups: their members, and what groups and members track.

use std::mem::take;
use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};
use vrrpd_model::config::{InitialState, SyncGroup, TrackScript, Tracked, VrrpInstance};
use vrrpd_model::units::Weight;

use super::notification;
use crate::context::Context;
use crate::draft::{GlobalDraft, InstanceDraft, SyncGroupDraft, TrackDrafts, values};
use crate::enforcement::Enforcement;
use crate::omitted_scripts::Tracker;
use crate::problem_kind::ProblemKind;
use crate::text::Position;

/// Resolves each group's members and marks those instances as grouped. Groups without members are dropped.
pub(super) fn resolve(
    groups: Vec<SyncGroupDraft>,
    instances: &mut [InstanceDraft],
    context: &mut Context<'_>,
) -> Vec<SyncGroupDraft> {
    if groups.is_empty() {
        return groups;
    }
    let index = |(at, instance): (usize, &InstanceDraft)| (instance.name.value.clone(), at);
    let known: FxHashMap<String, usize> = instances.iter().enumerate().map(index).collect();
    let mut kept = Vec::with_capacity(groups.len());
    for mut group in groups {
        let members = members(&mut group, instances, &known, context);
        if members.is_empty() {
            report(&group, group.name.position, "has no valid members and is ignored", context);
            continue;
        }
        if members.len() == 1 {
            let (name, what) = (group.name.value.clone(), "has only one member".to_owned());
            let problem = ProblemKind::SyncGroup { name, what };
            context.problems.add_with_enforcement(group.name.position, problem, None, Enforcement::WarnOnly);
        }
        if owners_mixed(members.iter().map(|at| &instances[*at])) {
            let what = "mixes an address owner (priority 255) with other members, which cannot always be MASTER \
                 together";
            report(&group, group.name.position, what, context);
        }
        kept.push(group);
    }
    kept
}

/// Removes members that do not exist or belong to an earlier group. Returns the indexes of the remaining
/// instances.
fn members(
    group: &mut SyncGroupDraft,
    instances: &mut [InstanceDraft],
    known: &FxHashMap<String, usize>,
    context: &mut Context<'_>,
) -> Vec<usize> {
    let mut members = Vec::new();
    for name in take(&mut group.members) {
        let at = known.get(&name.value).copied();
        let Some((at, instance)) = at.and_then(|at| Some((at, instances.get_mut(at)?))) else {
            let what = format!("lists `{}`, which is not a defined vrrp_instance", name.value);
            report(group, name.position, &what, context);
            continue;
        };
        if instance.grouped.is_some() {
            let what = format!("lists `{}`, which is already in a sync group", name.value);
            report(group, name.position, &what, context);
            continue;
        }
        instance.grouped = Some(group.tracking_weight);
        instance.notify.priority_changes = instance.notify.priority_changes.or(group.notify.priority_changes);
        members.push(at);
        group.members.push(name);
    }
    members
}

/// Whether a sync group lists an address owner before a BACKUP member. As in keepalived, only explicit
/// `state` and `priority` values are considered, and the reverse order is not detected.
fn owners_mixed<'i>(members: impl Iterator<Item = &'i InstanceDraft>) -> bool {
    let state = |member: &InstanceDraft| member.state.as_ref().map(|state| state.value);
    let is_owner = |member: &InstanceDraft| {
        state(member) == Some(InitialState::Master)
            && member.priority.as_ref().is_some_and(|priority| priority.value.is_owner())
    };
    members.skip_while(|member| !is_owner(member)).any(|member| state(member) == Some(InitialState::Backup))
}

fn report(group: &SyncGroupDraft, position: Position, what: &str, context: &mut Context<'_>) {
    let problem = ProblemKind::SyncGroup { name: group.name.value.clone(), what: what.to_owned() };
    context.problems.add(position, problem);
}

/// Builds the sync groups and adds each group's tracking to its members. `scripts` names the track scripts
/// that can run.
pub(super) fn complete(
    groups: Vec<SyncGroupDraft>,
    instances: &mut [Arc<VrrpInstance>],
    scripts: &FxHashSet<&str>,
    global: &GlobalDraft,
    context: &mut Context<'_>,
) -> Vec<SyncGroup> {
    let index = |(at, instance): (usize, &Arc<VrrpInstance>)| (instance.name.clone(), at);
    let by_name: FxHashMap<String, usize> = instances.iter().enumerate().map(index).collect();
    let mut done = Vec::with_capacity(groups.len());
    for mut group in groups {
        let members = group.members.iter().filter_map(|name| by_name.get(&name.value).copied());
        let members: Vec<usize> = members.collect();
        if members.iter().any(|member| instances[*member].priority.is_owner()) {
            clear_weights(&mut group, context);
        }
        let tracker = || Tracker::Group(group.name.value.clone());
        super::scripts::remove_unusable(&mut group.tracks.scripts, scripts, tracker, context);
        for member in &members {
            check_duplicate_interfaces(&group, &instances[*member], context);
        }
        let group = build(group, global);
        for member in members {
            inherit_tracking(&group, Arc::make_mut(&mut instances[member]));
        }
        done.push(group);
    }
    done
}

fn build(draft: SyncGroupDraft, global: &GlobalDraft) -> SyncGroup {
    let SyncGroupDraft { name, members, tracks, notify, tracking_weight } = draft;
    let TrackDrafts { interfaces, scripts, files, processes, bfds } = tracks;
    SyncGroup {
        name: name.value,
        members: values(members),
        track_interfaces: values(interfaces),
        track_scripts: values(scripts),
        track_files: values(files),
        track_processes: values(processes),
        track_bfds: values(bfds),
        tracking_weight,
        notify: Arc::new(notification::complete(notify, global)),
    }
}

/// Resets all tracking weights of a group to 0, as required when a member has priority 255.
fn clear_weights(group: &mut SyncGroupDraft, context: &mut Context<'_>) {
    let tracks = &mut group.tracks;
    let interfaces = tracks.interfaces.iter_mut().map(|t| (t.position, &mut t.value.weight));
    let scripts = tracks.scripts.iter_mut().map(|t| (t.position, &mut t.value.weight));
    let others = tracks.files.iter_mut().chain(&mut tracks.processes).chain(&mut tracks.bfds);
    let others = others.map(|t| (t.position, &mut t.value.weight));
    let weighted = interfaces.chain(scripts).chain(others).filter(|(_, weight)| !weight.is_fault());
    let mut cleared = Vec::new();
    for (position, weight) in weighted {
        *weight = Weight::FAULT;
        cleared.push(position);
    }
    for position in cleared {
        report(group, position, "has a member with priority 255, so this weight is treated as 0", context);
    }
}

/// Reports each interface that is tracked both by a sync group and by its `member` instance.
fn check_duplicate_interfaces(group: &SyncGroupDraft, member: &VrrpInstance, context: &mut Context<'_>) {
    for tracked in &group.tracks.interfaces {
        let name = &tracked.value.name;
        let own = member.interface.as_ref() == Some(name) && !member.dont_track_primary;
        if own || member.track_interfaces.iter().any(|known| known.name == *name) {
            let what = format!("tracks `{name}`, which its member `{}` already tracks", member.name);
            report(group, tracked.position, &what, context);
        }
    }
}

/// Adds the sync group's tracked objects to a member instance. If both track an object, the group's weight
/// applies. The exception is an interface that the member tracks with weight 0, which still causes FAULT.
fn inherit_tracking(group: &SyncGroup, member: &mut VrrpInstance) {
    for tracked in &group.track_interfaces {
        let own = member.interface.as_ref() == Some(&tracked.name) && !member.dont_track_primary;
        match member.track_interfaces.iter_mut().find(|known| known.name == tracked.name) {
            Some(known) if known.weight.is_fault() => {}
            Some(known) => *known = tracked.clone(),
            None if own && tracked.weight.is_fault() => {}
            None => member.track_interfaces.push(tracked.clone()),
        }
    }
    let named = |one: &TrackScript, other: &TrackScript| one.name == other.name;
    merge(&mut member.track_scripts, &group.track_scripts, named);
    let named = |one: &Tracked, other: &Tracked| one.name == other.name;
    merge(&mut member.track_files, &group.track_files, named);
    merge(&mut member.track_processes, &group.track_processes, named);
    merge(&mut member.track_bfds, &group.track_bfds, named);
}

/// Adds a sync group's tracked objects (`ours`) to those of a member (`list`), replacing any duplicates.
fn merge<T: Clone>(list: &mut Vec<T>, ours: &[T], is_same: impl Fn(&T, &T) -> bool) {
    for entry in ours {
        match list.iter().position(|known| is_same(known, entry)) {
            Some(at) => list[at] = entry.clone(),
            None => list.push(entry.clone()),
        }
    }
}
