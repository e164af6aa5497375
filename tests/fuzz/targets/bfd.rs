//! BFD packets, through to the state machines of a single-hop and a multihop session.
//!
//! The messages are packets of the single-hop neighbor (`s`), the multihop neighbor (`m`) or another host (`x`), and pauses
//! (`t`) in tenths of a second. The sessions have the discriminators 1 and 2.

use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::units::Instant;
use vrrpd_proto::bfd::{Action, Arrival, Packet, Scope, Session, SessionAction, Sessions};

use super::node::{MODEL, OWN, PEER, START};
use super::support::{assert_short_line, messages};

pub(super) fn run(input: &[u8]) {
    resume(Vec::new(), input);
}

/// Passes the messages in `input` to the sessions of a BFD process that has inherited `saved`.
pub(super) fn resume(saved: Vec<Session>, input: &[u8]) {
    let (mut sessions, mut now, mut count, mut actions) = (Sessions::default(), START, 0, Vec::new());
    let is_new = saved.is_empty();
    sessions.reload(now, MODEL.bfd_instances.clone(), saved, || {
        count += 1;
        count << 32
    });
    for (kind, bytes) in messages(input) {
        let (source, multihop, ttl) = match (kind, bytes) {
            (b's', _) => (PEER, false, 255),
            (b'm', _) => (IpAddr::from([198, 51, 100, 2]), true, 254),
            (b'x', _) => (IpAddr::from([192, 0, 2, 3]), false, 1),
            (b't', [tenths, ..]) => {
                now = now + Duration::from_millis(100) * u32::from(*tenths);
                run_timers(&mut sessions, now, &mut actions);
                continue;
            }
            _ => continue,
        };
        let arrival = Arrival { source, destination: OWN, ttl, multihop, scope: Scope::default() };
        let before = sessions.all().to_vec();
        sessions.handle_packet(now, &arrival, bytes, &mut actions);
        match Packet::decode(bytes) {
            Ok((packet, _)) if kind != b'x' => {
                assert_eq!(Packet::decode(&packet.encode()), Ok((packet, false)))
            }
            _ if is_new => {
                assert_eq!(sessions.all(), before, "an invalid or routed packet has changed a session")
            }
            _ => {}
        }
        run_timers(&mut sessions, now, &mut actions);
    }
    for (_, action) in actions.into_iter().filter(|_| is_new) {
        if let Action::Send(packet) = action {
            assert_eq!(Packet::decode(&packet.encode()), Ok((packet, false)));
        }
    }
    for problem in sessions.statuses(|_| None).iter().filter_map(|status| status.problem(now)) {
        assert_short_line(problem.cause());
    }
}

fn run_timers(sessions: &mut Sessions, now: Instant, actions: &mut Vec<SessionAction>) {
    sessions.handle_timeout(now, actions);
    assert!(sessions.deadline() > now, "the BFD process would spin");
}
