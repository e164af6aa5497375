//! Selects the SNMP tables that a configuration enables.

use vrrpd_model::config::Model;

use super::{address, global, instance, rfc_v2, rfc_v3, route, rule, sync_group, tracked, virtual_server};
use crate::snmp::objects::Objects;

/// Builds the tables that the configuration enables. Returns `None` if SNMP is disabled.
pub(crate) fn objects(model: &Model, node: &str) -> Option<Objects> {
    let snmp = &model.global.snmp;
    if !snmp.is_on() {
        return None;
    }
    let mut tables = Vec::new();
    if snmp.vrrp || snmp.checkers {
        tables.extend(global::tables(model, node));
    }
    if snmp.vrrp {
        tables.extend(sync_group::tables(model));
        tables.push(instance::table(model));
        tables.extend(tracked::tables(model));
        tables.push(address::table(model));
        tables.extend(route::tables(model));
        tables.push(rule::table(model));
    }
    if snmp.checkers {
        tables.extend(virtual_server::tables(model));
    }
    if snmp.rfc_v2 {
        tables.extend(rfc_v2::tables(model));
    }
    if snmp.rfc_v3 {
        tables.extend(rfc_v3::tables(model));
    }
    Some(Objects::new(tables))
}
