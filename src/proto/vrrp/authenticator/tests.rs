//! Tests of sequence numbers and timestamps across reloads and worker restarts.

use vrrpd_model::config::{Hmac, HmacKey, Password};

use super::*;
use crate::vrrp::instance::test_settings;

const PEER: [u8; 4] = [10, 0, 0, 6];

fn at(seconds: u64) -> Instant {
    Instant::ZERO + Duration::from_secs(seconds)
}

fn ah() -> VrrpInstance {
    let authentication = model::Authentication::Ah(Password::new(b"secret").unwrap());
    VrrpInstance { authentication, ..test_settings() }
}

fn hmac(mode: HmacMode, window: Option<u64>) -> VrrpInstance {
    let keys = vec![HmacKey { id: 1, secret: vec![1; 32] }, HmacKey { id: 2, secret: vec![2; 32] }];
    let hmac = Hmac { keys, active: 2, mode, window: window.map(Duration::from_secs) };
    VrrpInstance { authentication: model::Authentication::Hmac(hmac), ..test_settings() }
}

fn sequence(authentication: &Authentication) -> u32 {
    match authentication {
        Authentication::Header(signer) => signer.sequence,
        other => panic!("{other:?}"),
    }
}

fn stamp(authentication: &Authentication) -> Stamp {
    match authentication {
        Authentication::Trailer(key, stamp) if key.id() == 2 => *stamp,
        other => panic!("{other:?}"),
    }
}

fn after(authenticator: &Authenticator) -> u32 {
    match authenticator.required(at(1), PEER.into(), None) {
        RequiredAuthentication::Header { after, .. } => after,
        other => panic!("{other:?}"),
    }
}

#[test]
fn sent_and_received_adverts_share_one_sequence_number() {
    let mut authenticator = Authenticator::new(&ah());
    assert_eq!((sequence(&authenticator.next(at(1))), sequence(&authenticator.next(at(2)))), (1, 2));
    authenticator.record_received(PEER.into(), Freshness::Sequence(70));
    assert_eq!(after(&authenticator), 70);
    assert_eq!(sequence(&authenticator.next(at(3))), 71);
    assert_eq!(after(&authenticator), 71, "sent numbers count too");
}

#[test]
fn reload_keeps_sequence_numbers_and_timestamps() {
    let mut authenticator = Authenticator::new(&ah());
    authenticator.record_received(PEER.into(), Freshness::Sequence(70));
    authenticator.reconfigure(&ah());
    assert_eq!((after(&authenticator), sequence(&authenticator.next(at(3)))), (70, 71));

    let settings = hmac(HmacMode::Enforce, Some(5));
    let mut authenticator = Authenticator::new(&settings);
    let (sent, received) = (stamp(&authenticator.next(at(100))), Stamp::at(Duration::from_secs(99)));
    authenticator.record_received(PEER.into(), Freshness::Stamp(received));
    authenticator.reconfigure(&settings);
    let RequiredAuthentication::Trailer(proof) = authenticator.required(at(100), PEER.into(), None) else {
        panic!()
    };
    assert_eq!(proof.after, Some(received));
    assert!(stamp(&authenticator.next(at(100))).is_after(sent));
}

#[test]
fn restarted_worker_repeats_no_sequence_number_and_rejects_no_master() {
    let mut authenticator = Authenticator::new(&ah());
    let mut saved = None;
    for second in 1..=5_000 {
        let sent = sequence(&authenticator.next(at(second)));
        if authenticator.take_save_due(at(second)) {
            saved = Some(authenticator.replay_state());
        }
        let mut successor = Authenticator::new(&ah());
        successor.restore(saved.as_ref().expect("saved after the first advert"));
        assert!(after(&successor) <= sent, "it would refuse a master that goes on from {sent}");
        let first = sequence(&successor.next(at(second)));
        assert!(first > sent && first <= sent + SEQUENCE_RESERVE + 1, "{first} after {sent}");
    }
    let mut reports = 0;
    for second in 0..640 {
        authenticator.record_received(PEER.into(), Freshness::Sequence(100_000 + second));
        reports += u32::from(authenticator.take_save_due(at(6_000)));
    }
    assert!((9..=11).contains(&reports), "{reports} reports for 640 received adverts");
}

#[test]
fn fresh_start_takes_its_sequence_number_from_the_clock() {
    let mut authenticator = Authenticator::new(&ah());
    authenticator.set_clock(Duration::from_secs(1_700_000_000));
    assert_eq!(after(&authenticator), 0, "any first sequence number is accepted");
    authenticator.reconfigure(&ah());
    let mut second = authenticator.clone();
    second.record_received(PEER.into(), Freshness::Sequence(70));
    assert_eq!(sequence(&second.next(at(3))), 71, "continues from the received number");
    assert_eq!(sequence(&authenticator.next(at(3))), 1_700_000_004);
    authenticator.set_clock(Duration::from_secs(1_800_000_000));
    assert_eq!(sequence(&authenticator.next(at(4))), 1_700_000_005, "only at the start");
}

#[test]
fn stamps_follow_the_clock_and_never_repeat() {
    let mut authenticator = Authenticator::new(&hmac(HmacMode::Enforce, Some(5)));
    authenticator.set_clock(Duration::from_secs(1_000));
    let first = stamp(&authenticator.next(at(10)));
    assert_eq!(first, Stamp::at(Duration::from_secs(1_010)));
    assert_eq!(stamp(&authenticator.next(at(10))), first.next());
    assert_eq!(stamp(&authenticator.next(at(11))), Stamp::at(Duration::from_secs(1_011)));
    authenticator.set_clock(Duration::from_secs(998));
    let ahead = stamp(&authenticator.next(at(11)));
    assert_eq!(ahead, Stamp::at(Duration::from_secs(1_011)).next(), "put back a little: counts on");
    authenticator.set_clock(Duration::from_secs(500));
    assert_eq!(stamp(&authenticator.next(at(11))), Stamp::at(Duration::from_secs(511)), "put back far");
    let mut monotonic = Authenticator::new(&hmac(HmacMode::Enforce, None));
    monotonic.set_clock(Duration::from_secs(1_000));
    let before = stamp(&monotonic.next(at(1)));
    monotonic.set_clock(Duration::from_secs(10));
    assert_eq!(stamp(&monotonic.next(at(1))), before.next());
}

#[test]
fn receive_only_mode_does_not_sign() {
    let mut authenticator = Authenticator::new(&hmac(HmacMode::ReceiveOnly, Some(5)));
    assert_eq!(authenticator.next(at(1)), Authentication::None);
    let RequiredAuthentication::Trailer(proof) = authenticator.required(at(1), PEER.into(), None) else {
        panic!()
    };
    assert!(proof.may_be_missing && proof.keys.len() == 2);
}

#[test]
fn own_advert_that_comes_back_is_a_replay() {
    let mut authenticator = Authenticator::new(&hmac(HmacMode::Enforce, Some(5)));
    let sent = stamp(&authenticator.next(at(100)));
    let own = IpAddr::from([10, 0, 0, 5]);
    let RequiredAuthentication::Trailer(proof) = authenticator.required(at(100), own, Some(own)) else {
        panic!()
    };
    assert_eq!(proof.after, Some(sent));
}

#[test]
fn clock_skew_above_half_the_window_is_detected() {
    let authenticator = Authenticator::new(&hmac(HmacMode::Enforce, Some(10)));
    for (second, skewed) in [(100, false), (105, false), (95, false), (106, true), (94, true)] {
        let freshness = Freshness::Stamp(Stamp::at(Duration::from_secs(second)));
        assert_eq!(authenticator.is_skewed(at(100), freshness), skewed, "{second}");
    }
}
