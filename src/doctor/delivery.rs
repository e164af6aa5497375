//! Finds out whether this host receives and sends the adverts of an instance.

use std::net::IpAddr;

use vrrpd_model::units::IfIndex;
use vrrpd_proto::packet::format_addresses;
use vrrpd_proto::track::Interfaces;

use super::adverts::FlowKey;
use super::code::{Code, Severity};
use super::firewall::{Direction, FirewallHint};
use super::observation::{Hook, Observation, PeerTest, ReversePath, TestResult};
use super::plan::Destination;
use super::report::{Finding, bounded};
use super::shell::{SAVE_SYSCTL, Shell, interface_setting};
use super::target::Target;
use super::traffic::{FlowRef, Role, Traffic};

/// The inputs for the findings about one instance's adverts.
pub(super) struct Delivery<'a> {
    pub(super) target: &'a Target<'a>,
    pub(super) traffic: &'a Traffic<'a>,
    pub(super) observation: &'a Observation,
    pub(super) interfaces: &'a Interfaces,
    /// The daemon's own nftables table.
    pub(super) own_table: &'a str,
    pub(super) shell: Shell<'a>,
}

impl Delivery<'_> {
    /// Returns the findings about incoming adverts. The advert logs must be complete.
    pub(super) fn incoming(&self) -> Vec<Finding> {
        // A VMAC that no daemon listens on delivers nothing, whatever the firewall does.
        if self.target.endpoint.upper.is_some_and(|upper| self.observation.idle_uppers.contains(&upper)) {
            return self.dropped_test().into_iter().collect();
        }
        let dropped = bounded(self.traffic.peers.iter().filter_map(|peer| self.dropped(*peer)));
        if !dropped.is_empty() {
            return dropped;
        }
        let finding = if self.traffic.peers.is_empty() {
            self.unreachable_peer().or_else(|| self.dropped_test())
        } else {
            self.accepted_only_as_replies()
        };
        finding.into_iter().collect()
    }

    /// Returns the finding about outgoing adverts, if any.
    pub(super) fn outgoing(&self, holds_vip: bool) -> Option<Finding> {
        self.traffic.is_send_blocked.then(|| {
            let mut finding = Finding::new(Code::CannotSend, "this host blocks outgoing adverts".to_owned());
            self.hint().add_to(&mut finding, Direction::Out);
            // The test packet of a unicast instance has another destination than its adverts.
            if !self.target.is_multicast() && !self.hint().blocks_all_output() {
                finding.message += ", unless a rule accepts only packets to the peer's address";
                let is_confirmed = self.observation.can_send(&self.target.settings.name) == Some(false);
                // A running peer that receives no adverts from the holder would be advertising.
                if !is_confirmed && (!holds_vip || self.traffic.peers.is_empty()) {
                    finding.severity = Severity::Warning;
                    let reason = if holds_vip {
                        "the peers may be switched off"
                    } else {
                        "this node does not hold the VIP"
                    };
                    finding.notes.push(format!("{reason}, so only a multicast test packet was tried"));
                }
            }
            finding
        })
    }

    /// Reports a multicast master whose adverts never appear on the link, although the test packet is not rejected.
    /// The capture must have lasted longer than the advert interval.
    pub(super) fn lost_on_output(&self) -> Option<Finding> {
        let has_tried = self.observation.can_send(&self.target.settings.name).is_some();
        let is_lost = self.traffic.own.is_empty() && !self.traffic.is_send_blocked;
        (self.target.is_multicast() && has_tried && is_lost).then(|| {
            let message = "this node is MASTER, but none of its adverts leaves this host".to_owned();
            let note =
                "check the outgoing firewall rules, including the nftables hook `egress`, and tc filters";
            Finding { notes: vec![note.to_owned()], ..Finding::new(Code::CannotSend, message) }
        })
    }

    /// Adds the output chains to the finding about a VIP on a node that may be a master whose adverts do not leave. The
    /// test packet does not reveal a rule that blocks only the peer's address.
    pub(super) fn add_outgoing_hint(&self, finding: &mut Finding) {
        let is_silent = self.traffic.role != Role::NotMaster
            && self.traffic.own.is_empty()
            && !self.traffic.is_send_blocked
            && self.traffic.peer_master().is_some();
        if is_silent && !self.target.is_multicast() && self.hint().has_suspects(Direction::Out) {
            finding.notes.push("this host's firewall may block the adverts to the peer".to_owned());
            self.hint().add_to(finding, Direction::Out);
        }
    }

    /// Returns a note if neither adverts nor test packets show whether the firewall accepts the peers.
    pub(super) fn translation_note(&self) -> Option<String> {
        let tests = &self.observation.tests.get(&self.target.endpoint)?.peers;
        let has_result = |result| tests.iter().any(|test| test.result == result);
        if !self.traffic.peers.is_empty()
            || !has_result(TestResult::Translated)
            || has_result(TestResult::Delivered)
        {
            return None;
        }
        Some(
            "a test packet was dropped after source NAT had replaced the peer's address, which proves nothing; check \
             that the firewall accepts the peer's adverts, or run `vrrpd doctor` while this node is BACKUP"
                .to_owned(),
        )
    }

    fn dropped(&self, (key, flow): FlowRef<'_>) -> Option<Finding> {
        let (source, arrived) = (key.source, flow.count);
        let dropped = arrived.saturating_sub(self.delivered(key));
        // A single lost advert among several does not affect the election.
        if dropped < arrived && (dropped < 2 || dropped < arrived / 2) {
            return None;
        }
        let adverts = format!("adverts from {source} ({dropped} of {arrived})");
        let interface = self.target.receiving_interface().unwrap_or(key.interface);
        if let Some(path) = self.failed_path(interface, source) {
            let message = format!("rp_filter drops {adverts}");
            return Some(self.rp_filter_finding(Code::ReversePath, message, path));
        }
        let mut finding = Finding::new(Code::AdvertsDropped, format!("this host drops {adverts}"));
        if source.is_ipv6() && self.target.endpoint.source.is_none() {
            let name = self.name_of(key.interface);
            finding.notes.push(format!("{name} has no link-local address; check its disable_ipv6 sysctl"));
        }
        let is_local = source.is_ipv4() && self.interfaces.holding(source).is_some();
        if is_local {
            let note =
                format!("{source} is also an address of this host, so the kernel rejects it as a source");
            finding.notes.push(note);
            let setting = interface_setting(&self.name_of(interface), "accept_local=1");
            finding.commands.extend(self.shell.sysctl(&[setting]));
            finding.notes.push(SAVE_SYSCTL.to_owned());
        }
        let test = self.observation.tests.get(&self.target.endpoint).and_then(|tests| tests.own);
        if !is_local || test != Some(TestResult::Delivered) {
            self.hint().add_to(&mut finding, Direction::In);
        }
        Some(finding)
    }

    /// Counts the adverts of a captured flow that reached a socket on the interface where the daemon listens.
    fn delivered(&self, arrived: &FlowKey) -> u32 {
        let expected = self.target.receiving_interface();
        let vrf = expected.and_then(|index| self.interfaces.by_index(index)?.vrf);
        let is_copy = |(key, _): &FlowRef<'_>| {
            FlowKey { interface: arrived.interface, ..**key } == *arrived
                && (expected.is_none_or(|index| index == key.interface) || vrf == Some(key.interface))
        };
        let copies = self.observation.delivered.with_vrid(arrived.vrid).filter(is_copy);
        copies.map(|(_, flow)| flow.count).max().unwrap_or(0)
    }

    /// Reports a silent unicast peer whose adverts would fail the reverse-path check.
    fn unreachable_peer(&self) -> Option<Finding> {
        let Destination::Peers(peers) = &self.target.endpoint.destination else { return None };
        let interface = self.target.receiving_interface()?;
        let path = peers.iter().find_map(|peer| self.failed_path(interface, *peer))?;
        let message =
            format!("no peer is advertising, but rp_filter would drop adverts from {}", path.source);
        Some(self.rp_filter_finding(Code::AdvertsWouldBeDropped, message, path))
    }

    /// Reports a dropped test packet. It stands in for the adverts of peers that are silent.
    fn dropped_test(&self) -> Option<Finding> {
        let tests = self.observation.tests.get(&self.target.endpoint)?;
        let (is_dropped, limit) = if tests.peers.is_empty() {
            // Without an ingress chain, the packet on the parent can only have failed a rule that adverts do not meet.
            let has_ingress =
                self.observation.firewall.chains.iter().any(|chain| chain.hook == Hook::Ingress);
            let results = [tests.own, tests.on_parent.filter(|_| has_ingress)];
            (results.contains(&Some(TestResult::Dropped)), "only the peer's address")
        } else {
            let is_dropped = tests.peers.iter().any(|test| test.result == TestResult::Dropped);
            (is_dropped, "only packets from the peer's address to this host's")
        };
        is_dropped.then(|| {
            let fault = if self.traffic.peers.is_empty() {
                "no peer is advertising, but this host would drop its adverts"
            } else {
                "this host would drop adverts if the daemon ran"
            };
            let message = format!("{fault}, unless a rule accepts {limit}");
            let mut finding = Finding::new(Code::AdvertsWouldBeDropped, message);
            self.hint().add_to(&mut finding, Direction::In);
            finding
        })
    }

    /// Reports unicast adverts that pass the firewall only because this node has once sent some itself.
    fn accepted_only_as_replies(&self) -> Option<Finding> {
        let is_reply = |test: &&PeerTest| {
            test.result == TestResult::Dropped
                && test.is_tracked_as_reply == Some(true)
                && self.traffic.peers.iter().any(|(key, _)| key.source == test.peer)
        };
        let tests = self.observation.tests.get(&self.target.endpoint)?;
        let peers: Vec<IpAddr> = tests.peers.iter().filter(is_reply).map(|test| test.peer).collect();
        (!peers.is_empty()).then(|| {
            let message = format!(
                "this host accepts adverts from {} only as an established connection, unless a rule accepts only \
                 packets from the peer's address to this host's",
                format_addresses(peers.into_iter())
            );
            let mut finding = Finding::new(Code::AdvertsWouldBeDropped, message);
            let effect = "after a reboot, this node would drop them and take the VIP from a healthy master";
            finding.notes.push(effect.to_owned());
            self.hint().add_to(&mut finding, Direction::In);
            finding
        })
    }

    fn failed_path(&self, interface: IfIndex, source: IpAddr) -> Option<ReversePath> {
        let mut paths = self.observation.reverse_paths.iter().copied();
        paths.find(|path| path.interface == interface && path.source == source)
    }

    fn rp_filter_finding(&self, code: Code, message: String, path: ReversePath) -> Finding {
        let (interface, level) =
            (self.name_of(path.interface), path.filter_of_all.max(path.filter_of_interface));
        let note = format!(
            "rp_filter is {level} on {interface}, and no route to {} uses that interface",
            path.source
        );
        // The loose mode would still reject a source to which there is no route at all.
        let levels = [("all", path.filter_of_all), (&*interface, path.filter_of_interface)];
        let enabled = levels.into_iter().filter(|(_, level)| *level != 0);
        let settings: Vec<String> = enabled.map(|(name, _)| interface_setting(name, "rp_filter=0")).collect();
        let commands = Vec::from_iter(self.shell.sysctl(&settings));
        Finding { notes: vec![note, SAVE_SYSCTL.to_owned()], commands, ..Finding::new(code, message) }
    }

    fn name_of(&self, index: IfIndex) -> String {
        self.interfaces
            .by_index(index)
            .map_or_else(|| format!("#{}", index.get()), |link| link.name.to_string())
    }

    fn hint(&self) -> FirewallHint<'_> {
        let link = self.target.receiving_interface().and_then(|index| self.interfaces.by_index(index));
        FirewallHint {
            observation: self.observation,
            endpoint: &self.target.endpoint,
            interface: link.map(|link| &link.name),
            own_table: self.own_table,
            shell: self.shell,
        }
    }
}
