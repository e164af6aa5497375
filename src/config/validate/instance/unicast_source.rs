//! Checks the source address of unicast adverts. If peers reject each other's source address, both become
//! MASTER.

use std::net::IpAddr;

use vrrpd_model::config::{Transport, UnicastPeers};
use vrrpd_model::units::Family;

use crate::context::Context;
use crate::draft::InstanceDraft;

/// Warns about a source address that peers may not accept or reach. The peers' own configurations cannot
/// be checked here.
pub(super) fn check(draft: &InstanceDraft, family: Family, transport: &Transport, context: &mut Context<'_>) {
    let Transport::Unicast(unicast) = transport else { return };
    let own_addresses = context.host.own_addresses();
    match draft.source.as_ref().map(|source| (source.value, source.position)) {
        Some((source, position)) if own_addresses.is_some_and(|own| !own.contains(source)) => {
            let what =
                format!("{source} is not an address of this host, so adverts sent to it do not arrive here");
            context.warn(position, "unicast_src_ip", what);
        }
        Some(_) => {}
        None => check_default_source(draft, family, unicast, context),
    }
}

/// Checks the automatically selected source address of an instance without `unicast_src_ip`.
fn check_default_source(
    draft: &InstanceDraft,
    family: Family,
    unicast: &UnicastPeers,
    context: &mut Context<'_>,
) {
    let position = draft.unicast.unwrap_or(draft.name.position);
    let is_global = |address: IpAddr| matches!(address, IpAddr::V6(one) if !one.is_unicast_link_local());
    if family == Family::V6 && unicast.peers.iter().any(|peer| is_global(peer.address)) {
        let what = "is not set, so adverts are sent from the link-local address; that address is not routed, and \
             keepalived and peers with `check_unicast_src` do not recognize it as this host";
        return context.warn(position, "unicast_src_ip", what);
    }
    let (Some(own_addresses), Some(interface)) = (context.host.own_addresses(), &draft.interface) else {
        return;
    };
    let is_virtual = |address: IpAddr| draft.vips().any(|vip| vip.prefix.address() == address);
    let count = own_addresses.on(&interface.value, family).filter(|own| !is_virtual(*own)).count();
    if unicast.check_source && count > 1 {
        let what = format!(
            "is not set and `{}` has {count} addresses; peers with `check_unicast_src` accept this host's \
             adverts only if they list the first address",
            interface.value
        );
        context.warn(position, "unicast_src_ip", what);
    }
}
