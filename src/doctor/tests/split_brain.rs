//! Tests of masters whose adverts do not leave, and of wrong `unicast_peer` lists.

use vrrpd_model::config::TrackScript;
use vrrpd_model::units::Weight;

use super::*;

const TYPO: &str = "192.0.2.21";
const UNLISTED: &str = "master-not-in-peers";
const DUPLICATE: &str = "duplicate-address";

fn answered(mac: MacAddr) -> Option<Resolution> {
    Some(Resolution::Answered { interface: ETH0, macs: vec![mac] })
}

impl Host {
    /// Makes the instance use unicast with these peers. A peer without a resolution is behind a router.
    fn listing(mut self, peers: &[(&str, Option<Resolution>)]) -> Self {
        let mut unicast = UnicastPeers {
            peers: Vec::new(),
            ttl: None,
            check_source: false,
            old_checksum: OldChecksum::Never,
        };
        for (address, resolution) in peers {
            unicast.peers.push(UnicastPeer { address: ip(address), min_ttl: 0, max_ttl: 255 });
            self = self.resolving(address, resolution.clone());
        }
        self.instance.transport = Transport::Unicast(unicast);
        self
    }

    fn resolving(mut self, address: &str, resolution: Option<Resolution>) -> Self {
        let peer = Peer { address: ip(address), interface: Some(ETH0), vrf: None };
        self.observation.peers.extend(resolution.map(|resolution| (peer, resolution)));
        self
    }

    fn running(mut self, view: DaemonView) -> Self {
        self.observation.daemon.insert("web".to_owned(), view);
        self
    }

    fn with_priority(mut self, priority: u8) -> Self {
        self.instance.priority = Priority::new(priority).unwrap();
        self
    }

    /// Lets both nodes hold the VIP, while only the peer's adverts appear.
    fn silent_beside_master(self) -> Self {
        self.holding(ETH0).peer_advertises(Some(ETH0)).answered_by(OTHER_MAC)
    }

    fn advises_removal(&self) -> bool {
        format!("{:?}", self.report()).contains("address del")
    }
}

fn master_view() -> DaemonView {
    DaemonView { is_master: true, can_send: Some(true), ..DaemonView::default() }
}

fn mistyped() -> Host {
    Host::new().listing(&[(TYPO, Some(Resolution::Unanswered))])
}

#[test]
fn a_master_is_missing_only_if_no_listed_address_can_be_its_own() {
    let third = "192.0.2.3";
    for (case, peers, of_master, is_missing) in [
        ("typo", &[(TYPO, Some(Resolution::Unanswered))][..], answered(OTHER_MAC), true),
        ("typo without a route", &[(TYPO, Some(Resolution::NoRoute))], None, true),
        ("another host", &[(third, answered(ETH1_MAC))], answered(OTHER_MAC), true),
        ("only this node", &[(OWN, None)], answered(OTHER_MAC), true),
        ("listed, third node off", &[(PEER, None), (third, Some(Resolution::Unanswered))], None, false),
        ("other address of the master", &[(third, answered(OTHER_MAC))], answered(OTHER_MAC), false),
        ("routed peer", &[("198.51.100.2", None)], answered(OTHER_MAC), false),
        ("routed master", &[(third, answered(ETH1_MAC))], None, false),
    ] {
        let host = Host::new().listing(peers).resolving(PEER, of_master).peer_advertises(Some(ETH0));
        assert_eq!(host.codes(), if is_missing { &[UNLISTED][..] } else { &[] }, "{case}");
    }
}

#[test]
fn another_address_of_the_master_is_not_enough_if_the_source_is_checked() {
    let mut host = Host::new().listing(&[("198.51.100.2", None)]).peer_advertises(Some(ETH0));
    let Transport::Unicast(unicast) = &mut host.instance.transport else { panic!("not unicast") };
    unicast.check_source = true;
    assert!(host.finding().notes[0].contains("rejects"), "{:?}", host.finding());
}

#[test]
fn a_mistyped_peer_is_named_as_the_cause_of_a_split_brain() {
    let beside_vrrpd = mistyped().silent_beside_master().running(master_view());
    let beside_keepalived = mistyped().silent_beside_master().with_priority(150);
    let with_lower_priority = mistyped().silent_beside_master().with_priority(50);
    for host in [beside_vrrpd, beside_keepalived, with_lower_priority] {
        assert_eq!(host.codes(), [UNLISTED, DUPLICATE]);
        let report = format!("{:?}", host.report());
        assert!(report.contains("add 192.0.2.2 to `unicast_peer`"), "{report}");
        assert!(report.contains("192.0.2.21 does not answer ARP"), "{report}");
        assert!(!report.contains("announce") && !report.contains("firewall"), "{report}");
    }
}

#[test]
fn a_split_brain_with_only_routed_peers_points_to_the_list() {
    let host = Host::new().listing(&[("198.51.100.2", None)]).master(ETH0);
    let finding = host.peer_advertises(Some(ETH0)).answered_by(OTHER_MAC).finding();
    assert!(finding.notes[0].contains("`unicast_peer` lacks that address"), "{finding:?}");
}

#[test]
fn the_vip_is_removed_only_from_a_node_that_is_known_not_to_be_master() {
    let silent = || Host::new().silent_beside_master();
    let in_handover = DaemonView { is_in_transition: true, ..DaemonView::default() };
    let mut without_daemon = silent().with_priority(150);
    without_daemon.observation.is_daemon_absent = true;
    let mut other_address = Host::new().unicast().silent_beside_master().with_priority(90);
    other_address.instance.source = Some(ip("192.0.2.11"));
    let mut with_weight = silent().with_priority(90);
    let check = TrackScript { name: "up".to_owned(), weight: Weight::new(20).unwrap(), reverse: false };
    with_weight.instance.track_scripts.push(check);
    for (case, host, is_removed) in [
        ("vrrpd is MASTER", silent().running(master_view()), false),
        ("vrrpd is the only MASTER", Host::new().holding(ETH0).running(master_view()), false),
        ("vrrpd is handing over", silent().running(in_handover), false),
        ("keepalived has the higher priority", silent().with_priority(150), false),
        ("keepalived may have the higher priority", with_weight, false),
        ("keepalived receives nothing", Host::new().holding(ETH0).peer_advertises(None), false),
        ("keepalived listens on another address", other_address, false),
        ("keepalived is alone", Host::new().holding(ETH0), false),
        ("vrrpd is BACKUP", silent().with_priority(150).running(DaemonView::default()), true),
        ("keepalived has the lower priority", silent().with_priority(90), true),
        ("no daemon", without_daemon, true),
    ] {
        assert_eq!(host.advises_removal(), is_removed, "{case}");
    }
}

#[test]
fn a_multicast_master_without_adverts_cannot_send() {
    assert_eq!(Host::new().holding(ETH0).running(master_view()).codes(), ["cannot-send"]);
    assert_eq!(Host::new().master(ETH0).running(master_view()).codes(), [""; 0]);
}

#[test]
fn a_rule_that_blocks_only_the_peer_is_repaired_on_the_master() {
    let host = Host::new().unicast().silent_beside_master().running(master_view());
    let finding = host.chain(TableFamily::Inet, "filter", "output", Hook::Output, false).finding();
    assert_eq!(finding.code.as_str(), DUPLICATE);
    assert_eq!(finding.commands, ["nft insert rule inet filter output meta l4proto vrrp accept"]);
}

#[test]
fn a_peer_that_may_be_switched_off_is_only_a_note() {
    for host in [mistyped(), mistyped().holding(ETH0), mistyped().holding(ETH0).running(master_view())] {
        let web = &host.report().instances[0];
        assert!(web.findings.is_empty(), "{web:?}");
        assert!(
            web.notes.concat().contains("192.0.2.21 does not answer ARP requests; unless it is switched off")
        );
    }
}

#[test]
fn the_vip_of_a_drain_is_no_stray_address() {
    let mut host = Host::new().peer_advertises(Some(ETH0)).holding(ETH1);
    host.observation.without_arp_ignore.insert(ETH0);
    assert_eq!(host.codes(), ["stray-address"]);
    assert_eq!(host.running(DaemonView { has_drain: true, ..DaemonView::default() }).codes(), [""; 0]);
}
