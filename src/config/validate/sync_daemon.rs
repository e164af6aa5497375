//! Resolves `lvs_sync_daemon` and its deprecated form, `lvs_sync_daemon_interface`.

use vrrpd_model::config::{SyncDaemon, VrrpInstance};
use vrrpd_model::units::IfName;

use crate::context::Context;
use crate::draft::{GlobalDraft, InstanceDraft, Located};

/// Takes the `lvs_sync_daemon_interface` settings out of the instances, each with its instance name.
pub(super) fn take_from_instances(instances: &mut [InstanceDraft]) -> Vec<(String, Located<IfName>)> {
    let of = |instance: &mut InstanceDraft| {
        let interface = *instance.sync_interface.take()?;
        Some((instance.name.value.clone(), interface))
    };
    instances.iter_mut().filter_map(of).collect()
}

/// Resolves the sync daemon's instance, whose VRID is the default sync ID. Like keepalived, it logs an
/// unknown instance and starts no sync daemon.
pub(super) fn complete<'i>(
    global: &mut GlobalDraft,
    old: Vec<(String, Located<IfName>)>,
    mut instances: impl Iterator<Item = &'i VrrpInstance>,
    context: &mut Context<'_>,
) {
    let daemon = &mut global.model.balancing.sync_daemon;
    for (name, Located { value: interface, position }) in old {
        if let Some(known) = daemon {
            let what =
                format!("is ignored, because the sync daemon is already configured on {}", known.interface);
            context.warn(position, "lvs_sync_daemon_interface", what);
            continue;
        }
        // keepalived uses sync ID 0 here, and the other director may run keepalived.
        *daemon = Some(SyncDaemon { instance: Some(name), id: Some(0), ..SyncDaemon::on(interface) });
        global.sync_daemon = Some(position);
    }
    let Some(SyncDaemon { instance: Some(name), id, .. }) = daemon else { return };
    match instances.find(|instance| instance.name == *name) {
        Some(instance) => *id = id.or(Some(instance.vrid.get())),
        None => {
            let what = format!(
                "refers to `{name}`, which is not a defined vrrp_instance; connections are not synchronized"
            );
            context.warn(global.sync_daemon.unwrap_or_default(), "lvs_sync_daemon", what);
            *daemon = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use vrrpd_model::config::SyncDaemon;
    use vrrpd_model::units::IfName;

    use crate::{Request, read};

    /// Parses a test configuration and returns its IPVS sync daemon and the number of warnings. `global` goes into
    /// `global_defs`, and `line` into the second of two instances.
    fn daemon(global: &str, line: &str) -> (Option<SyncDaemon>, usize) {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("k.conf");
        let instance = |name: &str, vrid: u8, line: &str| {
            format!(
                "vrrp_instance {name} {{\ninterface eth0\nvirtual_router_id {vrid}\n{line}\n\
                 virtual_ipaddress {{\n192.0.2.{vrid}\n}}\n}}\n"
            )
        };
        let (first, second) = (instance("A", 51, ""), instance("B", 52, line));
        std::fs::write(&file, format!("global_defs {{\n{global}\n}}\n{first}{second}")).unwrap();
        let reading = read(&Request::offline(&file));
        let warnings = reading.problems.iter().filter(|problem| problem.code == "remark").count();
        (reading.model.unwrap().global.balancing.sync_daemon, warnings)
    }

    #[test]
    fn the_sync_id_defaults_to_the_vrid_of_the_instance() {
        let on = |interface: &str, instance: Option<&str>, id| SyncDaemon {
            instance: instance.map(str::to_owned),
            id,
            ..SyncDaemon::on(IfName::new(interface).unwrap())
        };
        let old = "lvs_sync_daemon_interface eth2";
        let cases = [
            ("lvs_sync_daemon eth1", "", Some(on("eth1", None, None)), 0),
            ("lvs_sync_daemon eth1 inst B", "", Some(on("eth1", Some("B"), Some(52))), 0),
            ("lvs_sync_daemon eth1 inst B id 7", "", Some(on("eth1", Some("B"), Some(7))), 0),
            ("lvs_sync_daemon eth1 inst C", "", None, 1),
            ("", old, Some(on("eth2", Some("B"), Some(0))), 0),
            ("lvs_sync_daemon eth1 inst A", old, Some(on("eth1", Some("A"), Some(51))), 1),
        ];
        for (global, line, expected, warnings) in cases {
            assert_eq!(daemon(global, line), (expected, warnings), "{global} {line}");
        }
    }
}
