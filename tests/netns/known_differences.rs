//! Tests that keepalived 2.4.3 cannot pass. With `SUBJECT=keepalived` they are required to fail.
//!
//! keepalived 2.2.7 (Debian 12) works as the peer in every test. As the program under test it has one more
//! difference: its `-t` exits by SIGTERM when a script would run as a user other than root, so validating the
//! examples fails.

use std::panic::{AssertUnwindSafe, catch_unwind};

use crate::node::Program;

/// Each test with the reason why keepalived fails it. docs/differences.md describes what vrrpd does instead.
const KEEPALIVED_FAILS: &[(&str, &str)] = &[
    (
        "no_address_moves_because_a_process_that_knows_of_sessions_is_replaced",
        "its next process starts in FAULT until it receives the BFD states",
    ),
    ("a_deleted_no_track_address_is_not_announced_until_it_returns", "it announces every configured address"),
    (
        "a_deleted_interface_blocks_neither_reload_nor_upgrade_and_is_used_when_it_returns",
        "it has no `upgrade` command",
    ),
    ("status_and_why_report_the_master_and_the_reason", "it has no status interface"),
    ("a_lasting_conflict_raises_one_alert_at_its_beginning_and_one_at_its_end", "it only logs a conflict"),
    ("frr_takes_over_when_an_operator_wants_it_and_gives_it_back", "it accepts commands only as signals"),
    (
        "an_address_goes_to_keepalived_and_comes_back_and_always_answers_with_vrrpv2",
        "it accepts commands only as signals",
    ),
    (
        "an_address_goes_to_keepalived_and_comes_back_and_always_answers_with_vrrpv3",
        "it accepts commands only as signals",
    ),
    (
        "peers_that_never_preempt_get_a_release_and_take_over_within_an_interval",
        "it accepts commands only as signals",
    ),
    ("maintenance_survives_crashes_until_it_is_turned_off", "it accepts commands only as signals"),
    (
        "maintenance_that_cannot_be_or_cannot_be_written_changes_nothing",
        "it accepts commands only as signals",
    ),
    ("a_damaged_maintenance_file_is_ignored", "it accepts commands only as signals"),
    ("the_reload_command_reports_its_result_and_the_diagnostics", "it accepts commands only as signals"),
    ("only_root_and_the_control_group_may_send_commands", "it accepts commands only as signals"),
    ("a_hung_control_process_is_replaced_and_an_idle_one_is_not", "it has no control process"),
    ("a_reload_recreates_removed_control_sockets", "it has no control socket"),
    ("a_dead_control_process_costs_nothing_and_has_a_successor", "it has no status interface"),
    ("a_bus_that_comes_late_and_again_shows_instances_as_keepalived_does", "it looks for a bus only once"),
    ("every_call_that_the_bus_policy_allows_is_executed", "its log lines differ"),
    ("state_follows_the_instance_when_a_reload_changes_names", "it has no `why` command"),
    ("of_two_daemons_the_second_gets_the_name_when_the_first_ends", "its log lines differ"),
    ("with_dbus_the_control_process_always_runs", "it has no status interface"),
    ("the_control_process_runs_on_demand_and_knows_the_history", "it has no status interface"),
    (
        "a_manager_finds_the_state_however_late_or_often_the_agent_starts",
        "an agent that starts later is never found",
    ),
    ("prometheus_reads_two_nodes_and_answers_the_dashboard", "it has no status interface"),
    ("the_network_may_read_metrics_and_nothing_else", "it has no status interface"),
    ("a_browser_takes_no_name_for_markup", "it has no status interface"),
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
        "an_advert_with_interval_0_makes_no_master_and_ends_none",
        "it accepts the advert: the master steps down, and its down time is the skew of that interval, 0",
    ),
    (
        "a_file_with_a_missing_brace_changes_nothing_and_the_next_good_one_applies",
        "what it understands of the broken file is applied",
    ),
    (
        "an_ipv4_master_defends_its_vip_against_a_foreign_announcement",
        "it ignores announcements of other hosts",
    ),
    (
        "an_ipv6_master_defends_its_vip_against_a_foreign_announcement",
        "it ignores announcements of other hosts",
    ),
    (
        "a_master_with_a_vmac_defends_its_vip_against_a_foreign_announcement",
        "it ignores announcements of other hosts",
    ),
    ("a_master_that_ignores_our_adverts_is_logged", "it logs that it received a lower priority, once"),
    (
        "a_virtual_router_with_our_vrid_or_our_vips_is_logged",
        "it logs that the lists differ, but not their contents",
    ),
    (
        "repeated_foreign_announcements_get_few_responses_and_one_log_line",
        "it ignores announcements of other hosts",
    ),
    ("a_vip_removed_during_a_netlink_overflow_is_restored", "it does not resynchronize after an overflow"),
    (
        "a_flood_of_losing_adverts_gets_few_answers_and_neither_silences_nor_keeps_a_master",
        "it answers every one of them",
    ),
    (
        "a_file_is_there_while_a_reload_is_under_way",
        "there is one when `reload_file` names none, and none when it names one",
    ),
    (
        "a_notify_script_that_was_queued_when_the_worker_died_runs_once",
        "notify scripts are not queued, and the new worker starts as BACKUP",
    ),
    ("a_stop_removes_the_vmac_and_puts_every_setting_back", "arp_ignore and arp_filter of the parent stay 1"),
    ("changed_vmac_sysctls_are_restored_and_logged_once", "it writes them once"),
    ("beyond_the_hard_limit_of_open_files_the_log_names_it", "it gives the error's number"),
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
        "a_killed_worker_s_successor_takes_the_vmac_over_and_puts_the_settings_back",
        "the new worker removes the addresses it finds and starts as BACKUP",
    ),
    (
        "a_vmac_that_a_crashed_daemon_left_is_taken_over_up_or_down",
        "it is taken over as it is; one that is down holds the instance in FAULT",
    ),
    (
        "garp_extra_if_announces_on_the_vmacs_that_no_advert_leaves_by",
        "it takes effect only when an address is on yet another interface",
    ),
    (
        "a_renamed_vmac_gets_its_name_and_its_vip_back",
        "the new VMAC has the MAC of the renamed one and does not come up; the instance is MASTER but its adverts are lost",
    ),
    (
        "a_master_whose_vmac_is_set_down_sends_a_release_by_the_link_below",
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
    ("a_test_of_a_file_that_is_missing_answers_4", "without -e it passes a main file that does not exist"),
    ("every_example_passes_check_config_as_it_stands", "it has no --check-config"),
    (
        "the_caller_of_a_daemon_that_goes_to_the_background_sees_why_it_cannot_start",
        "it forks before it has parsed",
    ),
    ("a_test_with_a_named_facility_passes", "a facility that is no plain number counts as an invalid one"),
    ("a_daemon_without_hooks_stops_within_half_a_second", "it waits a second for IGMP"),
    (
        "a_process_that_ends_moves_the_address_in_a_namespace_too",
        "its process connector works in the initial network namespace only, and it has no other way",
    ),
    (
        "everything_is_removed_in_the_end",
        "IPv6 routes without a metric, routes that are all no_track, and those of table 0 or by a gateway stay",
    ),
    (
        "what_keepalived_does_not_get_into_the_kernel_is_there",
        "it does not send the encap of a next hop, and sends a scope that the kernel refuses",
    ),
    (
        "a_refused_route_is_explained_and_comes_when_its_gateway_can_be_reached",
        "it gives the error's number and does not try again",
    ),
    (
        "the_successor_of_a_killed_worker_adopts_routes_and_rules",
        "the new worker removes what it finds and starts as BACKUP",
    ),
    (
        "static_routes_and_rules_are_put_back_without_a_track_group_too",
        "it looks after them in a track group only",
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
        "a_worker_that_dies_takes_neither_fifo_nor_script_along",
        "the new worker starts as BACKUP, and the script has seen the end",
    ),
    (
        "a_reader_that_stalls_stops_no_advert_and_gets_its_lines_later",
        "a line that does not fit is silently lost",
    ),
    ("the_mail_of_the_stop_arrives", "it closes the connection before HELO"),
    ("a_mail_that_cannot_leave_now_leaves_later", "it tries once"),
    ("one_bad_recipient_does_not_take_the_mail_from_the_others", "it gives the whole mail up"),
    (
        "a_reload_changes_whether_packets_are_taken_and_nothing_else",
        "packets are still dropped after a reload that takes `no_accept` away",
    ),
    ("another_table_on_reload_takes_the_place_of_the_first", "it refuses a reload that names another table"),
    (
        "a_firewall_that_a_dead_daemon_left_goes_although_nothing_is_blocked_any_more",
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
        "promote_secondaries_is_set_on_an_interface_that_comes_later",
        "it is set at the start and at a reload only",
    ),
    ("a_route_that_a_reload_changes_is_never_missing", "it removes the old one before it adds the new one"),
    (
        "an_address_goes_without_the_others_of_its_subnet",
        "the kernel removes the other one too, and it does not come back",
    ),
    ("refreshes_do_not_multiply_with_masterships", "each mastership starts a timer of its own and none ends"),
    ("only_a_limit_that_was_asked_for_ends_a_busy_worker", "it sets one of 10 ms"),
    ("a_missing_namespace_ends_the_start_with_a_status", "it exits with status 0"),
    ("a_stop_waits_for_its_notify_script", "it kills the hook after a second"),
    ("a_stop_just_after_the_worker_died_is_an_orderly_one", "it leaves the address behind"),
    ("a_daemon_whose_worker_hangs_can_be_stopped", "the address stays when the worker is killed"),
    ("a_worker_that_hangs_is_replaced", "it does not notice"),
    ("a_daemon_that_shall_not_restart_its_worker_ends_with_a_status_and_leaves_nothing", "the address stays"),
    (
        "a_daemon_that_is_killed_as_a_whole_and_started_at_once_goes_on",
        "it removes the address and begins as BACKUP",
    ),
    ("what_left_the_configuration_while_no_daemon_ran_is_removed", "the other address stays"),
    (
        "a_pid_file_that_cannot_be_written_ends_the_start_and_is_named",
        "it reports that it is already running, and exits with status 0",
    ),
    ("files_of_a_predecessor_that_are_not_ours_are_refused", "it leaves none"),
    ("before_a_pause_nothing_is_left", "the addresses stay"),
    (
        "signals_to_all_processes_end_none_however_young",
        "they terminate a starting process, or keep it from becoming MASTER",
    ),
    ("a_stop_at_any_moment_of_a_start_is_an_orderly_one", "the address may stay"),
    ("a_stop_during_the_startup_script_ends_that_and_leaves_nothing", "the script runs on"),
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
    ("what_two_instances_bring_goes_with_the_last_of_them", "it goes with the first of them"),
    (
        "an_instance_added_by_a_reload_removes_nothing_from_a_master",
        "a new one takes everything away that its predecessor may have left, and the other one puts it back",
    ),
    ("static_entries_stay_when_an_instance_with_the_same_ones_gives_up", "they go with the instance"),
    (
        "routes_come_back_when_the_host_exchanges_the_address_of_a_link",
        "the kernel drops them without a notification, and it does not check",
    ),
    (
        "a_virtual_address_that_goes_with_the_first_of_its_subnet_comes_back_without_a_failover",
        "it treats the address as removed by another program",
    ),
    ("where_proc_sys_is_read_only_an_address_goes_without_the_others_of_its_subnet", "the others go as well"),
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
