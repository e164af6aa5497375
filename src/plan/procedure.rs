//! The safe order in which to apply an edit to all nodes.

use std::collections::BTreeSet;

use vrrpd_model::config::VrrpInstance;
use vrrpd_model::text::quote;

use super::edit::Edit;
use super::pair::Pair;

/// Above this number of names, a command uses `--all`.
const MAX_NAMES: usize = 8;
const ALL: &str = "--all";

/// For an edit after which the nodes still hold a common election.
pub(super) fn rolling() -> Vec<String> {
    vec![
        "Apply the edit and reload on every backup first.".to_owned(),
        "Then do the same on the master.".to_owned(),
    ]
}

/// The first step of an edit of the VIPs, if a peer may run keepalived.
pub(super) fn stop_old_keepalived() -> String {
    "If another node runs keepalived 2.2, stop it until it has this edit too. It rejects adverts with other VIPs and \
     would also become MASTER."
        .to_owned()
}

/// For an edit that keeps `instances` from holding a common election until all nodes have it. With `stops_master`, the
/// master must be in maintenance too.
pub(super) fn with_maintenance<'a>(
    edit: &Edit<'a>,
    instances: &[Pair<&'a VrrpInstance>],
    stops_master: bool,
) -> Vec<String> {
    let groups: BTreeSet<_> =
        instances.iter().filter_map(|pair| Some(edit.old.election_group_of(pair.before()?))).collect();
    let roles = if groups.len() > 1 {
        " If several nodes are MASTER of these instances, treat all but one of them as backups."
    } else {
        ""
    };
    let new_groups =
        instances.iter().filter_map(|pair| Some(edit.new.election_group_of(pair.after()?))).collect();
    // A new instance starts in maintenance only if the whole node is in it.
    let adds_instance = instances.iter().any(|pair| pair.before().is_none());
    let [old, new] =
        [groups, new_groups].map(|names| if adds_instance { ALL.to_owned() } else { arguments(names) });
    let check =
        if stops_master { ", and check that `vrrpd status` reports no etcd or fencing problem" } else { "" };
    let mut steps = vec![
        format!(
            "On every backup, run `vrrpd maintenance on {old}`, apply the edit and reload. Stay in maintenance{check}.{roles}"
        ),
        if stops_master {
            format!(
                "On the master, run `vrrpd maintenance on --force --release {old}`, which stops the services and \
                 releases the VIPs. Apply the edit and reload."
            )
        } else {
            "On the master, apply the edit and reload.".to_owned()
        },
    ];
    if !new.is_empty() {
        let first = if stops_master { "the former master, and then on " } else { "" };
        steps.push(format!(
            "When all nodes have the edit, run `vrrpd maintenance off {new}` on {first}each backup, but only once \
             `vrrpd status` there names the MASTER."
        ));
    }
    steps
}

fn arguments(names: BTreeSet<&str>) -> String {
    let quoted: Option<Vec<_>> = names.into_iter().map(quote).collect();
    quoted.filter(|names| names.len() <= MAX_NAMES).map_or(ALL.to_owned(), |names| names.join(" "))
}
