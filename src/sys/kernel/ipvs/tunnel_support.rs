//! Detects kernels that accept a GUE or GRE destination but ignore its tunnel options. Linux added GUE in 5.2, and GRE and
//! checksums in 5.3. Older kernels skip the unknown netlink attributes and use IPIP.

use vrrpd_model::config::virtual_server::{Checksum, Forwarding, Tunnel};
use vrrpd_proto::balancer::{Change, DestinationId, DestinationSettings, ServiceId};

/// The IPVS tunnel types whose support has been verified by reading a destination back from the kernel. Each
/// type is verified, and logged if unsupported, only once.
#[derive(Debug, Default)]
pub(super) struct TunnelSupport {
    verified: Vec<String>,
}

impl TunnelSupport {
    /// Verifies a change that the kernel has accepted, and returns a warning if its tunnel options were ignored. `read`
    /// returns the destinations of a service, and is called only for a kind of tunnel that has not been verified yet.
    pub(super) fn verify(
        &mut self,
        change: &Change,
        read: impl FnOnce(&ServiceId) -> Vec<(DestinationId, DestinationSettings)>,
    ) -> Option<String> {
        let (Change::AddDestination(service, id, wanted) | Change::SetDestination(service, id, wanted)) =
            change
        else {
            return None;
        };
        let Forwarding::Tunnel(tunnel @ (Tunnel::Gue { .. } | Tunnel::Gre { .. })) = wanted.forwarding else {
            return None;
        };
        let kind = describe(tunnel);
        if self.verified.contains(&kind) {
            return None;
        }
        let (_, found) = read(service).into_iter().find(|(other, _)| other == id)?;
        let Forwarding::Tunnel(used) = found.forwarding else { return None };
        let used = describe(used);
        let warning = (used != kind).then(|| {
            format!(
                "The kernel does not support IPVS tunnel type `{kind}` and uses `{used}` instead, for example for real \
                 server {}; upgrade to Linux 5.3 or later",
                id.address
            )
        });
        self.verified.push(kind);
        warning
    }
}

/// The tunnel's type and checksum option in configuration syntax.
fn describe(tunnel: Tunnel) -> String {
    let (name, checksum) = match tunnel {
        Tunnel::Ipip => ("ipip", Checksum::None),
        Tunnel::Gue { checksum, .. } => ("gue", checksum),
        Tunnel::Gre { checksum } => ("gre", checksum),
    };
    let option = match checksum {
        Checksum::None => "",
        Checksum::Full => " csum",
        Checksum::Remote => " remcsum",
    };
    format!("{name}{option}")
}

#[cfg(test)]
mod tests {
    use vrrpd_model::units::Family;
    use vrrpd_proto::balancer::Selector;

    use super::*;

    /// Simulates adding an IPVS destination with the tunnel options `wanted`, which the kernel stores as `stored`.
    /// Returns the resulting warning, and whether the destination was read back from the kernel.
    fn add(support: &mut TunnelSupport, wanted: Tunnel, stored: Tunnel) -> (Option<String>, bool) {
        let service = ServiceId { family: Family::V4, selector: Selector::Fwmark(1) };
        let id = DestinationId { address: [192, 0, 2, 1].into(), port: 0 };
        let settings = |tunnel| DestinationSettings {
            forwarding: Forwarding::Tunnel(tunnel),
            weight: 1,
            upper_threshold: 0,
            lower_threshold: 0,
        };
        let mut was_read = false;
        let warning = support.verify(&Change::AddDestination(service, id, settings(wanted)), |_| {
            was_read = true;
            vec![(id, settings(stored))]
        });
        (warning, was_read)
    }

    #[test]
    fn ignored_tunnel_options_are_reported_once_per_kind() {
        let gue = |port, checksum| Tunnel::Gue { port, checksum };
        let plain = gue(6080, Checksum::None);
        let gre = Tunnel::Gre { checksum: Checksum::None };
        // Linux 5.2 supports GUE, but neither its checksums nor GRE.
        let support = &mut TunnelSupport::default();
        assert_eq!(add(support, Tunnel::Ipip, Tunnel::Ipip), (None, false));
        assert_eq!(add(support, plain, plain), (None, true));
        assert_eq!(add(support, gue(6081, Checksum::None), plain), (None, false));
        assert!(
            add(support, gue(6080, Checksum::Full), plain).0.unwrap().contains("`gue csum` and uses `gue`")
        );
        assert!(add(support, gre, Tunnel::Ipip).0.unwrap().contains("`gre` and uses `ipip`"));
        assert_eq!(add(support, gre, Tunnel::Ipip), (None, false));
    }
}
