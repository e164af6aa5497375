//! The `VRRP Instance` and `VRRP Sync Group` entries of `keepalived.data`: run-time state first, then configuration.

use std::collections::HashMap;
use std::time::Duration;

use vrrpd_model::config::{
    AnnounceSchedule, Authentication, Hmac, HmacMode, Model, NotifyScripts, OldChecksum, OwnInterface,
    OwnKind, Preemption, SyncGroup, TrackScript, Transport, UnicastPeers, VirtualAddress, VrrpInstance,
};
use vrrpd_model::units::{Family, Priority, Version, master_down};
use vrrpd_proto::engine::{InstanceSnapshot, Snapshot};
use vrrpd_proto::track::ScriptState;
use vrrpd_proto::vrrp::{Fault, State};

use super::page::Page;
use super::route::{route, rule};
use super::values::{
    date_time, enabled, prefix, tracked_interface, tracked_other, tracked_script, tracked_session, unix_time,
    virtual_address, yes,
};

pub(super) fn write_instance(
    page: &mut Page,
    with_state: bool,
    instance: &InstanceSnapshot,
    group: Option<&SyncGroup>,
) {
    let settings = &*instance.settings;
    page.object("VRRP Instance", &settings.name);
    page.field("VRRP Version", settings.version().number());
    page.optional_field("Sync group", &group.map(|group| &group.name));
    page.note_if(settings.family == Family::V6, "Using Native IPv6");
    if with_state {
        write_state(page, instance);
    }
    write_interface(page, settings);
    write_advert_settings(page, settings, instance);
    page.field("Virtual Router ID", settings.vrid);
    page.field("Priority", settings.priority);
    if with_state {
        page.field("Effective priority", instance.priority);
        page.field("Total priority", instance.priority);
    }
    if settings.preemption == Preemption::Never {
        let highest = settings.timer_expired_backup.map_or(0, Priority::get);
        page.field("Highest other priority", highest);
    }
    page.field("Advert interval", interval(settings));
    if with_state {
        let sent =
            instance.last_advert.map_or_else(|| "0.000000".to_owned(), |at| unix_time(page.snapshot(), at));
        page.field("Last advert sent", sent);
    }
    write_election(page, settings);
    write_authentication(page, settings);
    let is_master = with_state && instance.state == State::Master;
    let shown = |one: &VirtualAddress| virtual_address(one, settings, is_master);
    page.list(&format!("Virtual IP ({}):", settings.addresses.len()), settings.addresses.iter().map(shown));
    page.list("Virtual IP Excluded :", settings.excluded.iter().map(shown));
    if let Transport::Unicast(peers) = &settings.transport {
        write_unicast(page, peers, settings.family);
    }
    page.list("Virtual Routes :", settings.routes.iter().map(route));
    page.list("Virtual Rules :", settings.rules.iter().map(rule));
    write_tracked(page, settings, group);
    page.field("Using smtp notification", yes(settings.notify.smtp_alert));
    page.field("Notify deleted", if settings.notify.reports_deleted { "Deleted" } else { "Fault" });
    write_notify_scripts(page, &settings.notify);
    page.field("Notify priority changes", settings.notify.priority_changes);
}

fn write_state(page: &mut Page, instance: &InstanceSnapshot) {
    let snapshot = page.snapshot();
    let settings = &*instance.settings;
    page.field("State", instance.state);
    if instance.state == State::Backup {
        write_master(page, instance);
    }
    match &settings.transport {
        Transport::Unicast(_) => page.list("Flags:", ["Using unicast"]),
        Transport::Multicast { .. } => page.note("Flags: none"),
    }
    page.field("Wantstate", instance.state);

    // Always 0, because an instance with a configuration error is never created.
    page.field("Number of config faults", 0);
    write_faults(page, &instance.faults);
    let initializing = settings.track_scripts.iter().filter(|tracked| is_initializing(snapshot, tracked));
    page.field("Number of track scripts init", initializing.count());

    page.field("Last transition", date_time(snapshot, instance.since));
    match instance.deadline {
        Some(deadline) => page.field("Read timeout", date_time(snapshot, deadline)),
        None => page.field("Read timeout", "DISABLED"),
    }
    let down = master_down(instance.priority, instance.master_interval, settings.down_timer_adverts);
    page.field("Master down timer", format_args!("{} usecs", down.as_micros()));
}

/// Writes the address, priority and advert interval of the master, as a backup has received them.
fn write_master(page: &mut Page, instance: &InstanceSnapshot) {
    if let Some((router, priority)) = instance.master {
        page.field("Master router", router);
        page.field("Master priority", priority.get());
    } else {
        page.field("Master router", "(none)");
        page.field("Master priority", 0);
    }

    if instance.settings.version() == Version::V3 {
        let interval = instance.master_interval.duration().as_millis();
        page.field("Master advert interval", format_args!("{interval} milli-sec"));
    }
}

fn is_initializing(snapshot: &Snapshot, tracked: &TrackScript) -> bool {
    let check = snapshot.checks.iter().find(|check| check.settings().name == tracked.name);
    check.is_some_and(|check| check.state_with(tracked.weight) == ScriptState::Unknown)
}

fn write_faults(page: &mut Page, faults: &[Fault]) {
    let of_tracker = |fault: &&Fault| {
        matches!(
            fault,
            Fault::Script(_) | Fault::Probes(_) | Fault::File(_) | Fault::Process(_) | Fault::Bfd { .. }
        )
    };
    page.field("Number of tracker faults", faults.iter().filter(of_tracker).count());
    let is_set = |name: &&str| faults.iter().any(|fault| flag(fault) == Some(*name));
    let flags: Vec<&str> = FLAGS.into_iter().filter(is_set).collect();
    if flags.is_empty() {
        page.note("Flags of interface faults - (none)");
    }
    page.list("Flags of interface faults:", flags);
}

fn write_interface(page: &mut Page, settings: &VrrpInstance) {
    let base = settings.interface.as_ref().map_or("not configured", |name| name.as_str());
    let mut advert_interface = base.to_owned();
    if let Some(own) = &settings.own_interface {
        write_own_interface(page, own, settings);
        let kind = if matches!(own.kind, OwnKind::Vmac(_)) { "vmac" } else { "ipvlan" };
        let xmit = if settings.xmit_base { ", xmit base i/f" } else { "" };
        advert_interface = format!("{}, {kind} on {base}{xmit}", own.name);
    }
    page.field("Interface", advert_interface);
    page.optional_field("VRF", &settings.vrf);
    page.note_if(settings.dont_track_primary, "VRRP interface tracking disabled");
    page.note_if(settings.skip_check_adv_addr, "Skip checking advert IP addresses");
    page.note_if(settings.strict, "Enforcing strict VRRP compliance");
}

fn write_own_interface(page: &mut Page, own: &OwnInterface, settings: &VrrpInstance) {
    let up = page.snapshot().interfaces.by_name(&own.name).is_some_and(|link| link.up);
    let name = &own.name;
    match &own.kind {
        OwnKind::Vmac(mac) => {
            let xmit = settings.xmit_base;
            page.note(format_args!("Use VMAC, i/f name {name}, is_up = {up}, xmit_base = {xmit}"));
            if *mac != OwnInterface::virtual_mac(own.family, settings.vrid) {
                page.item(format_args!("MAC = {mac}"));
            }
        }
        OwnKind::Ipvlan { mode, address } => {
            let address = address.map(|address| format!(", i/f address = {}", prefix(address)));
            let (address, mode) = (address.unwrap_or_default(), format!("{mode:?}").to_lowercase());
            page.note(format_args!("Use IPVLAN, i/f {name}, is_up = {up}{address}, type {mode}"));
        }
    }
    if settings.vmac_for_addresses {
        page.item("Use VMAC for VIPs on other interfaces");
    }
    if let Some(group) = own.group {
        page.item(format_args!("Interface group {group}"));
    }
}

/// Writes the source and multicast addresses, and the gratuitous ARP and advert settings.
fn write_advert_settings(page: &mut Page, settings: &VrrpInstance, instance: &InstanceSnapshot) {
    let source = match (settings.source, instance.source) {
        (Some(source), _) => format!("{source} (from configuration)"),
        (None, Some(source)) => source.to_string(),
        (None, None) => "(none)".to_owned(),
    };
    page.field("Using src_ip", source);
    if let Transport::Multicast { group } = settings.transport {
        let link = settings.advert_interface().and_then(|name| page.snapshot().interfaces.by_name(name));
        let index = link.filter(|_| group.is_ipv6()).map(|link| format!(", ifindex {}", link.index.get()));
        page.note(format_args!("Multicast address {group}{}", index.unwrap_or_default()));
    }
    write_announcements(page, &settings.announce);
    page.field("Down timer adverts", settings.down_timer_adverts);
    if let Some(extra) = settings.announce.extra.filter(|extra| extra.all) {
        page.field("Gratuitous ARP for each secondary i/f", extra.every.as_secs());
    }
    page.field("Send advert after receive lower priority advert", !settings.lower_prio_no_advert);
    page.field("Send advert after receive higher priority advert", settings.higher_prio_send_advert);
    if settings.priority.is_owner() {
        page.field("Address owner ignores received adverts", settings.owner_ignore_adverts);
    }
}

fn write_announcements(page: &mut Page, announce: &AnnounceSchedule) {
    page.field("Gratuitous ARP delay", announce.delay.as_secs());
    page.field("Gratuitous ARP repeat", announce.repeat);
    page.field("Gratuitous ARP refresh", announce.refresh.as_secs());
    page.field("Gratuitous ARP refresh repeat", announce.refresh_repeat);
    page.field("Gratuitous ARP lower priority delay", announce.lower_prio_delay.as_secs());
    page.field("Gratuitous ARP lower priority repeat", announce.lower_prio_repeat);
}

fn write_election(page: &mut Page, settings: &VrrpInstance) {
    page.field("Accept", enabled(settings.accept));
    page.field("Preempt", enabled(settings.preemption != Preemption::Never));
    if let Preemption::Delayed(delay) = settings.preemption {
        page.field("Preempt delay", format_args!("{} secs", delay.as_secs_f64()));
    }
    page.field("Promote_secondaries", enabled(settings.promote_secondaries));
}

/// Writes the authentication settings, without any secret.
fn write_authentication(page: &mut Page, settings: &VrrpInstance) {
    let name = match &settings.authentication {
        Authentication::Pass(_) => "SIMPLE_PASSWORD",
        Authentication::Ah(_) => "IPSEC_AH",
        Authentication::None | Authentication::Hmac(_) => "none",
    };
    if settings.version() == Version::V2 {
        page.field("Authentication type", name);
    }
    if matches!(settings.authentication, Authentication::Pass(_)) {
        page.field("Password", "********");
    }
    if let Authentication::Hmac(hmac) = &settings.authentication {
        page.field("Authentication extension", "HMAC-SHA256-128");
        write_hmac(page, hmac);
    }
    if settings.version() == Version::V3 && settings.family == Family::V4 {
        page.field("VRRPv3 uses VRRPv2 checksum", enabled(settings.v3_checksum_as_v2));
    }
    page.optional_field("Kernel rx buffer size", &settings.receive_buffer);
}

fn write_hmac(page: &mut Page, hmac: &Hmac) {
    let mode = match hmac.mode {
        HmacMode::Enforce => "enforce",
        HmacMode::Permissive => "permissive",
        HmacMode::ReceiveOnly => "receive-only",
    };
    let replay = |window: Duration| format!("time, window = {} sec", window.as_secs());
    page.item(format_args!("Keys = {}, active key id = {}", hmac.keys.len(), hmac.active));
    page.item(format_args!("Mode = {mode}"));
    page.item(format_args!("Anti replay = {}", hmac.window.map_or_else(|| "monotonic".to_owned(), replay)));
}

fn write_unicast(page: &mut Page, unicast: &UnicastPeers, family: Family) {
    page.optional_field("Unicast TTL", &unicast.ttl.or((family == Family::V4).then_some(255)));
    page.note(format_args!("Check unicast src : {}", yes(unicast.check_source)));
    let peers = unicast.peers.iter();
    let peers =
        peers.map(|peer| format!("{} min_ttl {} max_ttl {}", peer.address, peer.min_ttl, peer.max_ttl));
    page.list("Unicast Peer :", peers);
    let old = match unicast.old_checksum {
        OldChecksum::Accepted(_) => "no",
        OldChecksum::Sent(_) => "config",
        OldChecksum::Never => "never",
    };
    page.field("Unicast checksum compatibility", old);
}

/// Writes the interfaces, scripts, files, processes and BFD sessions that a VRRP instance tracks itself. What
/// it inherits from its sync group is listed with the group.
fn write_tracked(page: &mut Page, settings: &VrrpInstance, group: Option<&SyncGroup>) {
    let interfaces = not_inherited(&settings.track_interfaces, group.map(|group| &*group.track_interfaces));
    page.list("Tracked interfaces :", interfaces.map(tracked_interface));
    let scripts = not_inherited(&settings.track_scripts, group.map(|group| &*group.track_scripts));
    page.list("Tracked scripts :", scripts.map(tracked_script));
    let files = not_inherited(&settings.track_files, group.map(|group| &*group.track_files));
    page.list("Tracked files :", files.map(tracked_other));
    let processes = not_inherited(&settings.track_processes, group.map(|group| &*group.track_processes));
    page.list("Tracked processes :", processes.map(tracked_other));
    let sessions = not_inherited(&settings.track_bfds, group.map(|group| &*group.track_bfds));
    page.list("Tracked BFDs :", sessions.map(tracked_session));
}

/// keepalived's names for the causes of the FAULT state, in the order in which keepalived prints them. A
/// dump does not name the affected interface; only the log does.
const FLAGS: [&str; 5] = [TRACKER, DOWN, NO_SOURCE, NO_PEER, NO_SOCKET];
const TRACKER: &str = "unspecified";
const DOWN: &str = "i/f down";
const NO_SOURCE: &str = "no source IP address";
const NO_PEER: &str = "config error";
const NO_SOCKET: &str = "no socket";

/// Returns keepalived's name for a cause of FAULT, or `None` if the cause is another member of the sync
/// group.
fn flag(fault: &Fault) -> Option<&'static str> {
    match fault {
        Fault::Script(_)
        | Fault::Probes(_)
        | Fault::File(_)
        | Fault::Process(_)
        | Fault::Bfd { .. }
        | Fault::CannotBalance(_) => Some(TRACKER),
        Fault::InterfaceMissing(_) | Fault::InterfaceDown(_) | Fault::NoMulticast(_) => Some(DOWN),
        Fault::NoSource => Some(NO_SOURCE),
        Fault::NoPeers | Fault::AuthenticationUnusable => Some(NO_PEER),
        Fault::SocketFailed => Some(NO_SOCKET),
        Fault::SyncGroup(_) => None,
    }
}

/// Iterates over the tracked objects of an instance that its sync group does not track.
pub(super) fn not_inherited<'a, 'g, T: PartialEq>(
    all: &'a [T],
    of_group: Option<&'g [T]>,
) -> impl Iterator<Item = &'a T> + use<'a, 'g, T> {
    all.iter().filter(move |item| of_group.is_none_or(|items| !items.contains(item)))
}

fn interval(settings: &VrrpInstance) -> String {
    let interval = settings.advert_interval.duration();
    match settings.version() {
        Version::V2 => format!("{} sec", interval.as_secs()),
        Version::V3 => format!("{} milli-sec", interval.as_millis()),
    }
}

/// Maps the name of each sync group member to its group.
pub(super) fn groups_by_member(model: &Model) -> HashMap<&str, &SyncGroup> {
    let groups = model.sync_groups.iter();
    groups.flat_map(|group| group.members.iter().map(move |name| (name.as_str(), group))).collect()
}

pub(super) fn write_sync_group(page: &mut Page, with_state: bool, group: &SyncGroup) {
    if with_state {
        let members: Vec<&InstanceSnapshot> = page.snapshot().members(group).collect();
        let first = members.first().map(|first| first.state);
        // Members change state one after another. While they differ, the group is shown as INIT.
        let common = first.filter(|first| members.iter().all(|member| member.state == *first));
        let state = common.unwrap_or(State::Init);
        page.object("VRRP Sync Group", format_args!("{}, {state}", group.name));
        let is_own = |fault: &Fault| !matches!(fault, Fault::SyncGroup(_));
        let faulty = members.iter().filter(|member| member.faults.iter().any(is_own)).count();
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
    write_notify_scripts(page, &group.notify);
}

fn write_notify_scripts(page: &mut Page, notify: &NotifyScripts) {
    let all = [
        ("Backup", &notify.backup),
        ("Master", &notify.master),
        ("Fault", &notify.fault),
        ("Stop", &notify.stop),
        ("Deleted", &notify.deleted),
        ("Generic", &notify.every),
        ("Master rx lower pri", &notify.master_rx_lower_pri),
        ("Alert", &notify.alert),
        ("Drain", &notify.drain),
    ];
    for (event, script) in all {
        page.script_field(&format!("{event} state transition script"), script.as_deref());
    }
}
