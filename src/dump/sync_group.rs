//! The `VRRP Sync Group` entries of `keepalived.data`.

use vrrpd_model::config::SyncGroup;
use vrrpd_proto::engine::{InstanceSnapshot, Snapshot};
use vrrpd_proto::vrrp::{Fault, State};

use super::notify::write_notify_scripts;
use super::page::Page;
use super::scripts::Scripts;
use super::values::{tracked_interface, tracked_other, tracked_script, tracked_session, yes};

pub(super) fn write_sync_group(
    page: &mut Page,
    scripts: &mut Scripts,
    snapshot: &Snapshot,
    with_state: bool,
    group: &SyncGroup,
) {
    if with_state {
        let members: Vec<&InstanceSnapshot> = snapshot.members(group).collect();
        let first = members.first().map(|first| first.state);
        // Members change state one after another. While they differ, the group is shown as INIT.
        let common = first.filter(|first| members.iter().all(|member| member.state == *first));
        let state = common.unwrap_or(State::Init);
        page.object("VRRP Sync Group", format_args!("{}, {state}", group.name));
        let of_its_own = |fault: &Fault| !matches!(fault, Fault::SyncGroup(_));
        let faulty = members.iter().filter(|member| member.faults.iter().any(of_its_own)).count();
        let waiting = members.iter().filter(|member| member.state == State::Init).count();
        page.note(format_args!("Num member fault {faulty}, num member init {waiting}"));
    } else {
        page.object("VRRP Sync Group", &group.name);
    }
    page.list("VRRP member instances :", &group.members);
    page.note_if(group.tracking_weight, "sync group tracking weight set");
    page.field("Using smtp notification", yes(group.notify.smtp_alert));
    page.list("Tracked interfaces :", group.track_interfaces.iter().map(tracked_interface));
    page.list("Tracked scripts :", group.track_scripts.iter().map(tracked_script));
    page.list("Tracked files :", group.track_files.iter().map(tracked_other));
    page.list("Tracked process :", group.track_processes.iter().map(tracked_other));
    page.list("Tracked BFDs :", group.track_bfds.iter().map(tracked_session));
    if group.notify.priority_changes {
        page.field("Notify priority changes", "yes");
    }
    write_notify_scripts(page, scripts, &group.notify);
}
