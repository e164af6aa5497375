//! Parses the entries of `unicast_peer`.

use vrrpd_model::config::UnicastPeer;
use vrrpd_model::units::Family;

use super::line::{Line, LineResult, Rejected, expected, number, plain_address};
use crate::draft::InstanceDraft;

/// Parses a `unicast_peer` entry: `ADDR [min_ttl N] [max_ttl N]`.
pub(super) fn peer(draft: &mut InstanceDraft, line: &mut Line<'_, '_>) -> LineResult {
    let words = line.all();
    let first = words.first().ok_or_else(|| line.missing("an address"))?;
    let address = plain_address(first)?;
    if !draft.accepts(Family::of(address)) {
        return Err(expected(first, "a peer of the instance's address family"));
    }
    if draft.listed().peers.contains(&address) {
        return Err(Rejected::listed_twice("peer", first));
    }
    let mut peer = UnicastPeer { address, min_ttl: 0, max_ttl: 255 };
    line.parse(|line| options(&mut peer, draft, line));
    if peer.min_ttl > peer.max_ttl {
        line.adjusted(
            line.position(),
            "has a `min_ttl` above its `max_ttl`, so every advert from this peer is dropped",
        );
    }
    draft.listed().peers.insert(address);
    draft.peers.push(peer);
    Ok(())
}

fn options(peer: &mut UnicastPeer, draft: &mut InstanceDraft, line: &Line<'_, '_>) -> LineResult {
    for pair in line.arguments().chunks(2) {
        let Some(name) = pair.first() else { continue };
        let limit = match &**name {
            "min_ttl" => &mut peer.min_ttl,
            "max_ttl" => &mut peer.max_ttl,
            _ => return Err(line.unknown_option(name)),
        };
        let value = pair.get(1).ok_or_else(|| line.missing("a number after `min_ttl` and `max_ttl`"))?;
        *limit = number(value, 0, 255)?;
        draft.check_unicast_src = true;
    }
    Ok(())
}
