//! `vrrp_sync_group`: instances that change state together.

use super::script_kind::ScriptKind;
use super::table::{Keyword, Table};
use super::track;
use super::track_group::{members, warn_if_no_members};
use crate::draft::SyncGroupDraft;
use crate::omitted_scripts::Tracker;

type Row = Keyword<SyncGroupDraft>;

pub(super) static VRRP_SYNC_GROUP: Table<SyncGroupDraft> = Table::new(
    "vrrp_sync_group",
    &[
        Row::entries("group", "{ <vrrp_instance> ... }", |d, l| members(&mut d.members, l))
            .non_repeatable()
            .when_opened(warn_if_no_members),
        Row::entries("track_interface", "{ <interface> [weight <n> [reverse]] ... }", |d, l| {
            track::interface(&mut d.tracks.interfaces, l)
        }),
        // Here, `<script>` is the name of a `vrrp_script`.
        Row::entries("track_script", "{ <script> [weight <n> [reverse|noreverse]] ... }", |d, l| {
            track::script(&mut d.tracks.scripts, || Tracker::Group(d.name.value.clone()), l)
        })
        .quotable(),
        Row::entries("track_file", "{ <file> [weight <n> [reverse|noreverse]] ... }", |d, l| {
            track::file(&mut d.tracks.files, l)
        }),
        Row::entries("track_process", "{ <process> [weight <n> [reverse|noreverse]] ... }", |d, l| {
            track::process(&mut d.tracks.processes, l)
        }),
        Row::entries("track_bfd", "{ <bfd_instance> [weight <n> [reverse|noreverse]] ... }", |d, l| {
            track::bfd(&mut d.tracks.bfds, l)
        }),
        Row::script("notify", ScriptKind::StateChange, |d, script| d.notify.every = script),
        Row::script("notify_master", ScriptKind::StateChange, |d, script| d.notify.master = script),
        Row::script("notify_backup", ScriptKind::StateChange, |d, script| d.notify.backup = script),
        Row::script("notify_fault", ScriptKind::StateChange, |d, script| d.notify.fault = script),
        Row::script("notify_stop", ScriptKind::Stop, |d, script| d.notify.stop = script),
        Row::script("notify_drain", ScriptKind::Extension, |d, script| d.notify.drain = script),
        Row::boolean("smtp_alert", |d, yes| d.notify.smtp_alert = Some(yes)),
        Row::boolean("notify_priority_changes", |d, yes| d.notify.priority_changes = Some(yes)),
        Row::flag("sync_group_tracking_weight", |d| d.tracking_weight = true),
        Row::flag("global_tracking", |d| d.tracking_weight = true)
            .deprecated("move the tracking blocks into the sync group"),
    ],
);
