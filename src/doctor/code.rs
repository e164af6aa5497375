//! The stable codes of `vrrpd doctor`, each with its severity and explanation.

use vrrpd_proto::health;

use super::definition::Definition;
use super::difference::Difference;

/// How serious a finding is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    /// A later failover may go wrong.
    Warning,
    /// The election or the traffic is disturbed now.
    Error,
}

impl Severity {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Warning => "warning",
            Self::Error => "error",
        }
    }
}

/// The kind of a finding. [`Code::title`] describes each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Code {
    AdvertsDropped,
    ReversePath,
    AdvertsWouldBeDropped,
    CannotSend,
    MasterNotInPeers,
    DuplicateAddress,
    StrayAddress,
    VridCollision,
    ForwardingOff,
    NoVip,
    VipBlocked,
    VmacFiltered,
    NotServed,
    SysctlUnset,
    DirectorLoop,
    InterfaceIsPort,
    SubnetRouteDisplaced,
    RepliesDiverted,
    ArpFlux,
    ConntrackFull,
    ResetsBlocked,
    RouteLost,
    NoReplies,
    RealServerOffLink,
    UdpFlowsStuck,
    ForeignMetricsAddress,
    UnknownNodeName,
    VipOffLink,
    VipPrefixDiffers,
    Migration(Difference),
}

impl Code {
    const OF_NETWORK: [Self; 29] = [
        Self::AdvertsDropped,
        Self::ReversePath,
        Self::AdvertsWouldBeDropped,
        Self::CannotSend,
        Self::MasterNotInPeers,
        Self::DuplicateAddress,
        Self::StrayAddress,
        Self::VridCollision,
        Self::ForwardingOff,
        Self::NoVip,
        Self::VipBlocked,
        Self::VmacFiltered,
        Self::NotServed,
        Self::SysctlUnset,
        Self::DirectorLoop,
        Self::InterfaceIsPort,
        Self::SubnetRouteDisplaced,
        Self::RepliesDiverted,
        Self::ArpFlux,
        Self::ConntrackFull,
        Self::ResetsBlocked,
        Self::RouteLost,
        Self::NoReplies,
        Self::RealServerOffLink,
        Self::UdpFlowsStuck,
        Self::ForeignMetricsAddress,
        Self::UnknownNodeName,
        Self::VipOffLink,
        Self::VipPrefixDiffers,
    ];

    pub fn all() -> impl Iterator<Item = Self> + Clone {
        Self::OF_NETWORK.into_iter().chain(Difference::ALL.iter().copied().map(Self::Migration))
    }

    /// Returns the name used in the output and by `--allow`. It never changes.
    pub fn as_str(self) -> &'static str {
        self.definition().name
    }

    pub fn from_name(name: &str) -> Option<Self> {
        Self::all().find(|code| code.as_str() == name)
    }

    pub fn severity(self) -> Severity {
        match self {
            Self::Migration(Difference::ForeignSource) => Severity::Error,
            Self::AdvertsWouldBeDropped
            | Self::MasterNotInPeers
            | Self::VmacFiltered
            | Self::DirectorLoop
            | Self::SubnetRouteDisplaced
            | Self::RepliesDiverted
            | Self::ArpFlux
            | Self::ResetsBlocked
            | Self::UdpFlowsStuck
            | Self::ForeignMetricsAddress
            | Self::UnknownNodeName
            | Self::VipOffLink
            | Self::VipPrefixDiffers
            | Self::Migration(_) => Severity::Warning,
            _ => Severity::Error,
        }
    }

    /// Returns a few words that name the kind of finding.
    pub fn title(self) -> &'static str {
        self.definition().title
    }

    /// Returns how the fault is detected and why it matters, in full sentences.
    pub fn explanation(self) -> &'static str {
        self.definition().explanation
    }

    /// Returns what the operator should do, in full sentences.
    pub fn remedy(self) -> &'static str {
        self.definition().remedy
    }

    fn definition(self) -> Definition {
        match self {
            Self::Migration(difference) => difference.definition(),
            Self::AdvertsDropped => Definition {
                name: "adverts-dropped",
                title: "this host drops adverts",
                explanation: "A peer's adverts reach the interface, but not a socket like the daemon's. This node therefore \
                              becomes MASTER although the peer is, which is a split brain.",
                remedy: "Accept IP protocol 112 (51 with `auth_type AH`) in this host's firewall. With `use_vmac`, adverts \
                         arrive on the VMAC, so a rule for the parent interface is not enough.",
            },
            Self::ReversePath => Definition {
                name: "reverse-path",
                title: "rp_filter drops adverts",
                explanation: "A peer's adverts reach the interface, but the kernel drops them because the route to their \
                              source address does not use that interface. The result is a split brain.",
                remedy: "Add a route to the peer through that interface, or set `rp_filter` to 0. The kernel uses the higher of \
                         the interface's value and that of `all`.",
            },
            Self::AdvertsWouldBeDropped => Definition {
                name: "adverts-would-be-dropped",
                title: "this host would drop a peer's adverts",
                explanation: "A multicast test packet for VRID 0, which never leaves the host, did not pass the firewall. A \
                              backup sends nothing, so such a firewall goes unnoticed on the master until its priority falls \
                              and it fails to step down. A firewall that accepts only established connections also drops \
                              unicast adverts until this node has sent one, so a starting node takes the VIP from a healthy \
                              master.",
                remedy: "Accept IP protocol 112 (51 with `auth_type AH`) in this host's firewall. A rule that accepts only the \
                         peer's address drops the test packet too; in that case use `--allow adverts-would-be-dropped`.",
            },
            Self::CannotSend => Definition {
                name: "cannot-send",
                title: "this host blocks outgoing adverts",
                explanation: "The firewall rejected a multicast test packet for VRID 0, which never leaves the host, \
                              or no advert of a multicast master appears on the link. While this node is MASTER, its \
                              peers receive nothing and become MASTER too. A rule that accepts only a unicast peer's \
                              address rejects the test packet too, so on a unicast node this is a warning unless there \
                              is other evidence.",
                remedy: "Accept outgoing IP protocol 112 (51 with `auth_type AH`) in this host's firewall.",
            },
            Self::MasterNotInPeers => Definition {
                name: "master-not-in-peers",
                title: "`unicast_peer` lacks the master",
                explanation: "This node receives unicast adverts from a node to which it sends none: each address in \
                              `unicast_peer` is unreachable or belongs to another host. When this node takes over, that \
                              node stays MASTER too, which is a split brain. With `check_unicast_src` or `auth_hmac`, \
                              this node also rejects adverts from any address that is not listed.",
                remedy: "Add the master's address to `unicast_peer` on this node, remove any mistyped address, and reload.",
            },
            Self::DuplicateAddress => Definition {
                name: "duplicate-address",
                title: "another host answers for a VIP that this node holds",
                explanation: "Another host answered a duplicate-address probe (ARP or neighbor solicitation) for the VIP. It is \
                              a second master, or a host on which the address is configured by mistake. Clients reach either \
                              host.",
                remedy: "Find the host by its MAC address. If it is a peer, run `vrrpd doctor` there too; if neither host drops \
                         adverts, the switch or hypervisor does, and `unicast_peer` avoids multicast. Otherwise remove the \
                         address from that host, and run `vrrpd announce --all` here. Some cloud networks answer for every \
                         address; there, use `--allow duplicate-address`.",
            },
            Self::StrayAddress => Definition {
                name: "stray-address",
                title: "a VIP is on a host that is not MASTER",
                explanation: "This host has the VIP although it is not MASTER, or another host answers for the VIP while no \
                              master advertises. The address was added by hand or by a network manager, or was left by a daemon \
                              that was killed. A failover does not move it, so it becomes a duplicate address. An IPv4 VIP on \
                              another interface, such as `lo`, has the same effect unless `arp_ignore` hides it.",
                remedy: "First check that the daemon on that host is not MASTER. If it is, keep the address, because only its \
                         adverts are lost: run `vrrpd doctor` there. Otherwise remove the address, also from that host's \
                         network configuration. Then run `vrrpd announce --all` on the master, so that clients stop \
                         using that host.",
            },
            Self::VridCollision => Definition {
                name: "vrid-collision",
                title: "a router with other addresses uses the same VRID",
                explanation: "Adverts with the instance's VRID list none of its VIPs. Two unrelated virtual routers then take \
                              part in one election or reject each other's adverts, and they have the same virtual MAC address.",
                remedy: "Give one of them another `virtual_router_id`, on all its nodes. `vrrpd doctor --interface NAME` lists \
                         the VRIDs in use on a link. If both are nodes of one cluster, give them the same `virtual_ipaddress`.",
            },
            Self::ForwardingOff => Definition {
                name: "forwarding-off",
                title: "a NAT virtual server needs IP forwarding",
                explanation: "With `lb_kind NAT`, the replies of the real servers are routed through this host. Without IP \
                              forwarding the kernel drops them, although all health checks pass.",
                remedy: "Set `net.ipv4.ip_forward` or `net.ipv6.conf.all.forwarding` to 1 on every node, and add the setting to \
                         /etc/sysctl.d/.",
            },
            Self::VipBlocked => Definition {
                name: "vip-blocked",
                title: "vrrpd drops the traffic of a service on the VIP",
                explanation: "With `vrrp_strict` or `no_accept`, a master drops all packets that are addressed to its VIPs. That \
                              suits only a gateway, but this host has a service that listens on a VIP. If the service listens \
                              on all addresses, this is a warning, or only a note on a host that forwards packets.",
                remedy: "Remove `vrrp_strict`, `strict_mode` and `no_accept` on all nodes, and reload.",
            },
            Self::VmacFiltered => Definition {
                name: "vmac-filtered",
                title: "firewalld filters the traffic to a VIP on a VMAC",
                explanation: "Packets for the VIP arrive on the VMAC. firewalld puts it in the default zone, not in that of its \
                              parent. Its strict IPv6 reverse-path filter also drops them, because the route to the client \
                              uses the parent.",
                remedy: "Allow VRRP in the parent's zone, then add the VMAC to it. For IPv6, set `IPv6_rpfilter=loose` in \
                         /etc/firewalld/firewalld.conf, or `no` if firewalld lacks that value, and reload firewalld.",
            },
            Self::DirectorLoop => Definition {
                name: "director-loop",
                title: "two direct-routing load balancers are also the real servers",
                explanation: "The backup balances the connections that the master forwards to it. Those that it sends back \
                              loop between the two nodes and hang, although all health checks pass.",
                remedy: "On both nodes, add `lvs_sync_daemon INTERFACE inst INSTANCE` to `global_defs`, reload, and set the \
                         sysctl `net.ipv4.vs.backup_only=1`. The sysctl has no effect without the sync daemon. If the \
                         backup has no virtual server, use `--allow director-loop`.",
            },
            Self::InterfaceIsPort => Definition {
                name: "interface-is-port",
                title: "the instance's interface is a port of a bridge or bond",
                explanation: "The kernel passes all packets of a port to its bridge, bond or team. The instance therefore \
                              receives no adverts, and becomes a second master or stays in FAULT.",
                remedy: "Set `interface`, and any `dev` that names the port, to the bridge or bond, or to the VLAN on it that \
                         has this node's address. Then reload.",
            },
            Self::SubnetRouteDisplaced => Definition {
                name: "subnet-route-displaced",
                title: "the route to this host's subnet has a VIP as its source",
                explanation: "The kernel adds a route for the prefix of a VIP. That route wins if the host's own has a higher \
                              metric, as with NetworkManager or DHCP, or a shorter prefix. Connections from the master then \
                              use the VIP, and break at a failover. With `use_vmac`, the master also stops answering ARP \
                              requests for its own address.",
                remedy: "On all nodes, write each VIP in that subnet with the prefix /32, or /128 for IPv6, and reload.",
            },
            Self::RepliesDiverted => Definition {
                name: "replies-diverted",
                title: "replies from a VIP to its subnet leave by another interface",
                explanation: "A route or routing rule sends the replies to clients on the LAN into a tunnel or a container \
                              network, so those clients get no answer. A VPN client does that if it accepts a route for the \
                              LAN, and Docker does if one of its networks overlaps the LAN.",
                remedy: "Exclude the LAN from the VPN, or give the container network another subnet. If the route is \
                         intended, use `--allow replies-diverted`.",
            },
            Self::ArpFlux => Definition {
                name: "arp-flux",
                title: "a second interface answers ARP requests for a VIP",
                explanation: "By default, Linux answers an ARP request for any of its addresses on every interface. If a \
                              second interface is on the VIP's LAN, some clients send their packets there. They get no \
                              answer if the firewall has other rules for that interface, as for a management network.",
                remedy: "On every node, set the sysctls `arp_ignore=1` and `arp_announce=2` for the second interface, and \
                         add them to /etc/sysctl.d/. Then run `vrrpd announce --all` on the master. If the firewall \
                         accepts clients on both interfaces, you can use `--allow arp-flux` instead.",
            },
            Self::ConntrackFull => Definition {
                name: "conntrack-full",
                title: "the connection tracking table is full",
                explanation: "The table has reached 99% of `nf_conntrack_max`. At that limit, the kernel drops the first \
                              packet of new connections, including those of health checks. Established connections and \
                              adverts usually continue, so the master can keep its VIPs.",
                remedy: "Raise `net.netfilter.nf_conntrack_max` on every node, and add the setting to /etc/sysctl.d/. If \
                         `conntrack -L` shows a flood or many idle connections, block the source or shorten the timeouts.",
            },
            Self::ResetsBlocked => Definition {
                name: "resets-blocked",
                title: "the firewall would block the resets for the clients of a dead master",
                explanation: "With `reset_connections` and `nodes`, a new master sends each client of a dead one an ACK and \
                              a SYN-ACK, and answers the client's ACK with a reset. Connection tracking knows none of these \
                              connections. Test segments of that kind, which never leave the host, were dropped.",
                remedy: "Set `net.netfilter.nf_conntrack_tcp_loose` to 1. Accept the service's port ahead of any input rule \
                         that requires a SYN, and of any output rule that drops invalid or new packets.",
            },
            Self::RouteLost => Definition {
                name: "route-lost",
                title: "the running daemon has seen the default route disappear",
                explanation: "The kernel deletes the routes of an interface that is set down, and does not restore them. \
                              The node still holds its VIPs, but cannot answer clients behind a router. The severity is \
                              that of the daemon's problem `default_route_lost`.",
                remedy: health::Code::DefaultRouteLost.remedy(),
            },
            Self::NoReplies => Definition {
                name: "no-replies",
                title: "the replies of a NAT real server do not return through this host",
                explanation: "IPVS has counted at least three connections to the real server and no packet from it, either \
                              during the run or since the server was added. Clients reject a reply that bypasses the load \
                              balancer, because it does not come from the VIP. Health checks still pass.",
                remedy: "Route the real server's replies through the master, usually with a default route via a VIP in the real \
                         server's subnet. Clients in that subnet need `lb_kind DR`. If the route is right, \
                         check that the real server is up and that no firewall drops the forwarded packets.",
            },
            Self::RealServerOffLink => Definition {
                name: "real-server-off-link",
                title: "a direct-routing real server is behind a router",
                explanation: "With `lb_kind DR`, forwarded packets are still addressed to the VIP, so a router does not pass \
                              them on to the real server. Health checks still pass, because they use the server's address.",
                remedy: "Give the load balancers an address in the real server's subnet, or use `lb_kind TUN` or `lb_kind NAT`. \
                         If the next hop is the real server itself, use `--allow real-server-off-link`.",
            },
            Self::UdpFlowsStuck => Definition {
                name: "udp-flows-stuck",
                title: "UDP flows would stay on a failed real server",
                explanation: "After a health check has removed a real server, IPVS drops the datagrams of its flows until they \
                              expire, which takes five minutes by default. A sender with a fixed source port, as for syslog \
                              or RADIUS, is cut off meanwhile, although other real servers are up.",
                remedy: "Set `net.ipv4.vs.expire_nodest_conn` to 1 on every node; it applies to IPv6 too. Add the setting to \
                         /etc/sysctl.d/, and the module `ip_vs` to /etc/modules-load.d/.",
            },
            Self::ForeignMetricsAddress => Definition {
                name: "foreign-metrics-address",
                title: "the `metrics` address is not on this host",
                explanation: "Prometheus and the other nodes cannot poll this node, and the daemon reports the problem \
                              `metrics_unavailable`. If the nodes share a file, a wrong name in its `@ID` lines selects \
                              the settings of another node, which may include the priority.",
                remedy: "Set `metrics` to this node's own address. If `@ID` lines select that address, write the host name in \
                         them as `hostname -s` prints it.",
            },
            Self::UnknownNodeName => Definition {
                name: "unknown-node-name",
                title: "a name in the `@ID` lines matches no node",
                explanation: "No `@ID` or `@^ID` line has this node's name, and the lines have more names than `nodes` lists \
                              other nodes. A name is probably mistyped, or was changed in only some lines, so a node gets \
                              the wrong settings.",
                remedy: "Write the host names in all those lines as `hostname -s` prints them. If the file also serves other \
                         clusters, use `--allow unknown-node-name`.",
            },
            Self::VipOffLink => Definition {
                name: "vip-off-link",
                title: "a VIP with a client probe is not on the link of its interface",
                explanation: "The VIP is in no subnet of its interface, and the route to it is missing or uses a gateway or \
                              another interface. The `client_probe` then fails on this node, or does not test that link. A \
                              VIP with the prefix /32 or /128 may be behind a gateway.",
                remedy: "Correct the VIP or `interface`. If the node has no IPv6 address, remove the IPv6 VIP and its \
                         `client_probe`. If the VIP is right, add a route to its subnet through the interface, or give a \
                         routed VIP the prefix /32 or /128.",
            },
            Self::VipPrefixDiffers => Definition {
                name: "vip-prefix-differs",
                title: "a VIP has another prefix length than its subnet",
                explanation: "The kernel adds a route for the prefix of a VIP. With a shorter prefix, the master cannot answer \
                              the clients in that range that are behind a router. With a longer IPv4 prefix, its own \
                              connections use the VIP as their source, and break at a failover.",
                remedy: "On all nodes, give the VIP the prefix length of the node's own address, or /32, or /128 for IPv6. \
                         If the VIP's whole subnet is on the link, use `--allow vip-prefix-differs`.",
            },
            Self::NoVip => Definition {
                name: "no-vip",
                title: "an instance has lost all its VIPs to invalid lines",
                explanation: "Every line that lists a VIP of the instance is invalid, for example because of a typo or a \
                              label of more than 15 characters. The instance can win the election, but adds no address.",
                remedy: health::Code::ConfigError.remedy(),
            },
            Self::NotServed => Definition {
                name: "not-served",
                title: "the running daemon reports an outage of the VIPs",
                explanation: "No fault was found in this host's network, but the daemon's verdict on the VIPs is critical, for \
                              example because all nodes are in FAULT.",
                remedy: "Repair the cause that `vrrpd doctor` lists first, or what `vrrpd status` reports on the other nodes.",
            },
            Self::SysctlUnset => Definition {
                name: "sysctl-unset",
                title: "the running daemon cannot set a sysctl",
                explanation: "A VMAC or ipvlan needs the sysctl. A master may work without it, and then drop adverts as a \
                              backup. The severity is that of the daemon's problem `sysctl_failed`.",
                remedy: health::Code::SysctlFailed.remedy(),
            },
        }
    }
}
