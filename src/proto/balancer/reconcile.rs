//! Reconciles the configuration with an IPVS table that other programs, such as `ipvsadm`, may have changed.

use tracing::warn;

use super::pool::{Pool, emit_changes};
use super::table::Table;
use super::{Action, TableEntry};

/// Records the contents of the kernel's IPVS table without changing it.
pub(super) fn observe(table: &mut Table, pools: &[Pool], entries: &[TableEntry]) {
    let configured = pools.iter().flat_map(|pool| {
        let services = pool.plan.services.iter();
        services.flat_map(|service| pool.members().map(|member| (*service, member.destination_in(service))))
    });
    table.observe(entries, configured);
}

/// Refills the IPVS table if none of the configured services is left. Smaller changes are assumed to be
/// deliberate, and last until the next reload.
pub(super) fn refill(table: &mut Table, out: &mut Vec<Action>) {
    if table.is_flushed() {
        warn!("The IPVS table was flushed; restoring the virtual servers");
        table.restore();
        emit_changes(table, out);
    }
}

/// Corrects every configured service and destination that is missing or different in the kernel.
pub(super) fn restore(table: &mut Table, out: &mut Vec<Action>) {
    let count = table.restore();
    if count > 0 {
        warn!("The IPVS table differs from the configuration; entries to restore: {count}");
    }
    emit_changes(table, out);
}
