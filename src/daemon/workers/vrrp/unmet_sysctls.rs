//! Reports the sysctls that a VMAC or ipvlan needs, and that cannot be set, as health problems.

use vrrpd_model::config::{OwnInterface, OwnKind, VrrpInstance};
use vrrpd_proto::engine::Engine;
use vrrpd_proto::health::{Code, ObjectKind, Problem, Severity};
use vrrpd_sys::kernel::UnmetSetting;

/// Returns a problem for each instance on which a sysctl in `unmet` has an effect.
pub(super) fn problems<'a>(engine: &Engine, unmet: impl Iterator<Item = &'a UnmetSetting>) -> Vec<Problem> {
    let unmet: Vec<&UnmetSetting> = unmet.collect();
    let of_instance = |instance: &VrrpInstance| {
        let effects = instance.own_interfaces().flat_map(|own| {
            let needed = unmet.iter().filter(|setting| setting.users.contains(own.name.as_str()));
            needed.filter_map(move |setting| Some((own, setting, effect(setting, own, instance, engine)?)))
        });
        let (own, setting, (severity, effect)) = effects.max_by_key(|(_, _, (severity, _))| *severity)?;
        let UnmetSetting { path, wanted, actual, since, .. } = setting;
        let cause = format!(
            "Interface {} {effect}: sysctl {} is {actual} and cannot be set to {wanted}",
            own.name,
            sysctl_name(path)
        );
        let problem = Problem::new(Code::SysctlFailed, ObjectKind::Instance, &instance.name, *since, cause);
        Some(problem.with_severity(severity).affecting([&instance.name]))
    };
    engine.model().instances.iter().filter_map(|instance| of_instance(instance)).collect()
}

/// Describes what goes wrong on the interface `own`; `None` if it works with the sysctl's actual value.
fn effect(
    setting: &UnmetSetting,
    own: &OwnInterface,
    instance: &VrrpInstance,
    engine: &Engine,
) -> Option<(Severity, &'static str)> {
    let receives_adverts = !instance.xmit_base && instance.own_interface.as_deref() == Some(own);
    match setting.path.rsplit('/').next()? {
        // Even the loose filter drops everything on an interface without an address, such as a backup's VMAC.
        "rp_filter" if receives_adverts => Some((Severity::Critical, "drops adverts")),
        "rp_filter" => (setting.actual == "1").then_some((Severity::Critical, "drops packets for the VIPs")),
        // SLAAC derives the address from the virtual MAC address, so all nodes get the same one.
        "disable_ipv6" => (matches!(own.kind, OwnKind::Vmac(_)) && engine.view().has_ipv6_address(&own.name))
            .then_some((Severity::Warning, "has an unwanted IPv6 address")),
        _ => Some((Severity::Warning, "is not fully set up")),
    }
}

/// Converts a path below `/proc/sys` to the form that `sysctl` prints, in which dots and slashes are swapped.
fn sysctl_name(path: &str) -> String {
    path.split('/').map(|part| part.replace('.', "/")).collect::<Vec<_>>().join(".")
}
