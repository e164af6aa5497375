//! Reports NAT virtual servers on a host that does not forward packets. Their health checks pass nevertheless.

use vrrpd_model::config::GlobalDefs;
use vrrpd_model::units::Family;
use vrrpd_proto::balancer::Balancer;
use vrrpd_proto::health::{Code, ObjectKind, Problem};
use vrrpd_sys::kernel;

use super::lasting_error::LastingError;

const SYSCTLS: [(Family, &str); 2] =
    [(Family::V4, "net.ipv4.ip_forward"), (Family::V6, "net.ipv6.conf.all.forwarding")];

/// Records since when IP forwarding has been needed but off.
pub(super) struct ForwardingWatch(LastingError);

impl ForwardingWatch {
    /// Returns `None` with `net_namespace_ipvs`, because this process knows only the addresses of its own namespace.
    pub(super) fn new(global: &GlobalDefs) -> Option<Self> {
        global.place.net_namespace_ipvs.is_none().then(|| Self(LastingError::default()))
    }

    /// Reads the sysctls that the virtual servers need, and returns the problem of the first one that is off.
    pub(super) fn problem(&mut self, balancer: &Balancer) -> Option<Problem> {
        for (family, sysctl) in SYSCTLS {
            let servers = balancer.nat_servers(family);
            if !servers.is_empty() && kernel::is_forwarding_off(family) {
                self.0.record(&format!("Virtual servers with NAT need IP forwarding, but {sysctl} is 0"));
                let remedy = format!("Run `sysctl -w {sysctl}=1`, and save the setting in `/etc/sysctl.d`.");
                let problem = self.0.problem(Code::SysctlFailed, ObjectKind::Process, "checker")?;
                return Some(problem.with_remedy(&remedy).affecting(servers));
            }
        }
        self.0.clear();
        None
    }
}
