//! Tests of BFD sessions: state transitions, invalid packets, and two ends on a simulated lossy path.

use std::collections::VecDeque;
use std::net::{IpAddr, Ipv4Addr};
use std::num::NonZeroU8;
use std::time::Duration;

use proptest::prelude::*;
use vrrpd_model::config::BfdInstance;
use vrrpd_model::units::{IfIndex, Instant, Weight};

use super::packet::{Diagnostic, Packet, PacketError, State};
use super::scope::{Arrival, Scope};
use super::session::{Action, Session};
use super::sessions::Sessions;

const MS: Duration = Duration::from_millis(1);

fn block(name: &str, neighbor: u8) -> BfdInstance {
    BfdInstance {
        name: name.to_owned(),
        neighbor: Ipv4Addr::new(10, 0, 0, neighbor).into(),
        source: None,
        min_rx: 10 * MS,
        min_tx: 10 * MS,
        idle_tx: 1000 * MS,
        multiplier: NonZeroU8::new(3).unwrap(),
        passive: false,
        ttl: NonZeroU8::MAX,
        max_hops: 0,
        least_ttl: 255,
        multihop: false,
        weight: Weight::default(),
        reverse: false,
        for_vrrp: true,
        for_checkers: true,
    }
}

/// Returns a new BFD session in state Down.
pub(crate) fn session(name: &str) -> Session {
    Session::new(block(name, 2), 7, 1)
}

fn at(milliseconds: u64) -> Instant {
    Instant::ZERO + Duration::from_millis(milliseconds)
}

fn packet(state: State) -> Packet {
    Packet {
        diagnostic: Diagnostic::None,
        state,
        poll: false,
        is_final: false,
        demand: false,
        multiplier: 3,
        my_discriminator: 9,
        your_discriminator: 7,
        desired_tx: 10 * MS,
        required_rx: 10 * MS,
    }
}

fn receive_packet(session: &mut Session, now: Instant, packet: &Packet) -> Vec<Action> {
    let mut out = Vec::new();
    session.handle_packet(now, packet, &mut out);
    out
}

fn due(session: &mut Session, now: Instant) -> Vec<Action> {
    let mut out = Vec::new();
    session.handle_timeout(now, &mut out);
    out
}

/// Returns a BFD session that has been brought into `state`.
fn in_state(state: State) -> Session {
    let mut session = session("a");
    let received: &[State] = match state {
        State::AdminDown | State::Down => &[],
        State::Init => &[State::Down],
        State::Up => &[State::Down, State::Up],
    };
    received.iter().for_each(|state| drop(receive_packet(&mut session, at(0), &packet(*state))));
    assert_eq!(session.state(), state);
    session
}

#[test]
fn state_transitions_follow_the_rfc() {
    use State::{AdminDown, Down, Init, Up};
    // The received state, and the results for a session in Down, Init and Up (RFC 5880 §6.8.6).
    for (received, want) in [
        (AdminDown, [Down, Down, Down]),
        (Down, [Init, Init, Down]),
        (Init, [Up, Up, Up]),
        (Up, [Down, Up, Up]),
    ] {
        for (before, after) in [Down, Init, Up].into_iter().zip(want) {
            let mut session = in_state(before);
            let actions = receive_packet(&mut session, at(1), &packet(received));
            assert_eq!(session.state(), after, "{before} receives {received}");
            let notifies_neighbor =
                actions.iter().any(|action| matches!(action, Action::Send(sent) if sent.state == after));
            assert_eq!(notifies_neighbor, before != after, "{before} receives {received}: {actions:?}");
            let left = before != Down && after == Down;
            assert_eq!(
                session.diagnostic() == Diagnostic::NeighborDown,
                left,
                "{before} receives {received}"
            );
        }
    }
}

#[test]
fn every_state_times_out_exactly_at_the_detection_time() {
    for state in [State::Init, State::Up] {
        let mut session = in_state(state);
        assert_eq!(session.detection_time(), 30 * MS);
        due(&mut session, at(29));
        assert_eq!(session.state(), state);
        let actions = due(&mut session, at(30));
        assert_eq!((session.state(), session.diagnostic()), (State::Down, Diagnostic::Expired));
        assert_eq!(actions.contains(&Action::Report(false)), state == State::Up, "{actions:?}");
        assert_eq!(session.peer().discriminator, 0, "a restarted neighbor gets a new discriminator");
    }
}

#[test]
fn admin_down_is_not_a_path_failure_but_a_timeout_is() {
    let mut session = in_state(State::Up);
    for time in [1, 20, 40] {
        let actions = receive_packet(&mut session, at(time), &packet(State::AdminDown));
        assert!(!actions.iter().any(|action| matches!(action, Action::Report(_))), "{actions:?}");
        assert_eq!(session.state(), State::Down);
    }
    let mut timed_out = session.clone();
    due(&mut timed_out, at(69));
    assert!(timed_out.is_reported_up());
    assert!(due(&mut timed_out, at(70)).contains(&Action::Report(false)));
    // A neighbor that leaves AdminDown gets a limited time to come up.
    for time in (50..5000).step_by(10) {
        let actions = receive_packet(&mut session, at(time), &packet(State::Down));
        assert!(!actions.contains(&Action::Report(false)));
        if due(&mut session, at(time)).contains(&Action::Report(false)) {
            assert_eq!(time, 50 + 4000);
            return;
        }
    }
    panic!("the session never came up but is still reported as up");
}

#[test]
fn demand_mode_zero_rx_interval_and_passive_mode_suppress_packets() {
    let sends = |session: &mut Session| {
        let mut count = 0;
        for now in 2..200 {
            // The neighbor keeps sending.
            let received = Packet { state: session.peer().state, ..packet(State::Up) };
            let received =
                Packet { demand: session.peer().demand, required_rx: session.peer().required_rx, ..received };
            receive_packet(session, at(now), &received);
            count += due(session, at(now)).len();
        }
        count
    };
    let mut session = in_state(State::Up);
    receive_packet(&mut session, at(1), &Packet { is_final: true, ..packet(State::Up) });
    assert!((19..=28).contains(&sends(&mut session.clone())));
    receive_packet(&mut session, at(1), &Packet { demand: true, ..packet(State::Up) });
    assert_eq!(sends(&mut session.clone()), 0, "the neighbour wants no periodic packets");
    let reply =
        receive_packet(&mut session, at(2), &Packet { demand: true, poll: true, ..packet(State::Up) });
    assert!(matches!(reply[..], [Action::Send(Packet { is_final: true, .. })]), "{reply:?}");
    receive_packet(&mut session, at(1), &Packet { required_rx: Duration::ZERO, ..packet(State::Up) });
    assert_eq!(sends(&mut session), 0, "the neighbour can receive nothing");

    let mut passive = Session::new(BfdInstance { passive: true, ..block("a", 2) }, 7, 1);
    assert_eq!(passive.deadline(), Instant::MAX, "it waits for its neighbour");
    assert!(
        !receive_packet(&mut passive, at(5), &Packet { your_discriminator: 0, ..packet(State::Down) })
            .is_empty()
    );
    due(&mut passive, at(5000));
    assert_eq!(passive.deadline(), Instant::MAX, "its neighbour is gone");
}

#[test]
fn a_slower_interval_takes_effect_after_the_final_bit() {
    let mut session = in_state(State::Up);
    receive_packet(&mut session, at(1), &Packet { is_final: true, ..packet(State::Up) });
    assert!(!session.is_polling());
    session.reload(BfdInstance { min_tx: 50 * MS, min_rx: 5 * MS, ..block("a", 2) });
    assert_eq!((session.tx_interval(), session.rx_interval()), (10 * MS, 10 * MS));
    assert!(session.is_polling());
    receive_packet(&mut session, at(2), &Packet { is_final: true, ..packet(State::Up) });
    assert_eq!(session.tx_interval(), 50 * MS);
    assert!(!session.is_polling());
    // A faster interval takes effect at once.
    session.reload(BfdInstance { min_tx: 20 * MS, min_rx: 100 * MS, ..block("a", 2) });
    assert_eq!((session.tx_interval(), session.rx_interval()), (20 * MS, 100 * MS));
    assert_eq!(session.detection_time(), 300 * MS);
}

#[test]
fn the_detection_time_is_not_shortened_during_a_poll() {
    let mut session = session("a");
    let slow = Packet { desired_tx: 1000 * MS, ..packet(State::Down) };
    receive_packet(&mut session, at(0), &slow);
    receive_packet(&mut session, at(1), &Packet { poll: true, ..packet(State::Up) });
    assert_eq!((session.state(), session.detection_time()), (State::Up, 3000 * MS));
    receive_packet(&mut session, at(2), &packet(State::Up));
    assert_eq!(session.detection_time(), 30 * MS);
}

#[test]
fn bytes_are_those_of_keepalived_and_frr() {
    let ms = |interval: u32| interval * MS;
    for (interval, mine, yours, captured) in [
        // keepalived 2.4.3 with min_tx and min_rx 100, multiplier 3, at the moment when it came up.
        (100, 0xf7e8_35e2, 0xf511_8447, "20e00318 f7e835e2 f5118447 000186a0 000186a0 00000000"),
        // FRR 8.4 with intervals of 200 ms. It supports the echo function, which vrrpd does not.
        (200, 0x5474_cbde, 0x993d_3378, "20e00318 5474cbde 993d3378 00030d40 00030d40 0000c350"),
    ] {
        let words = captured.split(' ').map(|word| u32::from_str_radix(word, 16).unwrap().to_be_bytes());
        let captured: Vec<u8> = words.flatten().collect();
        let (packet, is_authenticated) = Packet::decode(&captured).unwrap();
        assert!(!is_authenticated);
        let (desired_tx, required_rx) = (ms(interval), ms(interval));
        let want = Packet {
            poll: true,
            my_discriminator: mine,
            your_discriminator: yours,
            desired_tx,
            required_rx,
            ..self::packet(State::Up)
        };
        assert_eq!(packet, want);
        let (sent, echoes) = (packet.encode(), captured.len() - 4);
        assert_eq!((&sent[..echoes], &sent[echoes..]), (&captured[..echoes], &[0; 4][..]));
    }
}

fn arrival(source: u8) -> Arrival {
    let address = |last| IpAddr::from(Ipv4Addr::new(10, 0, 0, last));
    Arrival {
        source: address(source),
        destination: address(1),
        ttl: 255,
        multihop: false,
        scope: Scope::default(),
    }
}

fn two_sessions() -> Sessions {
    sessions_of(vec![block("a", 2), block("b", 3)])
}

/// Creates the BFD sessions for `blocks`. The first gets discriminator 1.
fn sessions_of(blocks: Vec<BfdInstance>) -> Sessions {
    let (mut sessions, mut random) = (Sessions::default(), 0_u64);
    sessions.reload(at(0), blocks, Vec::new(), || {
        random += 1 << 32;
        random
    });
    sessions
}

/// Returns two BFD sessions in state Up; the first has discriminator 1.
fn two_up() -> Sessions {
    let mut sessions = two_sessions();
    for (place, neighbor) in [2, 3].into_iter().enumerate() {
        let yours = sessions.all()[place].discriminator();
        for state in [State::Down, State::Up] {
            let bytes = Packet { your_discriminator: yours, ..packet(state) }.encode();
            sessions.handle_packet(at(0), &arrival(neighbor), &bytes, &mut Vec::new());
        }
    }
    assert!(sessions.all().iter().all(|session| session.state() == State::Up));
    sessions
}

#[test]
fn every_wrong_field_is_counted_and_changes_nothing() {
    let mut sessions = two_up();
    let good =
        Packet { your_discriminator: sessions.all()[0].discriminator(), ..packet(State::Down) }.encode();
    let with = |place: usize, byte: u8| {
        let mut bytes = good.to_vec();
        bytes[place] = byte;
        bytes
    };
    let no_sender = [&good[..4], &[0; 4], &good[8..]].concat();
    let unknown_session = [&good[..8], &[0xff; 4], &good[12..]].concat();
    let init_without_receiver = [&[0x20, 0x80], &good[2..8], &[0; 4], &good[12..]].concat();
    let wrong = [
        (PacketError::Length, vec![]),
        (PacketError::Length, good[..23].to_vec()),
        (PacketError::Length, with(3, 23)),
        (PacketError::Length, with(3, 25)),
        (PacketError::Version, with(0, 0)),
        (PacketError::Version, with(0, 0x40)),
        (PacketError::Multiplier, with(2, 0)),
        (PacketError::Multipoint, with(1, 0x41)),
        (PacketError::NoSender, no_sender),
        (PacketError::NoReceiver, init_without_receiver),
        (PacketError::PollAndFinal, with(1, 0x70)),
        (PacketError::NoSession, unknown_session),
        (PacketError::Authenticated, with(1, 0x44)),
    ];
    let before: Vec<Session> = sessions.all().to_vec();
    for (fault, bytes) in &wrong {
        let (mut out, count) = (Vec::new(), sessions.discarded().get(fault).copied().unwrap_or(0));
        sessions.handle_packet(at(5), &arrival(2), bytes, &mut out);
        assert_eq!((out, sessions.discarded().get(fault)), (vec![], Some(&(count + 1))), "{bytes:02x?}");
    }
    sessions.handle_packet(at(5), &Arrival { ttl: 254, ..arrival(2) }, &good, &mut Vec::new());
    assert_eq!(sessions.discarded()[&PacketError::TooFar], 1);
    let without_receiver = Packet { your_discriminator: 0, ..packet(State::Down) }.encode();
    sessions.handle_packet(at(5), &arrival(4), &without_receiver, &mut Vec::new());
    sessions.handle_packet(
        at(5),
        &Arrival { multihop: true, ..arrival(2) },
        &without_receiver,
        &mut Vec::new(),
    );
    assert_eq!(sessions.discarded()[&PacketError::NoSession], 3);
    assert_eq!(sessions.all(), before);
    sessions.handle_packet(at(5), &arrival(2), &good, &mut Vec::new());
    assert_eq!(sessions.all()[0].state(), State::Down, "the right one counts");
}

#[test]
fn padding_and_unassigned_diagnostics_are_ignored() {
    let expected = Ok((packet(State::Up), false));
    let plain = packet(State::Up).encode();
    for (length, size) in [(24, 25), (24, 1400), (32, 32), (255, 256)] {
        let mut bytes = plain.to_vec();
        bytes[3] = length;
        bytes.resize(size, 0xff);
        assert_eq!(Packet::decode(&bytes), expected, "Length {length} in {size} bytes");
    }
    for diagnostic in 9..32 {
        let mut bytes = plain;
        bytes[0] |= diagnostic;
        assert_eq!(Packet::decode(&bytes), expected, "diagnostic {diagnostic}");
    }
}

/// The first packet of a neighbor that does not know our discriminator yet.
fn first_packet() -> [u8; 24] {
    Packet { your_discriminator: 0, ..packet(State::Down) }.encode()
}

fn receive(sessions: &mut Sessions, arrival: Arrival, bytes: &[u8]) {
    sessions.handle_packet(at(1), &arrival, bytes, &mut Vec::new());
}

fn drop_code(sessions: &Sessions, index: usize) -> Option<&'static str> {
    sessions.last_dropped(index).map(|dropped| dropped.reason.code())
}

#[test]
fn a_dropped_packet_is_attributed_to_the_neighbors_session_until_one_is_accepted() {
    let good = arrival(3);
    let with_source = BfdInstance { source: Some(good.destination), ..block("b", 3) };
    let mut sessions = sessions_of(vec![block("a", 2), with_source]);
    let first = first_packet();
    let mut authenticated = first;
    authenticated[1] |= 0x04;
    let stale = Packet { your_discriminator: 99, ..packet(State::Up) }.encode();
    let addressed =
        Packet { your_discriminator: sessions.all()[1].discriminator(), ..packet(State::Down) }.encode();
    let in_vrf = Scope { vrf: IfIndex::new(5), interface: None };
    let cases: [(&str, Arrival, &[u8]); 9] = [
        ("ttl", Arrival { ttl: 64, ..good }, &first),
        ("ttl", Arrival { ttl: 64, ..arrival(8) }, &addressed),
        ("authentication", good, &authenticated),
        ("malformed", good, &first[..20]),
        ("unknown_discriminator", good, &stale),
        ("wrong_port", Arrival { multihop: true, ..good }, &first),
        ("wrong_port", Arrival { multihop: true, ..good }, &addressed),
        ("wrong_destination", Arrival { destination: arrival(9).source, ..good }, &first),
        ("wrong_interface", Arrival { scope: in_vrf, ..good }, &first),
    ];
    for (code, arrival, bytes) in cases {
        receive(&mut sessions, arrival, bytes);
        assert_eq!([drop_code(&sessions, 0), drop_code(&sessions, 1)], [None, Some(code)]);
        assert!(sessions.take_drops_changed());
        receive(&mut sessions, good, &first);
        assert_eq!(drop_code(&sessions, 1), None, "{code}");
        assert!(sessions.take_drops_changed());
    }
    receive(&mut sessions, Arrival { ttl: 1, ..arrival(7) }, &first);
    assert!(!sessions.take_drops_changed(), "10.0.0.7 is not a configured neighbor");
}

#[test]
fn a_session_that_does_not_come_up_is_a_problem_with_its_drop_reason_after_a_grace_period() {
    let mut sessions = two_sessions();
    receive(&mut sessions, Arrival { ttl: 3, ..arrival(2) }, &first_packet());
    let statuses = sessions.statuses(|_| None);
    assert!(statuses.iter().all(|status| status.problem(at(4_999)).is_none()));
    let [dropping, silent] = [0, 1].map(|index| statuses[index].problem(at(5_000)).unwrap());
    assert!(dropping.cause().starts_with("BFD session a to 10.0.0.2 is down: dropped a BFD packet"));
    assert!(silent.cause().ends_with("no BFD packets have been received from the neighbor"));
    assert_eq!((silent.since(), &*silent.object().name), (at(0), "b"));
}

#[test]
fn a_session_that_goes_down_is_a_problem_at_once_and_keeps_its_start_time_in_a_reload() {
    let mut sessions = two_up();
    assert_eq!(sessions.statuses(|_| None)[0].problem(at(10_000)), None);
    sessions.handle_timeout(at(30), &mut Vec::new());
    sessions.reload(at(40), vec![block("a", 2)], Vec::new(), || 1 << 32);
    let problem = sessions.statuses(|_| None)[0].problem(at(40)).unwrap();
    assert!(problem.since() == at(30) && problem.cause().ends_with("stopped arriving"), "{problem:?}");
}

#[test]
fn a_stray_packet_is_not_reported_as_a_problem_of_a_session_that_is_up() {
    let mut sessions = two_up();
    receive(&mut sessions, Arrival { ttl: 3, ..arrival(2) }, &first_packet());
    assert_eq!((sessions.discarded()[&PacketError::TooFar], drop_code(&sessions, 0)), (1, None));
}

#[test]
fn a_low_ttl_is_reported_with_the_max_hops_that_would_accept_it() {
    let mut sessions = sessions_of(vec![BfdInstance { max_hops: 5, least_ttl: 250, ..block("a", 2) }]);
    receive(&mut sessions, Arrival { ttl: 62, ..arrival(2) }, &first_packet());
    let text = sessions.last_dropped(0).unwrap().to_string();
    assert!(text.contains("is 62, below the minimum of 250") && text.ends_with("at least 193"), "{text}");
}

fn states(sessions: &Sessions) -> Vec<State> {
    sessions.all().iter().map(Session::state).collect()
}

#[test]
fn sessions_with_the_same_neighbor_address_are_separated_by_interface_and_vrf() {
    let scope = |vrf, interface| Scope { vrf: IfIndex::new(vrf), interface: IfIndex::new(interface) };
    // The VRF and interface of each session, and those on which its neighbor's packets arrive.
    let paths = [(scope(0, 0), scope(0, 2)), (scope(0, 3), scope(0, 3)), (scope(9, 0), scope(9, 4))];
    for (receiver, (_, arrives_in)) in paths.into_iter().enumerate() {
        let mut sessions = sessions_of(["any", "port", "vrf", "missing"].map(|name| block(name, 2)).into());
        for (index, (scope, _)) in paths.into_iter().enumerate() {
            sessions.set_scope(index, Some(scope));
        }
        sessions.set_scope(3, None);
        let arrival = Arrival { scope: arrives_in, ..arrival(2) };
        receive(&mut sessions, arrival, &first_packet());
        let yours = sessions.all()[3].discriminator();
        receive(
            &mut sessions,
            arrival,
            &Packet { your_discriminator: yours, ..packet(State::Init) }.encode(),
        );
        let mut expected = [State::Down; 4];
        expected[receiver] = State::Init;
        assert_eq!(states(&sessions), expected);
    }
}

#[test]
fn a_link_local_session_stays_on_the_interface_where_it_came_up() {
    let neighbor: IpAddr = "fe80::2".parse().unwrap();
    let blocks = vec![BfdInstance { neighbor, ..block("a", 2) }];
    let mut sessions = sessions_of(blocks.clone());
    let on = |index| Scope { vrf: None, interface: IfIndex::new(index) };
    let from = |index| Arrival { source: neighbor, scope: on(index), ..arrival(2) };
    receive(&mut sessions, from(3), &Packet { your_discriminator: 1, ..packet(State::Init) }.encode());
    sessions.reload(at(1), blocks, Vec::new(), || 0);
    receive(&mut sessions, from(4), &first_packet());
    assert_eq!((states(&sessions), sessions.scope(0)), (vec![State::Up], Some(on(3))));

    sessions.handle_timeout(at(10_000), &mut Vec::new());
    receive(&mut sessions, from(4), &first_packet());
    assert_eq!((states(&sessions), sessions.scope(0)), (vec![State::Init], Some(on(4))));
}

#[test]
fn restored_sessions_continue_after_a_restart() {
    let sessions = two_up();
    let past = sessions.all().to_vec();
    let mut next = Sessions::default();
    next.reload(at(500), vec![block("b", 3), block("c", 4)], past.clone(), || 77 << 32);
    let (kept, new) = (&next.all()[0], &next.all()[1]);
    assert_eq!((kept.discriminator(), kept.state()), (past[1].discriminator(), State::Up));
    assert_eq!((new.discriminator(), new.state()), (77, State::Down));
    let mut out = Vec::new();
    next.handle_timeout(at(500), &mut out);
    assert!(out.iter().all(|(_, action)| matches!(action, Action::Send(_))), "{out:?}");
    assert_eq!(out.len(), 2, "neighbours hear of it at once");
}

#[test]
fn a_local_stall_extends_the_detection_time() {
    let lost_at = |stands_still: std::ops::Range<u64>| {
        let mut sessions = two_up();
        (0..200).filter(|now| !stands_still.contains(now)).find(|now| {
            let mut out = Vec::new();
            let stood_still = sessions.handle_timeout(at(*now), &mut out);
            assert_eq!(stood_still.is_some(), *now == stands_still.end && !stands_still.is_empty());
            out.iter().any(|(_, action)| *action == Action::Report(false))
        })
    };
    assert_eq!(lost_at(0..0), Some(30));
    assert_eq!(lost_at(12..62), Some(30 + 45), "it should have looked at 17 ms");
}

/// Two BFD sessions connected by a simulated network path.
struct Path {
    ends: [Session; 2],
    now: Instant,
    /// Packets in flight, with their arrival time and the index of the receiving end.
    in_flight: VecDeque<(Instant, usize, Packet)>,
    reports: [Vec<(Instant, bool)>; 2],
    delay: Duration,
    /// Whether the simulated path delivers packets to each of the two sessions.
    carries: [bool; 2],
    /// Loss interval of the simulated path: with the value n, every nth BFD packet is lost.
    loses: u64,
    sent: u64,
}

impl Path {
    fn new(seed: u64) -> Self {
        Self {
            ends: [Session::new(block("a", 2), 1, seed), Session::new(block("b", 1), 2, seed + 1)],
            now: at(0),
            in_flight: VecDeque::new(),
            reports: [vec![], vec![]],
            delay: 2 * MS,
            carries: [true; 2],
            loses: u64::MAX,
            sent: seed % 7,
        }
    }

    fn run(&mut self, time: Duration) {
        let until = self.now + time;
        loop {
            let arrives = self.in_flight.front().map_or(Instant::MAX, |(at, ..)| *at);
            let next = self.ends.iter().map(Session::deadline).fold(arrives, Instant::min).max(self.now);
            if next > until {
                self.now = until;
                return;
            }
            self.now = next;
            let mut out = Vec::new();
            while let Some((at, end, packet)) = self.in_flight.front().copied()
                && at <= next
            {
                self.in_flight.pop_front();
                self.ends[end].handle_packet(next, &packet, &mut out);
                self.perform(end, &mut out);
            }
            for end in 0..2 {
                self.ends[end].handle_timeout(next, &mut out);
                self.perform(end, &mut out);
            }
        }
    }

    fn perform(&mut self, end: usize, out: &mut Vec<Action>) {
        for action in out.drain(..) {
            match action {
                Action::Report(up) => self.reports[end].push((self.now, up)),
                Action::Send(packet) => {
                    // Passing through the codec makes the receiver see only what is on the wire.
                    let packet = Packet::decode(&packet.encode()).unwrap().0;
                    self.sent += 1;
                    if self.carries[1 - end] && !self.sent.is_multiple_of(self.loses) {
                        self.in_flight.push_back((self.now + self.delay, 1 - end, packet));
                    }
                }
            }
        }
    }

    fn are_up(&self) -> bool {
        self.ends.iter().all(|end| end.state() == State::Up && end.is_reported_up())
    }
}

proptest! {
    #[test]
    fn a_session_comes_up_and_detects_a_cut_in_either_direction_in_time(
        seed in any::<u32>(),
        delay in 0_u64..8,
        cut in 0_usize..2,
    ) {
        let mut path = Path::new(seed.into());
        path.delay = Duration::from_millis(delay);
        path.run(5000 * MS);
        prop_assert!(path.are_up());
        path.reports = [vec![], vec![]];
        path.carries[cut] = false;
        let began = path.now;
        path.run(10_000 * MS);
        for (end, reports) in path.reports.iter().enumerate() {
            let late = if end == cut { Duration::ZERO } else { path.delay };
            prop_assert_eq!(reports.len(), 1, "{:?}", reports);
            prop_assert!(!reports[0].1);
            prop_assert!(reports[0].0.since(began) <= 30 * MS + path.delay + late, "{:?}", reports);
        }
        path.carries[cut] = true;
        path.run(5000 * MS);
        prop_assert!(path.are_up());
    }

    #[test]
    fn occasional_packet_loss_keeps_the_session_up(seed in any::<u32>(), loses in 4_u64..50) {
        let mut path = Path::new(seed.into());
        path.loses = loses;
        path.run(20_000 * MS);
        prop_assert!(path.are_up());
        prop_assert_eq!((path.reports[0].len(), path.reports[1].len()), (1, 1));
    }

    #[test]
    fn a_restarted_neighbor_is_detected_and_the_session_recovers(seed in any::<u32>(), away in 0_u64..100) {
        let mut path = Path::new(seed.into());
        path.run(5000 * MS);
        path.ends[1] = Session::new(block("b", 1), 3, 5);
        path.carries = [false; 2];
        path.run(Duration::from_millis(away));
        path.carries = [true; 2];
        path.run(5000 * MS);
        prop_assert!(path.ends.iter().all(|end| end.state() == State::Up));
        prop_assert_eq!(path.reports[0].iter().map(|(_, up)| *up).collect::<Vec<_>>(), [true, false, true]);
    }

    #[test]
    fn invalid_packets_cause_no_panic_and_no_state_change(bytes in prop::collection::vec(any::<u8>(), 0..40)) {
        let mut sessions = two_up();
        let before: Vec<Session> = sessions.all().to_vec();
        sessions.handle_packet(at(3), &arrival(2), &bytes, &mut Vec::new());
        if Packet::decode(&bytes).is_err() {
            prop_assert_eq!(sessions.all(), &before[..]);
        }
    }

    #[test]
    fn arbitrary_parameter_changes_keep_the_session_consistent(
        received in prop::collection::vec((0_u8..4, any::<[u8; 4]>(), 0_u64..40, any::<[bool; 3]>()), 1..200),
    ) {
        let (mut session, mut now) = (session("a"), at(0));
        for (state, [multiplier, tx, rx, mine], pause, [poll, is_final, demand]) in received {
            now = now + Duration::from_millis(pause);
            due(&mut session, now);
            let packet = Packet {
                poll,
                is_final: is_final && !poll,
                demand,
                multiplier: multiplier.max(1),
                my_discriminator: u32::from(mine) + 1,
                desired_tx: Duration::from_millis(tx.into()) * 1000,
                required_rx: Duration::from_millis(rx.into()),
                ..packet([State::AdminDown, State::Down, State::Init, State::Up][usize::from(state)])
            };
            let actions = receive_packet(&mut session, now, &packet);
            prop_assert!(actions.len() <= 2, "{:?}", actions);
            prop_assert!(session.state() != State::Up || session.is_reported_up());
        }
        // The neighbor finally stops sending.
        due(&mut session, now + Duration::from_secs(100_000));
        prop_assert!(!session.is_reported_up());
    }
}
