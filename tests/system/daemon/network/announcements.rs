//! Pacing and repetition of gratuitous ARP and unsolicited neighbour advertisements.

use std::time::Duration;

use nix::sys::signal::Signal;

use crate::harness::capture::{Announcement, Capture};
use crate::harness::frames::losing_advert;
use crate::harness::lab::Lab;
use crate::harness::node::Program;
use crate::harness::protocol::{HIGH, Protocol};
use crate::harness::wire::Wire;

/// How much shorter than configured the gap between two announcements may be, because the first was sent late.
const EARLY: Duration = Duration::from_millis(50);
const GAP: Duration = Duration::from_millis(200);
const ADDRESSES: [&str; 4] = ["10.0.0.111", "10.0.0.112", "10.0.0.113", "10.0.0.114"];

/// Configuration of an address owner with four VIPs, with extra lines for `global_defs`, the instance and the
/// top level.
fn configuration(global: &str, lines: &str, root: &str) -> String {
    let addresses = ADDRESSES.map(|address| format!("        {address}/24\n")).concat();
    format!(
        "global_defs {{\n    {global}\n}}\n{root}\nvrrp_instance VI_1 {{\n    interface eth0\n    \
         virtual_router_id 51\n    priority 255\n    garp_master_repeat 3\n    {lines}\n    \
         virtual_ipaddress {{\n{addresses}    }}\n}}\n"
    )
}

/// Runs the daemon until it should have sent `wanted` rate-limited gratuitous ARPs or neighbour advertisements. Returns
/// the address of each, with the time since the first.
fn announced(configuration: &str, wanted: usize) -> Vec<(Duration, String)> {
    let lab = Lab::new(1);
    let capture = Capture::start(&lab);
    let node = lab.host(1).start(Program::Subject, configuration);
    lab.wait(Duration::from_secs(5), "the node is MASTER", || node.count_log("Entering MASTER STATE") == 1);
    // Three more intervals show that no extra announcement follows.
    let span = GAP * u32::try_from(wanted + 3).unwrap();
    lab.assert_holds(span, "the daemon runs", || node.exit_status().is_none());
    let sent: Vec<Announcement> = capture.frames().announcements;
    let first = sent.first().expect("announcements").at;
    assert!(sent.iter().all(|sent| sent.well_formed), "{sent:?}");
    sent.into_iter().map(|sent| (sent.at - first, sent.address)).collect()
}

fn assert_paced(sent: &[(Duration, String)]) {
    for pair in sent.windows(2) {
        let gap = pair[1].0 - pair[0].0;
        assert!(gap + EARLY >= GAP, "only {gap:?} after {:?}: {sent:?}", pair[0]);
    }
}

fn times(sent: &[(Duration, String)], address: &str) -> usize {
    sent.iter().filter(|(_, sent)| sent == address).count()
}

#[test]
fn a_group_without_a_garp_interval_sends_unpaced_bursts() {
    let group = "garp_group {\n    gna_interval 5\n    interface eth0\n}";
    let global = "vrrp_garp_interval 3\n    vrrp_garp_master_delay 0";
    let sent = announced(&configuration(global, "", group), 3);
    assert_eq!(sent.len(), 12, "{sent:?}");
}

#[test]
fn queued_announcements_are_dropped_on_leaving_master() {
    let lab = Lab::new(1);
    let global = "vrrp_garp_interval 0.2\n    vrrp_garp_master_delay 0";
    let node = lab.host(1).start(Program::Subject, &configuration(global, "", ""));
    lab.wait(Duration::from_secs(5), "the node is MASTER", || node.has_address("10.0.0.111/24"));
    node.host().unplug();
    lab.wait(Duration::from_secs(5), "the node is in FAULT", || node.count_log("Entering FAULT STATE") == 1);
    let capture = Capture::start(&lab);
    node.host().plug();
    lab.wait(Duration::from_secs(5), "the node runs again", || node.count_log("Entering MASTER STATE") == 2);
    lab.assert_holds(GAP * 15, "the daemon runs", || node.exit_status().is_none());
    let sent = capture.frames().announcements;
    // Three rounds for each of four addresses, and nothing that was queued before the FAULT.
    let first: Vec<_> = sent.iter().filter(|sent| sent.address == "10.0.0.114").collect();
    assert!(first.len() <= 3, "{sent:?}");
    assert!(sent.len() <= 12, "{sent:?}");
}

/// Checks that repeated transitions to MASTER do not each start their own gratuitous ARP refresh timer.
#[test]
fn repeated_transitions_to_master_start_only_one_refresh_timer() {
    crate::harness::known_differences::fails_in_keepalived(
        "repeated_transitions_to_master_start_only_one_refresh_timer",
        || {
            let lab = Lab::new(1);
            let global = "vrrp_garp_master_delay 1\n    vrrp_garp_master_repeat 1";
            let text = configuration(global, "garp_master_refresh 2", "");
            let node = lab.host(1).start(Program::Subject, &text);
            for mastership in 1..=3 {
                let wanted = mastership;
                lab.wait(Duration::from_secs(5), "the node is MASTER", || {
                    node.count_log("Entering MASTER STATE") == wanted
                });
                node.host().unplug();
                lab.wait(Duration::from_secs(5), "the node is in FAULT", || {
                    node.count_log("Entering FAULT STATE") == wanted
                });
                node.host().plug();
            }
            lab.wait(Duration::from_secs(9), "the node is MASTER again", || {
                node.count_log("Entering MASTER STATE") == 4
            });
            // Wait until the delayed bursts of all transitions are over.
            lab.assert_holds(Duration::from_secs(3), "the daemon runs", || node.exit_status().is_none());
            let capture = Capture::start(&lab);
            lab.assert_holds(Duration::from_secs(6), "the daemon runs", || node.exit_status().is_none());
            let sent = capture.frames().announcements;
            let refreshes = sent.iter().filter(|sent| sent.address == "10.0.0.111").count();
            assert!((2..=4).contains(&refreshes), "{refreshes} in 6 s: {sent:?}");
        },
    );
}

#[test]
fn a_deleted_no_track_address_is_not_announced_until_it_returns() {
    const LIMIT: Duration = Duration::from_secs(20);
    crate::harness::known_differences::fails_in_keepalived(
        "a_deleted_no_track_address_is_not_announced_until_it_returns",
        || {
            let lab = Lab::new(1);
            let lines = [
                "garp_master_delay 1\ngarp_master_refresh 1\nvirtual_ipaddress_excluded {",
                "10.0.0.111/32 no_track\n2001:db8::111/128 no_track\n10.0.0.112/32 no_track\n}",
            ];
            let text = Protocol::V3.configuration(1, HIGH, &lines);
            let node = lab.host(1).start(Program::Subject, &text);
            let reload = |text: &str, count| {
                node.write_configuration(text);
                node.signal(Signal::SIGHUP);
                lab.wait(LIMIT, "the reload completes", || node.count_log("Reload complete") == count);
            };
            lab.wait(LIMIT, "the addresses are added", || node.has_address("10.0.0.112/32"));
            node.host().ip("address del 10.0.0.111/32 dev eth0");
            node.host().ip("address del 2001:db8::111/128 dev eth0");
            // A reload reads all pending notifications, so the worker has seen both deletions afterwards.
            reload(&text, 1);

            // The addresses announced by `trigger` and by the delayed bursts and refreshes of the next three seconds.
            let announced = |trigger: &dyn Fn()| {
                let capture = Capture::start(&lab);
                trigger();
                lab.assert_holds(Duration::from_secs(3), "the daemon runs", || node.exit_status().is_none());
                let sent = capture.frames().announcements;
                ["10.0.0.111", "2001:db8::111", "10.0.0.112"]
                    .map(|address| sent.iter().any(|one| one.address == address))
            };
            let add_address_and_send_advert = || {
                reload(&text.replace("10.0.0.112/32", "10.0.0.113/32\n10.0.0.112/32"), 2);
                Wire::new(&lab.bridge, "br0").send(&losing_advert(1));
            };
            assert_eq!(announced(&add_address_and_send_advert), [false, false, true]);
            assert_eq!(
                announced(&|| node.host().ip("address add 10.0.0.111/32 dev eth0")),
                [true, false, true]
            );
        },
    );
}

/// Timing tests for gratuitous ARP. They run alone because they allow only 50 ms of jitter, and another test that holds
/// the RTNL lock can cause a longer delay.
mod exclusive {
    use super::*;

    #[test]
    fn gratuitous_arps_of_an_interface_keep_their_interval() {
        let global = "vrrp_garp_interval 0.2\n    vrrp_garp_master_delay 0";
        let sent = announced(&configuration(global, "", ""), 12);
        assert_paced(&sent);
        for address in ADDRESSES {
            assert_eq!(times(&sent, address), 3, "{address}: {sent:?}");
        }
        // Round robin: every address is announced before any is announced for the third time.
        let third = sent.iter().enumerate().find(|(at, (_, address))| times(&sent[..*at], address) == 2);
        let (third, _) = third.expect("three rounds");
        let early = |address: &str| times(&sent[..third], address) > 0;
        assert!(ADDRESSES.into_iter().all(early), "{sent:?}");
    }

    #[test]
    fn a_group_has_intervals_of_its_own() {
        let group = "garp_group {\n    garp_interval 0.2\n    interfaces {\n        eth0\n    }\n}";
        let global = "vrrp_garp_interval 3\n    vrrp_garp_master_delay 0";
        let sent = announced(&configuration(global, "", group), 12);
        assert_paced(&sent);
        assert_eq!(sent.len(), 12, "{sent:?}");
    }
}
