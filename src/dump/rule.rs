//! Formats routing rules as keepalived's dumps do.

use vrrpd_model::config::{Route, Rule, RuleAction};

use super::route::{realms, selector};
use super::values::prefix;

/// Formats a rule as one line.
pub(super) fn rule(rule: &Rule) -> String {
    let mut parts = Vec::new();
    parts.extend(rule.invert.then(|| "not".to_owned()));
    parts.push(format!("from {}", selector(rule.from)));
    parts.extend(rule.to.map(|to| format!("to {}", prefix(to))));
    parts.push(format!("priority {} tos 0x{:x}", rule.priority, rule.tos));
    parts.extend(mark(rule));
    parts.extend(rule.incoming.as_ref().map(|name| format!("iif {name}")));
    parts.extend(rule.outgoing.as_ref().map(|name| format!("oif {name}")));
    parts.extend(rule.suppress_prefix_length.map(|length| format!("suppress_prefixlen {length}")));
    parts.extend(rule.suppress_group.map(|group| format!("suppress_ifgroup {group}")));
    parts.extend(rule.tunnel_id.map(|id| format!("tunnel-id {id}")));
    parts.extend(rule.users.map(|(first, last)| format!("uidrange {first}-{last}")));
    parts.extend((rule.action == RuleAction::L3mdev).then(|| "l3mdev".to_owned()));
    // For a `no_track` rule, keepalived prints the protocol only if it was configured.
    parts.extend(
        (!rule.no_track || rule.protocol != Route::KEEPALIVED).then(|| format!("protocol {}", rule.protocol)),
    );
    parts.extend(rule.ip_protocol.map(|number| format!("ipproto {number}")));
    parts.extend(rule.source_ports.map(|(first, last)| format!("sport {first}-{last}")));
    parts.extend(rule.destination_ports.map(|(first, last)| format!("dport {first}-{last}")));
    parts.extend(rule.realms.map(realms));
    parts.push(action(rule.action));
    parts.extend(rule.no_track.then(|| "no_track".to_owned()));
    parts.join(" ")
}

fn mark(rule: &Rule) -> Option<String> {
    let mark = rule.mark?;
    Some(rule.mask.map_or(format!("fwmark 0x{mark:x}"), |mask| format!("fwmark 0x{mark:x}/0x{mask:x}")))
}

fn action(action: RuleAction) -> String {
    match action {
        RuleAction::Table(number) => format!("lookup {number}"),
        RuleAction::L3mdev => "lookup 0".to_owned(),
        RuleAction::Goto(preference) => format!("goto {preference}"),
        RuleAction::Nop => "nop".to_owned(),
        RuleAction::Blackhole => "type blackhole".to_owned(),
        RuleAction::Unreachable => "type unreachable".to_owned(),
        RuleAction::Prohibit => "type prohibit".to_owned(),
    }
}
