//! Finds the VIPs that belong to two virtual routers.

use std::collections::{HashMap, HashSet};
use std::net::IpAddr;

use super::node_instance::NodeInstance;
use super::routers::{MAX_CANDIDATES, Router};
use crate::units::{IfName, is_link_local};

/// A VIP that two nodes list in virtual routers with separate elections.
#[derive(Clone, Copy, Debug)]
pub struct ContestedVip<'s> {
    /// The address that both virtual routers have.
    pub vip: IpAddr,
    /// The instance on the earlier node.
    pub first: NodeInstance<'s>,
    /// The instance on the later node.
    pub second: NodeInstance<'s>,
}

impl<'s> ContestedVip<'s> {
    fn new(vip: IpAddr, member: NodeInstance<'s>, rival: NodeInstance<'s>) -> Self {
        if rival.node < member.node {
            Self { vip, first: rival, second: member }
        } else {
            Self { vip, first: member, second: rival }
        }
    }
}

/// A VIP, with its interface if the address is link-local.
#[derive(PartialEq, Eq, Hash)]
struct ScopedVip<'s> {
    vip: IpAddr,
    interface: Option<&'s IfName>,
}

/// A virtual router that lists a VIP.
struct Claim<'r, 's> {
    /// The position of `router` among all virtual routers.
    position: usize,
    router: &'r Router<'s>,
    /// The first member that lists the VIP.
    member: NodeInstance<'s>,
}

/// Finds the virtual routers in which different nodes list the same VIP. Each elects its own MASTER, so the VIP is on two nodes.
///
/// Each entry adds a virtual router that the earlier entries lack, so the list stays short however many VIPs are shared.
pub(super) fn find<'s>(groups: &[Vec<Router<'s>>]) -> Vec<ContestedVip<'s>> {
    let mut claims: HashMap<ScopedVip<'s>, Vec<Claim<'_, 's>>> = HashMap::new();
    let mut contested = Vec::new();
    let mut reported = HashSet::new();

    for (position, router) in groups.iter().flatten().enumerate() {
        for vip in vips_to_examine(router) {
            let Some(&member) = router.members_with(vip).first() else { continue };
            let interface = if is_link_local(vip) { member.instance.interface.as_ref() } else { None };
            let earlier_claims = claims.entry(ScopedVip { vip, interface }).or_default();

            for earlier in earlier_claims.iter().take(MAX_CANDIDATES) {
                let is_reported = reported.contains(&position) && reported.contains(&earlier.position);
                if !is_reported && !is_deliberate_reuse(vip, router, earlier.router) {
                    contested.push(ContestedVip::new(vip, member, earlier.member));
                    reported.extend([position, earlier.position]);
                    break;
                }
            }
            earlier_claims.push(Claim { position, router, member });
        }
    }
    contested
}

/// Returns the VIPs of `router`, with a limited number of link-local ones: each may cost a comparison of all VIPs.
fn vips_to_examine(router: &Router<'_>) -> Vec<IpAddr> {
    let mut vips = Vec::new();
    let mut link_locals = 0;
    for vip in router.vips() {
        if is_link_local(vip) {
            link_locals += 1;
            if link_locals > MAX_CANDIDATES {
                continue;
            }
        }
        vips.push(vip);
    }
    vips
}

fn is_deliberate_reuse<'s>(vip: IpAddr, router: &Router<'s>, other: &Router<'s>) -> bool {
    router.reuses_on_one_node(other, vip) || (is_link_local(vip) && router.is_distinct_from(other))
}
