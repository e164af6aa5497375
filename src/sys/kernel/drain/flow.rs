//! Concludes from a client's segments whether the client receives this node's replies.

use std::ops::RangeInclusive;
use std::time::Duration;

use super::segment_tap::Arrival;

/// The pauses before a retransmission that show a stall. After a shorter pause, the client has had too few attempts to
/// rule out ordinary loss. On a LAN, Linux reaches this range after 1.6 s, and retransmits next after 3.3 s.
const STALL_PAUSES: RangeInclusive<Duration> = Duration::from_millis(700)..=Duration::from_secs(30);

/// The forwarded segments of one connection.
#[derive(Debug)]
pub(super) struct Flow {
    latest: Arrival,
    /// The time between the last two transmissions of the latest segment, if the client has repeated it.
    pause: Option<Duration>,
    is_stalled: bool,
    is_answered: bool,
}

impl Flow {
    pub(super) fn new(first: Arrival) -> Self {
        Self { latest: first, pause: None, is_stalled: false, is_answered: false }
    }

    /// Records the next segment. Until `settled_at`, the client may still acknowledge what this node sent as MASTER.
    pub(super) fn record(&mut self, arrival: Arrival, settled_at: Duration) {
        let (previous, segment) = (self.latest.segment, arrival.segment);
        if segment.acknowledgment != previous.acknowledgment && self.latest.at >= settled_at {
            self.is_answered = true;
        }

        let is_repeated = segment == previous && segment.needs_acknowledgment;
        let pause = is_repeated.then(|| arrival.at.saturating_sub(self.latest.at));
        // A retransmission timeout doubles, unlike the interval of keepalive probes, which can have a byte of data too.
        self.is_stalled = match (self.pause, pause) {
            (Some(earlier), Some(pause)) => STALL_PAUSES.contains(&pause) && pause > earlier + earlier / 2,
            (None, _) | (_, None) => false,
        };
        self.pause = pause;
        self.latest = arrival;
    }

    pub(super) fn latest(&self) -> &Arrival {
        &self.latest
    }

    /// Whether the latest segment is a retransmission.
    pub(super) fn is_retransmitting(&self) -> bool {
        self.pause.is_some()
    }

    /// Whether the client has sent the latest segment several times without receiving an acknowledgment.
    pub(super) fn is_stalled(&self) -> bool {
        self.is_stalled
    }

    /// Whether the client has received data that this node has sent during the drain.
    pub(super) fn is_answered(&self) -> bool {
        self.is_answered
    }
}

#[cfg(test)]
mod tests {
    use vrrpd_model::units::{IfIndex, MacAddr};

    use super::super::connection::Connection;
    use super::super::segment::Segment;
    use super::*;

    fn arrival(milliseconds: u64, sequence: u32, acknowledgment: u32) -> Arrival {
        let connection = Connection {
            remote: "192.0.2.9:4000".parse().unwrap(),
            local: "192.0.2.100:80".parse().unwrap(),
        };
        Arrival {
            segment: Segment { connection, sequence, acknowledgment, needs_acknowledgment: true },
            interface: IfIndex::new(2).unwrap(),
            sender: MacAddr([2, 0, 0, 0, 0, 2]),
            at: Duration::from_millis(milliseconds),
        }
    }

    fn flow_of(mut arrivals: impl Iterator<Item = Arrival>) -> Flow {
        let mut flow = Flow::new(arrivals.next().unwrap());
        for arrival in arrivals {
            flow.record(arrival, Duration::from_millis(500));
        }
        flow
    }

    #[test]
    fn only_retransmissions_with_a_growing_pause_are_a_stall() {
        let cases: [(&str, &[u64], bool); 7] = [
            ("Linux", &[0, 204, 412, 828, 1660], true),
            ("Windows", &[0, 300, 900, 2100], true),
            ("a slow path", &[0, 1000, 3000], true),
            ("brief loss", &[0, 204, 412, 828], false),
            ("one retransmission", &[0, 1000], false),
            ("keepalive probes", &[0, 1000, 2000, 3000], false),
            ("a lost keepalive probe", &[0, 45_000, 135_000], false),
        ];
        for (name, times, is_stalled) in cases {
            assert_eq!(flow_of(times.iter().map(|at| arrival(*at, 1, 1))).is_stalled(), is_stalled, "{name}");
        }
    }

    #[test]
    fn new_data_is_no_stall() {
        assert!(
            !flow_of([arrival(0, 1, 1), arrival(1000, 2, 1), arrival(3000, 3, 1)].into_iter()).is_stalled()
        );
    }

    #[test]
    fn an_acknowledgment_of_data_from_before_the_move_is_no_answer() {
        assert!(!flow_of([arrival(10, 1, 1), arrival(5000, 1, 2)].into_iter()).is_answered());
        assert!(flow_of([arrival(600, 1, 1), arrival(610, 1, 2)].into_iter()).is_answered());
    }
}
