//! Builds the SNMP tables from the configuration. Where a MIB leaves a value open, it matches keepalived 2.4.3.
//!
//! The tables never contain passwords, or parts of the configuration for which SNMP is not enabled.

mod address;
mod columns;
mod global;
mod instance;
mod rfc;
mod route;
mod rule;
mod tracked;
mod virtual_server;

use vrrpd_model::config::Model;

use super::objects::Objects;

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
        tables.extend(instance::sync_groups(model));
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
        tables.extend(rfc::v2_tables(model));
    }
    if snmp.rfc_v3 {
        tables.extend(rfc::v3_tables(model));
    }
    Some(Objects::new(tables))
}
