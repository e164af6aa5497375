//! Tests of how instance, script and `global_defs` keywords map to the model.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::*;
use vrrpd_model::units::{Family, IfName, Priority, Version};

use super::{VALID, check, on_fake_host, reading, reading_offline};

fn instance(inner: &str) -> VrrpInstance {
    let (reading, problems) = reading(&[("k.conf", &VALID.replace("@@", inner))]);
    let mut model = reading.model.unwrap();
    assert_eq!(model.instances.len(), 1, "{problems}");
    Arc::unwrap_or_clone(model.instances.remove(0))
}

#[test]
fn defaults_match_keepalived() {
    let made = instance("");
    assert_eq!((made.name.as_str(), made.vrid.get()), ("VI_1", 51));
    assert_eq!((made.family, made.version()), (Family::V4, Version::V2));
    assert_eq!((made.priority, made.initial_state), (Priority::DEFAULT, InitialState::Backup));
    assert_eq!((made.advert_interval.duration(), made.down_timer_adverts), (Duration::from_secs(1), 3));
    assert_eq!(made.preemption, Preemption::Immediate);
    assert_eq!(made.transport, Transport::Multicast { group: "224.0.0.18".parse().unwrap() });
    assert_eq!(made.addresses[0].prefix.to_string(), "192.0.2.100/24");
    assert_eq!(made.announce, AnnounceSchedule::default());
}

#[test]
fn the_state_decides_the_priority_and_the_other_way_round() {
    let cases = [
        ("state MASTER", 255, InitialState::Master),
        ("state MASTER\npriority 100", 100, InitialState::Master),
        ("priority 255", 255, InitialState::Master),
        ("priority 255\nstate BACKUP", 255, InitialState::Backup),
        ("state BACKUP", 100, InitialState::Backup),
        ("priority 300", 100, InitialState::Backup),
    ];
    for (inner, priority, state) in cases {
        let made = instance(inner);
        assert_eq!((made.priority.get(), made.initial_state), (priority, state), "{inner}");
    }
}

#[test]
fn conflicting_keywords_override_preemption_settings() {
    let delay = |seconds| Preemption::Delayed(Duration::from_secs(seconds));
    let cases = [
        ("nopreempt", Preemption::Never),
        ("nopreempt\npreempt", Preemption::Immediate),
        ("state MASTER\npriority 100\nnopreempt", Preemption::Immediate),
        ("priority 255\nnopreempt", Preemption::Immediate),
        ("preempt_delay 300", delay(300)),
        ("preempt_delay 0", Preemption::Immediate),
        ("preempt_delay 5s", Preemption::Immediate),
        ("nopreempt\npreempt_delay 300", Preemption::Never),
        ("state MASTER\npriority 100\npreempt_delay 300", Preemption::Immediate),
    ];
    for (inner, want) in cases {
        assert_eq!(instance(inner).preemption, want, "{inner}");
    }
}

#[test]
fn intervals_are_rounded_to_the_unit_of_the_version() {
    let cases = [
        ("advert_int 0.5", 1_000),
        ("advert_int 1.5", 2_000),
        ("advert_int 255", 255_000),
        ("version 3\nadvert_int 0.5", 500),
        ("version 3\nadvert_int 0.015", 20),
        ("version 3\nadvert_int 41", 40_950),
        ("version 3\nadvert_int 0.01", 10),
    ];
    for (inner, milliseconds) in cases {
        let interval = instance(inner).advert_interval.duration();
        assert_eq!(interval, Duration::from_millis(milliseconds), "{inner}");
    }
}

#[test]
fn unicast_peers_make_the_transport() {
    let inner =
        "unicast_src_ip 192.0.2.1/24\nunicast_ttl 9\nunicast_peer {\n192.0.2.2/24\n192.0.2.3 min_ttl 250\n}";
    let Transport::Unicast(unicast) = instance(inner).transport else { panic!("multicast") };
    let peer =
        |last, min_ttl| UnicastPeer { address: IpAddr::from([192, 0, 2, last]), min_ttl, max_ttl: 255 };
    assert_eq!(unicast.peers, [peer(2, 0), peer(3, 250)]);
    assert_eq!((unicast.ttl, unicast.check_source), (Some(9), true));
    assert!(matches!(instance("unicast_src_ip 192.0.2.1").transport, Transport::Multicast { .. }));
    let Transport::Unicast(no_peers) = instance("unicast_fault_no_peer").transport else {
        panic!("multicast")
    };
    assert!(no_peers.peers.is_empty());
}

#[test]
fn unicast_ttl_without_peers_only_changes_the_exit_status() {
    let text = check(&VALID.replace("@@", "unicast_ttl 3"));
    assert!(text.contains("unicast_ttl") && text.ends_with("exit 5"), "{text}");
    let with = instance("unicast_ttl 3");
    assert!(matches!(with.transport, Transport::Multicast { .. }), "{:?}", with.transport);
}

#[test]
fn address_options_reach_the_model() {
    let text = VALID
        .replace("192.0.2.100/24", "192.0.2.100/24 dev eth1 brd + scope link label eth1:v noprefixroute");
    let (reading, problems) =
        reading(&[("k.conf", &text.replace("@@", "virtual_ipaddress_excluded {\nfe80::1\n}"))]);
    assert_eq!(problems, "");
    let made = &reading.model.unwrap().instances[0];
    let address = &made.addresses[0];
    assert_eq!(address.dev, IfName::new("eth1"));
    assert_eq!((address.scope, address.broadcast), (253, Some([192, 0, 2, 255].into())));
    assert_eq!((address.label.as_deref(), address.flags.noprefixroute), (Some("eth1:v"), true));
    assert_eq!(address.preferred_lifetime, VirtualAddress::FOREVER);
    assert_eq!((made.excluded[0].preferred_lifetime, made.excluded[0].prefix.length()), (0, 128));
}

#[test]
fn global_defaults_apply_to_instances_defined_before_them() {
    let global = "global_defs {
    vrrp_version 3
    vrrp_min_garp
    vrrp_garp_master_refresh 60
    vrrp_down_timer_adverts 5
    vrrp_mcast_group4 224.0.0.99
    vrrp_startup_delay 1.5
    vrrp_startup_delay 1
    script_user nobody nogroup
}
";
    let (reading, problems) = reading(&[("k.conf", &(VALID.replace("@@", "") + global))]);
    assert_eq!(problems, "");
    let model = reading.for_start().unwrap();
    let made = &model.instances[0];
    assert_eq!((made.version(), made.down_timer_adverts), (Version::V3, 5));
    assert_eq!(made.transport, Transport::Multicast { group: "224.0.0.99".parse().unwrap() });
    assert_eq!((made.announce.repeat.get(), made.announce.delay), (1, Duration::ZERO));
    assert_eq!((made.announce.refresh, made.announce.refresh_repeat), (Duration::from_secs(60), 0));
    assert_eq!((made.announce.lower_prio_repeat, made.announce.lower_prio_delay), (1, Duration::ZERO));
    assert_eq!(model.global.startup_delay, Duration::from_millis(1_500));
    let user = Account { user: "nobody".into(), group: Some("nogroup".into()) };
    assert_eq!(model.global.script_user, Some(user));
}

#[test]
fn tracked_scripts_take_their_weight_from_the_script() {
    let script = "vrrp_script chk {\nscript \"/bin/check a b\"\ninterval 0.5\nweight -20 reverse\nfall 3\ninit_fail\n}\n";
    let text = script.to_owned()
        + &VALID.replace("@@", "track_script {\nchk\n}\ntrack_interface {\neth1 weight 5\n}");
    let (reading, problems) = reading(&[("k.conf", &text)]);
    assert_eq!(problems, "");
    let model = reading.model.unwrap();
    let (script, made) = (&model.scripts[0], &model.instances[0]);
    let Test::Run(command) = &script.test else { panic!("{:?}", script.test) };
    assert_eq!(command.argv, ["/bin/check", "a", "b"]);
    assert_eq!((script.interval, script.timeout), (Duration::from_millis(500), None));
    assert_eq!((script.rise.get(), script.fall.get(), script.init_fail), (1, 3, true));
    assert_eq!((made.track_scripts[0].weight.get(), made.track_scripts[0].reverse), (-20, true));
    assert_eq!(made.track_interfaces[0].weight.get(), 5);
}

#[test]
fn an_out_of_range_weight_is_clamped() {
    for (given, want) in [("300", 253), ("-300", -253), ("253", 253)] {
        let script = format!("vrrp_script check {{\nscript /bin/true\nweight {given}\n}}\n");
        let (reading, problems) = reading(&[("k.conf", &(script + &VALID.replace("@@", "")))]);
        assert_eq!(reading.model.unwrap().scripts[0].weight.get(), want, "{given}: {problems}");
    }
}

#[test]
fn the_delay_after_boot_counts_from_the_boot() {
    let text = "global_defs {\nvrrp_delay_after_boot 90\n}\n".to_owned() + &VALID.replace("@@", "");
    let (reading, _) = on_fake_host(&text);
    assert_eq!(reading.model.unwrap().global.startup_delay, Duration::from_secs(60));
    let (reading, _) = reading_offline(&text);
    assert_eq!(reading.model.unwrap().global.startup_delay, Duration::ZERO);
}

#[test]
fn a_check_with_shell_syntax_is_reported_and_counts_from_its_first_run() {
    let script = "vrrp_script s {\nscript \"/usr/bin/false || /usr/bin/true\"\n}\n";
    let text = script.to_owned() + &VALID.replace("@@", "track_script {\ns\n}");
    let (reading, problems) = reading(&[("k.conf", &text)]);
    assert!(problems.contains("contains `||`, but is run without a shell"), "{problems}");
    assert!(!reading.model.unwrap().scripts[0].unproven);
}

#[test]
fn an_invalid_peer_is_reported_and_the_vip_is_kept() {
    for (option, peer) in [
        ("peer 10.5.5.6/32", None),
        ("peer gateway", None),
        ("peer 2001:db8::1", None),
        ("peer 10.5.5.6 peer 10.5.5.7", Some(IpAddr::from([10, 5, 5, 6]))),
    ] {
        let entry = format!("192.0.2.100 {option} label eth0:1");
        let text = VALID.replace("@@", "").replace("192.0.2.100/24", &entry);
        let (reading, problems) = reading(&[("k.conf", &text)]);
        assert!(problems.contains("error: ") && problems.contains("peer"), "{option}: {problems}");
        let address = &reading.model.unwrap().instances[0].addresses[0];
        assert_eq!((address.peer, address.label.as_deref()), (peer, Some("eth0:1")), "{option}");
    }
}

#[test]
fn a_script_that_is_tracked_twice_changes_the_priority_once() {
    let inner = "track_script {\ns weight -20\ns weight -30\n}";
    let text = "vrrp_script s {\nscript /bin/true\n}\n".to_owned() + &VALID.replace("@@", inner);
    let model = reading_offline(&text).0.for_start().unwrap();
    let weights: Vec<_> = model.instances[0].track_scripts.iter().map(|one| one.weight.get()).collect();
    assert_eq!(weights, [-20]);
}

#[test]
fn adverts_use_no_address_of_the_other_family() {
    for line in ["mcast_src_ip 2001:db8::1", "mcast_dst_ip ff02::99", "unicast_peer {\n2001:db8::2\n}"] {
        let text = VALID.replace("@@", "").replace("    }\n", &format!("}}\n{line}\n"));
        let (reading, problems) = reading_offline(&text);
        assert!(problems.contains("of the instance's address family"), "{line}: {problems}");
        let made = &reading.model.unwrap().instances[0];
        assert_eq!((made.source, &made.transport), (None, &instance("").transport), "{line}");
    }
}

#[test]
fn strict_mode_uses_version_3_for_ipv6() {
    for (inner, version) in [("version 2", Version::V2), ("version 2\nstrict_mode", Version::V3)] {
        let (reading, problems) =
            reading_offline(&VALID.replace("@@", inner).replace("192.0.2.100/24", "fe80::100"));
        assert_eq!(reading.model.unwrap().instances[0].version(), version, "{problems}");
    }
}

#[test]
fn a_link_local_source_needs_an_interface() {
    let text = VALID.replace("@@", "unicast_src_ip fe80::1\nunicast_peer {\n2001:db8::2\n}");
    let text = text.replace("interface eth0", "").replace("192.0.2.100/24", "2001:db8::100 dev eth0");
    let (reading, problems) = reading_offline(&text);
    assert!(problems.contains("has no `interface` for its link-local source address"), "{problems}");
    assert!(reading.for_start().is_err());
}

#[test]
fn a_fifo_for_both_instances_and_virtual_servers_gets_all_events_and_one_reader() {
    let fifos = "vrrp_notify_fifo /run/f\nlvs_notify_fifo /run/f\nlvs_notify_fifo_script /bin/lvs";
    for (line, reader) in [("", "/bin/lvs"), ("vrrp_notify_fifo_script /bin/vrrp", "/bin/vrrp")] {
        let (reading, problems) = reading_offline(&format!("global_defs {{\n{fifos}\n{line}\n}}\n"));
        let model = reading.model.unwrap();
        let [fifo] = &model.global.fifos[..] else { panic!("{:?}", model.global.fifos) };
        assert!(!fifo.instances_only && !fifo.virtual_servers_only);
        assert_eq!(fifo.reader.as_ref().unwrap().argv, [reader]);
        assert_eq!(problems.contains("reads the same FIFO"), !line.is_empty(), "{problems}");
    }
}

#[test]
fn an_ignored_preempt_delay_names_the_line_that_overrides_it() {
    for (line, cause) in [("priority 255", "has priority 255"), ("state MASTER", "has `state MASTER`")] {
        let problems = check(&VALID.replace("@@", &format!("{line}\npreempt_delay 5")));
        assert!(problems.contains(cause), "{problems}");
    }
}
