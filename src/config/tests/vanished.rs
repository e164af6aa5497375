//! Reloads of configurations that name an interface which has been deleted since the daemon started.

use vrrpd_model::units::IfName;

use crate::*;

const VANISHED: &str = "vanished0";

/// One configuration for each place that can name an interface, with `@` for the name and `;` for a line break.
fn configurations() -> Vec<String> {
    let instance = |lines: &str| {
        format!("vrrp_instance A {{;virtual_router_id 1;{lines};virtual_ipaddress {{;192.0.2.1;}};}}")
    };
    let unicast =
        |lines: &str| instance(&format!("unicast_src_ip 127.0.0.1;unicast_peer {{;192.0.2.3;}};{lines}"));
    let instances = [
        instance("interface @"),
        instance("interface @;use_vmac"),
        unicast("vrf @"),
        unicast("track_interface {;@;}"),
        unicast("virtual_ipaddress_excluded {;192.0.2.4 dev @ no_track;192.0.2.5 dev @;}"),
        unicast("virtual_routes {;10.0.0.0/8 dev @;}"),
        unicast("virtual_routes {;10.0.0.0/8 nexthop via 192.0.2.9 dev @;}"),
        unicast("virtual_rules {;from 10.0.0.0/8 iif @ table 5 priority 5;}"),
    ];
    let others = [
        "static_ipaddress {;192.0.2.6 dev @;}",
        "global_defs {;default_interface @;};static_ipaddress {;192.0.2.6;}",
        "static_routes {;10.0.0.0/8 dev @;}",
        "static_routes {;10.0.0.0/8 via 192.0.2.9 vrf @;}",
        "static_rules {;from 10.0.0.0/8 oif @ table 5 priority 5;}",
        "garp_group {;garp_interval 1;interfaces {;@;};}",
        "interface_up_down_delays {;@ 0.5;}",
        "linkbeat_interfaces {;@;}",
    ];
    let all = instances.into_iter().chain(others.map(str::to_owned));
    all.map(|text| text.replace(';', "\n").replace('@', VANISHED) + "\n").collect()
}

#[test]
fn a_deleted_interface_is_one_warning_and_an_unknown_one_stays_an_error() {
    let known = [IfName::new(VANISHED).unwrap()];
    for text in configurations() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), &text).unwrap();
        let request = Request { level: Level::Host, ..Request::offline(file.path()) };
        let reported = |reading: &Reading| -> Vec<Severity> {
            let problems = reading.problems.iter().filter(|problem| problem.text.contains(VANISHED));
            problems.map(|problem| problem.severity).collect()
        };
        assert!(reported(&read(&request)).contains(&Severity::Error), "{text}");

        let reading = read_update(&request, &[], &known).map(|update| update.base.into_without_servers());
        assert_eq!(reported(&reading), [Severity::Warning], "{text}");
        let model = reading.for_reload().unwrap();
        assert_eq!(Some(model), read(&Request::offline(file.path())).model, "{text}");
    }
}
