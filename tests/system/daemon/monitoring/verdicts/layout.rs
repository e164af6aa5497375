//! Generates cluster layouts that cover every pair of choices, and their configurations. Nodes are numbered from 1.

use std::collections::HashSet;
use std::fmt;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;
use std::path::Path;

use Choice::*;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Choice {
    TwoNodes,
    ThreeNodes,
    Multicast,
    Unicast,
    Ipv4,
    Ipv6,
    Plain,
    Vmac,
    /// Every second instance has a VMAC.
    Mixed,
    Ungrouped,
    SyncGroup,
    Aligned,
    /// Two more instances have the priorities in the reverse order.
    Crossed,
    Preempt,
    Nopreempt,
    Unweighted,
    Weighted,
    OnlyVrrpd,
    KeepalivedFirst,
    KeepalivedLast,
    Unpolled,
    /// A `nodes` line lists the nodes that run vrrpd.
    Polled,
    Unprobed,
    /// Each instance has a `client_probe`.
    Probed,
    /// The instances track no check. No generated layout has this choice or the next.
    Unchecked,
    Strict,
}

const DIMENSIONS: [&[Choice]; 11] = [
    &[TwoNodes, ThreeNodes],
    &[Multicast, Unicast],
    &[Ipv4, Ipv6],
    &[Plain, Vmac, Mixed],
    &[Ungrouped, SyncGroup],
    &[Aligned, Crossed],
    &[Preempt, Nopreempt],
    &[Unweighted, Weighted],
    &[OnlyVrrpd, KeepalivedFirst, KeepalivedLast],
    &[Unpolled, Polled],
    &[Unprobed, Probed],
];

/// One choice of each dimension.
#[derive(Clone, Hash)]
pub(super) struct Layout(Vec<Choice>);

impl Layout {
    pub(super) fn new(choices: &[Choice]) -> Self {
        Self(choices.to_vec())
    }

    /// Returns at least `count` layouts, among which every pair of choices occurs.
    pub(super) fn covering(seed: u64, count: usize) -> Vec<Self> {
        let mut candidates = Self::all();
        candidates.sort_by_cached_key(|one| BuildHasherDefault::<DefaultHasher>::new().hash_one((seed, one)));
        let mut uncovered: HashSet<_> = candidates.iter().flat_map(Self::pairs).collect();
        let mut layouts = Vec::new();
        while !uncovered.is_empty() || layouts.len() < count {
            // Among equals, prefer a cluster in which every node has a verdict.
            let gain = |one: &Self| {
                (one.pairs().filter(|pair| uncovered.contains(pair)).count(), one.has(OnlyVrrpd))
            };
            let best = (0..candidates.len()).max_by_key(|index| gain(&candidates[*index])).unwrap();
            let layout = candidates.remove(best);
            uncovered.retain(|(first, second)| !(layout.has(*first) && layout.has(*second)));
            layouts.push(layout);
        }
        layouts
    }

    fn all() -> Vec<Self> {
        let mut all = vec![Self(Vec::new())];
        for choices in DIMENSIONS {
            let extended =
                all.iter().flat_map(|one| choices.iter().map(|next| [&one.0[..], &[*next]].concat()));
            all = extended.map(Self).collect();
        }
        // A single vrrpd has no node to poll.
        all.retain(|one| one.has(Unpolled) || one.vrrpd_nodes().count() > 1);
        all
    }

    fn pairs(&self) -> impl Iterator<Item = (Choice, Choice)> {
        (0..self.0.len())
            .flat_map(move |index| self.0[..index].iter().map(move |first| (*first, self.0[index])))
    }

    pub(super) fn has(&self, choice: Choice) -> bool {
        self.0.contains(&choice)
    }

    pub(super) fn nodes(&self) -> RangeInclusive<usize> {
        1..=if self.has(ThreeNodes) { 3 } else { 2 }
    }

    pub(super) fn runs_vrrpd(&self, node: usize) -> bool {
        !(self.has(KeepalivedFirst) && node == 1 || self.has(KeepalivedLast) && node == *self.nodes().end())
    }

    pub(super) fn vrrpd_nodes(&self) -> impl Iterator<Item = usize> {
        self.nodes().filter(|node| self.runs_vrrpd(*node))
    }

    /// Returns the VRIDs of the instances, in configuration order.
    pub(super) fn vrids(&self) -> RangeInclusive<usize> {
        51..=if self.has(Crossed) { 54 } else { 52 }
    }

    /// Returns the address of a node, or the VIP of a VRID.
    pub(super) fn address(&self, number: usize) -> IpAddr {
        let prefix = if self.has(Ipv6) { "2001:db8::" } else { "10.0.0." };
        format!("{prefix}{number}").parse().unwrap()
    }

    /// Returns the VIP that the client uses, with its prefix length.
    pub(super) fn vip(&self, vrid: usize) -> String {
        format!("{}/{}", self.address(vrid), if self.has(Ipv6) { 64 } else { 24 })
    }

    /// Returns all VIPs of an instance. RFC 9568 requires the first IPv6 one to be link-local.
    pub(super) fn vips(&self, vrid: usize) -> Vec<String> {
        self.has(Ipv6).then(|| format!("fe80::{vrid}/64")).into_iter().chain([self.vip(vrid)]).collect()
    }

    pub(super) fn configuration(&self, node: usize, check: &Path) -> String {
        let mut text = format!("global_defs {{\nrouter_id lb{node}\nvrrp_version 3\nscript_user root\n");
        if self.has(Strict) {
            text += "vrrp_strict\n";
        }
        if self.has(Polled) {
            let listeners: Vec<_> = self.vrrpd_nodes().map(|node| format!("10.1.0.{node}:9165")).collect();
            text += &format!("@vrrpd metrics 10.1.0.{node}:9165\n@vrrpd nodes {}\n", listeners.join(" "));
        }
        // keepalived 2.4 disables a script in a symlinked directory such as /bin.
        text += &format!(
            "}}\nvrrp_script haproxy {{\nscript \"/usr/bin/bash {}\"\ninterval 1\ntimeout 10\nweight {}\n}}\n",
            check.display(),
            if self.has(Weighted) { -60 } else { 0 }
        );
        for vrid in self.vrids().step_by(2).filter(|_| self.has(SyncGroup)) {
            let members = format!("group {{\nweb{vrid}\nweb{}\n}}", vrid + 1);
            text += &format!("vrrp_sync_group group{vrid} {{\n{members}\ntrack_script {{\nhaproxy\n}}\n}}\n");
        }
        text.extend(self.vrids().map(|vrid| self.instance(node, vrid)));
        text
    }

    fn instance(&self, node: usize, vrid: usize) -> String {
        let priority = if vrid <= 52 { 170 - 20 * node } else { 90 + 20 * node };
        let has_vmac = self.has(Vmac) || self.has(Mixed) && vrid.is_multiple_of(2);
        let peers = self.nodes().filter(|peer| *peer != node);
        let peers: String = peers.map(|peer| format!("{}\n", self.address(peer))).collect();
        let options = [
            (self.has(Nopreempt), "nopreempt\n"),
            (self.has(Ungrouped) && !self.has(Unchecked), "track_script {\nhaproxy\n}\n"),
            (
                self.has(Probed),
                &format!("@vrrpd client_probe http://{}/\n", SocketAddr::new(self.address(vrid), 80)),
            ),
            (has_vmac, &format!("use_vmac vmac{vrid}\n")),
            (has_vmac && self.has(Unicast), "vmac_xmit_base\n"),
            (
                self.has(Unicast),
                &format!("unicast_src_ip {}\nunicast_peer {{\n{peers}}}\n", self.address(node)),
            ),
        ];
        let options: String = options.iter().filter(|(is_set, _)| *is_set).map(|(_, lines)| *lines).collect();
        format!(
            "vrrp_instance web{vrid} {{\nstate BACKUP\ninterface eth0\nvirtual_router_id {vrid}\n\
             priority {priority}\n{options}virtual_ipaddress {{\n{}\n}}\n}}\n",
            self.vips(vrid).join("\n")
        )
    }
}

impl fmt::Display for Layout {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.0)
    }
}
