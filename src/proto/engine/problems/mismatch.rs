//! The remedy for each kind of configuration mismatch that adverts reveal.

use crate::vrrp::{Conflict, Difference};

/// Returns the remedy for the `config_mismatch` problem of `conflict`, if it has such a problem.
pub(super) fn remedy(conflict: Conflict) -> Option<&'static str> {
    match conflict {
        Conflict::Disagreement(_, difference) => Some(remedy_for(difference)),
        Conflict::ForeignRouter(_, vrid, _, own) if vrid == own => Some(
            "Use multicast on all nodes, or list the source address of each node in the `unicast_peer` block of the \
             others. Then run `vrrpd reload`.",
        ),
        _ => None,
    }
}

fn remedy_for(difference: Difference) -> &'static str {
    match difference {
        Difference::Version => {
            "Use the same `version` or `vrrp_version` on all nodes, then run `vrrpd reload`."
        }
        Difference::Authentication => {
            "Use the same `auth_type` and `auth_pass`, or `auth_hmac` keys, on all nodes, then run `vrrpd reload`."
        }
        Difference::Interval => "Use the same `advert_int` on all nodes, then run `vrrpd reload`.",
        Difference::Addresses => {
            "Use the same `virtual_ipaddress` on all nodes, then run `vrrpd reload`. If the other router belongs to \
             another cluster, change the `virtual_router_id` of one cluster instead."
        }
        Difference::SomeAddresses => {
            "Use the same `virtual_ipaddress` on all nodes, then run `vrrpd reload`."
        }
        Difference::Clock => "Synchronize the clocks of all nodes.",
        Difference::Timestamps => {
            "Check the clock of the other node. If it was not set back, find the host that replays the adverts."
        }
    }
}
