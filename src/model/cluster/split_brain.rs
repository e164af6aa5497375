//! Finds the differences between two nodes that keep one from receiving the other's adverts.
//!
//! The rules mirror the receive path in `vrrpd-proto`. Differences that it tolerates are not reported here: the address
//! list, the VRRPv3 interval, `v3_checksum_as_v2`, and each step of an HMAC rollout or key rotation.

use std::net::IpAddr;

use super::authentication;
use super::mismatch::{Mismatch, Side};
use super::settings::InstanceSettings;
use crate::config::{OldChecksum, Transport, UnicastPeers, VrrpInstance};
use crate::text::seconds;
use crate::units::{Family, Version};

/// Whether two multicast instances send and accept the same adverts, so that only one of them has to be compared with
/// the other nodes.
pub(super) fn are_interchangeable(first: &InstanceSettings, second: &InstanceSettings) -> bool {
    first.is_multicast()
        && first.transport == second.transport
        && first.vmac == second.vmac
        && first.advert_interval == second.advert_interval
        && first.authentication == second.authentication
        && first.secrets == second.secrets
        && !first.priority.is_owner()
        && !second.priority.is_owner()
        && shared_source(first, second).is_none()
}

/// Returns the source address of the adverts if both instances configure the same.
pub(super) fn shared_source(first: &InstanceSettings, second: &InstanceSettings) -> Option<IpAddr> {
    if first.source == second.source { first.source } else { None }
}

/// Whether an instance can never leave FAULT, and therefore cannot be a second MASTER.
pub(super) fn stays_in_fault(instance: &InstanceSettings) -> bool {
    instance.authentication_unusable
        || matches!(&instance.transport, Transport::Unicast(unicast) if unicast.peers.is_empty())
}

/// Compares two instances of one virtual router.
///
/// Losing the adverts of one direction is enough: the receiver stays MASTER whenever the sender should take over from it.
pub(super) fn compare(first: Side<'_>, second: Side<'_>) -> Vec<Mismatch> {
    let mut found = Vec::new();
    found.extend(transport(first, second));
    found.extend(xmit_base(first, second));
    found.extend(same_source(first, second));
    found.extend(version_or_interval(first, second));
    // VRRPv3 has no passwords, so different versions imply different authentication.
    if first.instance.version() == second.instance.version() {
        found.extend(authentication::compare(first, second));
    }
    found.extend(owners(first, second));

    for mismatch in unicast_delivery(first, second) {
        found.push(Mismatch { is_on_first: true, ..mismatch });
    }
    found.extend(unicast_delivery(second, first));
    found
}

/// Compares one node's instance before and after an edit. Returns a keyword whose change keeps the node from exchanging
/// adverts with peers that have not been edited yet.
pub fn incompatible_keyword(old: &VrrpInstance, new: &VrrpInstance) -> Option<&'static str> {
    if old.vrid != new.vrid {
        return Some("virtual_router_id");
    }

    let old = settings_with_secrets(old);
    let new = settings_with_secrets(new);
    if stays_in_fault(&old) || stays_in_fault(&new) {
        return None;
    }

    let first = Side { node: "", instance: &old };
    let second = Side { node: "", instance: &new };
    // Unicast peers differ from node to node, so one node's lists show nothing.
    if (old.is_multicast() || new.is_multicast())
        && let Some(mismatch) = transport(first, second)
    {
        return Some(mismatch.keyword);
    }
    if let Some(mismatch) = xmit_base(first, second) {
        return Some(mismatch.keyword);
    }
    if let Some(mismatch) = version_or_interval(first, second) {
        return Some(mismatch.keyword);
    }
    authentication::compare(first, second).map(|mismatch| mismatch.keyword)
}

fn settings_with_secrets(instance: &VrrpInstance) -> InstanceSettings {
    InstanceSettings { secrets: instance.authentication.clone(), ..InstanceSettings::of(instance, None) }
}

fn transport(first: Side<'_>, second: Side<'_>) -> Option<Mismatch> {
    let (a, b) = (first.node, second.node);
    match (&first.instance.transport, &second.instance.transport) {
        (Transport::Multicast { group: on_a }, Transport::Multicast { group: on_b }) => {
            if on_a == on_b {
                return None;
            }

            let text = format!(
                "{a} uses multicast group {on_a} and {b} uses {on_b}; use the same group on all nodes"
            );
            Some(Mismatch::new("multicast-differs", "mcast_dst_ip", text))
        }
        (Transport::Unicast(_), Transport::Multicast { .. }) => Some(mixed_transports(a, b)),
        (Transport::Multicast { .. }, Transport::Unicast(_)) => Some(mixed_transports(b, a)),
        (Transport::Unicast(on_a), Transport::Unicast(on_b)) => {
            // Without `unicast_src_ip` the nodes' addresses are unknown, but one address cannot be that of both.
            let has_sources = first.instance.source.is_some() && second.instance.source.is_some();
            let [peer_of_a] = &on_a.peers[..] else { return None };
            let [peer_of_b] = &on_b.peers[..] else { return None };
            if has_sources || peer_of_a.address != peer_of_b.address {
                return None;
            }

            let text = format!(
                "{a} and {b} both have {} as their only `unicast_peer`; each node must list the other's address",
                peer_of_a.address
            );
            Some(Mismatch::new("peers-one-sided", "unicast_peer", text))
        }
    }
}

fn mixed_transports(unicast: &str, multicast: &str) -> Mismatch {
    let text = format!(
        "{unicast} uses unicast and {multicast} uses multicast; configure `unicast_peer` on all nodes or on none"
    );
    Mismatch::new("peers-one-sided", "unicast_peer", text)
}

/// Linux delivers a multicast frame whose source is the address of a local VMAC only to that VMAC, so a node that
/// listens on the parent interface misses it.
fn xmit_base(first: Side<'_>, second: Side<'_>) -> Option<Mismatch> {
    let first_vmac = first.instance.vmac?;
    let second_vmac = second.instance.vmac?;
    let is_multicast = first.instance.is_multicast() && second.instance.is_multicast();
    if !is_multicast || first_vmac.mac != second_vmac.mac || first_vmac.xmit_base == second_vmac.xmit_base {
        return None;
    }

    let is_on_first = first_vmac.xmit_base;
    let (a, b) = if is_on_first { (first.node, second.node) } else { (second.node, first.node) };
    let text = format!(
        "{a} has `vmac_xmit_base` and receives no adverts from the VMAC of {b}; set it on all nodes or on none"
    );
    Some(Mismatch { is_on_first, ..Mismatch::new("multicast-differs", "vmac_xmit_base", text) })
}

fn same_source(first: Side<'_>, second: Side<'_>) -> Option<Mismatch> {
    let (a, b) = (first.node, second.node);
    let address = shared_source(first.instance, second.instance)?;

    if !first.instance.is_multicast() && !second.instance.is_multicast() {
        let text = format!(
            "{a} and {b} both have `unicast_src_ip {address}`; use each node's own address, or \
             add the comment `# vrrpd: allow peers-one-sided` above it if the nodes are behind NAT"
        );
        return Some(Mismatch {
            may_be_nat: true,
            ..Mismatch::new("peers-one-sided", "unicast_src_ip", text)
        });
    }

    // Multicast adverts may arrive despite their source address, but it cannot break a tie.
    if first.instance.priority == second.instance.priority {
        let text = format!(
            "{a} and {b} have the same priority and both send from {address}; use each node's own address"
        );
        return Some(Mismatch::new("equal-priority", "priority", text));
    }
    None
}

fn version_or_interval(first: Side<'_>, second: Side<'_>) -> Option<Mismatch> {
    let (a, b) = (first.node, second.node);
    let on_a = first.instance.advert_interval;
    let on_b = second.instance.advert_interval;

    if on_a.version() != on_b.version() {
        let text = format!(
            "{a} uses VRRPv{} and {b} uses VRRPv{}; use the same version on all nodes",
            on_a.version().number(),
            on_b.version().number()
        );
        return Some(Mismatch::new("version-differs", "version", text));
    }

    if on_a != on_b && on_a.version() == Version::V2 {
        let text = format!(
            "`advert_int` is {} on {a} and {} on {b}; VRRPv2 needs the same interval on all nodes",
            seconds(on_a.duration()),
            seconds(on_b.duration())
        );
        return Some(Mismatch::new("interval-differs", "advert_int", text));
    }
    None
}

fn owners(first: Side<'_>, second: Side<'_>) -> Option<Mismatch> {
    let are_owners = first.instance.priority.is_owner() && second.instance.priority.is_owner();
    let ignores_adverts = first.instance.owner_ignore_adverts || second.instance.owner_ignore_adverts;
    if !are_owners || !ignores_adverts {
        return None;
    }

    let text = format!(
        "{} and {} both have priority 255, and an address owner ignores adverts under `owner_ignore_adverts` or \
         strict mode; lower the priority on one node",
        first.node, second.node
    );
    Some(Mismatch::new("equal-priority", "priority", text))
}

/// Checks that the unicast adverts of `sender` reach `receiver`, and that `receiver` accepts them.
fn unicast_delivery(sender: Side<'_>, receiver: Side<'_>) -> Vec<Mismatch> {
    let mut found = Vec::new();
    if let Transport::Unicast(sent) = &sender.instance.transport
        && let Transport::Unicast(accepted) = &receiver.instance.transport
    {
        found.extend(missing_peer(sender, sent, receiver));
        found.extend(ttl(sender, sent, receiver, accepted));
        found.extend(checksum(sender, sent, receiver, accepted));
    }
    found
}

fn missing_peer(sender: Side<'_>, sent: &UnicastPeers, receiver: Side<'_>) -> Option<Mismatch> {
    let (a, b) = (sender.node, receiver.node);
    let text = match receiver.instance.source {
        // `same_source` reports the cause.
        Some(address) if sender.instance.source == Some(address) => return None,
        Some(address) if sent.peers.iter().all(|peer| peer.address != address) => {
            format!(
                "{a} sends no adverts to {b}; add {address} to `unicast_peer` on {a}, or the comment \
                 `# vrrpd: allow peers-one-sided` above it if {a} reaches {b} through NAT or a secondary address"
            )
        }
        None if sent.peers.iter().all(|peer| Some(peer.address) == sender.instance.source) => {
            format!("{a} sends adverts only to itself; add the address of {b} to `unicast_peer` on {a}")
        }
        _ => return None,
    };

    let may_be_nat = receiver.instance.source.is_some();
    Some(Mismatch { may_be_nat, ..Mismatch::new("peers-one-sided", "unicast_peer", text) })
}

/// Compares the sender's TTL with the receiver's range. A TTL above `max_ttl` may still be accepted after routing.
fn ttl(
    sender: Side<'_>,
    sent: &UnicastPeers,
    receiver: Side<'_>,
    accepted: &UnicastPeers,
) -> Option<Mismatch> {
    let (a, b) = (sender.node, receiver.node);
    let peer = match &accepted.peers[..] {
        [only] if sender.instance.source.is_none() => only,
        peers => peers.iter().find(|peer| Some(peer.address) == sender.instance.source)?,
    };

    let (min, max) = (peer.min_ttl, peer.max_ttl);
    let text = if min > max {
        format!("{b} accepts no TTL from {a}: `min_ttl {min}` is above `max_ttl {max}`; correct the range")
    } else if let Some(ttl) = sent.ttl
        && ttl < min
    {
        format!(
            "{a} sends adverts with TTL {ttl}, below `min_ttl {min}` on {b}; raise `unicast_ttl` or lower `min_ttl`"
        )
    } else {
        return None;
    };
    Some(Mismatch::new("ttl-rejected", "unicast_ttl", text))
}

fn checksum(
    sender: Side<'_>,
    sent: &UnicastPeers,
    receiver: Side<'_>,
    accepted: &UnicastPeers,
) -> Option<Mismatch> {
    let OldChecksum::Sent(group) = sent.old_checksum else { return None };
    let instance = sender.instance;
    let is_used =
        instance.version() == Version::V3 && instance.family == Family::V4 && !instance.v3_checksum_as_v2;
    if !is_used {
        return None;
    }
    if let OldChecksum::Accepted(other) | OldChecksum::Sent(other) = accepted.old_checksum
        && other == group
    {
        return None;
    }

    let (a, b) = (sender.node, receiver.node);
    let text = format!("{b} rejects the checksum that {a} sends; remove `old_unicast_checksum` on {a}");
    Some(Mismatch::new("checksum-differs", "old_unicast_checksum", text))
}
