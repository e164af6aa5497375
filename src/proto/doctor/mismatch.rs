//! Explains a split brain by comparing the captured adverts of both masters. This also works next to keepalived.

use super::observation::Observation;
use super::report::Cause;
use super::traffic::{FlowRef, Traffic};

/// Returns a setting in which another router that advertises one of this master's VIPs differs from it.
pub(super) fn find(traffic: &Traffic<'_>, observation: &Observation) -> Option<Cause> {
    let &(own_key, own) = traffic.own.first()?;
    for (key, flow) in observation.arrived.iter() {
        let is_second_master = key.interface == own_key.interface
            && key.source != own_key.source
            && flow.addresses.iter().any(|address| own.addresses.contains(address));
        if is_second_master && let Some(cause) = compare((own_key, own), (key, flow)) {
            return Some(cause);
        }
    }
    None
}

fn compare((own_key, own): FlowRef<'_>, (key, flow): FlowRef<'_>) -> Option<Cause> {
    let (keyword, difference) = if key.vrid != own_key.vrid {
        ("virtual_router_id", format!("VRID {} (ours is {})", key.vrid, own_key.vrid))
    } else if flow.version != own.version {
        ("version", format!("VRRP version {} (ours is {})", flow.version, own.version))
    } else if key.uses_ah != own_key.uses_ah {
        ("auth_type", "a different authentication type".to_owned())
    } else if own.version == 2 && flow.interval != own.interval {
        // A VRRPv3 backup adopts the interval of its master.
        (
            "advert_int",
            format!("an interval of {} s (ours is {} s)", flow.interval.as_secs(), own.interval.as_secs()),
        )
    } else {
        return None;
    };

    Some(Cause {
        message: format!("Configuration mismatch: {} advertises our VIP with {difference}", key.source),
        remedy: format!("Use the same `{keyword}` on all nodes, and reload."),
    })
}
