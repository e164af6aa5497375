//! `vrrpRuleTable` of KEEPALIVED-MIB: the static rules, then the rules of each instance.

use vrrpd_model::config::{Model, Prefix, Rule, RuleAction};

use super::columns::{numbered, vrrp};
use crate::mib::objects::{RowBuilder, Table};
use crate::mib::value::Value;
use crate::mib::variable::NumberType;

pub(super) fn table(model: &Model) -> Table {
    let mut table = vrrp(8);
    for (position, rule) in numbered(&model.statics.rules) {
        add_rule(table.row(&[0, position]), 0, rule);
    }
    for (index, instance) in numbered(&model.instances) {
        for (position, rule) in numbered(&instance.rules) {
            add_rule(table.row(&[index, position]), index, rule);
        }
    }
    table
}

/// Fills the row of a rule. `instance` is the row index of its VRRP instance, or 0 for a static rule.
fn add_rule(row: RowBuilder<'_>, instance: u32, rule: &Rule) {
    let row = row.installed(7, instance).gauge(25, rule.priority);
    let row = add_selectors(row, rule);
    let row = add_action(row, rule);
    add_modifiers(row, rule);
}

/// Adds the columns that describe which packets the rule matches.
fn add_selectors<'t>(row: RowBuilder<'t>, rule: &Rule) -> RowBuilder<'t> {
    // A rule without any prefix is shown as `from all`.
    let from = match (rule.from, rule.to) {
        (None, None) => Some(Prefix::whole(rule.family.unspecified())),
        _ => rule.from,
    };

    row.text(2, if from.is_some() { "from" } else { "to" })
        .prefix(3, from.or(rule.to))
        .truth(8, rule.invert)
        .prefix(9, rule.to)
        .prefix(12, from)
        .gauge(15, rule.tos)
        .optional(16, rule.mark.map(Value::gauge))
        .optional(17, rule.mask.map(Value::gauge))
        .interface(20, rule.incoming.as_ref())
        .interface(21, rule.outgoing.as_ref())
        .optional(28, rule.tunnel_id.map(|id| NumberType::High.of(id)))
        .optional(29, rule.tunnel_id.map(|id| NumberType::Low.of(id)))
        .range(30, rule.users)
        .optional(34, rule.ip_protocol.map(Value::gauge))
        .range(35, rule.source_ports)
        .range(37, rule.destination_ports)
}

/// Adds the type of the rule's action, and its routing table or target.
fn add_action<'t>(row: RowBuilder<'t>, rule: &Rule) -> RowBuilder<'t> {
    let code = match rule.action {
        RuleAction::Table(_) | RuleAction::L3mdev => 1,
        RuleAction::Goto(_) => 2,
        RuleAction::Nop => 3,
        RuleAction::Blackhole => 6,
        RuleAction::Unreachable => 7,
        RuleAction::Prohibit => 8,
    };
    let row = row.integer(23, code);

    // The MIB has two columns for the routing table.
    match rule.action {
        RuleAction::Table(table) => row.gauge(6, table).gauge(24, table),
        RuleAction::L3mdev => row.gauge(6, 0).gauge(24, 0).truth(32, true),
        RuleAction::Goto(target) => row.gauge(22, target),
        RuleAction::Nop | RuleAction::Blackhole | RuleAction::Unreachable | RuleAction::Prohibit => row,
    }
}

/// Adds `realms`, `suppress_prefixlength` and `suppress_ifgroup`.
fn add_modifiers<'t>(mut row: RowBuilder<'t>, rule: &Rule) -> RowBuilder<'t> {
    if let Some(realms) = rule.realms {
        if realms.to != 0 {
            row = row.gauge(18, realms.to);
        }
        if realms.from != 0 {
            row = row.gauge(19, realms.from);
        }
    }
    if let Some(length) = rule.suppress_prefix_length {
        row = row.gauge(26, length);
    }
    if let Some(group) = rule.suppress_group {
        row = row.text(27, &group.to_string());
    }
    row
}
