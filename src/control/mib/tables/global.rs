//! The `global` group of KEEPALIVED-MIB: settings of the whole daemon.

use vrrpd_model::config::{DynamicInterfaces, GlobalDefs, Mail, Model, TableAtStop};

use super::columns::{has_linkbeat, numbered};
use crate::mib::objects::Table;
use crate::mib::value::{Value, keepalived_oid};

pub(super) fn tables(model: &Model, node: &str) -> Vec<Table> {
    let global = &model.global;
    vec![
        identification(node),
        mail_sender(&global.mail),
        mail_recipients(&global.mail),
        mail_options(global),
        settings(model),
    ]
}

fn identification(node: &str) -> Table {
    let mut table = Table::new(&keepalived_oid(&[1]));
    table.row(&[0]).text(1, concat!("vrrpd v", env!("CARGO_PKG_VERSION"))).text(2, node);
    table
}

fn mail_sender(mail: &Mail) -> Table {
    let server_address = mail.server.as_ref().and_then(|server| server.host.parse().ok());

    let mut table = Table::new(&keepalived_oid(&[1, 3]));
    table
        .row(&[0])
        .address(1, server_address)
        .gauge(3, mail.timeout.as_secs())
        .optional(4, mail.from.as_deref().map(Value::from));
    table
}

fn mail_recipients(mail: &Mail) -> Table {
    let mut table = Table::new(&keepalived_oid(&[1, 3, 5, 1]));
    for (index, recipient) in numbered(&mail.recipients) {
        table.row(&[index]).text(2, recipient);
    }
    table
}

/// The mail settings whose OIDs follow the table of recipients.
fn mail_options(global: &GlobalDefs) -> Table {
    let [smtp_alert, smtp_alert_vrrp, smtp_alert_checker] = global.snmp.mail_alerts;

    let mut table = Table::new(&keepalived_oid(&[1, 3]));
    table
        .row(&[0])
        .optional(6, global.mail.server.as_ref().map(|server| Value::gauge(server.port)))
        .truth(7, global.mail.faults)
        .integer(8, alert_code(smtp_alert))
        .integer(9, alert_code(smtp_alert_vrrp))
        .integer(10, alert_code(smtp_alert_checker));
    table
}

fn alert_code(is_enabled: Option<bool>) -> i32 {
    match is_enabled {
        Some(true) => 1,
        Some(false) => 2,
        None => 3,
    }
}

fn settings(model: &Model) -> Table {
    let global = &model.global;
    let at_stop = match global.balancing.at_stop {
        TableAtStop::Flushed => 1,
        TableAtStop::Emptied => 2,
        TableAtStop::ServicesRemoved => 3,
    };
    let v3_checksum_as_v2 =
        !model.instances.is_empty() && model.instances.iter().all(|instance| instance.v3_checksum_as_v2);

    let mut table = Table::new(&keepalived_oid(&[1]));
    table
        .row(&[0])
        .truth(4, global.snmp.traps)
        .integer(5, if polls_all_interfaces(model) { 2 } else { 1 })
        .truth(6, global.balancing.flush_at_start)
        .truth(7, true)
        .text(8, global.place.net_namespace.as_deref().unwrap_or_default())
        .truth(9, global.message_bus.enabled)
        .truth(10, global.dynamic_interfaces != DynamicInterfaces::Off)
        .integer(11, at_stop)
        .truth(12, v3_checksum_as_v2);
    table
}

/// Whether the instances have at least one interface, and all of them use linkbeat polling.
fn polls_all_interfaces(model: &Model) -> bool {
    let mut interfaces = model.instances.iter().filter_map(|instance| instance.interface.as_ref()).peekable();
    interfaces.peek().is_some() && interfaces.all(|name| has_linkbeat(model, name))
}
