//! Validates link up and down delays, and collects the interfaces whose link state is polled.

use std::sync::Arc;

use vrrpd_model::config::{Linkbeat, UpDownDelay, VrrpInstance};
use vrrpd_model::units::IfName;

use crate::context::Context;
use crate::draft::{Located, values};

/// Shortens each `interface_up_down_delays` entry that is so long that a backup router would take over meanwhile.
pub(super) fn delays(
    mut delays: Vec<Located<UpDownDelay>>,
    instances: &[Arc<VrrpInstance>],
    context: &mut Context<'_>,
) -> Vec<UpDownDelay> {
    for Located { value: delay, position } in &mut delays {
        let name = delay.name.clone();
        for instance in instances.iter().filter(|one| one.interface.as_ref() == Some(&name)) {
            if cap_delay(delay, instance) {
                let what = format!(
                    "delay is reduced, because it is too long for the advert interval of `{}`",
                    instance.name
                );
                context.warn(*position, "interface_up_down_delays", what);
            }
        }
    }
    values(delays)
}

/// Caps an `interface_up_down_delays` entry so that the delay ends before a backup router would take over.
/// Returns whether the entry was shortened.
fn cap_delay(delay: &mut UpDownDelay, instance: &VrrpInstance) -> bool {
    let interval = instance.advert_interval.duration();
    let max_delay = interval * u32::from(instance.down_timer_adverts.saturating_sub(1));
    if delay.down <= max_delay && (delay.up <= max_delay || delay.up != delay.down) {
        return false;
    }
    let longest = max_delay.saturating_sub(interval / 256);
    if instance.down_timer_adverts == 1 || delay.up == delay.down {
        delay.up = delay.up.min(longest);
    }
    delay.down = delay.down.min(longest);
    true
}

/// Returns the interfaces whose link state is polled: first those of `linkbeat_interfaces` (`named`), then
/// those of instances with `linkbeat_use_polling` (`polled`).
pub(super) fn linkbeats(
    mut named: Vec<(IfName, Linkbeat)>,
    polled: impl Iterator<Item = IfName>,
) -> Vec<(IfName, Linkbeat)> {
    for name in polled {
        if !named.iter().any(|(known, _)| *known == name) {
            named.push((name, Linkbeat::Any));
        }
    }
    named
}
