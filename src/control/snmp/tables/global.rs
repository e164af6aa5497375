//! The `global` group of KEEPALIVED-MIB: settings of the whole daemon.

use vrrpd_model::config::{DynamicInterfaces, Model, TableAtStop};

use super::columns::numbered;
use crate::snmp::objects::Table;
use crate::snmp::value::{Value, keepalived_oid};

pub(super) fn tables(model: &Model, node: &str) -> Vec<Table> {
    let at = |rest: &[u32]| Table::new(&keepalived_oid(rest));
    let global = &model.global;
    let mut daemon = at(&[1]);
    daemon.row(&[0]).text(1, concat!("vrrpd v", env!("CARGO_PKG_VERSION"))).text(2, node);

    let mail = &global.mail;
    let server = mail.server.as_ref();
    let host = server.and_then(|server| server.host.parse().ok());
    let mut sender = at(&[1, 3]);
    sender
        .row(&[0])
        .address(1, host)
        .gauge(3, mail.timeout.as_secs())
        .optional(4, mail.from.as_deref().map(Value::from));
    let mut recipients = at(&[1, 3, 5, 1]);
    for (index, recipient) in numbered(&mail.recipients) {
        recipients.row(&[index]).text(2, recipient);
    }
    let alert = |position: usize| match global.snmp.mail_alerts[position] {
        Some(true) => 1,
        Some(false) => 2,
        None => 3,
    };
    let mut relay = at(&[1, 3]);
    relay
        .row(&[0])
        .optional(6, server.map(|server| Value::gauge(server.port)))
        .truth(7, mail.faults)
        .integer(8, alert(0))
        .integer(9, alert(1))
        .integer(10, alert(2));

    let balancing = &global.balancing;
    let at_stop = match balancing.at_stop {
        TableAtStop::Flushed => 1,
        TableAtStop::Emptied => 2,
        TableAtStop::ServicesRemoved => 3,
    };
    let has_linkbeat = |name| model.linkbeats.iter().any(|(polled, _)| polled == name);
    let mut links = model.instances.iter().filter_map(|instance| instance.interface.as_ref()).peekable();
    let polls = links.peek().is_some() && links.all(has_linkbeat);
    let as_v2 = !model.instances.is_empty() && model.instances.iter().all(|one| one.v3_checksum_as_v2);
    let mut settings = at(&[1]);
    settings
        .row(&[0])
        .truth(4, global.snmp.traps)
        .integer(5, if polls { 2 } else { 1 })
        .truth(6, balancing.flush_at_start)
        .truth(7, true)
        .text(8, global.place.net_namespace.as_deref().unwrap_or_default())
        .truth(9, global.message_bus.enabled)
        .truth(10, global.dynamic_interfaces != DynamicInterfaces::Off)
        .integer(11, at_stop)
        .truth(12, as_v2);
    vec![daemon, sender, recipients, relay, settings]
}
