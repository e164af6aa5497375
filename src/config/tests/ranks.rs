//! Tests of the `probe` line in a `vrrp_instance`.

use std::time::Duration;

use vrrpd_model::config::Model;

use super::{VALID, reading};
use crate::lint::lint;

const PROBE: &str = "probe tcp 127.0.0.1:80";

fn model(global: &str, lines: &str) -> Model {
    let text = format!("global_defs {{\n{global}\n}}\n{}", VALID.replace("@@", lines));
    let (reading, problems) = reading(&[("k.conf", &text)]);
    assert_eq!(problems, "");
    reading.model.unwrap()
}

/// Returns `fast_handover`, the two repeat counts, and `vrrp_garp_interval` in milliseconds.
fn implied(global: &str, lines: &str) -> (bool, u32, u32, u128) {
    let model = model(global, lines);
    let instance = &model.instances[0];
    let (repeat, lower_repeat) = (instance.announce.repeat.get(), instance.announce.lower_prio_repeat);
    (instance.fast_handover, repeat, lower_repeat, model.announce_limits.alone.arp.as_millis())
}

#[test]
fn the_line_implies_only_the_settings_that_the_file_lacks() {
    assert_eq!(implied("", ""), (false, 5, 5, 0));
    assert_eq!(implied("", PROBE), (true, 2, 1, 150));
    assert_eq!(
        implied("fast_handover off\nvrrp_garp_interval 0.01\nvrrp_garp_master_repeat 4", PROBE),
        (false, 4, 4, 10)
    );
    let own = format!("{PROBE}\nfast_handover off\ngarp_master_repeat 3\ngarp_lower_prio_repeat 6");
    assert_eq!(implied("", &own), (false, 3, 6, 150));
}

#[test]
fn the_timing_follows_the_advert_interval() {
    for (advert_int, millis) in [("0.05", 150), ("0.1", 150), ("1", 1500)] {
        let model = model("vrrp_version 3", &format!("advert_int {advert_int}\n{PROBE}"));
        assert_eq!(model.scripts[0].interval, Duration::from_millis(millis));
    }
}

#[test]
fn settings_with_which_no_rank_moves_the_vips_are_rejected() {
    let group = "vrrp_instance other {\ninterface eth0\nvirtual_router_id 52\nnopreempt\nvirtual_ipaddress {\n192.0.2.101/24\n}\n}\n\
                 vrrp_sync_group G {\ngroup {\nVI_1\nother\n}\n}\n";
    let takeover =
        "vrrp_service app {\nagent systemd:nginx\n}\nvrrp_takeover VI_1 {\nservices {\napp\n}\n}\n";
    for (line, blocks, reason) in [
        ("nopreempt", "", "`VI_1` has `nopreempt`"),
        ("priority 255", "", "`VI_1` has priority 255"),
        ("priority 5", "", "use a priority of at least 6"),
        ("", group, "`other` has `nopreempt`"),
        ("", takeover, "a `vrrp_takeover` block applies to `VI_1`"),
    ] {
        let text = VALID.replace("@@", &format!("{line}\n{PROBE}")) + blocks;
        let problems = reading(&[("k.conf", &text)]).1;
        assert!(
            problems.contains("the configuration is rejected") && problems.contains(reason),
            "{problems}"
        );
    }
}

#[test]
fn a_lint_for_the_line_points_to_the_instance() {
    let findings = lint(&model("", "probe tcp 192.0.2.100:80"));
    let finding = findings.iter().find(|finding| finding.code == "probe-of-own-vip").unwrap();
    assert_eq!((finding.block, finding.name.as_str(), finding.keyword), ("vrrp_instance", "VI_1", "probe"));
}
