//! The reasons for which connections break, although the instance has `drain_connections`.

use std::fmt;
use std::net::{IpAddr, SocketAddr};

use serde::{Deserialize, Serialize};

/// Why a node does not drain, or does not drain all connections. It is displayed as a sentence without a full stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DrainWarning {
    /// The kernel rejects the rules.
    Unavailable,
    /// The kernel has rejected a route, rule or address of the drain.
    Rejected,
    /// The segments that arrive for this VIP are no longer routed to this host.
    NotDelivered(IpAddr),
    /// The instance's interface has been set down, which removes its routes.
    InterfaceDown,
    /// This client was reachable only while the node was MASTER.
    NoRoute(IpAddr),
    /// DNAT forwards this port to a server whose replies go to the new master.
    PortForward(SocketAddr),
    /// SNAT translates connections to this VIP. The new master continues them itself, which needs the egress hook.
    SourceNat(IpAddr),
    /// `br_netfilter` on the new master translates the segments for this port before they can be forwarded.
    BridgedNat(SocketAddr),
    SuccessorLacksKeyword,
    SuccessorCannotForward,
    /// The new master has sent no query.
    Unconfirmed,
    /// The new master has stopped sending queries.
    NoLongerForwarded,
    /// The replies from `vip` do not reach `client` over the route that the node has as a backup.
    DeadRoute {
        vip: IpAddr,
        client: IpAddr,
        router: Option<IpAddr>,
    },
    /// The segments for this port arrive on the interface, but not at their socket.
    Filtered(SocketAddr),
}

impl DrainWarning {
    /// Whether the node goes on draining.
    pub fn lets_drain_continue(self) -> bool {
        matches!(
            self,
            Self::BridgedNat(_) | Self::NoLongerForwarded | Self::DeadRoute { .. } | Self::Filtered(_)
        )
    }

    /// Whether the cause may be a link that is down, and may be gone when the link or the VIPs return.
    pub(super) fn concerns_routes(self) -> bool {
        matches!(self, Self::NotDelivered(_) | Self::InterfaceDown | Self::NoRoute(_))
    }
}

impl fmt::Display for DrainWarning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.lets_drain_continue() {
            f.write_str("TCP connections to this node will break: it does not drain, because ")?;
        }
        match self {
            Self::Unavailable => f.write_str("its kernel rejects the nftables rules of `drain_connections`"),
            Self::Rejected => f.write_str("its kernel has rejected a route of the drain; the log has the error"),
            Self::NotDelivered(vip) => write!(f, "its routing rules no longer accept segments for {vip}"),
            Self::InterfaceDown => f.write_str("its interface has gone down"),
            Self::NoRoute(client) => write!(f, "it has no route to the client {client} without the VIP"),
            Self::PortForward(port) => {
                write!(f, "it forwards {port} to a server whose replies go to the new master")
            }
            Self::SourceNat(vip) => {
                write!(f, "it translates connections to {vip}, and a drain would reset those before Linux 5.16")
            }
            Self::SuccessorLacksKeyword => f.write_str("the new master lacks `drain_connections`"),
            Self::SuccessorCannotForward => {
                f.write_str("the new master cannot forward them; its log has the reason")
            }
            Self::DeadRoute { vip, client, router } => {
                write!(f, "TCP connections from {client} are reset, because the replies from {vip} are lost on ")?;
                match router {
                    Some(router) => write!(f, "the route via {router}")?,
                    None => write!(f, "the route that `ip route get {client} from {vip}` shows")?,
                }
                f.write_str(", which this node uses as a backup; give every node a permanent route to the clients")
            }
            Self::Filtered(port) => write!(
                f,
                "some TCP connections to {port} are reset, because this node's firewall drops their segments; \
                 the VIP is not a local address during a drain, so check rules such as ufw's `ufw-not-local`"
            ),
            Self::BridgedNat(port) => write!(
                f,
                "TCP connections to {port} will break, because a port that NAT publishes on a bridge with \
                 br_netfilter cannot be drained"
            ),
            Self::Unconfirmed => f.write_str(
                "no query of the new master arrives: the network drops IP protocol 253, or packets with foreign source \
                 addresses, as IP source guard does, or that node lacks `drain_connections`, or runs keepalived; \
                 run vrrpd with the keyword on all nodes, let their ports pass that protocol and turn off source guard \
                 on them, or remove the keyword",
            ),
            Self::NoLongerForwarded => f.write_str(
                "TCP connections to this node may break, because the new master has stopped confirming that it \
                 forwards them; its log has the reason, unless the VIPs have moved on to a third node",
            ),
        }
    }
}
