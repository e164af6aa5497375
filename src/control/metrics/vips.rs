//! The metrics for the verdict on each instance's VIPs, and for its verification by a client probe.

use super::exposition::Exposition;
use super::series::InstanceView;
use crate::api::{ClientProbeState, VipStatus};
use crate::state::InstanceDescription;

/// Writes one sample of each metric for each instance that it applies to. `vips` is in the order of `instances`.
pub(super) fn write(out: &mut Exposition, instances: &[InstanceView<'_>], vips: &[VipStatus]) {
    let mut family = out.gauge("vrrpd_vip_verdict", "1 for the current verdict on the VIPs of the instance.");
    for ((described, _), vip) in instances.iter().zip(vips) {
        let labels = [
            ("name", described.name.as_str()),
            ("vrid", &described.vrid.to_string()),
            ("address", identifying_address(described)),
            ("verdict", vip.verdict.as_str()),
            ("severity", &vip.severity.label().to_ascii_lowercase()),
        ];
        family.sample(&labels, 1);
    }

    let mut family =
        out.gauge("vrrpd_vip_verification", "1 for what the client probes of the instance show.");
    for ((described, _), vip) in instances.iter().zip(vips) {
        family.sample(&[("name", &described.name), ("result", vip.verification.as_str())], 1);
    }

    let mut family = out.gauge("vrrpd_client_probe_state", "1 for the state of this node's client probe.");
    for (described, status) in instances {
        if let Some(probe) = &status.client_probe {
            let state = ClientProbeState::from(&probe.state);
            family.sample(&[("name", &described.name), ("state", state.as_str())], 1);
        }
    }
}

/// Returns the same VIP on every node, in whichever order it lists them. A link-local one is the last choice, because
/// other links may have it too.
fn identifying_address(instance: &InstanceDescription) -> &str {
    instance.vips().min_by_key(|address| (address.starts_with("fe80:"), *address)).unwrap_or_default()
}
