//! Tests that keepalived 2.4.3 cannot pass. With `SUBJECT=keepalived` they are required to fail.
//!
//! keepalived 2.2.7 (Debian 12) works as the peer in every test. As the program under test it has one more
//! difference: its `-t` exits by SIGTERM when a script would run as a user other than root, so validating the
//! examples fails.

use std::panic::{AssertUnwindSafe, catch_unwind};

use crate::harness::node::Program;

/// Each test with the reason why keepalived fails it. The `differences.md` pages in `docs/` describe what vrrpd
/// does instead.
const KEEPALIVED_FAILS: &[(&str, &str)] = &[
    (
        "replacing_a_process_keeps_the_session_states_and_moves_no_vip",
        "its next process starts in FAULT until it receives the BFD states",
    ),
    ("a_deleted_no_track_address_is_not_announced_until_it_returns", "it announces every configured address"),
    ("the_state_directory_can_be_entered_despite_the_daemons_umask", "it has no state directory"),
    ("the_vrrpd_user_is_used_if_the_daemon_can_still_signal_its_children", "its processes run as root"),
    ("a_missing_vrrpd_user_gives_one_warning_and_an_unassigned_uid", "its processes run as root"),
    ("a_hanging_user_lookup_blocks_neither_the_start_nor_a_reload", "its processes run as root"),
    ("the_bfd_process_works_without_privileges", "its processes run as root"),
    ("the_bfd_process_keeps_the_capabilities_that_the_host_requires", "its processes run as root"),
    ("another_user_cannot_imitate_a_running_daemon", "any lock on a pid file prevents its start"),
    ("a_reload_keeps_the_scheduling_settings", "it applies them at a reload"),
    ("the_vrrp_process_has_a_short_time_slice_and_its_scripts_do_not", "it keeps the default time slice"),
    (
        "a_deleted_interface_blocks_neither_reload_nor_upgrade_and_is_used_when_it_returns",
        "it has no `upgrade` command",
    ),
    ("an_invalid_probe_prevents_a_start_and_every_reload", "it has no probes"),
    ("an_isolated_master_releases_the_vip_when_it_cannot_ping_the_gateway", "it has no probes"),
    ("status_and_why_report_the_master_and_the_reason", "it has no status interface"),
    ("a_lasting_conflict_raises_one_alert_at_its_beginning_and_one_at_its_end", "it only logs a conflict"),
    ("each_leftover_vip_is_reported_until_the_killed_daemon_is_back", "it has no status interface"),
    ("a_leftover_ipv6_vip_is_reported_with_and_without_a_vmac", "it has no status interface"),
    ("the_probes_leave_the_virtual_mac_address_on_the_new_master", "it has no status interface"),
    ("a_switchover_moves_the_vip_to_frr_and_back", "it accepts commands only as signals"),
    (
        "a_vrrpv2_switchover_to_keepalived_and_back_keeps_the_vip_reachable",
        "it accepts commands only as signals",
    ),
    (
        "a_vrrpv3_switchover_to_keepalived_and_back_keeps_the_vip_reachable",
        "it accepts commands only as signals",
    ),
    (
        "peers_that_never_preempt_get_a_release_and_take_over_within_an_interval",
        "it accepts commands only as signals",
    ),
    ("maintenance_survives_crashes_until_it_is_turned_off", "it accepts commands only as signals"),
    (
        "maintenance_that_is_rejected_or_cannot_be_stored_changes_nothing",
        "it accepts commands only as signals",
    ),
    ("a_tcp_probe_moves_the_vip_only_if_the_connection_is_not_accepted", "it has no probes"),
    ("an_http_probe_moves_the_vip_and_why_names_the_cause", "it has no probes"),
    ("an_https_probe_moves_the_vip_and_why_names_the_cause", "it has no probes"),
    ("a_dns_probe_moves_the_vip_and_why_names_the_cause", "it has no probes"),
    ("a_ping_probe_moves_the_vip_and_why_names_the_cause", "it has no probes"),
    ("only_a_tls_check_initializes_openssl", "it has no probes"),
    ("a_damaged_maintenance_file_is_ignored", "it accepts commands only as signals"),
    ("the_reload_command_reports_its_result_and_the_diagnostics", "it accepts commands only as signals"),
    ("only_new_errors_are_rejected_and_force_applies_them", "it accepts commands only as signals"),
    ("errors_that_change_nothing_in_the_kernel_are_rejected_too", "it accepts commands only as signals"),
    ("an_upgrade_accepts_new_errors_in_unchanged_text", "it accepts commands only as signals"),
    ("the_unit_reloads_through_the_socket_if_there_is_one", "it accepts commands only as signals"),
    ("only_root_and_the_control_group_may_send_commands", "it accepts commands only as signals"),
    ("a_hung_control_process_is_replaced_and_an_idle_one_is_not", "it has no control process"),
    ("status_reports_a_stopped_vrrp_process", "it has no status interface"),
    ("a_reload_recreates_removed_control_sockets", "it has no control socket"),
    ("the_status_of_one_instance_among_many_shows_its_checks", "it has no status interface"),
    ("the_event_stream_reports_when_a_problem_begins_and_ends", "it has no status interface"),
    ("a_dead_control_process_is_replaced_without_affecting_vrrp", "it has no status interface"),
    ("a_late_or_restarted_bus_shows_instances_as_keepalived_does", "it looks for a bus only once"),
    ("every_call_that_the_bus_policy_allows_is_executed", "its log lines differ"),
    ("state_follows_the_instance_when_a_reload_changes_names", "it has no `why` command"),
    ("of_two_daemons_the_second_gets_the_name_when_the_first_ends", "its log lines differ"),
    ("with_dbus_the_control_process_always_runs", "it has no status interface"),
    ("the_control_process_runs_on_demand_and_knows_the_history", "it has no status interface"),
    ("commands_show_the_valid_names_and_all_vips_of_a_named_instance", "it has no status interface"),
    ("wait_reports_what_it_waits_for_and_completion_knows_the_instance", "it has no status interface"),
    (
        "a_manager_finds_the_state_however_late_or_often_the_agent_starts",
        "it takes about 15 s to find an agent that starts later",
    ),
    ("prometheus_scrapes_two_nodes_and_answers_the_dashboard_queries", "it has no status interface"),
    ("the_network_may_read_metrics_and_nothing_else", "it has no status interface"),
    ("names_are_escaped_on_the_status_page", "it has no status interface"),
    ("a_disabled_or_impossible_control_socket_does_not_affect_vrrp", "it has no status interface"),
    (
        "a_killed_worker_is_replaced_before_the_peer_misses_it",
        "the new worker removes the addresses it finds and starts as BACKUP",
    ),
    ("adverts_of_a_replacement_worker_are_accepted", "the new worker starts as BACKUP"),
    (
        "a_master_that_restarts_immediately_is_accepted_immediately",
        "it begins with sequence number 1, which its peer has seen",
    ),
    (
        "a_check_that_keepalived_ignores_takes_effect_after_its_first_success",
        "it never runs such a script, and logs a different line",
    ),
    ("the_cause_of_a_fault_survives_recovery_upgrades_and_restarts", "it has no history"),
    ("a_damaged_history_file_is_logged_once_and_replaced", "it has no history"),
    ("a_check_that_fails_from_the_start_is_logged_with_its_stderr", "it discards a script's output"),
    ("replays_are_known_after_a_reload", "a reload discards the replay state"),
    (
        "junk_does_not_silence_a_v2_master",
        "every packet for its VRID restarts a master's advert timer, rejected ones too",
    ),
    (
        "junk_does_not_silence_a_v3_master",
        "every packet for its VRID restarts a master's advert timer, rejected ones too",
    ),
    (
        "an_advert_with_interval_0_changes_no_state",
        "it accepts the advert: the master steps down, and its down time is the skew of that interval, 0",
    ),
    (
        "a_file_with_a_missing_brace_changes_nothing_and_the_next_good_one_applies",
        "what it understands of the broken file is applied",
    ),
    (
        "an_ipv4_master_announces_its_vip_after_a_foreign_claim_has_ended",
        "it ignores announcements of other hosts",
    ),
    (
        "an_ipv6_master_announces_its_vip_after_a_foreign_claim_has_ended",
        "it ignores announcements of other hosts",
    ),
    (
        "a_master_with_a_vmac_announces_its_vip_after_a_foreign_claim_has_ended",
        "it ignores announcements of other hosts",
    ),
    ("a_master_that_ignores_our_adverts_is_logged", "it logs that it received a lower priority, once"),
    (
        "a_virtual_router_with_our_vrid_or_our_vips_is_logged",
        "it logs that the lists differ, but not their contents",
    ),
    (
        "repeated_foreign_announcements_get_no_response_and_one_log_line",
        "it ignores announcements of other hosts",
    ),
    ("a_vip_removed_during_a_netlink_overflow_is_restored", "it does not resynchronize after an overflow"),
    (
        "a_flood_of_losing_adverts_gets_few_answers_and_neither_silences_nor_keeps_a_master",
        "it answers every one of them",
    ),
    (
        "the_reload_file_exists_during_a_reload",
        "there is one when `reload_file` names none, and none when it names one",
    ),
    (
        "a_notify_script_that_was_queued_when_the_worker_died_runs_once",
        "notify scripts are not queued, and the new worker starts as BACKUP",
    ),
    ("a_stop_removes_the_vmac_and_restores_every_setting", "arp_ignore and arp_filter of the parent stay 1"),
    ("changed_vmac_sysctls_are_restored_and_logged_once", "it writes them once"),
    ("exceeding_the_hard_limit_of_open_files_is_logged", "it gives the error's number"),
    (
        "a_kernel_without_the_newer_ipv6_socket_options_is_supported",
        "it closes the socket of an IPv6 instance when IPV6_MULTICAST_ALL is refused",
    ),
    (
        "a_vmac_sends_no_solicitation_from_the_address_of_its_parent",
        "it asks from the first link-local address, which is a copy of the parent's",
    ),
    (
        "the_reverse_path_filter_of_a_third_interface_stays_as_strict_as_all_was",
        "what all asked for moves to the parent alone",
    ),
    (
        "a_replacement_worker_adopts_the_vmac_and_restores_the_settings",
        "the new worker removes the addresses it finds and starts as BACKUP",
    ),
    (
        "a_stale_vmac_is_adopted_whether_up_or_down",
        "it is taken over as it is; one that is down holds the instance in FAULT",
    ),
    (
        "garp_extra_if_announces_on_vmacs_that_send_no_adverts",
        "it takes effect only when an address is on yet another interface",
    ),
    (
        "a_renamed_vmac_gets_its_name_and_its_vip_back",
        "the new VMAC has the MAC of the renamed one and does not come up; the instance is MASTER but its adverts are lost",
    ),
    (
        "a_master_whose_vmac_is_set_down_sends_a_release_on_the_parent",
        "it sends only through the VMAC, so no priority 0 leaves",
    ),
    (
        "ipv4_peers_that_are_named_by_another_address_than_the_first_have_one_master",
        "it receives only adverts addressed to its source address",
    ),
    (
        "ipv6_peers_that_are_named_by_their_global_addresses_have_one_master",
        "it receives only adverts addressed to its source address",
    ),
    (
        "adverts_to_another_local_address_are_logged_with_the_remedy",
        "it neither receives the adverts nor logs anything",
    ),
    ("an_emptied_file_changes_nothing", "it is a configuration without instances, which gives everything up"),
    ("a_file_that_names_no_virtual_router_id_changes_nothing", "a fatal error in a reload ends the daemon"),
    (
        "the_configuration_test_of_a_missing_file_exits_with_status_4",
        "without -e it passes a main file that does not exist",
    ),
    ("every_example_passes_check_config_unmodified", "it has no --check-config"),
    ("a_forking_daemon_reports_startup_errors_to_its_caller", "it forks before it has parsed"),
    ("a_test_with_a_named_facility_passes", "a facility that is no plain number counts as an invalid one"),
    ("a_daemon_without_notify_scripts_stops_within_half_a_second", "it waits a second for IGMP"),
    (
        "a_tracked_process_that_exits_moves_the_vip_in_a_namespace_too",
        "its process connector works in the initial network namespace only, and it has no other way",
    ),
    (
        "all_routes_and_rules_are_removed_at_shutdown",
        "IPv6 routes without a metric, routes that are all no_track, and those of table 0 or by a gateway stay",
    ),
    (
        "entries_that_keepalived_fails_to_install_are_installed",
        "it does not send the encap of a next hop, and sends a scope that the kernel refuses",
    ),
    (
        "a_rejected_route_is_logged_and_added_when_its_gateway_is_reachable",
        "it gives the error's number and does not try again",
    ),
    (
        "a_replacement_worker_adopts_routes_and_rules",
        "the new worker removes what it finds and starts as BACKUP",
    ),
    (
        "static_routes_and_rules_are_restored_without_a_track_group",
        "it looks after them in a track group only",
    ),
    (
        "link_and_address_changes_do_not_undo_what_an_operator_did_to_a_route",
        "a route without `dev` is not looked after",
    ),
    (
        "a_dropped_route_returns_beside_the_host_s_own_and_after_its_replacement",
        "a route without `dev` is not looked after",
    ),
    (
        "a_route_that_the_kernel_dropped_with_a_link_comes_back_with_it",
        "a route without `dev` is not looked after",
    ),
    (
        "a_reload_writes_the_current_states_if_configured",
        "an instance that stays MASTER is not reported again",
    ),
    ("the_fifo_script_receives_the_stop", "it ends the script before it writes the line"),
    (
        "the_fifo_and_its_script_survive_a_worker_crash",
        "the new worker starts as BACKUP, and the script has seen the end",
    ),
    (
        "a_stalled_reader_blocks_no_advert_and_gets_its_lines_later",
        "a line that does not fit is silently lost",
    ),
    ("a_mail_is_sent_at_shutdown", "it closes the connection before HELO"),
    ("an_undeliverable_mail_is_retried", "it tries once"),
    ("a_rejected_recipient_does_not_affect_the_others", "it gives the whole mail up"),
    (
        "a_reload_changes_the_accept_mode_and_nothing_else",
        "packets are still dropped after a reload that takes `no_accept` away",
    ),
    ("a_reload_with_another_table_name_replaces_the_table", "it refuses a reload that names another table"),
    (
        "a_stale_table_is_removed_even_if_no_address_is_blocked",
        "it looks at its table only when it needs one",
    ),
    (
        "iptables_and_ipsets_use_nftables_and_that_is_logged_once",
        "it runs `iptables`, and nothing is blocked where that is not installed",
    ),
    (
        "a_flushed_ruleset_is_restored_and_logged_once",
        "it does not notice, and packets are taken from then on",
    ),
    ("a_busy_nftables_delays_no_advert", "it has no thread for nftables alone"),
    (
        "promote_secondaries_is_set_on_an_interface_that_appears_later",
        "it is set at the start and at a reload only",
    ),
    ("a_route_that_a_reload_changes_is_never_missing", "it removes the old one before it adds the new one"),
    (
        "removing_a_vip_keeps_the_other_addresses_of_its_subnet",
        "the kernel removes the other one too, and it does not come back",
    ),
    (
        "repeated_transitions_to_master_start_only_one_refresh_timer",
        "each mastership starts a timer of its own and none ends",
    ),
    ("only_a_configured_limit_terminates_a_busy_worker", "it sets one of 10 ms"),
    ("a_missing_namespace_fails_the_startup", "it exits with status 0"),
    ("a_stop_waits_for_its_notify_script", "it kills the hook after a second"),
    ("a_stop_just_after_a_worker_crash_is_orderly", "it leaves the address behind"),
    ("a_daemon_whose_worker_hangs_can_be_stopped", "the address stays when the worker is killed"),
    ("a_worker_that_hangs_is_replaced", "it does not notice"),
    ("without_respawn_a_worker_crash_causes_cleanup_and_an_error_status", "the address stays"),
    (
        "a_killed_daemon_that_restarts_immediately_resumes_as_master",
        "it removes the address and begins as BACKUP",
    ),
    ("entries_deconfigured_while_no_daemon_ran_are_removed", "the other address stays"),
    (
        "an_unwritable_pid_file_fails_the_startup_and_is_logged",
        "it reports that it is already running, and exits with status 0",
    ),
    ("truncated_state_files_are_rejected", "it leaves none"),
    ("all_addresses_are_removed_before_a_restart_backoff", "the addresses stay"),
    (
        "harmless_signals_terminate_no_process_even_during_its_startup",
        "they terminate a starting process, or keep it from becoming MASTER",
    ),
    ("a_stop_at_any_time_during_startup_is_orderly", "the address may stay"),
    ("a_stop_terminates_the_startup_script_and_leaves_nothing", "the script runs on"),
    (
        "a_worker_that_dies_while_a_reload_waits_is_replaced_at_once",
        "the new worker removes the address and starts as BACKUP",
    ),
    ("a_stop_does_not_wait_for_a_file_that_is_being_written", "a stop takes a second"),
    ("a_rejected_address_is_retried_while_it_is_configured", "it is never tried again"),
    ("a_start_that_waits_for_dns_can_be_stopped", "the signal ends it"),
    (
        "a_reload_that_waits_for_dns_blocks_nothing",
        "a dead worker is replaced when the name service has answered",
    ),
    ("a_keepalived_that_holds_no_lock_is_left_alone", "it looks at the lock alone"),
    ("terminating_the_foreground_process_aborts_the_start", "the command comes back before anything runs"),
    ("the_worker_keeps_the_privileges_that_its_configuration_needs", "it keeps all"),
    ("systemd_is_notified_of_every_step_and_gets_watchdog_pings", "it does not report the states"),
    ("watchdog_pings_continue_after_the_fork_into_the_background", "it sends no watchdog pings"),
    ("shared_entries_stay_until_the_last_instance_releases_them", "it goes with the first of them"),
    (
        "an_instance_added_by_a_reload_removes_nothing_from_a_master",
        "a new one takes everything away that its predecessor may have left, and the other one puts it back",
    ),
    ("static_entries_stay_when_an_instance_that_shares_them_leaves_master", "they go with the instance"),
    (
        "routes_are_restored_when_the_host_replaces_the_address_of_a_link",
        "the kernel drops them without a notification, and it does not check",
    ),
    (
        "a_vip_removed_with_its_primary_address_is_restored_without_a_failover",
        "it treats the address as removed by another program",
    ),
    ("with_read_only_proc_sys_removing_a_vip_keeps_its_secondaries", "the others go as well"),
    ("a_backup_waits_for_a_master_that_was_paused_along_with_it", "it takes over at once"),
    (
        "the_scripts_of_a_daemon_without_root_inherit_all_its_ambient_capabilities",
        "the script does not run when it is not root",
    ),
    (
        "the_vrrp_process_keeps_its_core_dumps_and_small_pages_after_a_script_of_another_user",
        "it uses huge pages",
    ),
    ("status_shows_why_a_script_cannot_be_executed", "it has no status interface"),
];

/// Runs `test`. If keepalived is the program under test, asserts instead that `test` fails, as
/// [`KEEPALIVED_FAILS`] states.
pub(crate) fn fails_in_keepalived(name: &str, test: impl FnOnce()) {
    let (_, why) = KEEPALIVED_FAILS.iter().find(|(known, _)| *known == name).expect("listed in the table");
    if !Program::is_keepalived_under_test() {
        return test();
    }
    let failed = catch_unwind(AssertUnwindSafe(test)).is_err();
    assert!(failed, "keepalived passes `{name}` now; the table says it cannot: {why}");
}
