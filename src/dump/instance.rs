//! The `VRRP Instance` entries of `keepalived.data`: run-time state first, then configuration.

use std::time::Duration;

use vrrpd_model::config::{
    AnnounceSchedule, Authentication, Hmac, HmacMode, OldChecksum, OwnInterface, OwnKind, Preemption,
    SyncGroup, TrackScript, Transport, UnicastPeers, VirtualAddress, VrrpInstance,
};
use vrrpd_model::units::master_down;
use vrrpd_model::units::{Family, Instant, Priority, Version};
use vrrpd_proto::engine::InstanceSnapshot;
use vrrpd_proto::track::Verdict;
use vrrpd_proto::vrrp::{Fault, State};

use super::Data;
use super::route::route;
use super::rule::rule;
use super::values::{
    enabled, prefix, tracked_interface, tracked_other, tracked_script, tracked_session, virtual_address, yes,
};

impl Data<'_> {
    pub(super) fn instance(&mut self, instance: &InstanceSnapshot) {
        let settings = &*instance.settings;
        let group = self.group_of(settings);
        self.page.object("VRRP Instance", &settings.name);
        self.page.field("VRRP Version", settings.version().number());
        if let Some(group) = group {
            self.page.field("Sync group", &group.name);
        }
        self.page.note_if(settings.family == Family::V6, "Using Native IPv6");
        if self.moment {
            self.state(instance);
        }
        self.place(settings);
        self.packets(settings, instance);
        self.page.field("Virtual Router ID", settings.vrid);
        self.page.field("Priority", settings.priority);
        if self.moment {
            self.page.field("Effective priority", instance.priority);
            self.page.field("Total priority", instance.priority);
        }
        if settings.preemption == Preemption::Never {
            let highest = settings.timer_expired_backup.map_or(0, Priority::get);
            self.page.field("Highest other priority", highest);
        }
        self.page.field("Advert interval", interval(settings));
        if self.moment {
            let sent = instance.last_advert.map_or_else(|| "0.000000".to_owned(), |at| self.unix(at));
            self.page.field("Last advert sent", sent);
        }
        self.election(settings);
        self.authentication(settings);
        let holds = self.moment && instance.state == State::Master;
        let shown = |one: &VirtualAddress| virtual_address(one, settings, holds);
        self.page.list(
            &format!("Virtual IP ({}):", settings.addresses.len()),
            settings.addresses.iter().map(shown),
        );
        self.page.list("Virtual IP Excluded :", settings.excluded.iter().map(shown));
        if let Transport::Unicast(peers) = &settings.transport {
            self.unicast(peers, settings.family);
        }
        self.page.list("Virtual Routes :", settings.routes.iter().map(route));
        self.page.list("Virtual Rules :", settings.rules.iter().map(rule));
        self.tracked(settings, group);
        self.page.field("Using smtp notification", yes(settings.notify.smtp_alert));
        self.page.field("Notify deleted", if settings.notify.reports_deleted { "Deleted" } else { "Fault" });
        self.hooks(&settings.notify);
        self.page.field("Notify priority changes", settings.notify.priority_changes);
    }

    /// Writes the instance's run-time state.
    fn state(&mut self, instance: &InstanceSnapshot) {
        let settings = &*instance.settings;
        self.page.field("State", instance.state);
        if instance.state == State::Backup {
            let (router, priority) = instance.master.unzip();
            self.page.field(
                "Master router",
                router.map_or_else(|| "(none)".to_owned(), |router| router.to_string()),
            );
            self.page.field("Master priority", priority.map_or(0, Priority::get));
            if settings.version() == Version::V3 {
                let interval = instance.master_interval.duration().as_millis();
                self.page.field("Master advert interval", format_args!("{interval} milli-sec"));
            }
        }
        match &settings.transport {
            Transport::Unicast(_) => self.page.list("Flags:", ["Using unicast"]),
            Transport::Multicast { .. } => self.page.note("Flags: none"),
        }
        self.page.field("Wantstate", instance.state);
        // An instance with a configuration error is never created.
        self.page.field("Number of config faults", 0);
        self.faults(&instance.faults);
        let waits = |tracked: &&TrackScript| {
            let mut checks = self.snapshot.checks.iter();
            let check = checks.find(|check| check.settings().name == tracked.name);
            check.is_some_and(|check| check.verdict() == Verdict::Unknown)
        };
        self.page.field("Number of track scripts init", settings.track_scripts.iter().filter(waits).count());
        self.page.field("Last transition", self.date(instance.since));
        let deadline = instance.deadline.map_or_else(|| "DISABLED".to_owned(), |at: Instant| self.date(at));
        self.page.field("Read timeout", deadline);
        let down = master_down(instance.priority, instance.master_interval, settings.down_timer_adverts);
        self.page.field("Master down timer", format_args!("{} usecs", down.as_micros()));
    }

    fn faults(&mut self, faults: &[Fault]) {
        let of_tracker = |fault: &&Fault| {
            matches!(fault, Fault::Script(_) | Fault::File(_) | Fault::Process(_) | Fault::Bfd { .. })
        };
        self.page.field("Number of tracker faults", faults.iter().filter(of_tracker).count());
        let mut flags: Vec<&str> = faults.iter().filter_map(flag).collect();
        flags.sort_unstable_by_key(|flag| FLAGS.iter().position(|known| known == flag));
        flags.dedup();
        if flags.is_empty() {
            self.page.note("Flags of interface faults - (none)");
        }
        self.page.list("Flags of interface faults:", flags);
    }

    /// Writes the instance's interface and related settings.
    fn place(&mut self, settings: &VrrpInstance) {
        let base = settings.interface.as_ref().map_or("not configured", |name| name.as_str());
        let advert_interface = settings.own_interface.as_deref().map_or_else(
            || base.to_owned(),
            |own| {
                self.own_interface(own, settings);
                let kind = if matches!(own.kind, OwnKind::Vmac(_)) { "vmac" } else { "ipvlan" };
                let xmit = if settings.xmit_base { ", xmit base i/f" } else { "" };
                format!("{}, {kind} on {base}{xmit}", own.name)
            },
        );
        self.page.field("Interface", advert_interface);
        self.page.fields("VRF", &settings.vrf);
        self.page.note_if(settings.dont_track_primary, "VRRP interface tracking disabled");
        self.page.note_if(settings.skip_check_adv_addr, "Skip checking advert IP addresses");
        self.page.note_if(settings.strict, "Enforcing strict VRRP compliance");
    }

    fn own_interface(&mut self, own: &OwnInterface, settings: &VrrpInstance) {
        let up = self.snapshot.interfaces.named(&own.name).is_some_and(|link| link.up);
        let name = &own.name;
        match &own.kind {
            OwnKind::Vmac(mac) => {
                let xmit = settings.xmit_base;
                self.page.note(format_args!("Use VMAC, i/f name {name}, is_up = {up}, xmit_base = {xmit}"));
                if *mac != OwnInterface::virtual_mac(own.family, settings.vrid) {
                    self.page.item(format_args!("MAC = {mac}"));
                }
            }
            OwnKind::Ipvlan { mode, address } => {
                let address = address.map(|address| format!(", i/f address = {}", prefix(address)));
                let (address, mode) = (address.unwrap_or_default(), format!("{mode:?}").to_lowercase());
                self.page.note(format_args!("Use IPVLAN, i/f {name}, is_up = {up}{address}, type {mode}"));
            }
        }
        if settings.vmac_for_addresses {
            self.page.item("Use VMAC for VIPs on other interfaces");
        }
        if let Some(group) = own.group {
            self.page.item(format_args!("Interface group {group}"));
        }
    }

    /// Writes the source and multicast addresses, and the gratuitous ARP and advert settings.
    fn packets(&mut self, settings: &VrrpInstance, instance: &InstanceSnapshot) {
        let source = match (settings.source, instance.source) {
            (Some(source), _) => format!("{source} (from configuration)"),
            (None, Some(source)) => source.to_string(),
            (None, None) => "(none)".to_owned(),
        };
        self.page.field("Using src_ip", source);
        if let Transport::Multicast { group } = settings.transport {
            let link = settings.advert_interface().and_then(|name| self.snapshot.interfaces.named(name));
            let index =
                link.filter(|_| group.is_ipv6()).map(|link| format!(", ifindex {}", link.index.get()));
            self.page.note(format_args!("Multicast address {group}{}", index.unwrap_or_default()));
        }
        self.announcements(&settings.announce);
        self.page.field("Down timer adverts", settings.down_timer_adverts);
        if let Some(extra) = settings.announce.extra.filter(|extra| extra.all) {
            self.page.field("Gratuitous ARP for each secondary i/f", extra.every.as_secs());
        }
        self.page.field("Send advert after receive lower priority advert", !settings.lower_prio_no_advert);
        self.page.field("Send advert after receive higher priority advert", settings.higher_prio_send_advert);
        if settings.priority.is_owner() {
            self.page.field("Address owner ignores received adverts", settings.owner_ignore_adverts);
        }
    }

    fn announcements(&mut self, announce: &AnnounceSchedule) {
        self.page.field("Gratuitous ARP delay", announce.delay.as_secs());
        self.page.field("Gratuitous ARP repeat", announce.repeat);
        self.page.field("Gratuitous ARP refresh", announce.refresh.as_secs());
        self.page.field("Gratuitous ARP refresh repeat", announce.refresh_repeat);
        self.page.field("Gratuitous ARP lower priority delay", announce.lower_prio_delay.as_secs());
        self.page.field("Gratuitous ARP lower priority repeat", announce.lower_prio_repeat);
    }

    fn election(&mut self, settings: &VrrpInstance) {
        self.page.field("Accept", enabled(settings.accept));
        self.page.field("Preempt", enabled(settings.preemption != Preemption::Never));
        if let Preemption::Delayed(delay) = settings.preemption {
            self.page.field("Preempt delay", format_args!("{} secs", delay.as_secs_f64()));
        }
        self.page.field("Promote_secondaries", enabled(settings.promote_secondaries));
    }

    /// Writes the authentication settings, without any secret.
    fn authentication(&mut self, settings: &VrrpInstance) {
        let (name, has_password) = match &settings.authentication {
            Authentication::Pass(_) => ("SIMPLE_PASSWORD", true),
            Authentication::Ah(_) => ("IPSEC_AH", false),
            Authentication::None | Authentication::Hmac(_) => ("none", false),
        };
        if settings.version() == Version::V2 {
            self.page.field("Authentication type", name);
        }
        if has_password {
            self.page.field("Password", "********");
        }
        if let Authentication::Hmac(hmac) = &settings.authentication {
            self.page.field("Authentication extension", "HMAC-SHA256-128");
            self.hmac(hmac);
        }
        if settings.version() == Version::V3 && settings.family == Family::V4 {
            self.page.field("VRRPv3 uses VRRPv2 checksum", enabled(settings.v3_checksum_as_v2));
        }
        if let Some(bytes) = settings.receive_buffer {
            self.page.field("Kernel rx buffer size", bytes);
        }
    }

    fn hmac(&mut self, hmac: &Hmac) {
        let mode = match hmac.mode {
            HmacMode::Enforce => "enforce",
            HmacMode::Permissive => "permissive",
            HmacMode::ReceiveOnly => "receive-only",
        };
        let replay = |window: Duration| format!("time, window = {} sec", window.as_secs());
        self.page.item(format_args!("Keys = {}, active key id = {}", hmac.keys.len(), hmac.active));
        self.page.item(format_args!("Mode = {mode}"));
        self.page.item(format_args!(
            "Anti replay = {}",
            hmac.window.map_or_else(|| "monotonic".to_owned(), replay)
        ));
    }

    fn unicast(&mut self, unicast: &UnicastPeers, family: Family) {
        if let Some(ttl) = unicast.ttl.or((family == Family::V4).then_some(255)) {
            self.page.field("Unicast TTL", ttl);
        }
        self.page.note(format_args!("Check unicast src : {}", yes(unicast.check_source)));
        let peers = unicast.peers.iter();
        let peers =
            peers.map(|peer| format!("{} min_ttl {} max_ttl {}", peer.address, peer.min_ttl, peer.max_ttl));
        self.page.list("Unicast Peer :", peers);
        let old = match unicast.old_checksum {
            OldChecksum::Accepted(_) => "no",
            OldChecksum::Sent(_) => "config",
            OldChecksum::Never => "never",
        };
        self.page.field("Unicast checksum compatibility", old);
    }

    /// Writes the objects that the instance tracks itself. Those of its sync group are listed with the group.
    fn tracked(&mut self, settings: &VrrpInstance, group: Option<&SyncGroup>) {
        let page = &mut self.page;
        let interfaces = own(&settings.track_interfaces, group.map(|group| &*group.track_interfaces));
        page.list("Tracked interfaces :", interfaces.map(tracked_interface));
        let scripts = own(&settings.track_scripts, group.map(|group| &*group.track_scripts));
        page.list("Tracked scripts :", scripts.map(tracked_script));
        let files = own(&settings.track_files, group.map(|group| &*group.track_files));
        page.list("Tracked files :", files.map(tracked_other));
        let processes = own(&settings.track_processes, group.map(|group| &*group.track_processes));
        page.list("Tracked processes :", processes.map(tracked_other));
        let sessions = own(&settings.track_bfds, group.map(|group| &*group.track_bfds));
        page.list("Tracked BFDs :", sessions.map(tracked_session));
    }
}

/// keepalived's names for the causes of FAULT, in its order. Only the log names the affected interface.
const FLAGS: [&str; 5] = [TRACKER, DOWN, NO_SOURCE, NO_PEER, DEAF];
const TRACKER: &str = "unspecified";
const DOWN: &str = "i/f down";
const NO_SOURCE: &str = "no source IP address";
const NO_PEER: &str = "config error";
//=> NO_SOCKET
const DEAF: &str = "no socket";

/// Returns keepalived's name for a cause of FAULT, or `None` if the cause is another member of the sync
/// group.
fn flag(fault: &Fault) -> Option<&'static str> {
    match fault {
        Fault::Script(_)
        | Fault::File(_)
        | Fault::Process(_)
        | Fault::Bfd { .. }
        | Fault::CannotBalance(_) => Some(TRACKER),
        Fault::InterfaceMissing(_) | Fault::InterfaceDown(_) | Fault::NoMulticast(_) => Some(DOWN),
        Fault::NoSource => Some(NO_SOURCE),
        Fault::NoPeers | Fault::AuthenticationUnusable => Some(NO_PEER),
        Fault::Deaf => Some(DEAF),
        Fault::SyncGroup(_) => None,
    }
}

/// Iterates over the tracked objects of an instance that its sync group does not track.
//=> not_inherited
pub(super) fn own<'a, 'g, T: PartialEq>(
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
