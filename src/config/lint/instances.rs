//! Lints for instances that fail over when they should not, or do not when they should.

use std::net::IpAddr;
use std::time::Duration;

use rustc_hash::FxHashMap;
use vrrpd_model::cluster::{PriorityRange, stop_exception};
use vrrpd_model::config::{Model, Preemption};
use vrrpd_model::text::seconds;
use vrrpd_model::units::{IfName, is_link_local};

use super::Finding;
use super::scripts::failover_time;

/// Shortest advert interval that is safe without real-time scheduling.
const MIN_SAFE_INTERVAL: Duration = Duration::from_millis(50);
/// A longer time to replace a failed master is an outage.
const LONGEST_FAILOVER: Duration = Duration::from_secs(60);

pub(super) fn lint(model: &Model, found: &mut Vec<Finding>) {
    let mut owners: FxHashMap<(IpAddr, Option<&IfName>), &str> = FxHashMap::default();
    for instance in &model.instances {
        let mut add = |code, keyword, text| {
            found.push(Finding { code, block: "vrrp_instance", name: instance.name.clone(), keyword, text });
        };
        if instance.preemption == Preemption::Never
            && let Some(PriorityRange { keyword: Some(keyword), .. }) = PriorityRange::of(instance)
        {
            let text = "with `nopreempt` a weighted check never causes a failover; remove the weight, so that a \
                 failure puts the instance into FAULT";
            let code = "nopreempt-with-weight";
            add(code, keyword, format!("{text}{}", stop_exception(code, keyword)));
        }
        if instance.strict && instance.blocks_packets() {
            let text = "in strict mode the MASTER drops all packets to its VIPs, including client traffic and \
                 `ping`; remove `vrrp_strict` unless this node is only a gateway";
            add("strict-drops-packets", "strict_mode", text.to_owned());
        }
        let interval = instance.advert_interval.duration();
        if interval < MIN_SAFE_INTERVAL && model.global.process.rt_priority.is_none() {
            let text = format!(
                "an advert interval of {} can cause false failovers on a loaded host; set \
                 `vrrp_rt_priority` or raise `advert_int`",
                seconds(interval)
            );
            add("short-interval", "advert_int", text);
        }
        if failover_time(instance) > LONGEST_FAILOVER {
            let text = format!(
                "a backup takes over only {} after the MASTER has failed; lower `advert_int`, which is in seconds",
                seconds(failover_time(instance))
            );
            add("slow-failover", "advert_int", text);
        }
        for vip in instance.all_addresses() {
            let address = vip.prefix.address();
            // Routers often have the same link-local VIP, such as fe80::1, on every link.
            let link = vip.dev.as_ref().or(instance.interface.as_ref()).filter(|_| is_link_local(address));
            if let Some(other) =
                owners.insert((address, link), &instance.name).filter(|other| *other != instance.name)
            {
                let text =
                    format!("VIP {address} also belongs to instance `{other}`; keep it in only one instance");
                add("address-twice", "virtual_ipaddress", text);
            }
        }
    }
}
