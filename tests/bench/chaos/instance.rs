//! The VRRP instances that both nodes run, and their protocol timers.

use std::net::Ipv4Addr;
use std::path::Path;
use std::time::Duration;

/// A virtual router that is configured on both nodes.
pub(super) struct Instance {
    pub(super) address: Ipv4Addr,
    version: u8,
    pub(super) interval: Duration,
    /// The VRRP priority of this instance on each of the two hosts.
    priorities: [u8; 2],
}

const fn instance(last: u8, version: u8, milliseconds: u64, priorities: [u8; 2]) -> Instance {
    let interval = Duration::from_millis(milliseconds);
    Instance { address: Ipv4Addr::new(10, 0, 0, last), version, interval, priorities }
}

/// The instances under test. They cover both VRRP versions, two advert intervals, and an instance for which the
/// node under test is BACKUP.
pub(super) const INSTANCES: [Instance; 3] = [
    instance(101, 2, 1000, [150, 100]),
    instance(102, 3, 1000, [100, 150]),
    instance(103, 3, 300, [150, 100]),
];

impl Instance {
    /// Returns the index of the host that is MASTER in the absence of faults.
    pub(super) fn preferred_host(&self) -> usize {
        usize::from(self.priorities[1] > self.priorities[0])
    }

    /// Returns the skew time of the lower-priority node (RFC 9568 §6.1).
    pub(super) fn skew(&self) -> Duration {
        let lower = self.priorities[1 - self.preferred_host()];
        let unit = if self.version == 2 { Duration::from_secs(1) } else { self.interval };
        unit * (256 - u32::from(lower)) / 256
    }

    /// Returns the master-down interval of the lower-priority node.
    pub(super) fn master_down(&self) -> Duration {
        self.interval * 3 + self.skew()
    }
}

/// Returns the configuration of `host`, whose health check tests that the file `health` exists. `swapped`
/// exchanges the priorities of the two hosts.
pub(super) fn configuration(host: usize, health: &Path, swapped: bool) -> String {
    let mut text = format!(
        "global_defs {{\n    script_user root\n}}\nvrrp_script health {{\n    script \"/usr/bin/test -e {}\"\n    \
         interval 1\n    fall 1\n    rise 1\n}}\n",
        health.display()
    );
    for instance in &INSTANCES {
        let last = instance.address.octets()[3];
        text += &format!(
            "vrrp_instance i{last} {{\n    interface eth0\n    version {}\n    virtual_router_id {last}\n    priority {}\n    \
             advert_int {}\n    track_script {{\n        health\n    }}\n    virtual_ipaddress {{\n        {}/24\n    }}\n}}\n",
            instance.version,
            instance.priorities[if swapped { 1 - host } else { host }],
            instance.interval.as_secs_f64(),
            instance.address,
        );
    }
    text
}
