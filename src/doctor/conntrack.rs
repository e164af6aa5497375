//! Finds a full connection tracking table, with which the kernel drops the first packet of every new connection.

use super::code::Code;
use super::observation::ConntrackUsage;
use super::report::{Finding, InstanceReport};
use super::shell::{SAVE_SYSCTL, Shell};

/// Entries expire all the time, so a table that drops packets is rarely at its exact limit.
const FULL_PERCENT: u64 = 99;

pub(super) fn finding(usage: Option<ConntrackUsage>, shell: Shell<'_>) -> Option<Finding> {
    let ConntrackUsage { entries, limit } = usage?;
    if limit == 0 || u64::from(entries) * 100 < u64::from(limit) * FULL_PERCENT {
        return None;
    }

    let message = format!(
        "the conntrack table is full ({entries} of {limit} entries), so the kernel drops new connections"
    );
    let repair = "raise `nf_conntrack_max` on every node, outside of any container; `conntrack -L` shows what fills \
                  the table";
    // The limit applies to all network namespaces, and only the first one can change it.
    let setting = format!("net.netfilter.nf_conntrack_max={}", u64::from(limit) * 2);
    Some(Finding {
        notes: vec![repair.to_owned(), SAVE_SYSCTL.to_owned()],
        commands: Shell { namespace: None, ..shell }.sysctl(&[setting]).into_iter().collect(),
        ..Finding::new(Code::ConntrackFull, message)
    })
}

/// Makes `full` the first finding, and removes the advice that blames the firewall for the lost packets.
pub(super) fn add_to(report: &mut InstanceReport, full: Finding) {
    for finding in &mut report.findings {
        if matches!(finding.code, Code::AdvertsDropped | Code::AdvertsWouldBeDropped | Code::CannotSend) {
            finding.notes = vec!["the full conntrack table can cause this".to_owned()];
            finding.commands.clear();
        }
    }
    report.findings.insert(0, full);
}
