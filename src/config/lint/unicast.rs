//! Compares each node's unicast peers with the VIPs and with the adverts of the other nodes.

use vrrpd_model::config::{Transport, UnicastPeer, VrrpInstance};

use super::Finding;
use super::peers::Peer;
use super::subnets::covers;

/// Adds the findings for one virtual router, each with the index of its node.
pub(super) fn compare(peers: &[Peer<'_>], found: &mut Vec<(usize, Finding)>) {
    // The VIP of an address owner is that node's own address.
    let has_owner = peers.iter().any(|peer| peer.instance.priority.is_owner());
    for receiver in peers {
        let Transport::Unicast(unicast) = &receiver.instance.transport else { continue };
        let mut add = |code, text| {
            found.push((
                receiver.node,
                Finding::of_instance(&receiver.instance.name, code, "unicast_peer", text),
            ));
        };

        if unicast.peers.is_empty() && peers.len() > 1 {
            let text = format!(
                "{} has no `unicast_peer`, so it stays in FAULT and cannot take over; list the other nodes",
                receiver.name
            );
            add("peers-one-sided", text);
        }
        for entry in &unicast.peers {
            let address = entry.address;
            let sender = peers.iter().find(|peer| peer.instance.source == Some(address));
            // `vip-is-source` covers a known sender.
            if sender.is_none()
                && !has_owner
                && receiver.instance.all_addresses().any(|vip| vip.prefix.address() == address)
            {
                add(
                    "vip-in-use",
                    format!(
                        "VIP {address} is also a `unicast_peer`; use an address that no node has as the VIP"
                    ),
                );
            }

            let only_other = peers
                .iter()
                .find(|peer| peer.node != receiver.node && peers.len() == 2 && unicast.peers.len() == 1);
            if let Some(sender) = sender.or(only_other).filter(|sender| sender.node != receiver.node)
                && let Some(ttl) = rejected_ttl(sender.instance, receiver.instance, entry)
            {
                let text = format!(
                    "the adverts of {} arrive on the same subnet with TTL {ttl}, above `max_ttl {}`, so both nodes become \
                     MASTER; raise `max_ttl`",
                    sender.name, entry.max_ttl
                );
                add("ttl-rejected", text);
            }
        }
    }
}

/// Returns the TTL of the sender's adverts if it exceeds `max_ttl`, and no router lowers it.
fn rejected_ttl(sender: &VrrpInstance, receiver: &VrrpInstance, entry: &UnicastPeer) -> Option<u8> {
    let Transport::Unicast(sent) = &sender.transport else { return None };
    // The default for IPv6 is the host's hop limit.
    let ttl = sent.ttl.or(entry.address.is_ipv4().then_some(u8::MAX))?;
    let is_on_link = || receiver.all_addresses().any(|vip| covers(vip.prefix, entry.address));
    (ttl > entry.max_ttl && is_on_link()).then_some(ttl)
}
