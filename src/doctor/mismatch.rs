//! Explains a split brain by comparing captured adverts with the configuration. This also works next to keepalived.

use super::adverts::{Flow, FlowKey};
use super::code::Code;
use super::observation::Observation;
use super::report::{CauseAndRemedy, InstanceReport};
use super::target::{Target, has_vip};
use super::traffic::{Traffic, is_on_link};

/// Adds the cause to the report of a node that holds the VIPs, if another master advertises them with other settings.
pub(super) fn explain(
    target: &Target<'_>,
    traffic: &Traffic<'_>,
    observation: &Observation,
    report: &mut InstanceReport,
) {
    // A keepalived master can stop advertising while it rejects adverts. It then looks like a backup with a stray VIP.
    let may_be_silent_master =
        report.has_finding(Code::StrayAddress) && observation.may_run_keepalived(&target.settings.name);
    if !may_be_silent_master && !report.has_finding(Code::DuplicateAddress) {
        return;
    }
    let Some(cause) = find(target, traffic, observation) else { return };

    report.explain_split_brain(vec![cause]);
    for finding in &mut report.findings {
        if may_be_silent_master && finding.code == Code::StrayAddress {
            finding.notes.clear();
            finding.commands.clear();
        }
    }
}

/// Returns the setting in which a master that advertises the instance's VIPs differs from this node.
pub(super) fn find(
    target: &Target<'_>,
    traffic: &Traffic<'_>,
    observation: &Observation,
) -> Option<CauseAndRemedy> {
    for (key, flow) in observation.arrived.iter() {
        let is_second_master = is_on_link(target, key)
            && !traffic.is_reflected(target, key)
            && flow.addresses.iter().any(|address| has_vip(target.settings, *address));
        if is_second_master && let Some(cause) = compare(target, key, flow) {
            return Some(cause);
        }
    }
    None
}

fn compare(target: &Target<'_>, key: &FlowKey, flow: &Flow) -> Option<CauseAndRemedy> {
    let settings = target.settings;
    let version = settings.advert_interval.version().number();
    let interval = settings.advert_interval.duration();

    let (keyword, difference) = if key.vrid != settings.vrid {
        ("virtual_router_id", format!("VRID {} (ours is {})", key.vrid, settings.vrid))
    } else if flow.version != version {
        ("version", format!("VRRP version {} (ours is {version})", flow.version))
    } else if key.uses_ah != target.endpoint.uses_ah {
        ("auth_type", "a different authentication type".to_owned())
    } else if version == 2 && flow.interval != interval {
        // A VRRPv3 backup adopts the interval of its master.
        (
            "advert_int",
            format!("an interval of {} s (ours is {} s)", flow.interval.as_secs(), interval.as_secs()),
        )
    } else {
        return None;
    };

    Some(CauseAndRemedy {
        message: format!("Configuration mismatch: {} advertises our VIP with {difference}", key.source),
        remedy: format!("Use the same `{keyword}` on all nodes, and reload."),
    })
}
