//! Runs the shell scenarios of `tests/guest/scenarios` in guests, and the Python tests of `tests/guest` with systemd.
//!
//! The scenarios of one test share a guest and run concurrently. More of them would disturb each other's timing.

use std::path::Path;
use std::process::Command;

use crate::harness::guest::run;

const VRRPD: &str = env!("CARGO_BIN_EXE_vrrpd");

fn launcher(name: &str) -> Command {
    Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/guest").join(name))
}

#[test]
fn failover_works_with_ipvlan_vrf_vlans_and_load_balancing() {
    let scenarios = ["own_interfaces.sh", "vlan.sh", "directors_nat.sh", "directors_dr.sh", "check_dump.sh"];
    run(launcher("run.sh").arg(VRRPD).args(scenarios));
}

#[test]
fn the_ipvs_table_is_reconciled_and_rejections_are_reported() {
    run(launcher("run.sh").args([VRRPD, "lacking.sh", "reconcile.sh"]));
}

#[test]
fn the_ipvs_table_follows_checks_and_commands() {
    run(launcher("run.sh").args([VRRPD, "server_status.sh", "steered_servers.sh", "unproven.sh"]));
}

#[test]
fn the_ipvs_connections_survive_failovers_and_upgrades() {
    run(launcher("run.sh").args([VRRPD, "connections.sh", "upgraded.sh"]));
}

#[test]
fn the_ipvs_faults_that_pass_health_checks_are_found_by_doctor() {
    run(launcher("run.sh").args([VRRPD, "doctor.sh"]));
}

#[test]
fn no_accept_is_no_problem_without_nftables() {
    run(launcher("run.sh").args([VRRPD, "blocked_vip.sh"]));
}

#[test]
fn snmp_reports_virtual_servers() {
    let mut command = launcher("run.sh");
    for program in
        ["snmpd=/usr/sbin/snmpd", "snmptrapd=/usr/sbin/snmptrapd", "snmpbulkwalk=/usr/bin/snmpbulkwalk"]
    {
        command.args(["--with", program]);
    }
    run(command.args([VRRPD, "snmp.sh"]));
}

/// Runs a scenario of a script in `tests/hosts`. The kernel of user-mode Linux cannot drain, so the nodes are containers
/// on an overlay of this host's root.
fn run_on_hosts(script: &str, scenario: &str) {
    let tests = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests");
    let mut command = Command::new("/usr/bin/python3");
    command.arg("-B").arg(tests.join("hosts").join(script)).arg(VRRPD);
    run(command.env("PYTHONPATH", tests.join("guest")).env("ROOTFS", "/").env("SCENARIO", scenario));
}

#[test]
fn the_tutorial_works_on_two_hosts_with_systemd() {
    run_on_hosts("scenarios.py", "tutorial");
}

/// The scenarios of `pairs.py` and `guides.py`. A pair fails over after 0.3 s, so each scenario needs the whole machine.
mod pairs {
    macro_rules! scenarios {
        ($($name:ident),* $(,)?) => {$(
            #[test]
            fn $name() {
                super::run_on_hosts("pairs.py", concat!("^", stringify!($name), "$"));
            }
        )*};
    }

    scenarios! {
        haproxy_sample, haproxy_playbook, haproxy_planned_events, haproxy_failures, haproxy_variants,
        nginx_sample, nginx_playbook, nginx_planned_events, nginx_failures, nginx_variants,
        dns_sample, dns_playbook, dns_planned_events, dns_failures, dns_variants,
        tcp_sample, tcp_playbook, tcp_planned_events, tcp_failures, tcp_variants, tcp_waiting_clients,
        haproxy_tls, nginx_tls, haproxy_details, interrupted_playbook,
        haproxy_conversion, nginx_conversion, dns_conversion, conversion_from_vrrp_2,
    }

    #[test]
    fn guides_sample() {
        super::run_on_hosts("guides.py", "^sample$");
    }

    #[test]
    fn guides_remainder() {
        super::run_on_hosts("guides.py", "^remainder$");
    }
}

#[test]
fn the_playbook_passes_ansible_lint() {
    let playbook = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/ansible/patch.yml");
    // The linter writes a cache into its working directory and the home directory.
    let directory = tempfile::tempdir().unwrap();
    let mut command = Command::new("ansible-lint");
    command.args(["--offline", "--strict"]).arg(playbook).env("LC_ALL", "C.UTF-8");
    run(command.current_dir(&directory).env("HOME", directory.path()));
}

#[test]
fn the_daemon_works_in_the_strict_systemd_sandbox() {
    run(launcher("strict.py").arg(VRRPD));
}

#[test]
fn keepalived_service_leaves_nothing_behind_when_a_script_ends_it() {
    run(launcher("keepalived_service.py").arg(VRRPD));
}

#[test]
fn keepalived_service_leaves_nothing_behind_in_a_sample_of_stops() {
    run(launcher("keepalived_service.py").arg(VRRPD).env("STEPS", "test_services"));
}

#[test]
fn keepalived_service_honors_a_sample_of_drop_ins() {
    let steps = "late_interface directory_owners capability_list other_user_with_sudo";
    run(launcher("drop_ins.py").arg(VRRPD).env("UNITS", "deb").env("STEPS", steps));
}

/// Every step of `drop_ins.py`, for each packaged unit.
mod all_drop_ins {
    use super::*;

    #[test]
    fn the_debian_unit_honors_drop_ins() {
        run(launcher("drop_ins.py").arg(VRRPD).env("UNITS", "deb"));
    }

    #[test]
    fn the_rpm_unit_honors_drop_ins() {
        run(launcher("drop_ins.py").arg(VRRPD).env("UNITS", "rpm"));
    }

    #[test]
    fn vrrpd_service_honors_drop_ins() {
        run(launcher("drop_ins.py").arg(VRRPD).env("UNITS", "vrrpd"));
    }
}

/// Tests that run alone, because a delay of 200 ms changes their result.
mod exclusive {
    use super::*;

    #[test]
    fn a_backup_takes_over_only_after_three_lost_adverts() {
        run(launcher("run.sh").args([VRRPD, "loss.sh"]));
    }
}

/// Tests that need nftables for IPv4, which Debian's user-mode Linux lacks.
mod qemu {
    use super::*;

    #[test]
    fn the_ipvs_table_follows_reloads_and_respawns() {
        run(launcher("run.sh").args(["--qemu", VRRPD, "table.sh"]));
    }

    #[test]
    fn a_director_that_drops_its_clients_reports_it() {
        run(launcher("run.sh").args(["--qemu", VRRPD, "blocked_vip.sh"]));
    }
}
