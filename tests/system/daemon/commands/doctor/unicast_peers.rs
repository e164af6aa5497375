//! Wrong `unicast_peer` lists, and masters whose adverts do not leave.

use super::site::{LIMIT, Report, Site, Variant, for_each};
use crate::harness::protocol::Protocol::{V3, V3Ipv6Unicast, V3Unicast};

const UNICAST: [Variant; 2] = [(V3Unicast, &[]), (V3Ipv6Unicast, &[])];
const UNLISTED: &str = "master-not-in-peers";

/// Replaces the peer's number in the `unicast_peer` of a host. Returns the old and the new address.
fn replace_peer(site: &mut Site, number: usize, new: usize) -> [String; 2] {
    let network = if site.protocol == V3Unicast { "10.0.0." } else { "2001:db8::" };
    let [old, new] = [3 - number, new].map(|host| format!("{network}{host}"));
    site.edit(number, &format!("{old}\n    }}"), &format!("{new}\n    }}"));
    [old, new]
}

#[test]
fn a_master_that_is_not_listed_is_found_before_the_start_unless_another_of_its_addresses_is() {
    for_each(&UNICAST, |mut site| {
        let [master, listed] = replace_peer(&mut site, 2, 21);
        let _master = site.start(1, "MASTER");
        site.expect(2, &[UNLISTED]).assert_mentions(&format!("add {master} to `unicast_peer`"));

        let options = if site.protocol == V3Unicast { "/24" } else { "/64 nodad" };
        site.shell(1, &format!("ip address add {listed}{options} dev eth0"));
        assert_eq!(site.expect(2, &[]).json["instances"][0]["master"]["is_self"], false);
    });
}

#[test]
fn a_master_with_a_mistyped_peer_is_not_advised_to_remove_its_vip() {
    for_each(&UNICAST, |mut site| {
        let [_, typo] = replace_peer(&mut site, 1, 21);
        let nodes = [site.start(1, "MASTER"), site.start(2, "MASTER")];

        // The first run cannot query the daemon, as beside keepalived.
        for report in [site.expect(1, &[UNLISTED, "duplicate-address"]), Report::beside(&nodes[0])] {
            report.assert_mentions(&format!("the peer {typo} does not answer"));
            assert!(!report.json.to_string().contains("address del"), "{}", report.json);
        }
    });
}

#[test]
fn a_master_whose_adverts_are_dropped_on_egress_is_not_advised_to_remove_its_vip() {
    let site = Site::new((V3, &[]));
    let chain = "type filter hook egress device eth0 priority 0; ip protocol vrrp drop;";
    site.shell(1, &format!("nft 'table netdev block {{ chain out {{ {chain} }}; }}'"));
    let nodes = [site.start(1, "MASTER"), site.start(2, "MASTER")];
    site.lab.wait(LIMIT, "the lost adverts are reported", || {
        let report = Report::beside(&nodes[0]);
        assert!(!report.json.to_string().contains("address del"), "{}", report.json);
        report.codes() == ["cannot-send", "duplicate-address"]
    });
}
