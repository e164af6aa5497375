//! Lists the firewall's base chains that an advert passes, and detects ufw by its chains.

use std::io;

use vrrpd_doctor::{Chain, Check, Firewall, Hook, Plan, TableFamily};
use vrrpd_model::units::{Family, IfName};
use vrrpd_proto::track::Interfaces;

use super::iptables::FilterTable;
use super::skips::Skips;
use crate::kernel::nftables::{BaseChain, ListedChain, list_chains};

/// `NF_INET_INGRESS`, the ingress hook of the `inet` family.
const INET_INGRESS: i32 = 5;

/// Reads the chains of nftables and of iptables-legacy.
pub(super) fn read(plan: &Plan, interfaces: &Interfaces, skips: &mut Skips) -> Firewall {
    let listed = list_chains().inspect_err(|error| skip(skips, error)).unwrap_or_default();
    let chains = listed.iter().filter_map(|chain| {
        let base =
            chain.base.as_ref().filter(|base| base.kind == "filter" && is_on_path(base, plan, interfaces))?;
        chain_of(chain, base)
    });
    let mut firewall = Firewall { chains: chains.collect(), ..Firewall::default() };
    for (family, ufw_prefix) in [(Family::V4, "ufw-"), (Family::V6, "ufw6-")] {
        let legacy = FilterTable::read(family).inspect_err(|error| skip(skips, error)).ok().flatten();
        firewall.legacy_chains.extend(legacy.iter().flat_map(FilterTable::chains));
        if listed.iter().any(|chain| chain.name.starts_with(ufw_prefix))
            || legacy.is_some_and(|table| table.mentions(ufw_prefix))
        {
            firewall.ufw.push(family);
        }
    }
    firewall
}

fn skip(skips: &mut Skips, error: &io::Error) {
    if error.kind() == io::ErrorKind::PermissionDenied {
        skips.add(Check::Firewall, None, "requires CAP_NET_ADMIN (run as root)");
    } else {
        skips.add(Check::Firewall, None, format!("cannot list the chains: {error}"));
    }
}

/// Whether adverts can pass the chain, which they cannot if it is attached to an unrelated interface.
fn is_on_path(chain: &BaseChain, plan: &Plan, interfaces: &Interfaces) -> bool {
    let Some(device) = &chain.device else { return true };
    let Some(link) = IfName::new(device).and_then(|name| interfaces.by_name(&name)) else { return false };
    let is_used = |interface| interface == link.index;
    plan.endpoints
        .iter()
        .any(|endpoint| endpoint.interface.is_none_or(is_used) || endpoint.upper.is_some_and(is_used))
}

fn chain_of(chain: &ListedChain, base: &BaseChain) -> Option<Chain> {
    let family = match i32::from(chain.family) {
        libc::NFPROTO_IPV4 => TableFamily::Ip,
        libc::NFPROTO_IPV6 => TableFamily::Ip6,
        libc::NFPROTO_INET => TableFamily::Inet,
        libc::NFPROTO_NETDEV => TableFamily::Netdev,
        _ => return None,
    };
    let hook = match (family, base.hook.cast_signed()) {
        (TableFamily::Netdev, libc::NF_NETDEV_INGRESS) | (TableFamily::Inet, INET_INGRESS) => Hook::Ingress,
        (TableFamily::Netdev, _) => return None,
        (_, libc::NF_INET_PRE_ROUTING) => Hook::Prerouting,
        (_, libc::NF_INET_LOCAL_IN) => Hook::Input,
        (_, libc::NF_INET_LOCAL_OUT) => Hook::Output,
        (_, libc::NF_INET_POST_ROUTING) => Hook::Postrouting,
        _ => return None,
    };
    let (table, name) = (chain.table.clone(), chain.name.clone());
    Some(Chain { family, table, name, hook, drops: base.drops, has_rules: base.has_rules })
}
