//! Validates one `vrrp_instance` and applies its defaults, in the same order as keepalived.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::{
    InitialState, OldChecksum, Preemption, Transport, UnicastPeers, VirtualAddress, VrrpInstance,
};
use vrrpd_model::units::{AdvertInterval, Family, Priority, Version};

use super::basics::Basics;
use super::interval::{centiseconds, whole_seconds};
use super::{addresses, announce, authentication, own_interface, packets, tracking, unicast_source};
use crate::context::Context;
use crate::draft::{GlobalDraft, InstanceDraft, Located, TrackDrafts, values};
use crate::enforcement::Enforcement;
use crate::problem_kind::ProblemKind;
use crate::validate::notification;

/// Builds the instance. Returns `None` if it cannot run, which is a fatal error in keepalived.
pub(in crate::validate) fn complete(
    draft: InstanceDraft,
    global: &GlobalDraft,
    context: &mut Context<'_>,
) -> Option<VrrpInstance> {
    let has_required = check_required(&draft, context);
    let basics = Basics::resolve(&draft, global, context);
    InstanceValidator { draft, global, context, basics }.run(has_required)
}

/// Checks that the instance has a VRID, and an interface unless it uses unicast.
fn check_required(draft: &InstanceDraft, context: &mut Context<'_>) -> bool {
    if draft.vrid.is_none() {
        report_unusable(draft, &context.problems.describe_missing("virtual_router_id"), context);
    }
    let lacks_interface = draft.interface.is_none() && draft.unicast.is_none();
    if lacks_interface {
        report_unusable(draft, &context.problems.describe_missing("interface"), context);
    }
    draft.vrid.is_some() && !lacks_interface
}

fn report_unusable(draft: &InstanceDraft, what: &str, context: &mut Context<'_>) {
    let name = draft.name.value.clone();
    context.problems.add(draft.name.position, ProblemKind::Unusable { name, what: what.to_owned() });
}

/// The state of validating one `vrrp_instance` block.
struct InstanceValidator<'b, 'c> {
    draft: InstanceDraft,
    global: &'b GlobalDraft,
    context: &'b mut Context<'c>,
    basics: Basics,
}

impl InstanceValidator<'_, '_> {
    fn run(mut self, usable: bool) -> Option<VrrpInstance> {
        let basics = self.basics;
        let advert_interval = self.advert_interval(basics.version);
        let authentication = authentication::resolve(&mut self.draft, basics, advert_interval, self.context);
        let authentication_unusable = authentication.is_none();
        let authentication = authentication.unwrap_or_default();
        let transport = self.transport(basics.family);
        let usable = self.check_link(&transport) && usable;
        unicast_source::check(&self.draft, basics.family, &transport, self.context);
        addresses::fit_into_advert(&mut self.draft, basics, &transport, &authentication, self.context);
        let preemption = self.preemption();
        let down_timer_adverts = self.down_timer_adverts();
        let owner_ignore_adverts = self.owner_ignore_adverts(basics.priority);
        let own = own_interface::resolve(&mut self.draft, basics, self.global, self.context);
        tracking::check_weights(&mut self.draft, basics.priority, self.context);
        let timer_expired_backup = self.timer_expired_backup();
        self.check_dependent_keywords();
        let usable = self.check_addresses(basics.version) && usable;
        let vrid = self.draft.vrid.as_ref().map(|vrid| vrid.value).filter(|_| usable)?;
        let (lower_prio_no_advert, higher_prio_send_advert) = self.advert_responses();
        let receive_buffer =
            packets::receive_buffer(&self.draft, basics, &authentication, self.global, self.context);
        let accept = self.accept();
        let Self { draft, global, basics: Basics { strict, .. }, .. } = self;
        let InstanceDraft {
            name,
            interface,
            vrf,
            source,
            track_src_ip,
            v3_checksum_as_v2,
            notify,
            garp,
            skip_check_adv_addr,
            use_vmac_addr,
            addresses,
            excluded,
            repeated,
            promote_secondaries,
            reset_connections,
            fast_handover,
            drain_connections,
            routes,
            rules,
            dont_track_primary,
            tracks,
            // The parser and the validation steps have already applied these fields.
            vrid: _,
            family: _,
            state: _,
            priority: _,
            advert_int: _,
            version: _,
            down_timer_adverts: _,
            nopreempt: _,
            preempt_delay: _,
            unicast: _,
            peers: _,
            unicast_ttl: _,
            check_unicast_src: _,
            unicast_fault_no_peer: _,
            mcast_dst_ip: _,
            auth_type: _,
            auth_pass: _,
            old_unicast_checksum: _,
            receive_buffer: _,
            listed: _,
            no_virtual_ipaddress: _,
            linkbeat_polling: _,
            lower_prio_no_advert: _,
            higher_prio_send_advert: _,
            owner_ignore_adverts: _,
            strict: _,
            accept: _,
            vmac: _,
            vmac_mac: _,
            ipvlan: _,
            own: _,
            grouped: _,
            address_vmacs: _,
            hmac: _,
            vmac_xmit_base: _,
            timer_expired_backup: _,
            sync_interface: _,
            client_probes: _,
            probes: _,
            lists_vips: _,
        } = draft;
        let TrackDrafts { interfaces, scripts, files, processes, bfds } = tracks;
        Some(VrrpInstance {
            name: name.value,
            vrid,
            advert_interval,
            family: basics.family,
            interface: interface.map(|interface| interface.value),
            xmit_base: own.xmit_base,
            own_interface: own.of_instance.map(Box::new),
            address_interfaces: own.of_addresses,
            vrf: vrf.map(|vrf| vrf.value),
            initial_state: basics.state,
            priority: basics.priority,
            down_timer_adverts,
            preemption,
            transport,
            track_source: track_src_ip && source.is_some(),
            source: source.map(|source| source.value).or(own.source),
            authentication,
            authentication_unusable,
            v3_checksum_as_v2: v3_checksum_as_v2.unwrap_or(global.v3_checksum_as_v2),
            notify: Arc::new(notification::complete(notify, global)),
            announce: announce::schedule(garp, &global.garp, strict),
            skip_check_adv_addr: skip_check_adv_addr || global.skip_check_adv_addr,
            lower_prio_no_advert,
            higher_prio_send_advert,
            owner_ignore_adverts,
            timer_expired_backup,
            strict,
            accept,
            receive_buffer,
            vmac_for_addresses: use_vmac_addr,
            addresses: values(addresses),
            excluded: values(excluded),
            repeated,
            promote_secondaries: promote_secondaries.is_some(),
            reset_connections,
            fast_handover: fast_handover.or(global.fast_handover).unwrap_or(false),
            is_ranked: false,
            drain_connections: drain_connections.or(global.drain_connections),
            routes,
            rules,
            dont_track_primary,
            track_interfaces: values(interfaces),
            track_scripts: values(scripts),
            track_files: values(files),
            track_processes: values(processes),
            track_bfds: values(bfds),
        })
    }

    /// Reports why the instance cannot run. Always returns `false`.
    fn unusable(&mut self, what: &str) -> bool {
        report_unusable(&self.draft, what, self.context);
        false
    }

    fn transport(&mut self, family: Family) -> Transport {
        if let Some(ttl) = self.draft.unicast_ttl.take_if(|_| self.draft.peers.is_empty()) {
            self.context.adjusted_with_warning(
                ttl.position,
                "unicast_ttl",
                "is ignored without `unicast_peer`",
            );
        }
        let has_no_peer = self.draft.peers.is_empty() && self.draft.unicast_fault_no_peer;
        if !self.draft.peers.is_empty() || has_no_peer {
            if let Some(group) = self.draft.mcast_dst_ip.take() {
                self.context.adjusted_rejecting_reload(
                    group.position,
                    "mcast_dst_ip",
                    "is ignored, because the instance has `unicast_peer`",
                );
            }
            if has_no_peer {
                let position = self.draft.unicast.unwrap_or(self.draft.name.position);
                let what = "keeps the instance in FAULT, because it has no `unicast_peer`";
                self.context.warn(position, "unicast_fault_no_peer", what);
            }
            return Transport::Unicast(UnicastPeers {
                peers: std::mem::take(&mut self.draft.peers),
                ttl: self.draft.unicast_ttl.as_ref().map(|ttl| ttl.value),
                check_source: self.draft.check_unicast_src || self.global.check_unicast_src,
                old_checksum: self.old_checksum(),
            });
        }
        if let Some(position) = self.draft.unicast {
            let what = "the instance has no valid `unicast_peer`, and the fallback to multicast is deprecated; add \
                 peers or remove the unicast keywords";
            self.context.problems.add(position, ProblemKind::Deprecated { keyword: "unicast", what });
        }
        let default = match family {
            Family::V4 => IpAddr::V4(self.global.vrrp.group4),
            Family::V6 => IpAddr::V6(self.global.vrrp.group6),
        };
        Transport::Multicast { group: self.draft.mcast_dst_ip.as_ref().map_or(default, |group| group.value) }
    }

    /// Checks that the interface and source address suit the transport. Returns whether the instance can run.
    fn check_link(&mut self, transport: &Transport) -> bool {
        let unicast = matches!(transport, Transport::Unicast(_));
        let Some(interface) = self.draft.interface.as_ref() else {
            return match (unicast, self.draft.source.as_ref().map(|source| source.value)) {
                // The missing interface has already been reported.
                _ if self.draft.unicast.is_none() => false,
                (false, _) => self.unusable(&self.context.problems.describe_missing("interface")),
                (true, None) => self.unusable("has neither `interface` nor `unicast_src_ip`"),
                (true, Some(IpAddr::V6(source))) if source.is_unicast_link_local() => {
                    self.unusable("has no `interface` for its link-local source address")
                }
                (true, Some(_)) => true,
            };
        };
        let (position, link) = (interface.position, self.context.host.link(&interface.value));
        let multicast = link.map(|link| link.multicast);
        if self.basics.strict && unicast && multicast == Some(true) {
            let what =
                "is not allowed in strict mode, so keepalived 2.4 does not start; unicast is used, as in 2.2";
            self.context.adjusted_with_warning(self.draft.unicast.unwrap_or(position), "unicast_peer", what);
        }
        if !unicast && multicast == Some(false) {
            self.context.adjusted(
                position,
                "interface",
                "does not support multicast, so the instance stays in FAULT; configure `unicast_peer`",
            );
        }
        true
    }

    fn preemption(&mut self) -> Preemption {
        let basics = self.basics;
        let mut never = self.draft.nopreempt;
        if let Some(position) = never.take_if(|_| basics.priority.is_owner()) {
            let what = "is ignored, because the instance has priority 255";
            self.context.adjusted_with(Enforcement::FailsCheck, position, "nopreempt", what);
        } else if let Some(position) = never.take_if(|_| basics.state == InitialState::Master) {
            self.context.adjusted_with(
                Enforcement::FailsCheck,
                position,
                "nopreempt",
                "is ignored, because the instance has `state MASTER`; remove it, or use `state BACKUP` and checks \
                 without a weight",
            );
        }
        let delay = self.draft.preempt_delay.as_ref().map(|delay| (delay.value, delay.position));
        let Some((delay, position)) = delay.filter(|(delay, _)| !delay.is_zero()) else {
            return if never.is_some() { Preemption::Never } else { Preemption::Immediate };
        };
        let has_state_master =
            self.draft.state.as_ref().is_some_and(|state| state.value == InitialState::Master);
        let why = match (basics.state, self.basics.strict, never) {
            (InitialState::Master, _, _) if has_state_master => "`state MASTER`",
            (InitialState::Master, _, _) => "priority 255",
            (_, true, _) => "strict mode",
            (_, _, Some(_)) => "`nopreempt`",
            (InitialState::Backup, false, None) => return Preemption::Delayed(delay),
        };
        // A node that does not preempt needs no delay.
        let enforcement =
            if self.draft.nopreempt.is_some() { Enforcement::WarnOnly } else { Enforcement::FailsCheck };
        let what = format!("is ignored, because the instance has {why}");
        self.context.adjusted_with(enforcement, position, "preempt_delay", what);
        if never.is_some() { Preemption::Never } else { Preemption::Immediate }
    }

    fn down_timer_adverts(&mut self) -> u8 {
        const STANDARD: u8 = 3;
        let adverts = self.draft.down_timer_adverts.unwrap_or(self.global.vrrp.down_timer_adverts);
        if self.basics.strict && adverts != STANDARD {
            self.context.adjusted_with_warning(
                self.draft.name.position,
                "down_timer_adverts",
                "must be 3 in strict mode; 3 is used",
            );
            return STANDARD;
        }
        adverts
    }

    /// Returns the effective `(lower_prio_no_advert, higher_prio_send_advert)`, after global defaults and strict mode.
    fn advert_responses(&mut self) -> (bool, bool) {
        if !self.basics.strict {
            return (
                self.draft.lower_prio_no_advert.unwrap_or(self.global.lower_prio_no_advert),
                self.draft.higher_prio_send_advert.unwrap_or(self.global.higher_prio_send_advert),
            );
        }
        let position = self.draft.name.position;
        if self.draft.lower_prio_no_advert == Some(false) {
            self.context.adjusted_with_warning(
                position,
                "lower_prio_no_advert",
                "must be true in strict mode; true is used",
            );
        }
        if self.draft.higher_prio_send_advert == Some(true) {
            self.context.adjusted_with_warning(
                position,
                "higher_prio_send_advert",
                "must be false in strict mode; false is used",
            );
        }
        if self.draft.garp.lower_prio_repeat.is_some_and(|repeat| repeat > 0) {
            self.context.adjusted_with_warning(
                position,
                "garp_lower_prio_repeat",
                "must be 0 in strict mode; 0 is used",
            );
        }
        if self.draft.garp.lower_prio_delay.is_some_and(|delay| delay > 0) {
            self.context.adjusted_with_warning(
                position,
                "garp_lower_prio_delay",
                "must be 0 in strict mode; 0 is used",
            );
        }
        (true, false)
    }

    /// Resolves accept mode. In strict mode only an address owner accepts packets to the VIPs by default (RFC
    /// 9568 §6.4.3), and in strict VRRPv2 an explicit `accept` is ignored (RFC 3768 §6.4.3).
    fn accept(&mut self) -> bool {
        let basics = self.basics;
        let owner = basics.priority.is_owner();
        let configured = self.draft.accept.as_ref().map(|accept| (accept.position, accept.value));
        if let Some((position, true)) =
            configured.filter(|_| self.basics.strict && basics.version == Version::V2 && !owner)
        {
            let what = "is ignored for VRRPv2 in strict mode, because RFC 3768 has no accept mode";
            self.context.adjusted(position, "accept", what);
            return false;
        }
        configured.map_or(!self.basics.strict || owner, |(_, accepts)| accepts)
    }

    fn owner_ignore_adverts(&mut self, priority: Priority) -> bool {
        let given = self.draft.owner_ignore_adverts.as_ref().map(|given| (given.value, given.position));
        match (given, priority.is_owner()) {
            (Some((true, position)), false) => {
                let what = "applies only to priority 255 and is ignored";
                self.context.adjusted_with_warning(position, "owner_ignore_adverts", what);
                false
            }
            (Some((false, position)), true) => {
                self.context.adjusted_with_warning(
                    position,
                    "owner_ignore_adverts",
                    "cannot be set to false at priority 255; true is used",
                );
                true
            }
            (Some((value, _)), _) => value,
            (None, true) => self.basics.strict || self.global.owner_ignore_adverts,
            (None, false) => false,
        }
    }

    fn advert_interval(&mut self, version: Version) -> AdvertInterval {
        const DEFAULT: Duration = Duration::from_secs(1);
        let given = self.draft.advert_int.as_ref().map(|interval| (interval.value, interval.position));
        let (wanted, position) = given.unwrap_or((DEFAULT, self.draft.name.position));
        let interval = match version {
            Version::V2 => whole_seconds(wanted),
            Version::V3 => centiseconds(wanted),
        };
        if interval.duration() != wanted {
            let what = format!("is not a valid interval for VRRPv{}; {interval} is used", version.number());
            self.context.adjusted(position, "advert_int", what);
        }
        interval
    }

    /// Warns about instance keywords that have no effect, such as `vrf` without unicast peers, and ignores them.
    fn check_dependent_keywords(&mut self) {
        if let Some(position) = self.draft.vmac_xmit_base.filter(|_| self.draft.vmac.is_none()) {
            self.context.adjusted_with_warning(position, "vmac_xmit_base", "needs `use_vmac` and is ignored");
        }
        if let Some(position) = self.draft.promote_secondaries.take_if(|_| self.draft.vmac.is_some()) {
            self.context.adjusted_with_warning(
                position,
                "promote_secondaries",
                "is redundant, because `use_vmac` implies it",
            );
        }
        if let Some(vrf) = self.draft.vrf.take_if(|_| self.draft.unicast.is_none()) {
            self.context.adjusted(vrf.position, "vrf", "needs unicast peers and is ignored");
        }
    }

    /// Returns whether the old VRRPv3 IPv4 checksum is sent, only accepted or rejected (`old_unicast_checksum`).
    fn old_checksum(&self) -> OldChecksum {
        match self.draft.old_unicast_checksum {
            None => OldChecksum::Accepted(self.global.vrrp.group4),
            Some(true) => OldChecksum::Sent(self.global.vrrp.group4),
            Some(false) => OldChecksum::Never,
        }
    }

    /// Resolves `timer_expired_backup`. It requires `nopreempt`, because a preempting instance would become
    /// MASTER again immediately.
    fn timer_expired_backup(&mut self) -> Option<Priority> {
        let best = self.draft.timer_expired_backup.take()?;
        if self.draft.nopreempt.is_none() {
            self.context.adjusted(best.position, "timer_expired_backup", "needs `nopreempt` and is ignored");
            return None;
        }
        Some(best.value)
    }

    /// Drops VIPs that have no interface. Returns whether the instance can run with the remaining ones.
    fn check_addresses(&mut self, version: Version) -> bool {
        if self.draft.interface.is_none() && self.draft.unicast.is_some() {
            let lacks_interface = |address: &mut Located<VirtualAddress>| address.value.dev.is_none();
            let addresses = self.draft.addresses.extract_if(.., lacks_interface);
            for Located { position, .. } in
                addresses.chain(self.draft.excluded.extract_if(.., lacks_interface))
            {
                let what = "entry needs `dev`, because the instance has no `interface`; the line is ignored";
                self.context.adjusted(position, "virtual_ipaddress", what);
            }
        }
        let mut may_be_empty = self.draft.no_virtual_ipaddress;
        if let Some(position) = may_be_empty.take_if(|_| self.basics.strict) {
            let (keyword, what) = ("no_virtual_ipaddress", "is ignored in strict mode".to_owned());
            self.context.problems.add(position, ProblemKind::Doubtful { keyword, what });
        }
        if !self.draft.addresses.is_empty() || may_be_empty.is_some() {
            return true;
        }
        let missing = self.context.problems.describe_missing("virtual_ipaddress");
        if version == Version::V3 || self.basics.strict {
            return self.unusable(&missing);
        }
        let (keyword, what) = ("vrrp_instance", format!("`{}` {missing}", self.draft.name.value));
        let enforcement =
            if self.draft.excluded.is_empty() { Enforcement::FailsCheck } else { Enforcement::WarnOnly };
        let problem = ProblemKind::Doubtful { keyword, what };
        self.context.problems.add_with_enforcement(self.draft.name.position, problem, None, enforcement);
        true
    }
}
