//! The privileges that the VRRP and checker processes need for a configuration. `docs/reference/daemon.md` lists them.
//!
//! Under `no_new_privs` a child process has at most the capabilities of its parent, so a parent also keeps those of its
//! etcd or check clients.

use caps::Capability::{
    self, CAP_DAC_OVERRIDE, CAP_DAC_READ_SEARCH, CAP_IPC_LOCK, CAP_KILL, CAP_NET_ADMIN, CAP_NET_BIND_SERVICE,
    CAP_NET_RAW, CAP_SETGID, CAP_SETUID, CAP_SYS_ADMIN, CAP_SYS_NICE, CAP_SYS_PTRACE,
};
use vrrpd_model::config::{GlobalDefs, Scheduling, Test};
use vrrpd_sys::checker::CheckNeeds;

use crate::daemon::ipc::probes::ProbeList;
use crate::daemon::ipc::vrrp::WorkerConfig;
use crate::daemon::process::privileges::Privileges;

/// What a script or an unprivileged client process needs to switch its user.
const SWITCH_USER: [Capability; 2] = [CAP_SETUID, CAP_SETGID];
/// Binding a lower port needs `CAP_NET_BIND_SERVICE`.
const FIRST_UNPRIVILEGED_PORT: u16 = 1024;

/// Returns what the VRRP process needs.
pub(super) fn of_vrrp<S>(config: &WorkerConfig<S>) -> Privileges {
    let model = config.model.without_servers();
    let process = &model.global.process;
    let runs_agents =
        model.takeovers.iter().any(|one| one.services().next().is_some() || one.fence.is_some());
    let starts_scripts = runs_agents || config.permissions.has_vrrp_scripts();
    let leases = || model.takeovers.iter().filter_map(|one| one.lease.as_ref());
    let has_lease = leases().next().is_some();
    let has_etcd_secrets = leases().any(|lease| lease.access.is_encrypted || lease.access.user.is_some());
    let checks_file = model.scripts.iter().any(|script| matches!(script.test, Test::Readable(_)));
    Privileges::default()
        .with_scripts(starts_scripts)
        // Addresses, routes and the firewall; adverts and ARP.
        .with(true, [CAP_NET_ADMIN, CAP_NET_RAW])
        .with(config.permissions.has_vrrp_scripts_of_others(), SWITCH_USER)
        // To kill the processes of other users on a timeout. A script of root may change its user itself.
        .with(starts_scripts || has_lease, [CAP_KILL])
        // Without `no_new_privs`, the etcd clients regain these on `execve`.
        .with(has_lease && !starts_scripts, SWITCH_USER)
        .with(has_etcd_secrets && !starts_scripts, [CAP_DAC_READ_SEARCH])
        // FIFOs, dump files and tracked files may belong to other users.
        .with(!config.fifos.is_empty() || has_dump_path(&model.global), [CAP_DAC_OVERRIDE])
        .with(!model.track_files.is_empty() || checks_file, [CAP_DAC_READ_SEARCH])
        // To see other users' processes when /proc is mounted with `hidepid`, and to read the environment of
        // orphaned agents.
        .with(!model.track_processes.is_empty() || runs_agents, [CAP_SYS_PTRACE])
        // `max_auto_priority` raises the priority at run time, and `vrrp_no_swap` locks future allocations.
        .with(process.max_auto_priority.is_some(), [CAP_SYS_NICE])
        .with(process.no_swap, [CAP_IPC_LOCK])
}

/// Returns what a checker process needs that manages IPVS, and has `probes` run.
pub(super) fn of_balancer(config: &WorkerConfig, probes: &ProbeList) -> Privileges {
    let model = config.model.without_servers();
    let (balancing, scheduling) = (&model.global.balancing, model.global.process.of_checkers());
    let namespace = model.global.place.net_namespace_ipvs.as_deref();
    let sync_port = balancing.sync_daemon.as_ref().and_then(|daemon| daemon.port);
    let starts_scripts = config.has_server_scripts();
    let sockets = config.check_needs().merge(CheckNeeds::of_probes(probes.probes()));
    let has_client = config.check_needs().reads_replies() || !probes.is_empty();
    let has_children = has_client || starts_scripts;
    let has_priority = scheduling.nice != 0 || scheduling.rt_priority.is_some();
    Privileges::default()
        .with_scripts(starts_scripts)
        // IPVS, its sync daemon and the marks of `nftables_ipvs`.
        .with(true, [CAP_NET_ADMIN])
        .with(true, sockets.capabilities())
        // The kernel binds the sync daemon's socket with the credentials of this process.
        .with(sync_port.is_some_and(|port| port < FIRST_UNPRIVILEGED_PORT), [CAP_NET_BIND_SERVICE])
        .with(has_children, SWITCH_USER)
        .with(has_children, [CAP_KILL])
        // FIFOs, dump files, tracked files, keys and certificates may belong to other users.
        .with(!config.fifos.is_empty() || has_dump_path(&model.global), [CAP_DAC_OVERRIDE])
        .with(!model.track_files.is_empty() || sockets.uses_tls(), [CAP_DAC_READ_SEARCH])
        .with(namespace.is_some(), [CAP_SYS_ADMIN])
        // The initial namespace is opened through /proc/1.
        .with(namespace == Some(""), [CAP_SYS_PTRACE])
        // A client gets the same priority, and a script the daemon's original one.
        .with(has_priority && has_children, [CAP_SYS_NICE])
        .with(scheduling.no_swap, [CAP_IPC_LOCK])
}

/// Returns what a checker process needs that only runs `probes`.
pub(super) fn of_prober(scheduling: &Scheduling, probes: &ProbeList) -> Privileges {
    Privileges::default()
        .with(true, CheckNeeds::of_probes(probes.probes()).capabilities())
        .with(scheduling.no_swap, [CAP_IPC_LOCK])
}

fn has_dump_path(global: &GlobalDefs) -> bool {
    let dumps = &global.dumps;
    [&dumps.state, &dumps.stats, &dumps.json].into_iter().any(Option::is_some)
}

#[cfg(test)]
mod tests {
    use vrrpd_config::{Request, read};
    use vrrpd_sys::script::ScriptPermissions;

    use super::*;

    fn config(global: &str, real_server: &str) -> WorkerConfig {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("k.conf");
        let text = format!(
            "{global}\nvirtual_server 192.0.2.1 80 {{\nlb_algo rr\nlb_kind NAT\nprotocol TCP\n\
             real_server 192.0.2.2 80 {{\n{real_server}\n}}\n}}\n"
        );
        std::fs::write(&file, text).unwrap();
        let model = read(&Request::offline(&file)).for_start().unwrap();
        let permissions = ScriptPermissions::of(&model);
        WorkerConfig::from_model(model, permissions, Vec::new(), Default::default())
    }

    #[test]
    fn the_checker_process_keeps_what_its_settings_and_clients_need() {
        let client = [CAP_SETUID, CAP_SETGID, CAP_KILL];
        let cases: [(&str, &str, &[&[Capability]]); 7] = [
            ("", "TCP_CHECK {\n}", &[]),
            ("", "TCP_CHECK {\nbind_port 1023\n}", &[&[CAP_NET_BIND_SERVICE]]),
            ("", "PING_CHECK {\n}", &[&client, &[CAP_NET_RAW]]),
            ("", "SSL_GET {\nurl {\npath /\n}\n}", &[&client, &[CAP_DAC_READ_SEARCH]]),
            ("net_namespace_ipvs other", "", &[&[CAP_SYS_ADMIN]]),
            ("global_defs {\nlvs_sync_daemon eth0 port 848\n}", "", &[&[CAP_NET_BIND_SERVICE]]),
            ("global_defs {\nchecker_priority 5\n}", "notify_up /bin/true", &[&client, &[CAP_SYS_NICE]]),
        ];
        for (global, real_server, added) in cases {
            let expected = added.concat().into_iter().chain([CAP_NET_ADMIN]).collect();
            let found = of_balancer(&config(global, real_server), &ProbeList::default()).capabilities();
            assert_eq!(found, expected, "{global} {real_server}");
        }
    }

    #[test]
    fn only_the_process_that_starts_a_script_goes_without_no_new_privs() {
        for (global, real_server, expected) in [
            ("", "notify_up /bin/true", [false, true]),
            ("vrrp_script check {\nscript /bin/true\n}", "", [true, false]),
            ("global_defs {\nnotify_fifo /a\nnotify_fifo_script /bin/true\n}", "", [false, false]),
        ] {
            let config = config(global, real_server);
            let found = [of_vrrp(&config), of_balancer(&config, &ProbeList::default())]
                .map(Privileges::starts_scripts);
            assert_eq!(found, expected, "{global} {real_server}");
        }
    }
}
