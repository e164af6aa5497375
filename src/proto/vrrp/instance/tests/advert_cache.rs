//! Checks that an instance with the advert cache reaches the same state and actions as one that decodes every
//! advert.

use std::sync::Arc;
use std::time::Duration;

use proptest::prelude::*;
use vrrpd_model::config::{Preemption, VrrpInstance};
use vrrpd_model::units::{Centiseconds, Family, IfName, Priority, WirePriority};

use super::super::*;
use super::healthy;
use crate::packet::{Addresses, Advert, Authentication, ChecksumForm};
use crate::vrrp::advert_codec::addresses_to_advertise;
use crate::vrrp::{Action, AdminState, Fault, InstanceConditions};

#[derive(Clone, Debug)]
enum Step {
    Receive(Packet),
    /// The VRRP instance's timer expires.
    Due,
    Conditions(u8, AdminState, bool),
}

#[derive(Clone, Copy, Debug)]
struct Packet {
    priority: u8,
    from: u8,
    centiseconds: u16,
    is_listed: bool,
    hop_limit: u8,
    waited: u64,
}

fn packet() -> impl Strategy<Value = Packet> {
    let usually = |usual: u8, other: u8| prop_oneof![9 => Just(usual), 1 => Just(other)];
    let sender = (prop::sample::select(vec![0, 1, 50, 100, 150, 150, 150]), prop::sample::select(vec![4, 6]));
    let sent = (usually(100, 200), usually(1, 0), usually(255, 254), usually(0, 20));
    (sender, sent).prop_map(|((priority, from), (interval, listed, hop_limit, waited))| Packet {
        priority,
        from,
        centiseconds: interval.into(),
        is_listed: listed == 1,
        hop_limit,
        waited: waited.into(),
    })
}

fn step() -> impl Strategy<Value = Step> {
    let priority = prop::sample::select(vec![1, 100, 200]);
    let admin_state =
        prop::sample::select(vec![AdminState::Ordinary, AdminState::Hold, AdminState::Maintenance]);
    let conditions = (priority, admin_state, prop::bool::weighted(0.2));
    prop_oneof![
        8 => packet().prop_map(Step::Receive),
        1 => Just(Step::Due),
        1 => conditions.prop_map(|(priority, admin_state, is_faulty)| Step::Conditions(priority, admin_state, is_faulty)),
    ]
}

/// Applies one test input to a VRRP instance. Returns whether the advert cache (the fast path) handled it.
fn apply(instance: &mut Instance, step: &Step, now: Instant, use_cache: bool, out: &mut Vec<Action>) -> bool {
    let settings = instance.settings().clone();
    match step {
        Step::Due => instance.due(now, out),
        Step::Conditions(priority, admin_state, is_faulty) => {
            let down = Fault::InterfaceDown(IfName::new("eth0").unwrap());
            let faults = is_faulty.then_some(down).into_iter().collect();
            let priority = Priority::new(*priority).unwrap();
            let conditions = healthy(&settings);
            instance.update(
                now,
                InstanceConditions { priority, admin_state: *admin_state, faults, ..conditions },
                out,
            );
        }
        Step::Receive(packet) => {
            let advert = Advert {
                vrid: settings.vrid,
                priority: WirePriority::from_byte(packet.priority),
                interval: AdvertInterval::V3(Centiseconds::new(packet.centiseconds).unwrap()),
                addresses: if packet.is_listed {
                    addresses_to_advertise(&settings)
                } else {
                    Addresses::none(Family::V4)
                },
            };
            let (source, group) = ([10, 0, 0, packet.from].into(), [224, 0, 0, 18].into());
            let mut payload = Vec::new();
            advert.encode(&Authentication::None, ChecksumForm::PseudoHeader, source, group, &mut payload);
            let datagram = Datagram {
                hop_limit: Some(packet.hop_limit),
                waited: Duration::from_millis(packet.waited),
                ..Datagram::new(source, group, &payload)
            };
            if use_cache && instance.receive_repeated(now, &datagram) {
                return true;
            }
            instance.receive(now, &datagram, out);
        }
    }
    false
}

/// Returns the instance's debug output without the advert cache, split and sorted because its hash maps are
/// unordered.
fn state(instance: &mut Instance) -> Vec<String> {
    let last = std::mem::take(&mut instance.advert_cache);
    let state = format!("{instance:?} {:?}", instance.deadline());
    instance.advert_cache = last;
    let mut pieces: Vec<String> = state.split([',', '{', '}']).map(|piece| piece.trim().to_owned()).collect();
    pieces.sort_unstable();
    pieces
}

fn instance(preemption: Preemption) -> Instance {
    Instance::new(Arc::new(VrrpInstance { preemption, ..test_settings() }), Instant::ZERO)
}

proptest! {
    #[test]
    fn cached_and_decoded_adverts_have_the_same_effect(
        steps in prop::collection::vec((step(), 1..4usize, 0..2_000u64), 1..60),
        preemption in prop::sample::select(vec![
            Preemption::Immediate, Preemption::Never, Preemption::Delayed(Duration::from_secs(3)),
        ]),
    ) {
        let (mut quick, mut thorough) = (instance(preemption), instance(preemption));
        let mut now = Instant::from_nanos(1_000_000_000_000);
        for (step, times, milliseconds) in steps {
            for _ in 0..times {
                now = now + Duration::from_millis(milliseconds);
                let (mut actions, mut expected) = (Vec::new(), Vec::new());
                apply(&mut quick, &step, now, true, &mut actions);
                apply(&mut thorough, &step, now, false, &mut expected);
                prop_assert_eq!(format!("{actions:?}"), format!("{expected:?}"));
                prop_assert_eq!(state(&mut quick), state(&mut thorough));
            }
        }
    }
}

#[test]
fn repeated_advert_hits_the_cache() {
    let mut backup = instance(Preemption::Immediate);
    let master =
        Packet { priority: 150, from: 6, centiseconds: 100, is_listed: true, hop_limit: 255, waited: 0 };
    let mut receive = |packet, at| {
        apply(&mut backup, &Step::Receive(packet), Instant::from_nanos(at), true, &mut Vec::new())
    };
    assert!(!receive(master, 1), "in INIT");
    let begin = Step::Conditions(100, AdminState::Ordinary, false);
    apply(&mut backup, &begin, Instant::from_nanos(2), true, &mut Vec::new());
    let mut receive = |packet, at| {
        apply(&mut backup, &Step::Receive(packet), Instant::from_nanos(at), true, &mut Vec::new())
    };
    let packets = [master, master, Packet { priority: 160, ..master }, master, master];
    assert_eq!(
        (3..).zip(packets).map(|(at, packet)| receive(packet, at)).collect::<Vec<_>>(),
        [false, true, false, false, true]
    );
}
