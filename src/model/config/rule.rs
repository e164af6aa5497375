//! The entries of `virtual_rules` and `static_rules`, which use the syntax of `ip rule`.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::{Prefix, Realms};
use crate::units::{Family, IfName};

/// A virtual routing rule, installed while the instance is MASTER, or a static one, installed while the
/// daemon runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rule {
    /// Address family of the rule.
    pub family: Family,
    /// `not`: invert the match.
    pub invert: bool,
    /// `from`: source prefix to match.
    pub from: Option<Prefix>,
    /// `to`: destination prefix to match.
    pub to: Option<Prefix>,
    /// `preference`: rules with lower values are evaluated first. The default is 16384 and decreases by one
    /// for each further rule.
    pub priority: u32,
    /// `tos`: type of service to match.
    pub tos: u8,
    /// `fwmark`: firewall mark to match.
    pub mark: Option<u32>,
    /// The bit mask applied to `fwmark`. `None` compares all bits.
    pub mask: Option<u32>,
    /// `dev` or `iif`: input interface to match.
    pub incoming: Option<IfName>,
    /// `oif`: output interface to match.
    pub outgoing: Option<IfName>,
    /// `tunnel-id`: tunnel ID to match.
    pub tunnel_id: Option<u64>,
    /// `uidrange`: inclusive range of user IDs to match.
    pub users: Option<(u32, u32)>,
    /// `ipproto`: IP protocol number to match.
    pub ip_protocol: Option<u8>,
    /// `sport`: inclusive range of source ports to match.
    pub source_ports: Option<(u16, u16)>,
    /// `dport`: inclusive range of destination ports to match.
    pub destination_ports: Option<(u16, u16)>,
    /// What the routing rule does with matching packets.
    pub action: RuleAction,
    /// `realms`: source and destination routing realm to assign, IPv4 only.
    pub realms: Option<Realms>,
    /// `suppress_prefixlength`: reject routes whose prefix length is at most this value.
    pub suppress_prefix_length: Option<u32>,
    /// `suppress_ifgroup`: reject routes through interfaces in this group.
    pub suppress_group: Option<u32>,
    /// `protocol`: routing protocol ID. Only rules with keepalived's ID, 18, are tracked.
    pub protocol: u8,
    /// `no_track`: ignore removal of the rule and the state of its interfaces.
    pub no_track: bool,
}

impl Rule {
    /// Creates a routing rule with default options, which matches all packets of `family`.
    pub fn plain(family: Family, priority: u32, action: RuleAction) -> Self {
        Self {
            family,
            invert: false,
            from: None,
            to: None,
            priority,
            tos: 0,
            mark: None,
            mask: None,
            incoming: None,
            outgoing: None,
            tunnel_id: None,
            users: None,
            ip_protocol: None,
            source_ports: None,
            destination_ports: None,
            action,
            realms: None,
            suppress_prefix_length: None,
            suppress_group: None,
            protocol: super::Route::KEEPALIVED,
            no_track: false,
        }
    }
}

/// The action of a routing rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RuleAction {
    /// `table`: look up the route in this table, which is never 0.
    Table(u32),
    /// `l3mdev`: look up the route in the table of the interface's L3 master device.
    L3mdev,
    /// `goto`: continue at the rule with this preference.
    Goto(u32),
    /// `nop`: do nothing, and continue with the next routing rule.
    Nop,
    /// `blackhole`: drop the packet silently.
    Blackhole,
    /// `unreachable`: reject the packet as "network unreachable".
    Unreachable,
    /// `prohibit`: reject the packet as "administratively prohibited".
    Prohibit,
}

/// Formats the preference and the address selectors in the style of `ip rule`.
impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "rule {}:", self.priority)?;
        match self.from {
            Some(from) => write!(f, " from {from}")?,
            None => f.write_str(" from all")?,
        }
        if let Some(to) = self.to {
            write!(f, " to {to}")?;
        }
        Ok(())
    }
}
