//! What a run of `vrrpd doctor` sends, and circumstances that must not cause a finding.

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::site::{LIMIT, MULTICAST, Report, Site, for_each, shell};
use crate::harness::frames::{foreign_advert, losing_advert};
use crate::harness::protocol::Protocol::{V3, V3Ipv6Unicast, V3Unicast};
use crate::harness::tap::{Frame, Tap};
use crate::harness::wire::Wire;

const HOST_2: [u8; 6] = [2, 0, 0, 0, 0, 2];

/// Returns the VRID of a VRRP packet.
fn vrid(frame: &Frame) -> Option<u8> {
    match frame.bytes[12..14] {
        [0x08, 0x00] if frame.bytes[23] == 112 => Some(frame.bytes[35]),
        [0x86, 0xdd] if frame.bytes[20] == 112 => Some(frame.bytes[55]),
        _ => None,
    }
}

/// Whether host 2 asks for the VIP in a way from which no neighbor learns it, and that fails no host's duplicate
/// address detection: by ARP from 0.0.0.0, or by a solicitation from its link-local address.
fn is_probe(frame: &Frame) -> bool {
    let bytes = &frame.bytes;
    bytes[6..12] == HOST_2
        && match bytes[12..14] {
            [0x08, 0x06] => bytes[28..32] == [0; 4] && bytes[38..42] == [10, 0, 0, 100],
            [0x86, 0xdd] => bytes[54] == 135 && bytes[22..24] == [0xfe, 0x80] && bytes[76..78] == [1, 0],
            _ => false,
        }
}

#[test]
fn only_probes_leave_the_host_and_running_daemons_notice_nothing() {
    for_each(&[&MULTICAST[..], &[(V3Unicast, &[]), (V3Ipv6Unicast, &[])]].concat(), |mut site| {
        for number in [1, 2] {
            site.edit(number, "script_user root", "script_user root\nlog_unknown_vrids");
            site.edit(number, "advert_int 0.3", "advert_int 0.3\ndown_timer_adverts 15");
        }
        let nodes = [site.start(1, "MASTER"), site.start(2, "BACKUP")];
        site.lab.wait(LIMIT, "node 1 has the VIP", || nodes[0].has_address(site.protocol.vip()));
        let state = || {
            nodes.each_ref().map(|node| {
                let lines = ["STATE", "VRID", "claim", "Split brain"].map(|text| node.count_log(text));
                (node.has_address(site.protocol.vip()), lines)
            })
        };
        let (tap, before) = (Tap::new(&site.lab), state());
        site.expect(1, &[]);
        site.expect(2, &[]);
        assert_eq!(state(), before);
        assert!(tap.filter(is_probe).len() >= 3);
        assert!(tap.filter(|frame| vrid(frame).is_some_and(|vrid| vrid != 51)).is_empty());
        assert!(tap.filter(|frame| vrid(frame).is_some() && frame.bytes[6..12] == HOST_2).is_empty());
    });
}

#[test]
fn the_vmac_of_a_killed_daemon_is_neither_used_nor_mistaken_for_a_firewall() {
    for_each(&[MULTICAST[1], MULTICAST[3]], |mut site| {
        site.edit(2, "advert_int 0.3", "advert_int 0.3\ndown_timer_adverts 100");
        let _master = site.start(1, "MASTER");
        let has_vmac = || site.lab.host(2).ip_output("link show up").contains("vrrp.51");
        let backup = site.start(2, "BACKUP");
        site.lab.wait(LIMIT, "the VMAC is up", has_vmac);
        backup.kill();
        assert!(has_vmac());
        site.expect(2, &[]);
    });
}

#[test]
fn a_link_that_reflects_frames_causes_no_duplicate() {
    for_each(&MULTICAST, |site| {
        shell(&site.lab.bridge, "ip link set port1 type bridge_slave hairpin on");
        let _master = site.start(1, "MASTER");
        site.expect(1, &[]);
    });
}

/// Tests that run alone, because their flood occupies a CPU and must end before the run does.
mod exclusive {
    use super::*;

    #[test]
    fn adverts_that_overflow_a_socket_are_not_reported_as_dropped() {
        let site = Site::new((V3, &[]));
        let (tap, wire) = (Tap::new(&site.lab), Wire::new(&site.lab.bridge, "port2"));
        let doctor = site.spawn_doctor(2, "8s");
        let pid = Pid::from_raw(doctor.id().cast_signed());
        site.lab.wait(LIMIT, "the run has begun", || !tap.filter(is_probe).is_empty());
        kill(pid, Signal::SIGSTOP).unwrap();
        let (foreign, own) = (foreign_advert(2, 52, [10, 0, 0, 200]), losing_advert(2));
        for _ in 0..25_000 {
            wire.send(&foreign);
            wire.send(&own);
        }
        kill(pid, Signal::SIGCONT).unwrap();
        let report = Report::of(doctor);
        assert!(
            report.status == Some(3) && report.codes().is_empty() && report.has_skipped(),
            "{}",
            report.json
        );
    }
}
