//! `vrrpRuleTable` of KEEPALIVED-MIB: the static rules, then the rules of each instance.

use vrrpd_model::config::{Model, Prefix, Rule, RuleAction};

use super::columns::{numbered, vrrp};
use crate::snmp::objects::Table;
use crate::snmp::value::Value;
use crate::snmp::variable::NumberType;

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
    let everything = Prefix::whole(rule.family.unspecified());
    let from = rule.from.or((rule.to.is_none()).then_some(everything));
    let (code, routing_table, target) = match rule.action {
        RuleAction::Table(table) => (1, Some(table), None),
        RuleAction::L3mdev => (1, Some(0), None),
        RuleAction::Goto(target) => (2, None, Some(target)),
        RuleAction::Nop => (3, None, None),
        RuleAction::Blackhole => (6, None, None),
        RuleAction::Unreachable => (7, None, None),
        RuleAction::Prohibit => (8, None, None),
    };
    table
        .row(&index)
        .text(2, if from.is_some() { "from" } else { "to" })
        .prefix(3, from.or(rule.to))
        .optional(6, routing_table.map(Value::Gauge))
        .installed(7, index[0])
        .truth(8, rule.invert)
        .prefix(9, rule.to)
        .prefix(12, from)
        .gauge(15, rule.tos)
        .optional(16, rule.mark.map(Value::gauge))
        .optional(17, rule.mask.map(Value::gauge))
        .optional(18, rule.realms.filter(|realms| realms.to != 0).map(|realms| Value::gauge(realms.to)))
        .optional(19, rule.realms.filter(|realms| realms.from != 0).map(|realms| Value::gauge(realms.from)))
        .optional(20, rule.incoming.as_ref().map(|name| name.as_str().into()))
        .optional(21, rule.outgoing.as_ref().map(|name| name.as_str().into()))
        .optional(22, target.map(Value::Gauge))
        .integer(23, code)
        .optional(24, routing_table.map(Value::Gauge))
        .gauge(25, rule.priority)
        .optional(26, rule.suppress_prefix_length.map(Value::Gauge))
        .optional(27, rule.suppress_group.map(|group| group.to_string().as_str().into()))
        .optional(28, rule.tunnel_id.map(|id| NumberType::High.of(id)))
        .optional(29, rule.tunnel_id.map(|id| NumberType::Low.of(id)))
        .optional(30, rule.users.map(|(first, _)| Value::Gauge(first)))
        .optional(31, rule.users.map(|(_, last)| Value::Gauge(last)))
        .optional(32, (rule.action == RuleAction::L3mdev).then_some(Value::truth(true)))
        .optional(34, rule.ip_protocol.map(Value::gauge))
        .optional(35, rule.source_ports.map(|(first, _)| Value::gauge(first)))
        .optional(36, rule.source_ports.map(|(_, last)| Value::gauge(last)))
        .optional(37, rule.destination_ports.map(|(first, _)| Value::gauge(first)))
        .optional(38, rule.destination_ports.map(|(_, last)| Value::gauge(last)));
}
