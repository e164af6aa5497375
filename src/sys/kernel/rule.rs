//! Builds netlink messages for policy routing rules, with the attributes that keepalived sends.

use netlink_packet_core::{NLM_F_CREATE, NLM_F_EXCL};
use netlink_packet_route::rule::{
    RuleAction as NetlinkAction, RuleAttribute, RuleFlags, RuleHeader, RuleMessage, RulePortRange,
    RuleUidRange,
};
use vrrpd_model::config::{Prefix, Rule, RuleAction};
use vrrpd_model::units::Family;

use super::route::{family_of, netlink_family, realm};

/// The address family and priority of a rule. Several rules may share a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct RuleKey {
    family: Family,
    priority: u32,
}

/// The message that adds or removes a rule.
pub(super) fn message(rule: &Rule) -> RuleMessage {
    let table = match rule.action {
        RuleAction::Table(table) => table,
        _ => 0,
    };
    let short = u8::try_from(table).ok();
    let mut message = RuleMessage::default();
    message.header = RuleHeader {
        family: netlink_family(rule.family),
        dst_len: rule.to.map_or(0, Prefix::length),
        src_len: rule.from.map_or(0, Prefix::length),
        tos: rule.tos,
        table: short.unwrap_or(0),
        action: action(rule.action),
        flags: if rule.invert { RuleFlags::Invert } else { RuleFlags::empty() },
    };
    message.attributes = attributes(rule);
    message.attributes.extend(short.is_none().then_some(RuleAttribute::Table(table)));
    message
}

/// The netlink flags for adding a rule. They make the request fail if the rule exists.
pub(super) const ADD_FLAGS: u16 = NLM_F_CREATE | NLM_F_EXCL;

/// Whether a netlink request to remove the policy rule `removal` would also match `rule` in the kernel.
pub(super) fn has_all_of(rule: &Rule, removal: &Rule) -> bool {
    let (rule, removal) = (message(rule), message(removal));
    let (has, wants) = (&rule.header, &removal.header);
    let same = (has.family, has.action, has.table) == (wants.family, wants.action, wants.table);
    let is_or_any = |wanted: u8, has: u8| wanted == 0 || wanted == has;
    same && rule.header.flags.contains(removal.header.flags)
        && is_or_any(wants.src_len, has.src_len)
        && is_or_any(wants.dst_len, has.dst_len)
        && is_or_any(wants.tos, has.tos)
        && removal.attributes.iter().all(|wanted| rule.attributes.contains(wanted))
}

/// The dump request for the rules of one address family.
pub(super) fn request(family: Family) -> RuleMessage {
    let mut message = RuleMessage::default();
    message.header.family = netlink_family(family);
    message
}

/// The address family and priority that this rule will have in the kernel.
pub(super) fn key(rule: &Rule) -> RuleKey {
    RuleKey { family: rule.family, priority: rule.priority }
}

/// Returns the address family and priority of the policy routing rule in a netlink message.
pub(super) fn key_of(message: &RuleMessage) -> Option<RuleKey> {
    let family = family_of(message.header.family)?;
    let priority = message.attributes.iter().find_map(|attribute| match attribute {
        RuleAttribute::Priority(priority) => Some(*priority),
        _ => None,
    });
    Some(RuleKey { family, priority: priority.unwrap_or(0) })
}

/// Whether a policy rule that the kernel reports has all attributes of this configured rule. The caller has
/// already compared family and priority.
pub(super) fn describes(reported: &RuleMessage, rule: &Rule) -> bool {
    let same_action = reported.header.action == action(rule.action);
    let same_table = match rule.action {
        RuleAction::Table(table) => table_of(reported) == table,
        _ => true,
    };
    same_action && same_table && attributes(rule).iter().all(|ours| reported.attributes.contains(ours))
}

/// Returns the table that a rule of the kernel selects.
pub(super) fn table_of(reported: &RuleMessage) -> u32 {
    let long = reported.attributes.iter().find_map(|attribute| match attribute {
        RuleAttribute::Table(table) => Some(*table),
        _ => None,
    });
    long.unwrap_or(reported.header.table.into())
}

fn action(action: RuleAction) -> NetlinkAction {
    match action {
        RuleAction::Table(_) | RuleAction::L3mdev => NetlinkAction::ToTable,
        RuleAction::Goto(_) => NetlinkAction::Goto,
        RuleAction::Nop => NetlinkAction::Nop,
        RuleAction::Blackhole => NetlinkAction::Blackhole,
        RuleAction::Unreachable => NetlinkAction::Unreachable,
        RuleAction::Prohibit => NetlinkAction::Prohibit,
    }
}

/// Returns the netlink attributes of a policy routing rule, except its routing table.
fn attributes(rule: &Rule) -> Vec<RuleAttribute> {
    let mut attributes = Vec::new();
    if let Some(from) = rule.from {
        attributes.push(RuleAttribute::Source(from.address()));
    }
    if let Some(to) = rule.to {
        attributes.push(RuleAttribute::Destination(to.address()));
    }

    attributes.push(RuleAttribute::Priority(rule.priority));
    attributes.extend(rule.mark.map(RuleAttribute::FwMark));
    attributes.extend(rule.mask.map(RuleAttribute::FwMask));
    if let Some(realms) = rule.realms {
        attributes.push(RuleAttribute::Realm(realm(realms)));
    }
    attributes.extend(rule.suppress_prefix_length.map(RuleAttribute::SuppressPrefixLen));
    attributes.extend(rule.suppress_group.map(RuleAttribute::SuppressIfGroup));

    if let Some(interface) = &rule.incoming {
        attributes.push(RuleAttribute::Iifname(interface.as_str().to_owned()));
    }
    if let Some(interface) = &rule.outgoing {
        attributes.push(RuleAttribute::Oifname(interface.as_str().to_owned()));
    }
    attributes.extend(rule.tunnel_id.map(RuleAttribute::TunId));
    if rule.action == RuleAction::L3mdev {
        attributes.push(RuleAttribute::L3MDev(true));
    }
    if let Some((start, end)) = rule.users {
        attributes.push(RuleAttribute::UidRange(RuleUidRange { start, end }));
    }
    attributes.push(RuleAttribute::Protocol(rule.protocol.into()));

    if let Some(protocol) = rule.ip_protocol {
        attributes.push(RuleAttribute::IpProtocol(protocol.into()));
    }
    if let Some((start, end)) = rule.source_ports {
        attributes.push(RuleAttribute::SourcePortRange(RulePortRange { start, end }));
    }
    if let Some((start, end)) = rule.destination_ports {
        attributes.push(RuleAttribute::DestinationPortRange(RulePortRange { start, end }));
    }

    if let RuleAction::Goto(target) = rule.action {
        attributes.push(RuleAttribute::Goto(target));
    }
    attributes
}
