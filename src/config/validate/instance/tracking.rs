//! Validates tracking weights, which an address owner or a sync group member may not use.

use vrrpd_model::units::{Priority, Weight};

use crate::context::Context;
use crate::draft::InstanceDraft;
use crate::keyword::DEFAULT_FILE_WEIGHT;
use crate::omitted_scripts::Tracker;
use crate::problem_kind::ProblemKind;
use crate::text::Position;

/// The reasons why a weight is not allowed.
const OWNER: &str = "cannot have a weight at priority 255";
const MEMBER: &str = "cannot have a weight in a sync group without `sync_group_tracking_weight`";

/// Reports and removes tracking entries whose weights are not allowed.
pub(super) fn check_weights(draft: &mut InstanceDraft, priority: Priority, context: &mut Context<'_>) {
    let why = match (priority.is_owner(), draft.grouped) {
        (true, _) => Some(OWNER),
        (false, Some(false)) => Some(MEMBER),
        (false, _) => None,
    };
    check_interfaces(draft, why, context);
    let Some(why) = why else { return };
    let weighs = |weight: Weight| !weight.is_fault();
    let mut found: Vec<(Position, &'static str)> = Vec::new();
    let tracks = &mut draft.tracks;
    for tracked in tracks.scripts.extract_if(.., |tracked| weighs(tracked.value.weight)) {
        let reason = if priority.is_owner() {
            "it has a weight, which is not allowed at priority 255"
        } else {
            "it has a weight, which a sync group member may use only with `sync_group_tracking_weight`"
        };
        let tracker = Tracker::Instance(draft.name.value.clone());
        context.defined.omitted_scripts.add_entry(&tracked.value.name, tracker, reason);
        found.push((tracked.position, "track_script"));
    }
    // As in keepalived, a file with the default weight still causes a failover.
    for tracked in &mut tracks.files {
        if tracked.value.weight.get() == DEFAULT_FILE_WEIGHT {
            tracked.value.weight = Weight::FAULT;
            let what = format!(
                "{why}; weight 0 is used instead of the default of 1, so the file can cause FAULT; add `weight 0`"
            );
            context.adjusted(tracked.position, "track_file", what);
        }
    }
    let files = tracks.files.extract_if(.., |tracked| weighs(tracked.value.weight));
    found.extend(files.map(|tracked| (tracked.position, "track_file")));
    let bfds = tracks.bfds.extract_if(.., |tracked| weighs(tracked.value.weight));
    found.extend(bfds.map(|tracked| (tracked.position, "track_bfd")));
    for (position, keyword) in found {
        context.adjusted(position, keyword, format!("{why}; the line is ignored"));
    }
}

/// Validates an instance's `track_interface` entries. In a sync group member, a weight that is not allowed is reported
/// but still applies, as in keepalived.
fn check_interfaces(draft: &mut InstanceDraft, why: Option<&'static str>, context: &mut Context<'_>) {
    let own = draft.interface.as_ref().map(|interface| interface.value.clone());
    for tracked in std::mem::take(&mut draft.tracks.interfaces) {
        let weighs = !tracked.value.weight.is_fault();
        match why.filter(|_| weighs) {
            _ if Some(&tracked.value.name) == own.as_ref() => {
                let what = "lists the instance's own interface, which is always tracked; the line is ignored";
                if weighs {
                    context.adjusted_with_warning(tracked.position, "track_interface", what);
                } else {
                    let problem =
                        ProblemKind::Redundant { keyword: "track_interface", what: what.to_owned() };
                    context.problems.add(tracked.position, problem);
                }
                continue;
            }
            Some(OWNER) => {
                let what = format!("{OWNER}; the line is ignored");
                context.adjusted(tracked.position, "track_interface", what);
                continue;
            }
            Some(why) => context.adjusted_rejecting_reload(tracked.position, "track_interface", why),
            None => {}
        }
        draft.tracks.interfaces.push(tracked);
    }
}
