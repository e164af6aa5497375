//! The interface names that a reload or an upgrade accepts even if the interface has been deleted.
//!
//! A name that the daemon has never seen is probably a typo, and applying it could take a VIP down, so it is still rejected.

use std::collections::{HashSet, VecDeque};

use vrrpd_model::config::Model;
use vrrpd_model::units::IfName;

use crate::daemon::ipc::vrrp::MAX_SEEN_INTERFACES;
use crate::daemon::supervisor::kernel_model::interface_names;
use crate::daemon::supervisor::upgrade::UpgradeHandover;

/// Interfaces that the running configuration names, and those that have existed since the daemon started.
#[derive(Debug)]
pub(super) struct KnownInterfaces {
    configured: HashSet<IfName>,
    /// Names of the interfaces that have existed since the daemon started: oldest first, at most
    /// [`MAX_SEEN_INTERFACES`].
    seen: VecDeque<IfName>,
}

impl KnownInterfaces {
    /// Collects the interface names of the configuration `model`, and after an upgrade those that the old binary saw.
    pub(super) fn new(model: &Model, handover: Option<&UpgradeHandover>) -> Self {
        let mut known = Self { configured: HashSet::new(), seen: VecDeque::new() };
        known.set_configuration(model);
        known.record(handover.map(|handover| handover.interfaces.clone()).unwrap_or_default());
        known
    }

    /// Replaces the configured interface names when `model` becomes the running configuration.
    pub(super) fn set_configuration(&mut self, model: &Model) {
        self.configured = interface_names(model).cloned().collect();
    }

    /// Adds `names` to the interfaces seen since the daemon started, and forgets the oldest beyond the limit.
    pub(super) fn record(&mut self, names: Vec<IfName>) {
        self.seen.extend(names);
        self.seen.drain(..self.seen.len().saturating_sub(MAX_SEEN_INTERFACES));
    }

    /// Returns the names of all configured and previously seen interfaces, each once, in no particular order.
    pub(super) fn names(&self) -> Vec<IfName> {
        let names: HashSet<_> = self.configured.iter().chain(&self.seen).collect();
        names.into_iter().cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use vrrpd_config::{Request, read};
    use vrrpd_model::config::Linkbeat;

    use super::*;

    #[test]
    fn every_interface_of_a_configuration_is_listed() {
        let text = "vrrp_instance A {;interface a;virtual_router_id 1;track_interface {;b;};\
                    virtual_ipaddress {;192.0.2.1 dev c;};virtual_routes {;10.0.0.0/8 dev d vrf e;};\
                    virtual_rules {;iif f oif g table 5 priority 5;};};static_ipaddress {;192.0.2.2 dev h;};\
                    static_routes {;10.0.0.0/8 nexthop via 192.0.2.9 dev i;};linkbeat_interfaces {;j;};\
                    garp_group {;garp_interval 1;interface k;};interface_up_down_delays {;l 0.5;};\
                    vrrp_script chk {;probe ping ::1 dev m;probe tcp [fe80::1%n]:80;};";
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), text.replace(';', "\n")).unwrap();
        let model = read(&Request::offline(file.path())).model.unwrap();
        let mut names: Vec<_> = interface_names(&model).map(IfName::as_str).collect();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.concat(), "abcdefghijklmn");
    }

    #[test]
    fn short_lived_interfaces_displace_old_names_but_no_configured_one() {
        let name = |text: &str| IfName::new(text).unwrap();
        let model = Model { linkbeats: vec![(name("eth0"), Linkbeat::Ioctl)], ..Model::default() };
        let mut known = KnownInterfaces::new(&model, None);
        known.record(vec![name("eth0"), name("eth1")]);
        known.record((0..MAX_SEEN_INTERFACES).map(|number| name(&format!("veth{number}"))).collect());
        let names = known.names();
        assert_eq!(names.len(), MAX_SEEN_INTERFACES + 1);
        assert!(names.contains(&name("eth0")) && !names.contains(&name("eth1")));
    }
}
