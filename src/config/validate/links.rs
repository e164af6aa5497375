//! Validates link up and down delays, and collects the interfaces whose link state is polled.

use std::sync::Arc;

use vrrpd_model::config::{Linkbeat, UpDownDelay, VrrpInstance};
use vrrpd_model::units::IfName;

use crate::context::Context;
use crate::draft::Located;
use crate::problem_kind::ProblemKind;
use crate::text::Position;

/// Shortens link delays that exceed the time for which an instance on that interface may miss adverts.
pub(super) fn delays(
    delays: Vec<Located<UpDownDelay>>,
    instances: &[Arc<VrrpInstance>],
    context: &mut Context<'_>,
) -> Vec<UpDownDelay> {
    let mut cut = Vec::with_capacity(delays.len());
    for Located { value: mut delay, position } in delays {
        let name = delay.name.clone();
        for instance in instances.iter().filter(|one| one.interface.as_ref() == Some(&name)) {
            if cap_delay(&mut delay, instance) {
                remark(position, &instance.name, context);
            }
        }
        cut.push(delay);
    }
    cut
}

/// Caps the delay so that it ends before a backup would take over. Returns whether it was shortened.
fn cap_delay(delay: &mut UpDownDelay, instance: &VrrpInstance) -> bool {
    let interval = instance.advert_interval.duration();
    let silent = interval * u32::from(instance.down_timer_adverts.saturating_sub(1));
    if delay.down <= silent && (delay.up <= silent || delay.up != delay.down) {
        return false;
    }
    let longest = silent.saturating_sub(interval / 256);
    if instance.down_timer_adverts == 1 || delay.up == delay.down {
        delay.up = delay.up.min(longest);
    }
    delay.down = delay.down.min(longest);
    true
}

fn remark(position: Position, instance: &str, context: &mut Context<'_>) {
    let what = format!("is shortened: `{instance}` may not be silent for so long");
    context.problems.add(position, ProblemKind::Remark { keyword: "interface_up_down_delays", what });
}

/// Returns the interfaces whose link state is polled: first those in `named` (`linkbeat_interfaces`), then
/// the rest of `polled`.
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
