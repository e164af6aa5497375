//! Finds the instances whose VIPs are of no use, because the daemon drops the packets to them.

use rustc_hash::FxHashMap;
use vrrpd_model::units::Family;

use crate::engine::view::EngineView;
use crate::health::{Code, ObjectKind, Problem, Severity};

/// Returns a problem for each instance without accept mode that is not a gateway. A gateway needs no accept mode, because
/// its clients send no packets to the VIP itself. `is_forwarding_off` is called at most once for each family.
pub fn blocked_vips(view: EngineView<'_>, is_forwarding_off: impl Fn(Family) -> bool) -> Vec<Problem> {
    let mut forwarding_off = FxHashMap::default();
    let mut problems = Vec::new();
    for slot in view.instances.slots() {
        let instance = &view.instances[slot];
        let settings = instance.settings();
        if !settings.blocks_packets() || settings.addresses.is_empty() {
            continue;
        }

        let family = settings.family;
        let reason = if view.index.balanced_vips(settings).next().is_some() {
            if !view.model.global.filters_before_ipvs() {
                continue;
            }
            "including those for virtual servers"
        } else if *forwarding_off.entry(family).or_insert_with(|| is_forwarding_off(family)) {
            "and this node is no gateway, because IP forwarding is off"
        } else {
            continue;
        };

        let name = &settings.name;
        let setting = if settings.strict { "Strict mode" } else { "`no_accept`" };
        let (severity, verb) = if instance.is_master() {
            (Severity::Critical, "drops")
        } else {
            (Severity::Warning, "would drop")
        };
        let cause = format!("{setting} {verb} all packets to the VIPs of {name}, {reason}");
        let problem =
            Problem::new(Code::VipBlocked, ObjectKind::Instance, name, view.instances.since(slot), cause);
        problems.push(problem.with_severity(severity).affecting([name]));
    }
    problems
}
