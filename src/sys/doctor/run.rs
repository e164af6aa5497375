//! The timed part of an observation: listens for adverts while it sends rounds of test packets and probes.

use std::os::fd::AsFd;
use std::time::{Duration, Instant};

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use vrrpd_doctor::{Check, Observation, Plan};
use vrrpd_proto::track::Interfaces;

use super::capture::Capture;
use super::delivery::Delivery;
use super::groups::Groups;
use super::peer_probes::PeerProbes;
use super::skips::Skips;
use super::test_packets::TestPackets;
use super::vip_probes::VipProbes;

/// A long run has one round of probes per `ROUND_INTERVAL`, within these limits.
const MIN_ROUNDS: u32 = 3;
const MAX_ROUNDS: u32 = 16;
const ROUND_INTERVAL: Duration = Duration::from_secs(2);
/// Number of packets that are sent between two pauses, so that thousands of probes overflow no queue.
const BURST: usize = 32;
const BURST_PAUSE: Duration = Duration::from_millis(5);
/// Minimum time for which a round waits for answers after its last probe.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(100);
/// How long the raw sockets listen after the capture has ended. A VMAC receives multicast through a work queue.
const DELIVERY_TIMEOUT: Duration = Duration::from_millis(200);
/// Maximum time between two progress reports.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);

/// The open sockets of an observation. A part that the plan does not need, or that cannot be opened, is `None`.
pub(super) struct Run<'a> {
    started: Instant,
    capture: Option<Capture<'a>>,
    /// The raw sockets, and the test packets that they are to receive.
    delivery: Option<(Delivery, TestPackets<'a>)>,
    probes: VipProbes<'a>,
    peers: Option<PeerProbes<'a>>,
    skips: &'a mut Skips,
}

impl<'a> Run<'a> {
    pub(super) fn start(
        plan: &'a Plan,
        interfaces: &'a Interfaces,
        groups: &'a Groups<'a>,
        skips: &'a mut Skips,
    ) -> Self {
        let (mut capture, mut delivery) = (None, None);
        // The raw sockets open first, so that they miss no advert that is captured.
        if !plan.endpoints.is_empty() && !plan.listens_only {
            match Delivery::open(plan) {
                Ok(opened) => delivery = Some((opened, TestPackets::new(plan, groups, skips))),
                Err(error) => {
                    skips.add_socket_error(Check::Capture, &error);
                    skips.add_socket_error(Check::TestPacket, &error);
                }
            }
        }
        if delivery.is_some() || plan.listens_only {
            let opened = Capture::open(plan, interfaces);
            capture = opened.inspect_err(|error| skips.add_socket_error(Check::Capture, error)).ok();
        }
        let probes = VipProbes::new(plan, interfaces, skips);
        let peers = capture.as_ref().and_then(|_| PeerProbes::new(plan, interfaces));
        Self { started: Instant::now(), capture, delivery, probes, peers, skips }
    }

    /// Listens for `duration`, and returns the adverts and the results of test packets and probes.
    pub(super) fn complete(mut self, duration: Duration, progress: &mut dyn FnMut(Duration)) -> Observation {
        let rounds = (duration.div_duration_f32(ROUND_INTERVAL) as u32).clamp(MIN_ROUNDS, MAX_ROUNDS);
        for round in 1..=rounds {
            self.run_round(duration / rounds * round, progress);
        }
        let mut observation = Observation::default();
        if let Some(capture) = self.capture.take() {
            capture.finish(self.started.elapsed(), &mut observation);
        }
        if self.delivery.is_some() {
            self.listen_until(self.started.elapsed() + DELIVERY_TIMEOUT, progress);
        }
        if let Some((delivery, mut tests)) = self.delivery {
            let (delivered, has_lost) =
                delivery.finish(self.started.elapsed(), |datagram| tests.record(datagram));
            if has_lost {
                tests.forget_dropped(self.skips);
            }
            observation.delivered = delivered;
            observation.tests = tests.into_results();
        }
        observation.vips = self.probes.finish(self.skips);
        observation.peers = self.peers.map(PeerProbes::finish).unwrap_or_default();
        observation
    }

    /// Sends each test packet and probe once, and listens until `end` at least.
    fn run_round(&mut self, end: Duration, progress: &mut dyn FnMut(Duration)) {
        self.probes.start_round(self.started.elapsed(), self.skips);
        if let Some((_, tests)) = &mut self.delivery {
            tests.start_round();
        }
        if let (Some(peers), Some(capture)) = (&mut self.peers, &self.capture) {
            peers.start_round(capture.arrived());
        }
        while (0..BURST).all(|_| self.send_next()) {
            self.listen_until(self.started.elapsed() + BURST_PAUSE, progress);
        }
        self.listen_until(end.max(self.started.elapsed() + ANSWER_TIMEOUT), progress);
        self.probes.end_round(self.skips);
    }

    fn send_next(&mut self) -> bool {
        self.delivery.as_mut().is_some_and(|(_, tests)| tests.send_next(self.skips))
            || self.probes.send_next(self.skips)
            || self.peers.as_mut().is_some_and(PeerProbes::send_next)
    }

    /// Reads the sockets until the time `end`. Returns at once if none is open.
    fn listen_until(&mut self, end: Duration, progress: &mut dyn FnMut(Duration)) {
        while self.wait(end.saturating_sub(self.started.elapsed()).min(PROGRESS_INTERVAL)) {
            let now = self.started.elapsed();
            if let Some(capture) = &mut self.capture {
                capture.read(now);
            }
            if let Some((delivery, tests)) = &mut self.delivery {
                delivery.read(now, |datagram| tests.record(datagram));
            }
            self.probes.read();
            if let Some(peers) = &mut self.peers {
                peers.read();
            }
            progress(now);
            if now >= end {
                return;
            }
        }
    }

    /// Waits until a socket is readable or `timeout` has passed. Returns `false` if no socket is open.
    fn wait(&self, timeout: Duration) -> bool {
        let raw = self.delivery.iter().flat_map(|(delivery, _)| delivery.sockets());
        let sockets = raw.chain(self.capture.as_ref().map(Capture::socket)).chain(self.probes.socket());
        let sockets = sockets.chain(self.peers.as_ref().map(PeerProbes::socket));
        let mut descriptors: Vec<_> =
            sockets.map(|socket| PollFd::new(socket.as_fd(), PollFlags::POLLIN)).collect();
        if descriptors.is_empty() {
            return false;
        }
        let milliseconds = u16::try_from(timeout.as_micros().div_ceil(1000)).unwrap_or(u16::MAX);
        // After an error, such as EINTR, the caller reads the sockets and waits again.
        let _ = poll(&mut descriptors, PollTimeout::from(milliseconds));
        true
    }
}
