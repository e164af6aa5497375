//! Tests of references to host objects and to other blocks of the configuration.

use super::{VALID, check, on_fake_host, reading_offline};

#[test]
fn global_scripts_are_validated_like_the_others() {
    let global = |lines: &str| format!("global_defs {{\n{lines}\n}}\n{}", VALID.replace("@@", ""));
    let (reading, problems) =
        on_fake_host(&global("startup_script /bin/check\nshutdown_script /bin/check who"));
    insta::assert_snapshot!(problems, @r"
    k.conf:2:16: warning: scripts are configured without `enable_script_security`; add both `script_user USER` and `enable_script_security` at the top of `global_defs`. Commands such as `killall -0` and `systemctl start` need the user `root`
    k.conf:3:17: error: script `/bin/check` runs as user `who`, which does not exist; it is disabled
    ");
    assert_eq!(reading.exit_status(), 6);
    let text = global("enable_script_security\nstartup_script /bin/check\nnotify_fifo_script /bin/check");
    insta::assert_snapshot!(on_fake_host(&text).1, @r"
    k.conf:3:16: error: `startup_script` is disabled, because it has no user to run as; set `script_user`
    k.conf:4:20: error: `notify_fifo_script` is disabled, because it has no user to run as; set `script_user`
    ");
    assert_eq!(reading_offline(&text).0.exit_status(), 0);
}

#[test]
fn a_global_alert_script_is_removed_if_it_is_reported_as_disabled() {
    for (lines, runs) in [
        ("enable_script_security\nnotify_alert /bin/check", false),
        ("script_user who\nnotify_alert /bin/check", false),
        ("enable_script_security\nnotify_alert /bin/check root", true),
        ("enable_script_security\nnotify_alert /bin/check\nscript_user root", true),
    ] {
        let (reading, problems) =
            on_fake_host(&format!("global_defs {{\n{lines}\n}}\n{}", VALID.replace("@@", "")));
        assert_eq!(problems.contains("is disabled"), !runs, "{lines}: {problems}");
        assert_eq!(reading.for_start().unwrap().instances[0].notify.alert.is_some(), runs, "{lines}");
    }
}

#[test]
fn the_scripts_of_a_virtual_server_never_fall_back_to_root() {
    let server = "virtual_server 192.0.2.1 80 {\nlb_algo rr\nlb_kind NAT\nprotocol TCP\nalpha\n\
                  quorum_up /bin/check\nquorum_down /bin/check root\nreal_server 192.0.2.2 80 {\n\
                  notify_up /bin/check\nMISC_CHECK {\nmisc_path /bin/check\n}\n}\n}\n";
    for (line, commands) in [("enable_script_security", 1), ("script_user who", 1), ("script_user root", 4)] {
        let (reading, problems) = on_fake_host(&format!("global_defs {{\n{line}\n}}\n{server}"));
        let model = reading.for_start().unwrap();
        assert_eq!(model.virtual_servers[0].commands().count(), commands, "{line}: {problems}");
    }
}

/// Tests that an unknown script user fails a reload but not a start. The user database may be down only briefly, and a
/// reload that dropped a failing track script could make the node MASTER.
#[test]
fn an_unknown_script_user_rejects_a_reload_but_not_a_start() {
    let check =
        |user: &str| format!("vrrp_script c {{\nscript /bin/check\n{user}\n}}\n{}", VALID.replace("@@", ""));
    let global = |lines: &str| format!("global_defs {{\n{lines}\n}}\n{}", check(""));
    for (text, reloads, checks) in [
        (global("script_user who"), false, 0),
        (global("script_user root\nscript_user who"), false, 0),
        (global("script_user who\nscript_user root"), true, 1),
        (check("user who"), false, 0),
        (check("user root"), true, 1),
    ] {
        let (reading, problems) = on_fake_host(&text);
        assert_eq!(reading.clone().for_reload().is_ok(), reloads, "{text}{problems}");
        assert_eq!(reading.for_start().unwrap().scripts.len(), checks, "{text}{problems}");
    }
}

#[test]
fn a_track_script_that_is_not_in_effect_stays_in_the_model_with_its_reason() {
    let text = |block: &str, entry: &str| {
        format!(
            "vrrp_script c {{\n{block}\n}}\n{}",
            VALID.replace("@@", &format!("track_script {{\n{entry}\n}}"))
        )
    };
    let good = "script /bin/check\nuser root";
    for (text, name, reason) in [
        (text("script \"/bin/missing secret\"\nuser root", "c"), "c", "/bin/missing does not exist"),
        (text("script /bin/check\nuser who", "c"), "c", "`user` line does not exist"),
        (text("interval 1", "c"), "c", "no valid `script` line"),
        (text(good, "typo"), "typo", "no vrrp_script of this name"),
    ] {
        let (reading, problems) = on_fake_host(&text);
        let model = reading.for_start().unwrap();
        let [omitted] = &model.omitted_scripts[..] else {
            panic!("{text}{problems}{:?}", model.omitted_scripts)
        };
        assert!(omitted.name == name && omitted.reason.contains(reason), "{text}{omitted:?}");
        assert_eq!(omitted.instances, [model.instances[0].name.clone()], "{text}");
        assert!(model.instances[0].track_scripts.is_empty(), "{text}");
    }
    assert_eq!(on_fake_host(&text(good, "c")).0.for_start().unwrap().omitted_scripts, []);
}

#[test]
fn a_mail_server_must_resolve_on_the_host_and_look_like_one_anywhere() {
    let global = |host: &str| format!("global_defs {{\nsmtp_server {host}\n}}\n");
    for (host, offline, here) in [
        ("192.0.2.1", 0, 5), // this host knows one name only
        ("mail.example", 0, 0),
        ("mail.invalid", 0, 5),
        ("192.0.2.300", 5, 5),
        ("mail.example 0", 5, 5),
    ] {
        assert_eq!(reading_offline(&global(host)).0.exit_status(), offline, "{host} offline");
        assert_eq!(on_fake_host(&global(host)).0.exit_status(), here, "{host}");
    }
}

#[test]
fn a_mail_server_that_does_not_resolve_now_may_do_so_later() {
    let text = VALID.replace("@@", "");
    let (reading, _) = on_fake_host(&format!("global_defs {{\nsmtp_server mail.invalid\n}}\n{text}"));
    let server = reading.for_start().unwrap().global.mail.server;
    assert_eq!(server.map(|server| server.host).as_deref(), Some("mail.invalid"));
}

#[test]
fn a_vmac_or_ipvlan_name_must_be_unused_or_of_the_same_type() {
    for (line, taken) in [
        ("use_vmac mac0", false),
        ("use_vmac new0", false),
        ("use_vmac eth0", true),
        ("use_vmac ip0", true),
        ("use_ipvlan ip0 192.0.2.5", false),
        ("use_ipvlan mac0 192.0.2.5", true),
    ] {
        let (_, problems) = on_fake_host(&VALID.replace("@@", line));
        assert_eq!(problems.contains("already exists and is not"), taken, "{line}: {problems}");
    }
}

#[test]
fn a_macvlan_shares_the_link_of_its_parent() {
    let second = VALID.replace("VI_1", "VI_2").replace("eth0", "mac0").replace("@@", "");
    let text = VALID.replace("@@", "") + &second;
    let (reading, problems) = on_fake_host(&text);
    assert_eq!(reading.for_start().map_err(|refusal| refusal.status), Err(2), "{problems}");
    let text = format!("global_defs {{\ndynamic_interfaces allow_if_changes\n}}\n{text}");
    let (reading, problems) = on_fake_host(&text);
    insta::assert_snapshot!(problems, @"k.conf:14:15: warning: `vrrp_instance` `VI_2` has the same virtual_router_id 51 as `VI_1` on \
             the same link and is ignored");
    assert_eq!(reading.exit_status(), 0);
    assert_eq!(reading.for_start().unwrap().instances.len(), 1);
}

#[test]
fn a_missing_namespace_hides_no_other_problem() {
    let text = format!("net_namespace nowhere\n{}", VALID.replace("@@", "bogus"));
    let (reading, problems) = on_fake_host(&text);
    insta::assert_snapshot!(problems, @r"
    k.conf:1:15: warning: `net_namespace` `nowhere` cannot be entered, so interfaces are not checked
    k.conf:6:5: error: unknown keyword `bogus` in vrrp_instance
    ");
    assert_eq!(reading.keepalived_status(), 0, "keepalived stops checking");
    assert_eq!(reading.exit_status(), 5, "a daemon does not start");
}

#[test]
fn track_bfd_requires_a_session_that_is_enabled_for_vrrp() {
    let bfd = |inner: &str| format!("bfd_instance b {{\nneighbor_ip 192.0.2.9\n{inner}\n}}\n");
    let track = VALID.replace("@@", "track_bfd {\nb\n}");
    for (inner, known) in [("", true), ("vrrp", true), ("checker", false), ("vrrp\nchecker", true)] {
        let (reading, problems) = reading_offline(&(bfd(inner) + &track));
        assert_eq!(reading.keepalived_status() == 0, known, "{inner}: {problems}");
    }
    let owner = VALID.replace("@@", "priority 255\ntrack_bfd {\nb\n}");
    let (_, problems) = reading_offline(&(bfd("weight 10") + &owner));
    assert!(problems.contains("`track_bfd` cannot have a weight at priority 255"), "{problems}");
    assert_eq!(reading_offline(&(bfd("weight 0") + &owner)).0.keepalived_status(), 0);
}

#[test]
fn a_duplicate_entry_points_at_the_first_one() {
    let inner = "track_interface {\neth1\neth1\n}\nvirtual_ipaddress_excluded {\n192.0.2.101\n192.0.2.101\n}";
    let text = VALID.replace("@@", inner).replace("192.0.2.100/24", "192.0.2.100/24\n192.0.2.100/24");
    let (reading, _) = reading_offline(&text);
    let twice: Vec<_> = reading.problems.iter().filter(|problem| problem.code == "listed-twice").collect();
    let lines: Vec<_> = twice
        .iter()
        .map(|problem| (problem.line, problem.related.as_ref().map(|first| first.line)))
        .collect();
    assert_eq!(lines, [(7, Some(6)), (11, Some(10)), (15, Some(14))]);
}

#[test]
fn a_virtual_server_command_is_reported_at_its_position() {
    let text = "virtual_server 192.0.2.1 80 {
    protocol TCP
    lb_algo rr
    lb_kind NAT
    quorum_up /gone
    real_server 192.0.2.2 80 {
        notify_up /gone
        MISC_CHECK {
            misc_path \"/lost a\"
        }
    }
}
";
    let (_, problems) = on_fake_host(text);
    let lines: Vec<&str> = problems.lines().filter(|line| line.contains("script `")).collect();
    insta::assert_snapshot!(lines.join("\n"), @r"
    k.conf:5:15: warning: script `/gone` does not exist; it is disabled
    k.conf:7:19: warning: script `/gone` does not exist; it is disabled
    k.conf:9:23: warning: script `/lost` does not exist; it is disabled
    ");
    assert!(!check(text).contains("script `"), "offline nothing is looked up");
}

#[test]
fn a_check_without_a_port_is_reported() {
    let (tcp, ping) = ("TCP_CHECK {\n}", "PING_CHECK {\n}");
    for (service, check_block, is_named) in [
        ("192.0.2.1", tcp, true),
        ("fwmark 7", tcp, true),
        ("192.0.2.1 80", tcp, false),
        ("192.0.2.1", "TCP_CHECK {\nconnect_port 80\n}", false),
        ("192.0.2.1", ping, false),
    ] {
        let text = format!(
            "virtual_server {service} {{\npersistence_timeout 9\nlb_algo rr\nlb_kind DR\nreal_server 192.0.2.2 {{\n\
             {check_block}\n}}\n}}\n"
        );
        let problems = check(&text);
        let line = "keepalived.conf:5:1: warning: `real_server` 192.0.2.2 has a health check without a port";
        assert_eq!(problems.contains(line), is_named, "{service} {check_block}: {problems}");
    }
}

#[test]
fn a_misc_check_with_a_missing_program_is_dropped() {
    let text = |alpha: &str| {
        format!(
            "virtual_server 192.0.2.1 80 {{\nprotocol TCP\nlb_algo rr\nlb_kind NAT\n{alpha}\nreal_server 192.0.2.2 80 \
             {{\nMISC_CHECK {{\nmisc_path /gone\n}}\nTCP_CHECK {{\n}}\n}}\n}}\n"
        )
    };
    let checks = |text: &str| {
        let (reading, problems) = on_fake_host(text);
        (reading.for_start().unwrap().virtual_servers[0].real_servers[0].checkers.len(), problems)
    };
    let (count, problems) = checks(&text(""));
    assert_eq!(
        (count, problems.as_str()),
        (1, "k.conf:8:11: warning: script `/gone` does not exist; it is disabled")
    );
    // keepalived never adds such a real server to the pool.
    let (count, problems) = checks(&text("alpha"));
    assert_eq!(count, 2);
    assert!(
        problems
            .ends_with("cannot run, so real server 192.0.2.2 gets no traffic until the health check passes"),
        "{problems}"
    );
}
