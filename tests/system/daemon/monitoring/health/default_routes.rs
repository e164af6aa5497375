//! A default route that disappears is reported, unless it belongs to the master or no VIP needs it.

use vrrpd_proto::health::Code;

use super::site::{LIMIT, Site, critical, warning};
use crate::harness::cli::run_command;
use crate::harness::lab::Lab;

const FAST: &str = "version 3\nadvert_int 0.3";
const IPV4_ROUTE: &str = "default via 10.0.0.254";
const IPV6_ROUTE: &str = "default via fe80::254 dev eth0";

/// Runs the `ip` command that `vrrpd status` prints on node `number`.
fn run_remedy(lab: &Lab, site: &Site<'_>, number: usize) {
    let status = run_command(site.node(number), &["status"]).1;
    let arguments = status.split('`').find_map(|part| part.strip_prefix("ip "));
    lab.host(number).ip(arguments.unwrap_or_else(|| panic!("{status}")));
}

#[test]
fn a_default_route_that_is_lost_with_its_interface_is_reported_until_it_returns() {
    let lab = Lab::new(2);
    lab.host(1).ip(&format!("route add {IPV4_ROUTE}"));
    let mut site = Site::start(&lab, "", &format!("{FAST}\nnotify_master /bin/true"));
    lab.host(1).ip("link set eth0 down");
    site.wait_for_holders([false, true]);
    assert!(!run_command(site.node(1), &["status"]).1.contains("default route"));

    lab.host(1).ip("link set eth0 up");
    site.wait_for_holders([true, false]);
    site.command(1, &["reload"]);
    site.assert_reports(1, critical(Code::DefaultRouteLost, "IPv4", "via 10.0.0.254 on eth0"));
    let (status, output) = run_command(site.node(1), &["doctor", "--for", "1s"]);
    assert!(status == Some(2) && output.contains("error[route-lost]"), "{output}");

    run_remedy(&lab, &site, 1);
    site.assert_healthy();
}

#[test]
fn a_backup_reports_a_route_that_it_has_had_only_since_its_start() {
    let lab = Lab::new(2);
    let mut site =
        Site::start(&lab, "", &format!("{FAST}\nvirtual_ipaddress_excluded {{\n2001:db8::100/64\n}}"));
    let add_and_delete =
        || ["add", "del"].map(|action| lab.host(2).ip(&format!("-6 route {action} {IPV6_ROUTE}")));
    add_and_delete();
    site.assert_reports(2, warning(Code::DefaultRouteLost, "IPv6", "via fe80::254 on eth0"));
    run_remedy(&lab, &site, 2);
    site.assert_healthy();

    lab.host(2).ip("-6 route del default");
    site.assert_reports(2, warning(Code::DefaultRouteLost, "IPv6", "via fe80::254 on eth0"));
    site.command(2, &["upgrade"]);
    site.assert_healthy();
}

#[test]
fn a_virtual_default_route_and_one_of_another_family_raise_nothing() {
    let by_script = format!(
        "notify_master \"/bin/sh -c 'ip route add {IPV4_ROUTE}'\"\n\
         notify_backup \"/bin/sh -c 'ip route flush exact 0/0'\""
    );
    for lines in [format!("virtual_routes {{\n{IPV4_ROUTE} protocol 99\n}}"), by_script] {
        let lab = Lab::new(2);
        let has_route = |number| lab.host(number).ip_output("route").contains(IPV4_ROUTE);
        lab.host(1).ip(&format!("-6 route add {IPV6_ROUTE}"));
        let mut site = Site::start(&lab, "", &format!("{FAST}\n{lines}"));
        lab.wait(LIMIT, "node 1 has the route", || has_route(1));
        lab.host(1).ip("-6 route del default");

        site.reload_with(2, "priority 100", "priority 200");
        lab.wait(LIMIT, "the route has moved", || has_route(2) && !has_route(1));
        site.assert_healthy();
    }
}
