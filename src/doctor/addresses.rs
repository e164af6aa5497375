//! Finds VIPs that are on two hosts, or on a host that is not MASTER.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use vrrpd_model::units::{IfIndex, MacAddr};
use vrrpd_proto::health;
use vrrpd_proto::packet::format_addresses;
use vrrpd_proto::track::{Interfaces, StackingKind};

use super::code::Code;
use super::observation::{Observation, ProbeRound};
use super::peers::Peers;
use super::plan::VipProbe;
use super::report::{Finding, MAX_LISTED, bounded};
use super::shell::{Shell, interface_setting};
use super::target::Target;
use super::traffic::{Role, Traffic};

/// What is known about VIPs regardless of the instance.
pub(super) struct VipContext {
    /// The MAC addresses of this host, without those of VMACs, which a second master has too.
    own_macs: BTreeSet<MacAddr>,
    /// The VIPs of the instances for which this node may be MASTER. Several instances may have the same VIP.
    owned: BTreeSet<IpAddr>,
    /// The addresses in any captured advert, each with the sender of one.
    advertised: BTreeMap<IpAddr, IpAddr>,
}

impl VipContext {
    pub(super) fn new(interfaces: &Interfaces, observation: &Observation, owned: BTreeSet<IpAddr>) -> Self {
        let links = interfaces.all().into_iter();
        let links =
            links.filter(|link| link.stacking.is_none_or(|on| on.kind != StackingKind::PrivateMacvlan));
        let flows = observation.sent.iter().chain(observation.arrived.iter());
        let advertised =
            flows.flat_map(|(key, flow)| flow.addresses.iter().map(|address| (*address, key.source)));
        Self {
            own_macs: links.filter_map(|link| link.mac).collect(),
            owned,
            advertised: advertised.collect(),
        }
    }
}

const OWN_ADDRESS: &str =
    "if it is this node's own address, keep it, and choose an unused address as the VIP";
/// The advice for a master whose adverts do not appear on the link.
const UNSENT_ADVERTS: &str = "check this host's outgoing firewall rules, egress filters and routes";

/// The inputs for the findings about one instance's VIPs.
pub(super) struct Addresses<'a> {
    pub(super) target: &'a Target<'a>,
    pub(super) traffic: &'a Traffic<'a>,
    pub(super) peers: &'a Peers<'a>,
    pub(super) observation: &'a Observation,
    pub(super) interfaces: &'a Interfaces,
    pub(super) context: &'a VipContext,
    pub(super) shell: Shell<'a>,
}

/// What is wrong with a VIP. VIPs with an equal fault share a finding.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fault {
    /// This node holds the VIP, and these hosts answer too.
    Duplicate(Vec<MacAddr>),
    /// The VIP is on this interface of this host, while the given peer is MASTER.
    OnBackup(IfIndex, IpAddr),
    /// The VIP is on this interface of this host, and no master advertises.
    Abandoned(IfIndex),
    /// These hosts answer for the VIP, and no master advertises.
    Elsewhere(Vec<MacAddr>),
}

impl Fault {
    fn assumes_no_master(&self) -> bool {
        matches!(self, Self::Abandoned(_) | Self::Elsewhere(_))
    }
}

impl Addresses<'_> {
    /// Returns the findings, and whether one was withheld because a master may have gone unnoticed. `is_conclusive`
    /// means that the capture would have seen the adverts of any master.
    pub(super) fn findings(&self, is_conclusive: bool) -> (Vec<Finding>, bool) {
        let mut faults: BTreeMap<Fault, Vec<IpAddr>> = BTreeMap::new();
        for vip in &self.target.vips {
            if let Some(fault) = self.fault(*vip, is_conclusive) {
                faults.entry(fault).or_default().push(vip.address);
            }
        }
        let count = faults.len();
        faults.retain(|fault, _| is_conclusive || !fault.assumes_no_master());
        (bounded(faults.iter().map(|(fault, vips)| self.describe(fault, vips))), faults.len() < count)
    }

    /// Whether this node had one of the instance's VIPs at the end of the run.
    pub(super) fn holds_vip(&self) -> bool {
        let holder = |vip: &VipProbe| self.holder(*vip, self.observation.vips.get(vip)?.last()?);
        self.target.vips.iter().any(|vip| holder(vip).is_some())
    }

    /// Returns advice for each interface from which systemd-networkd would remove a VIP. This is not a finding, because
    /// the daemon restores the VIP.
    pub(super) fn networkd_notes(&self) -> BTreeSet<String> {
        let settings = self.target.settings;
        let note = |vip| {
            let link = self.interfaces.by_name(settings.device_of(vip)?)?;
            let file = self.observation.networkd_files.get(&link.index)?;
            // Netplan overwrites the files that it generates.
            let remedy = if file.starts_with("/run/systemd/network/10-netplan-") {
                "`critical: true` for it in netplan, which means KeepConfiguration=yes".to_owned()
            } else {
                format!("KeepConfiguration=yes in the [Network] section of {file}")
            };
            Some(format!(
                "systemd-networkd removes the VIPs when it reconfigures {}, and vrrpd restores them; to avoid that \
                 short interruption, set {remedy}",
                link.name
            ))
        };
        settings.all_addresses().filter_map(note).collect()
    }

    /// Considers only what the last two probe rounds have in common, because a failover is over sooner than that.
    fn fault(&self, vip: VipProbe, is_conclusive: bool) -> Option<Fault> {
        let [earlier, last] = self.observation.vips.get(&vip)?.last_chunk()?;
        let answers = last.answers.iter().copied();
        let others: Vec<MacAddr> = answers
            .filter(|mac| earlier.answers.contains(mac) && !self.context.own_macs.contains(mac))
            .collect();
        let is_entitled =
            self.context.owned.contains(&vip.address) || self.target.settings.priority.is_owner();
        let has_master = self.traffic.may_be_master() || self.advertiser().is_some();
        match (self.holder(vip, earlier), self.holder(vip, last)) {
            (Some(_), Some(holder)) => match self.traffic.peer_master() {
                Some(master) if !is_entitled && is_conclusive => Some(Fault::OnBackup(holder, master)),
                _ if !others.is_empty() => Some(Fault::Duplicate(others)),
                // A unicast master sends nothing while its peers are down, because their addresses do not resolve.
                _ if !self.target.is_multicast() && !self.observation.is_daemon_absent => None,
                _ => (!is_entitled && !has_master).then_some(Fault::Abandoned(holder)),
            },
            (None, None) if !others.is_empty() && !has_master => Some(Fault::Elsewhere(others)),
            _ => None,
        }
    }

    /// Returns the VIP's interface, or a VMAC on top of it, if that has the VIP. `LocalVips` examines the same
    /// address on another interface, such as that on `lo` of a real server with direct routing.
    fn holder(&self, vip: VipProbe, round: &ProbeRound) -> Option<IfIndex> {
        let parent = |index| self.interfaces.by_index(index)?.stacking?.parent;
        round
            .held_on
            .iter()
            .copied()
            .find(|index| *index == vip.interface || parent(*index) == Some(vip.interface))
    }

    /// Returns a router that advertises the instance's VIPs, whatever its VRID and destination.
    fn advertiser(&self) -> Option<IpAddr> {
        let peer = self.traffic.peers.first().map(|(key, _)| key.source);
        let mut vips = self.target.settings.addresses.iter();
        peer.or_else(|| vips.find_map(|vip| self.context.advertised.get(&vip.prefix.address()).copied()))
    }

    /// Returns the advice for removing a VIP that `master` advertises.
    fn removal_note(&self, master: IpAddr) -> String {
        let announce = format!(
            "right after the removal, run `vrrpd announce --all` on {master}; clients that use this node otherwise \
             lose the VIP until their neighbor caches expire"
        );
        if !self.observation.may_run_keepalived(&self.target.settings.name) {
            return announce;
        }
        format!(
            "if keepalived runs here, compare its `authentication` with that of {master} instead of removing the VIP, \
             because a MASTER that rejects adverts can stop sending its own. Otherwise, {announce}"
        )
    }

    fn describe(&self, fault: &Fault, vips: &[IpAddr]) -> Finding {
        let list = format_addresses(vips.iter().copied());
        let stray = |message| Finding::new(Code::StrayAddress, message);
        match fault {
            Fault::Duplicate(macs) => {
                let (hosts, verb) = (mac_list(macs), if macs.len() == 1 { "answers" } else { "answer" });
                let pronoun = if vips.len() == 1 { "it" } else { "them" };
                let message = format!("this node holds {list}, but {hosts} also {verb} for {pronoun}");
                let notes = self.duplicate_cause(vips).into_iter().collect();
                Finding { notes, ..Finding::new(Code::DuplicateAddress, message) }
            }
            // The VIP may be that of a healthy master, so no command removes it.
            Fault::OnBackup(_, master) if self.traffic.role == Role::Unknown => Finding {
                notes: vec![
                    format!(
                        "if the log of the VRRP daemon here shows MASTER, keep the VIP, because this node's adverts \
                         do not leave; compare its `authentication` with that of {master}, and {UNSENT_ADVERTS}"
                    ),
                    format!("otherwise remove the VIP, and then run `vrrpd announce --all` on {master}"),
                ],
                ..stray(format!("this node has {list} and sends no adverts, while {master} is MASTER"))
            },
            Fault::Abandoned(_) if self.traffic.role == Role::Unknown => Finding {
                notes: vec![
                    format!(
                        "if the log of the VRRP daemon here shows MASTER, keep the VIP, and {UNSENT_ADVERTS}"
                    ),
                    OWN_ADDRESS.to_owned(),
                ],
                ..stray(format!("this node has {list}, but no master advertises"))
            },
            Fault::OnBackup(holder, master) => Finding {
                notes: vec![self.removal_note(*master)],
                commands: self.removals(*holder, vips),
                ..stray(format!("this node has {list}, although {master} is MASTER"))
            },
            Fault::Abandoned(holder) => Finding {
                notes: vec![
                    "if a daemon left it there, starting the daemon again repairs this".to_owned(),
                    OWN_ADDRESS.to_owned(),
                ],
                commands: self.removals(*holder, vips),
                ..stray(format!("this node has {list}, but no master advertises"))
            },
            Fault::Elsewhere(macs) => {
                let (hosts, verb) = (mac_list(macs), if macs.len() == 1 { "answers" } else { "answer" });
                Finding {
                    notes: vec![
                        self.silent_host_cause(),
                        "if it is that host's own address, choose an unused address as the VIP".to_owned(),
                    ],
                    ..stray(format!("{hosts} {verb} for {list}, but no master advertises"))
                }
            }
        }
    }

    fn duplicate_cause(&self, vips: &[IpAddr]) -> Option<String> {
        // If a peer's adverts arrive, the finding about them or the peer's own run names the cause.
        if let Some((key, _)) = self.traffic.peers.first() {
            if !self.observation.is_delivered(key)
                || self.traffic.is_send_blocked
                || self.peers.lacks_node(key)
            {
                return None;
            }
            return Some(self.second_master_cause(key.source));
        }
        let is_own = |source: &IpAddr| self.traffic.own.iter().any(|(key, _)| key.source == *source);
        let mut advertisers = vips.iter().filter_map(|vip| self.context.advertised.get(vip).copied());
        Some(match advertisers.find(|source| !is_own(source)) {
            Some(source) => format!(
                "{source} advertises the VIP with another VRID, destination or authentication type; compare the \
                 configurations with `vrrpd check --cluster`"
            ),
            None => self.silent_host_cause(),
        })
    }

    /// Guesses why a peer whose adverts arrive is MASTER too. A known mismatch replaces the guess.
    fn second_master_cause(&self, peer: IpAddr) -> String {
        if self.peers.lacks_address(peer) {
            return format!(
                "{peer} is also MASTER, and `unicast_peer` lacks that address; add it, unless a listed address \
                 belongs to that node, in which case run `vrrpd doctor` there"
            );
        }
        if self.traffic.own.is_empty() && self.traffic.role == Role::Master {
            return format!(
                "{peer} is also MASTER, and no advert was seen leaving this node; {UNSENT_ADVERTS}"
            );
        }

        // A daemon that has noticed the split brain would also have noticed a different password.
        let view = self.observation.daemon.get(&self.target.settings.name);
        if view.is_some_and(|view| view.has_problem(health::Code::SplitBrain)) {
            return format!(
                "{peer} is also MASTER, so this node's adverts probably do not reach it; allow VRRP in its firewall, \
                 for which `vrrpd doctor` there prints the command"
            );
        }
        format!(
            "{peer} is also MASTER, so it drops or rejects this node's adverts; if both nodes have the same \
             `authentication`, run `vrrpd doctor` there"
        )
    }

    fn silent_host_cause(&self) -> String {
        let path = if self.target.is_multicast() {
            "the switch or hypervisor drops multicast, which `unicast_peer` avoids"
        } else {
            "the switch or hypervisor drops them, or its `unicast_peer` lacks this node"
        };
        format!(
            "no advert arrives from that host; if it is a peer, run `vrrpd doctor` there. Possible causes: it has the \
             VIP on another interface such as `lo` or `kube-ipvs0`, it is a clone with this node's own address, its \
             daemon was killed and left the VIP, it runs keepalived with other settings, it blocks outgoing adverts, \
             or {path}"
        )
    }

    fn removals(&self, holder: IfIndex, vips: &[IpAddr]) -> Vec<String> {
        // Without another address on the interface, the VIP may be the one through which the operator is connected.
        let link = self.interfaces.by_index(holder).filter(|_| self.target.endpoint.source.is_some());
        let removal = |vip: &IpAddr| {
            let prefix = format!("{vip}/{}", self.interfaces.prefix_len(holder, *vip)?);
            self.shell.command(&["ip", "address", "del", &prefix, "dev", link?.name.as_str()])
        };
        // Removing a primary address otherwise removes all others of its subnet.
        let promotion = link
            .filter(|_| vips.iter().any(|vip| self.interfaces.may_have_secondaries(holder, *vip)))
            .and_then(|link| {
                self.shell.sysctl(&[interface_setting(link.name.as_str(), "promote_secondaries=1")])
            });
        promotion.into_iter().chain(vips.iter().take(MAX_LISTED).filter_map(removal)).collect()
    }
}

fn mac_list(macs: &[MacAddr]) -> String {
    let listed: Vec<String> = macs.iter().take(MAX_LISTED).map(ToString::to_string).collect();
    match macs.len() - listed.len() {
        0 => listed.join(", "),
        more => format!("{} and {more} more", listed.join(", ")),
    }
}
