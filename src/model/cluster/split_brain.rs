//! Finds the differences between two nodes that keep one from receiving the other's adverts.
//!
//! The rules mirror the receive path in `vrrpd-proto`. Differences that it tolerates are not reported here: the address
//! list, the VRRPv3 interval, `v3_checksum_as_v2`, and each step of an HMAC rollout or key rotation.

use std::net::IpAddr;

use super::settings::{AuthSettings, HmacSettings, InstanceSettings};
use crate::config::{Authentication, HmacKey, HmacMode, OldChecksum, Transport, UnicastPeers, VrrpInstance};
use crate::text::seconds;
use crate::units::{Family, Version};

/// One node's instance of a virtual router.
#[derive(Clone, Copy)]
pub(super) struct Side<'m> {
    pub(super) node: &'m str,
    pub(super) instance: &'m InstanceSettings,
}

/// A difference that causes split brain.
pub(super) struct Mismatch {
    pub(super) code: &'static str,
    /// The keyword to correct.
    pub(super) keyword: &'static str,
    /// Describes the difference and its remedy. It never contains a secret.
    pub(super) text: String,
    /// Whether the error is in the first node's configuration. Otherwise it is reported for the second node.
    pub(super) is_on_first: bool,
    /// Whether NAT or a secondary address may explain the difference.
    pub(super) may_be_nat: bool,
}

impl Mismatch {
    pub(super) fn new(code: &'static str, keyword: &'static str, text: String) -> Self {
        Self { code, keyword, text, is_on_first: false, may_be_nat: false }
    }
}

/// Whether two multicast instances send and accept the same adverts, so that only one of them has to be compared with
/// the other nodes.
pub(super) fn are_interchangeable(one: &InstanceSettings, other: &InstanceSettings) -> bool {
    one.is_multicast()
        && one.transport == other.transport
        && one.vmac == other.vmac
        && one.advert_interval == other.advert_interval
        && one.authentication == other.authentication
        && one.secrets == other.secrets
        && !one.priority.is_owner()
        && !other.priority.is_owner()
        && shared_source(one, other).is_none()
}

/// Returns the source address of the adverts if both instances configure the same.
pub(super) fn shared_source(one: &InstanceSettings, other: &InstanceSettings) -> Option<IpAddr> {
    one.source.filter(|_| one.source == other.source)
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
        let difference = authentication(first, second).or_else(|| authentication(second, first));
        found.extend(difference.map(|(keyword, text)| Mismatch::new("secret-differs", keyword, text)));
    }
    found.extend(owners(first, second));
    for (sender, receiver, is_on_first) in [(first, second, true), (second, first, false)] {
        let (Transport::Unicast(sent), Transport::Unicast(accepted)) =
            (&sender.instance.transport, &receiver.instance.transport)
        else {
            continue;
        };
        let problems = [
            missing_peer(sender, sent, receiver),
            ttl(sender, sent, receiver, accepted),
            checksum(sender, sent, receiver, accepted),
        ];
        found.extend(problems.into_iter().flatten().map(|problem| Mismatch { is_on_first, ..problem }));
    }
    found
}

/// Compares one node's instance before and after an edit. Returns a keyword whose change keeps the node from exchanging
/// adverts with peers that have not been edited yet.
pub fn incompatible_keyword(old: &VrrpInstance, new: &VrrpInstance) -> Option<&'static str> {
    if old.vrid != new.vrid {
        return Some("virtual_router_id");
    }
    let [old, new] = [old, new].map(|one| InstanceSettings {
        secrets: one.authentication.clone(),
        ..InstanceSettings::of(one, None)
    });
    if stays_in_fault(&old) || stays_in_fault(&new) {
        return None;
    }
    let [first, second] = [&old, &new].map(|instance| Side { node: "", instance });
    // Unicast peers differ from node to node, so one node's lists show nothing.
    let transport = transport(first, second).filter(|_| old.is_multicast() || new.is_multicast());
    match transport.or_else(|| xmit_base(first, second)).or_else(|| version_or_interval(first, second)) {
        Some(mismatch) => Some(mismatch.keyword),
        None => Some(authentication(first, second).or_else(|| authentication(second, first))?.0),
    }
}

fn transport(first: Side<'_>, second: Side<'_>) -> Option<Mismatch> {
    let (a, b) = (first.node, second.node);
    let mixed = |unicast, multicast| {
        let text = format!(
            "{unicast} uses unicast and {multicast} uses multicast; configure `unicast_peer` on all nodes or on none"
        );
        Some(Mismatch::new("peers-one-sided", "unicast_peer", text))
    };
    match (&first.instance.transport, &second.instance.transport) {
        (Transport::Multicast { group: one }, Transport::Multicast { group: other }) => {
            (one != other).then(|| {
                let text = format!(
                    "{a} uses multicast group {one} and {b} uses {other}; use the same group on all nodes"
                );
                Mismatch::new("multicast-differs", "mcast_dst_ip", text)
            })
        }
        (Transport::Unicast(_), Transport::Multicast { .. }) => mixed(a, b),
        (Transport::Multicast { .. }, Transport::Unicast(_)) => mixed(b, a),
        (Transport::Unicast(one), Transport::Unicast(other)) => {
            // Without `unicast_src_ip` the nodes' addresses are unknown, but one address cannot be that of both.
            let has_source = first.instance.source.is_some() && second.instance.source.is_some();
            let ([one], [other]) = (&one.peers[..], &other.peers[..]) else { return None };
            (one.address == other.address && !has_source).then(|| {
                let text = format!(
                    "{a} and {b} both have {} as their only `unicast_peer`; each node must list the other's address",
                    one.address
                );
                Mismatch::new("peers-one-sided", "unicast_peer", text)
            })
        }
    }
}

/// Linux delivers a multicast frame whose source is the address of a local VMAC only to that VMAC, so a node that
/// listens on the parent interface misses it.
fn xmit_base(first: Side<'_>, second: Side<'_>) -> Option<Mismatch> {
    let (one, other) = (first.instance.vmac?, second.instance.vmac?);
    let is_multicast = first.instance.is_multicast() && second.instance.is_multicast();
    (is_multicast && one.mac == other.mac && one.xmit_base != other.xmit_base).then(|| {
        let (a, b) = if one.xmit_base { (first.node, second.node) } else { (second.node, first.node) };
        let text = format!(
            "{a} has `vmac_xmit_base` and receives no adverts from the VMAC of {b}; set it on all nodes or on none"
        );
        Mismatch { is_on_first: one.xmit_base, ..Mismatch::new("multicast-differs", "vmac_xmit_base", text) }
    })
}

fn same_source(first: Side<'_>, second: Side<'_>) -> Option<Mismatch> {
    let (a, b) = (first.node, second.node);
    let address = shared_source(first.instance, second.instance)?;
    match (&first.instance.transport, &second.instance.transport) {
        (Transport::Unicast(_), Transport::Unicast(_)) => {
            let text = format!(
                "{a} and {b} both have `unicast_src_ip {address}`; use each node's own address, or \
                 `--allow peers-one-sided` if the nodes are behind NAT"
            );
            Some(Mismatch { may_be_nat: true, ..Mismatch::new("peers-one-sided", "unicast_src_ip", text) })
        }
        // Multicast adverts may arrive despite their source address, but it cannot break a tie.
        _ => (first.instance.priority == second.instance.priority).then(|| {
            let text = format!(
                "{a} and {b} have the same priority and both send from {address}; use each node's own address"
            );
            Mismatch::new("equal-priority", "priority", text)
        }),
    }
}

fn version_or_interval(first: Side<'_>, second: Side<'_>) -> Option<Mismatch> {
    let (a, b) = (first.node, second.node);
    let (one, other) = (first.instance.advert_interval, second.instance.advert_interval);
    if one.version() != other.version() {
        let (one, other) = (one.version().number(), other.version().number());
        let text =
            format!("{a} uses VRRPv{one} and {b} uses VRRPv{other}; use the same version on all nodes");
        return Some(Mismatch::new("version-differs", "version", text));
    }
    (one != other && one.version() == Version::V2).then(|| {
        let (one, other) = (seconds(one.duration()), seconds(other.duration()));
        let text = format!(
            "`advert_int` is {one} on {a} and {other} on {b}; VRRPv2 needs the same interval on all nodes"
        );
        Mismatch::new("interval-differs", "advert_int", text)
    })
}

/// Returns the keyword and the reason if `receiver` rejects the authentication of `sender`.
fn authentication(sender: Side<'_>, receiver: Side<'_>) -> Option<(&'static str, String)> {
    use AuthSettings::{Ah, Hmac, None as Plain, Pass, Unknown};
    let (a, b) = (sender.node, receiver.node);
    let (sent, wanted) = (&sender.instance.authentication, &receiver.instance.authentication);
    let kinds_differ = || {
        let (one, other) = (describe(sent), describe(wanted));
        let keyword = if matches!((sent, wanted), (Hmac(_), _) | (_, Hmac(_))) {
            "auth_hmac"
        } else {
            "authentication"
        };
        Some((
            keyword,
            format!("{a} uses {one} and {b} uses {other}; use the same authentication on all nodes"),
        ))
    };
    match (sent, wanted) {
        (Unknown, _) | (_, Unknown) => None,
        // VRRPv2 adverts over IPv6 have no field for the password.
        (Pass, Pass) if sender.instance.family == Family::V6 => None,
        (Pass, Pass) | (Ah, Ah) => (sender.instance.secrets != receiver.instance.secrets).then(|| {
            (
                "authentication",
                format!("{a} and {b} have different passwords; use the same `auth_pass` on all nodes"),
            )
        }),
        (Hmac(own), Hmac(other)) if own.mode != HmacMode::ReceiveOnly => {
            hmac_key(sender, own, receiver, other).map(|text| ("auth_hmac", text))
        }
        (Hmac(own), _) if own.mode != HmacMode::ReceiveOnly => kinds_differ(),
        // The sender's adverts are not authenticated.
        (Plain | Hmac(_), Plain) => None,
        (Plain | Hmac(_), Hmac(other)) if other.mode != HmacMode::Enforce => None,
        _ => kinds_differ(),
    }
}

fn describe(authentication: &AuthSettings) -> &'static str {
    match authentication {
        AuthSettings::Unknown => "an unknown authentication",
        AuthSettings::None => "no authentication",
        AuthSettings::Pass => "`auth_type PASS`",
        AuthSettings::Ah => "`auth_type AH`",
        AuthSettings::Hmac(hmac) => match hmac.mode {
            HmacMode::Enforce => "`auth_hmac` with `mode enforce`",
            HmacMode::Permissive => "`auth_hmac` with `mode permissive`",
            HmacMode::ReceiveOnly => "`auth_hmac` with `mode receive-only`",
        },
    }
}

fn hmac_key(
    sender: Side<'_>,
    own: &HmacSettings,
    receiver: Side<'_>,
    other: &HmacSettings,
) -> Option<String> {
    let (a, b, id) = (sender.node, receiver.node, own.active);
    if !other.key_ids.contains(&id) {
        return Some(format!(
            "{a} signs adverts with HMAC key {id}, which {b} does not have; add the key on {b}"
        ));
    }
    (known_key(sender.instance, id)? != known_key(receiver.instance, id)?)
        .then(|| format!("HMAC key {id} differs between {a} and {b}; use the same secret on all nodes"))
}

/// Returns an HMAC key of an instance if its secret is available for the comparison.
fn known_key(instance: &InstanceSettings, id: u8) -> Option<&HmacKey> {
    let Authentication::Hmac(hmac) = &instance.secrets else { return None };
    hmac.keys.iter().find(|key| key.id == id)
}

fn owners(first: Side<'_>, second: Side<'_>) -> Option<Mismatch> {
    let both = [first.instance, second.instance];
    let is_deadlock =
        both.iter().all(|one| one.priority.is_owner()) && both.iter().any(|one| one.owner_ignore_adverts);
    is_deadlock.then(|| {
        let text = format!(
            "{} and {} both have priority 255, and an address owner ignores adverts under `owner_ignore_adverts` or \
             strict mode; lower the priority on one node",
            first.node, second.node
        );
        Mismatch::new("equal-priority", "priority", text)
    })
}

fn missing_peer(sender: Side<'_>, sent: &UnicastPeers, receiver: Side<'_>) -> Option<Mismatch> {
    let (a, b) = (sender.node, receiver.node);
    let text = match receiver.instance.source {
        // `same_source` reports the cause.
        Some(address) if sender.instance.source == Some(address) => return None,
        Some(address) if sent.peers.iter().all(|peer| peer.address != address) => {
            format!(
                "{a} sends no adverts to {b}; add {address} to `unicast_peer` on {a}, or use \
                 `--allow peers-one-sided` if {a} reaches {b} through NAT or a secondary address"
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
    let text = match sent.ttl {
        _ if min > max => format!(
            "{b} accepts no TTL from {a}: `min_ttl {min}` is above `max_ttl {max}`; correct the range"
        ),
        Some(ttl) if ttl < min => {
            format!(
                "{a} sends adverts with TTL {ttl}, below `min_ttl {min}` on {b}; raise `unicast_ttl` or lower `min_ttl`"
            )
        }
        _ => return None,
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
    let is_accepted = matches!(accepted.old_checksum, OldChecksum::Accepted(other) | OldChecksum::Sent(other) if other == group);
    (is_used && !is_accepted).then(|| {
        let (a, b) = (sender.node, receiver.node);
        let text = format!("{b} rejects the checksum that {a} sends; remove `old_unicast_checksum` on {a}");
        Mismatch::new("checksum-differs", "old_unicast_checksum", text)
    })
}
