//! Sends the rounds of tickles that are due. Other threads do the work, and the engine must permit each batch.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use rustc_hash::FxHashSet;
use tracing::{info, warn};
use vrrpd_host::resources::blocking::{self, Task};
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::{Engine, vip_states};
use vrrpd_proto::packet::format_addresses;
use vrrpd_proto::tickle::{Connection, Pacer, Round, TickleQueue, VipClients};
use vrrpd_sys::kernel::{self, drain};

use super::drains::{finish, has_vips_on_several_links};
use super::outages::ResetCounts;

/// How often the waiting VIPs are compared with the state of the engine.
const REVIEW_INTERVAL: Duration = Duration::from_millis(100);
/// The pause after a round. Linux answers at most one tickle of a connection in 0.5 s.
const ROUND_PAUSE: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Tickler {
    queue: TickleQueue,
    /// The running round, between two batches.
    round: Option<RunningRound>,
    /// The thread that prepares that round, or sends a batch of it.
    task: Option<Task<io::Result<RunningRound>>>,
    next_at: Instant,
    counts: ResetCounts,
}

struct RunningRound {
    pacer: Pacer,
    /// Only the first round for a VIP logs its errors.
    logs_error: bool,
    /// The connections of other nodes, if this is their first round. This node's own are counted when they are closed.
    counts: ResetCounts,
}

impl Tickler {
    pub(super) fn set_silent(&mut self, now: Instant, node: SocketAddr, silent: Vec<VipClients>) {
        self.queue.set_silent(now, node, silent);
    }

    pub(super) fn add_stranded(&mut self, now: Instant, vips: FxHashSet<IpAddr>) {
        self.queue.add_stranded(now, vips);
    }

    /// Returns when to call [`Self::advance`].
    pub(super) fn deadline(&self) -> Option<Instant> {
        let has_work = self.round.is_some() || !self.queue.is_empty();
        (has_work && self.task.is_none()).then_some(self.next_at)
    }

    /// Starts a round or a batch, if one is due. Returns the VIPs whose sockets this node should now close.
    pub(super) fn advance(&mut self, now: Instant, engine: &Engine) -> FxHashSet<IpAddr> {
        if self.deadline().is_none_or(|at| now < at) {
            return FxHashSet::default();
        }
        let states = vip_states(engine.view(), now);
        let may_continue = self.queue.update(now, &states);

        let Some(mut round) = self.round.take() else {
            self.next_at = now + REVIEW_INTERVAL;
            if let Some(round) = self.queue.start_round(now, &states) {
                let is_gateway = has_vips_on_several_links(engine.model());
                self.next_at = now;
                self.spawn(move || prepare(&round, is_gateway));
            }
            return FxHashSet::default();
        };

        let batch = if may_continue { round.pacer.next_batch() } else { Vec::new() };
        if batch.is_empty() {
            self.next_at = now + ROUND_PAUSE;
            return self.queue.end_round();
        }
        self.next_at = now + Pacer::INTERVAL;
        self.spawn(move || Ok(send(round, &batch)));
        FxHashSet::default()
    }

    fn spawn(&mut self, work: impl FnOnce() -> io::Result<RunningRound> + Send + 'static) {
        match blocking::try_spawn(work) {
            Ok(task) => self.task = Some(task),
            Err(error) => self.abandon_round(&error),
        }
    }

    /// Waits until the running thread has finished. Cancel-safe.
    pub(super) async fn finish_step(&mut self) {
        match finish(&mut self.task).await {
            Ok(mut round) => {
                self.counts.extend(round.counts.drain());
                self.round = Some(round);
            }
            Err(error) => self.abandon_round(&error),
        }
    }

    pub(super) fn take_counts(&mut self) -> ResetCounts {
        std::mem::take(&mut self.counts)
    }

    fn abandon_round(&mut self, error: &io::Error) {
        warn!("cannot reset the TCP connections of waiting clients: {error}");
        self.queue.end_round();
        self.next_at = kernel::now() + ROUND_PAUSE;
    }
}

fn prepare(round: &Round, is_gateway: bool) -> io::Result<RunningRound> {
    let listed_vips = round.listed.iter().map(|clients| clients.vip());
    let vips: FxHashSet<IpAddr> = listed_vips.chain(round.stranded.iter().copied()).collect();
    let own: FxHashSet<Connection> = drain::list_clients(&vips, is_gateway)?.into_iter().collect();

    let listed = round.listed.iter().flat_map(|clients| clients.connections());
    let of_others: Vec<Connection> = listed.filter(|one| !own.contains(one)).collect();
    let mut counts = ResetCounts::default();
    for connection in of_others.iter().filter(|_| round.is_first) {
        *counts.entry(connection.local.ip()).or_default() += 1;
    }
    let stranded = own.iter().copied().filter(|connection| round.stranded.contains(&connection.local.ip()));
    let pacer = Pacer::new(of_others.into_iter().chain(stranded));

    if round.is_first && pacer.remaining() > 0 {
        let reason = if round.listed.is_empty() {
            "this node has lost the VIPs while its link was down"
        } else {
            "their node has been silent for 10 s"
        };
        let (count, vips) = (pacer.remaining(), format_addresses(vips.iter().copied()));
        info!("resetting the TCP connections to {vips}, because {reason} ({count} in all)");
    }
    Ok(RunningRound { pacer, logs_error: round.is_first, counts })
}

fn send(mut round: RunningRound, batch: &[Connection]) -> RunningRound {
    if let Err(error) = kernel::send_tickles(batch)
        && std::mem::take(&mut round.logs_error)
    {
        warn!("cannot reset the TCP connections of some waiting clients; run `vrrpd doctor`: {error}");
    }
    round
}
