//! `vrrpRuleTable` of KEEPALIVED-MIB: the static rules, then the rules of each instance.

use vrrpd_model::config::{Model, Prefix, Rule, RuleAction};
use vrrpd_model::units::Family;

use super::columns::{installed, numbered, prefix, vrrp};
use crate::snmp::objects::{RowBuilder, Table};
use crate::snmp::server_values::{Form, number};
use crate::snmp::value::Value;

pub(super) fn table(model: &Model) -> Table {
    let mut table = vrrp(8);
    for (position, rule) in numbered(&model.statics.rules) {
        write(&mut table, [0, position], rule);
    }
    for (index, instance) in numbered(&model.instances) {
        for (position, rule) in numbered(&instance.rules) {
            write(&mut table, [index, position], rule);
        }
    }
    table
}

fn write(table: &mut Table, index: [u32; 2], rule: &Rule) {
    let everything = Prefix::whole(match rule.family {
        Family::V4 => std::net::Ipv4Addr::UNSPECIFIED.into(),
        Family::V6 => std::net::Ipv6Addr::UNSPECIFIED.into(),
    });
    let from = rule.from.or((rule.to.is_none()).then_some(everything));
    let (direction, main) = match (from, rule.to) {
        (Some(from), _) => ("from", from),
        (None, to) => ("to", to.unwrap_or(everything)),
    };
    let mut row = prefix(table.row(&index).text(2, direction), [3, 4, 5], main).truth(8, rule.invert);
    row = installed(row, 7, index[0]);
    if let Some(to) = rule.to {
        row = prefix(row, [9, 10, 11], to);
    }
    if let Some(from) = from {
        row = prefix(row, [12, 13, 14], from);
    }
    limits(action(selectors(row, rule), rule), rule);
}

fn selectors<'t>(row: RowBuilder<'t>, rule: &Rule) -> RowBuilder<'t> {
    let realms = rule.realms;
    row.gauge(15, rule.tos)
        .optional(16, rule.mark.map(Value::gauge))
        .optional(17, rule.mask.map(Value::gauge))
        .optional(18, realms.filter(|realms| realms.to != 0).map(|realms| Value::gauge(realms.to)))
        .optional(19, realms.filter(|realms| realms.from != 0).map(|realms| Value::gauge(realms.from)))
        .optional(20, rule.incoming.as_ref().map(|name| name.as_str().into()))
        .optional(21, rule.outgoing.as_ref().map(|name| name.as_str().into()))
}

fn action<'t>(row: RowBuilder<'t>, rule: &Rule) -> RowBuilder<'t> {
    let (code, table) = match rule.action {
        RuleAction::Table(table) => (1, Some(table)),
        RuleAction::L3mdev => (1, Some(0)),
        RuleAction::Goto(_) => (2, None),
        RuleAction::Nop => (3, None),
        RuleAction::Blackhole => (6, None),
        RuleAction::Unreachable => (7, None),
        RuleAction::Prohibit => (8, None),
    };
    let target = match rule.action {
        RuleAction::Goto(target) => Some(target),
        _ => None,
    };
    row.optional(6, table.map(Value::Gauge))
        .optional(22, target.map(Value::Gauge))
        .integer(23, code)
        .optional(24, table.map(Value::Gauge))
        .gauge(25, rule.priority)
        .optional(32, (rule.action == RuleAction::L3mdev).then_some(Value::truth(true)))
}

fn limits<'t>(row: RowBuilder<'t>, rule: &Rule) -> RowBuilder<'t> {
    let tunnel = rule.tunnel_id;
    row.optional(26, rule.suppress_prefix_length.map(Value::Gauge))
        .optional(27, rule.suppress_group.map(|group| group.to_string().as_str().into()))
        .optional(28, tunnel.map(|id| number(id, Form::High)))
        .optional(29, tunnel.map(|id| number(id, Form::Low)))
        .optional(30, rule.users.map(|(first, _)| Value::Gauge(first)))
        .optional(31, rule.users.map(|(_, last)| Value::Gauge(last)))
        .optional(34, rule.ip_protocol.map(Value::gauge))
        .optional(35, rule.source_ports.map(|(first, _)| Value::gauge(first)))
        .optional(36, rule.source_ports.map(|(_, last)| Value::gauge(last)))
        .optional(37, rule.destination_ports.map(|(first, _)| Value::gauge(first)))
        .optional(38, rule.destination_ports.map(|(_, last)| Value::gauge(last)))
}
