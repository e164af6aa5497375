//! Validates one `vrrp_instance` and applies its defaults, in the same order as keepalived.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::{InitialState, Preemption, Transport, UnicastPeers, VrrpInstance};
use vrrpd_model::units::{AdvertInterval, Family, Priority, Version};

use super::interval::{centiseconds, whole_seconds};
use super::{announce, notification};
use crate::context::Context;
use crate::draft::{GlobalDraft, InstanceDraft};
use crate::fault::Fault;
use crate::text::Position;

/// Builds the instance. Returns `None` if it cannot run, which is a fatal error in keepalived.
pub(super) fn complete(
    draft: InstanceDraft,
    global: &GlobalDraft,
    context: &mut Context<'_>,
) -> Option<VrrpInstance> {
    let strict = draft.strict.as_ref().map_or(global.strict, |strict| strict.value);
    Block { draft, global, context, strict }.run()
}

/// The state of validating one `vrrp_instance` block.
pub(super) struct Block<'b, 'c> {
    pub(super) draft: InstanceDraft,
    pub(super) global: &'b GlobalDraft,
    pub(super) context: &'b mut Context<'c>,
    pub(super) strict: bool,
}

/// The instance settings on which most other checks depend.
#[derive(Clone, Copy)]
pub(super) struct Basics {
    pub(super) family: Family,
    pub(super) version: Version,
    pub(super) priority: Priority,
    pub(super) state: InitialState,
}

impl Block<'_, '_> {
    fn run(mut self) -> Option<VrrpInstance> {
        let usable = self.minimum();
        let basics = self.basics();
        let advert_interval = self.advert_interval(basics.version);
        let authentication = self.authentication(basics, advert_interval);
        let authentication_unusable = authentication.is_none();
        let authentication = authentication.unwrap_or_default();
        let transport = self.transport(basics.family);
        let usable = self.link(&transport) && usable;
        self.unicast_source(basics.family, &transport);
        self.addresses(basics, &transport, &authentication);
        let preemption = self.preemption(basics);
        let down_timer_adverts = self.down_timer_adverts();
        let owner_ignore_adverts = self.owner_ignore_adverts(basics.priority);
        let own = self.own_interface(basics.family);
        self.tracked(basics.priority);
        let timer_expired_backup = self.timer_expired_backup();
        self.leftovers();
        let usable = self.addresses_left(basics.version) && usable;
        let vrid = self.draft.vrid.as_ref().map(|vrid| vrid.value).filter(|_| usable)?;
        let lower = self.losing();
        let receive_buffer = self.receive_buffer(basics, &authentication);
        let accept = self.accept(basics);
        let Self { mut draft, global, strict, .. } = self;
        let said = draft.as_said(vrid, advert_interval);
        Some(VrrpInstance {
            name: draft.name.value,
            family: basics.family,
            interface: draft.interface.map(|interface| interface.value),
            xmit_base: own.xmit_base,
            own_interface: own.of_instance.map(Box::new),
            address_interfaces: own.of_addresses,
            vrf: draft.vrf.map(|vrf| vrf.value),
            initial_state: basics.state,
            priority: basics.priority,
            down_timer_adverts,
            preemption,
            transport,
            track_source: draft.track_src_ip && draft.source.is_some(),
            source: draft.source.map(|source| source.value).or(own.source),
            authentication,
            authentication_unusable,
            v3_checksum_as_v2: draft.v3_checksum_as_v2.unwrap_or(global.v3_checksum_as_v2),
            notify: Arc::new(notification::complete(draft.hooks, global)),
            announce: announce::schedule(draft.garp, &global.garp, strict),
            skip_check_adv_addr: draft.skip_check_adv_addr || global.skip_check_adv_addr,
            lower_prio_no_advert: lower.0,
            higher_prio_send_advert: lower.1,
            owner_ignore_adverts,
            timer_expired_backup,
            strict,
            accept,
            receive_buffer,
            ..said
        })
    }

    /// Reports why the instance cannot run. Always returns `false`.
    pub(super) fn unusable(&mut self, what: impl Into<String>) -> bool {
        let name = self.draft.name.value.clone();
        self.context.problems.add(self.draft.name.place, Fault::Unusable { name, what: what.into() });
        false
    }

    /// Reports a keyword whose value is changed or ignored.
    pub(super) fn adjusted(&mut self, place: Position, keyword: &'static str, what: impl Into<String>) {
        self.context.problems.add(place, Fault::Adjusted { keyword, what: what.into() });
    }

    /// Checks that the instance has a VRID, and an interface unless it uses unicast.
    fn minimum(&mut self) -> bool {
        let mut usable = true;
        if self.draft.vrid.is_none() {
            let what = if self.draft.vrid_given { "has no valid" } else { "has no" };
            usable = self.unusable(format!("{what} `virtual_router_id`"));
        }
        if self.draft.interface.is_none() && self.draft.unicast.is_none() {
            usable = self.unusable("has no `interface`");
        }
        usable
    }

    fn basics(&mut self) -> Basics {
        let family = self.draft.family.unwrap_or(Family::V4);
        let given = self.draft.version.as_ref().map(|version| (version.value, version.place));
        let mut version = match (given, family) {
            (Some((version, _)), _) => version,
            (None, Family::V6) => Version::V3,
            (None, Family::V4) => self.global.version,
        };
        if let (Some((Version::V2, place)), Family::V6, true) = (given, family, self.strict) {
            self.adjusted(place, "version", "2 has no IPv6 in strict mode; 3 is used");
            version = Version::V3;
        }
        let wish = self.draft.state.as_ref().map(|state| state.value);
        let priority = match (&self.draft.priority, wish) {
            (Some(priority), _) => priority.value,
            (None, Some(InitialState::Master)) => Priority::OWNER,
            (None, _) => Priority::DEFAULT,
        };
        let owner = if priority.is_owner() { InitialState::Master } else { InitialState::Backup };
        let mut state = wish.unwrap_or(owner);
        if self.strict && state != owner {
            let place = self.draft.state.as_ref().map_or(self.draft.name.place, |state| state.place);
            self.adjusted(place, "state", "follows `priority` in strict mode");
            state = owner;
        }
        Basics { family, version, priority, state }
    }

    fn transport(&mut self, family: Family) -> Transport {
        if let Some(ttl) = self.draft.unicast_ttl.as_ref().filter(|_| self.draft.peers.is_empty()) {
            let place = ttl.place;
            self.adjusted(place, "unicast_ttl", "is left out without `unicast_peer`");
            self.draft.unicast_ttl = None;
        }
        let alone = self.draft.peers.is_empty() && self.draft.unicast_fault_no_peer;
        if !self.draft.peers.is_empty() || alone {
            if let Some(group) = self.draft.mcast_dst_ip.take() {
                self.adjusted(group.place, "mcast_dst_ip", "is left out beside `unicast_peer`");
            }
            if alone {
                let place = self.draft.unicast.unwrap_or(self.draft.name.place);
                let what = "holds this instance in FAULT: it has no peers".to_owned();
                self.context.problems.add(place, Fault::Remark { keyword: "unicast_fault_no_peer", what });
            }
            return Transport::Unicast(UnicastPeers {
                peers: std::mem::take(&mut self.draft.peers),
                ttl: self.draft.unicast_ttl.as_ref().map(|ttl| ttl.value),
                check_source: self.draft.check_unicast_src || self.global.check_unicast_src,
                old_checksum: self.old_checksum(),
            });
        }
        if let Some(place) = self.draft.unicast {
            let what = "a unicast keyword without `unicast_peer`; multicast is used";
            self.context.problems.add(place, Fault::Deprecated { keyword: "unicast", what });
        }
        let default = match family {
            Family::V4 => IpAddr::V4(self.global.group4),
            Family::V6 => IpAddr::V6(self.global.group6),
        };
        Transport::Multicast { group: self.draft.mcast_dst_ip.as_ref().map_or(default, |group| group.value) }
    }

    /// Checks that the interface and source address suit the transport. Returns whether the instance can run.
    fn link(&mut self, transport: &Transport) -> bool {
        let unicast = matches!(transport, Transport::Unicast(_));
        let Some(interface) = self.draft.interface.as_ref() else {
            return match (unicast, self.draft.source.as_ref().map(|source| source.value)) {
                // The missing interface has already been reported.
                _ if self.draft.unicast.is_none() => false,
                (false, _) => self.unusable("has no `interface`"),
                (true, None) => self.unusable("has neither `interface` nor `unicast_src_ip`"),
                (true, Some(IpAddr::V6(source))) if source.is_unicast_link_local() => {
                    self.unusable("has no `interface` for its link-local source address")
                }
                (true, Some(_)) => true,
            };
        };
        let (place, link) = (interface.place, self.context.host.link(&interface.value));
        let multicast = link.map(|link| link.multicast);
        if self.strict && unicast && multicast == Some(true) {
            return self.unusable("has unicast peers in strict mode");
        }
        if !unicast && multicast == Some(false) {
            self.adjusted(place, "interface", "takes no multicast; the instance stays in FAULT");
        }
        true
    }

    fn preemption(&mut self, basics: Basics) -> Preemption {
        let mut never = self.draft.nopreempt;
        if let Some(place) = never.filter(|_| basics.priority.is_owner()) {
            self.adjusted(place, "nopreempt", "is left out: the instance has priority 255");
            never = None;
        } else if let Some(place) = never.filter(|_| basics.state == InitialState::Master) {
            self.adjusted(place, "nopreempt", "is left out: the instance has `state MASTER`");
            never = None;
        }
        let delay = self.draft.preempt_delay.as_ref().map(|delay| (delay.value, delay.place));
        let Some((delay, place)) = delay.filter(|(delay, _)| !delay.is_zero()) else {
            return if never.is_some() { Preemption::Never } else { Preemption::Immediate };
        };
        let why = match (basics.state, self.strict, never) {
            (InitialState::Master, _, _) => "`state MASTER`",
            (_, true, _) => "strict mode",
            (_, _, Some(_)) => "`nopreempt`",
            (InitialState::Backup, false, None) => return Preemption::Delayed(delay),
        };
        self.adjusted(place, "preempt_delay", format!("is left out: the instance has {why}"));
        if never.is_some() { Preemption::Never } else { Preemption::Immediate }
    }

    fn down_timer_adverts(&mut self) -> u8 {
        const STANDARD: u8 = 3;
        let adverts = self.draft.down_timer_adverts.unwrap_or(self.global.down_timer_adverts);
        if self.strict && adverts != STANDARD {
            self.adjusted(self.draft.name.place, "down_timer_adverts", "is 3 in strict mode");
            return STANDARD;
        }
        adverts
    }

    /// Resolves `lower_prio_no_advert` and `higher_prio_send_advert`, in that order.
    fn losing(&mut self) -> (bool, bool) {
        if !self.strict {
            return (
                self.draft.lower_prio_no_advert.unwrap_or(self.global.lower_prio_no_advert),
                self.draft.higher_prio_send_advert.unwrap_or(self.global.higher_prio_send_advert),
            );
        }
        let place = self.draft.name.place;
        if self.draft.lower_prio_no_advert == Some(false) {
            self.adjusted(place, "lower_prio_no_advert", "is true in strict mode");
        }
        if self.draft.higher_prio_send_advert == Some(true) {
            self.adjusted(place, "higher_prio_send_advert", "is false in strict mode");
        }
        if self.draft.garp.lower_prio_repeat.is_some_and(|repeat| repeat > 0) {
            self.adjusted(place, "garp_lower_prio_repeat", "is 0 in strict mode");
        }
        if self.draft.garp.lower_prio_delay.is_some_and(|delay| delay > 0) {
            self.adjusted(place, "garp_lower_prio_delay", "is 0 in strict mode");
        }
        (true, false)
    }

    /// Resolves accept mode. In strict mode only an address owner accepts packets to the VIPs by default (RFC
    /// 9568 §6.4.3), and in strict VRRPv2 an explicit `accept` is ignored (RFC 3768 §6.4.3).
    fn accept(&mut self, basics: Basics) -> bool {
        let owner = basics.priority.is_owner();
        let asked = self.draft.accept.as_ref().map(|accept| (accept.place, accept.value));
        if let Some((place, true)) = asked.filter(|_| self.strict && basics.version == Version::V2 && !owner)
        {
            self.adjusted(place, "accept", "is taken back in strict mode, which keeps to RFC 3768");
            return false;
        }
        asked.map_or(!self.strict || owner, |(_, accepts)| accepts)
    }

    fn owner_ignore_adverts(&mut self, priority: Priority) -> bool {
        let given = self.draft.owner_ignore_adverts.as_ref().map(|given| (given.value, given.place));
        match (given, priority.is_owner()) {
            (Some((true, place)), false) => {
                self.adjusted(place, "owner_ignore_adverts", "is for priority 255 only and left out");
                false
            }
            (Some((false, place)), true) => {
                self.adjusted(place, "owner_ignore_adverts", "is true with priority 255");
                true
            }
            (Some((value, _)), _) => value,
            (None, true) => self.strict || self.global.owner_ignore_adverts,
            (None, false) => false,
        }
    }

    fn advert_interval(&mut self, version: Version) -> AdvertInterval {
        const DEFAULT: Duration = Duration::from_secs(1);
        let given = self.draft.advert_int.as_ref().map(|interval| (interval.value, interval.place));
        let (wanted, place) = given.unwrap_or((DEFAULT, self.draft.name.place));
        let interval = match version {
            Version::V2 => whole_seconds(wanted),
            Version::V3 => centiseconds(wanted),
        };
        if interval.duration() != wanted {
            let what = format!("of VRRPv{} is {interval} here", version.number());
            self.adjusted(place, "advert_int", what);
        }
        interval
    }

    /// Reports and drops keywords that depend on or conflict with another keyword.
    fn leftovers(&mut self) {
        if let Some(place) = self.draft.vmac_xmit_base.filter(|_| self.draft.vmac.is_none()) {
            self.adjusted(place, "vmac_xmit_base", "needs `use_vmac` and is left out");
        }
        if let Some(place) = self.draft.promote_secondaries.filter(|_| self.draft.vmac.is_some()) {
            self.adjusted(place, "promote_secondaries", "is implied by `use_vmac`");
            self.draft.promote_secondaries = None;
        }
        if let (Some(vrf), None) = (&self.draft.vrf, self.draft.unicast) {
            self.adjusted(vrf.place, "vrf", "needs unicast peers and is left out");
            self.draft.vrf = None;
        }
    }
}
