//! Fits the VIPs of an instance into its adverts.

use std::net::IpAddr;

use vrrpd_model::config::{Authentication, Transport};

use super::basics::Basics;
use super::packets::{mtu, overhead};
use crate::context::Context;
use crate::draft::InstanceDraft;

/// Checks that IPv6 multicast adverts start with a link-local address, and moves VIPs that do not fit in
/// an advert to the excluded list.
pub(super) fn fit_into_advert(
    draft: &mut InstanceDraft,
    basics: Basics,
    transport: &Transport,
    authentication: &Authentication,
    context: &mut Context<'_>,
) {
    let multicast = matches!(transport, Transport::Multicast { .. });
    let first = draft.addresses.first().map(|first| (first.value.prefix.address(), first.position));
    if let (Some((IpAddr::V6(address), position)), true) = (first, multicast)
        && !address.is_unicast_link_local()
    {
        let what = "should start with a link-local address (RFC 9568 section 5.2.9)";
        if basics.strict {
            context.adjusted_with_warning(position, "virtual_ipaddress", what);
        } else {
            context.warn(position, "virtual_ipaddress", what);
        }
    }
    let max = max_addresses(basics, authentication, mtu(draft, context));
    if draft.addresses.len() > max {
        let surplus = draft.addresses.split_off(max);
        if let Some(position) = surplus.first().map(|address| address.position) {
            let what = format!(
                "has more than the {max} VIPs that fit in an advert; the rest are treated as \
                 `virtual_ipaddress_excluded`"
            );
            context.adjusted_with_warning(position, "virtual_ipaddress", what);
        }
        draft.excluded.splice(0..0, surplus);
    }
    draft.repeated.truncate(max.saturating_sub(draft.addresses.len()));
}

/// Returns the number of addresses that fit in an advert at this MTU.
fn max_addresses(basics: Basics, authentication: &Authentication, mtu: u32) -> usize {
    const COUNT_BYTE: usize = 255;
    const ETHERNET_HEADER: usize = 14;
    let taken = ETHERNET_HEADER + overhead(basics, authentication);
    let capacity = (mtu as usize).saturating_sub(taken) / basics.family.address_len();
    capacity.min(COUNT_BYTE)
}
