//! A simulated etcd with leases. It can lose or delay requests and responses and lose its leader, but never
//! loses data.

use std::time::Duration;

use vrrpd_model::units::Instant;
use vrrpd_proto::engine::EtcdQuery;
use vrrpd_proto::takeover::lease::{Challenger, FencingRecord, LeaseId, Query, Response};

/// How long etcd keeps a node's request to take over a lease.
const CHALLENGE_TTL: Duration = Duration::from_secs(4);

/// The simulated etcd cluster that all hosts share.
#[derive(Debug, Default)]
pub struct Store {
    /// Probability, per thousand, of each of these faults: a delayed request, a lost request and a lost
    /// response.
    pub loss: u64,
    /// Hosts that cannot reach etcd.
    pub cut: Vec<usize>,
    /// Whether etcd is unreachable for all hosts.
    pub is_down: bool,
    /// Whether etcd's NOSPACE alarm is active: leases are renewed and revoked, but none is granted.
    pub is_full: bool,
    /// Extra time that every query takes.
    pub latency: Duration,
    /// End of the leader election in progress.
    electing_until: Option<Instant>,
    /// The leases, with their expiry times and TTLs.
    leases: Vec<(LeaseId, Instant, Duration)>,
    /// The etcd keys that record which node holds each lease, as (`vrrp_takeover` name, lease ID, node).
    holders: Vec<(String, LeaseId, String)>,
    /// The fencing records of nodes that may still run services, by `vrrp_takeover` name.
    marks: Vec<(String, FencingRecord)>,
    /// Requests to take over a lease, as (`vrrp_takeover` name, requesting node, expiry time).
    requests: Vec<(String, Challenger, Instant)>,
    /// Whether the node that holds a lease ignores requests to take it over, as older versions of vrrpd do.
    pub ignores_requests: bool,
}

impl Store {
    /// Whether etcd currently responds to every host without loss or delay.
    pub fn is_healthy(&self, now: Instant) -> bool {
        let elects = self.election_end(now).is_some();
        !self.is_down && !self.is_full && !elects && self.cut.is_empty() && self.loss == 0
    }

    /// Starts a leader election that lasts for `time`, and extends all live leases beyond its end.
    pub(super) fn start_election(&mut self, now: Instant, time: Duration) {
        let ends = now + time;
        self.electing_until = Some(ends);
        for (_, lease, _) in self.leases.iter_mut().filter(|(_, ends, _)| *ends > now) {
            *lease = ends + Duration::from_secs(6).max(lease.since(now));
        }
    }

    /// Returns the end of the leader election, if one is in progress.
    pub(super) fn election_end(&self, now: Instant) -> Option<Instant> {
        self.electing_until.filter(|until| *until > now)
    }

    /// Executes one etcd request at the simulation time `now`.
    pub(super) fn answer(&mut self, now: Instant, asked: &EtcdQuery) -> Response {
        self.leases.retain(|(_, ends, _)| *ends > now);
        self.holders.retain(|(_, lease, _)| self.leases.iter().any(|(known, ..)| known == lease));
        self.requests.retain(|(.., ends)| *ends > now);
        let holder = self.holders.iter().find(|(takeover, ..)| *takeover == asked.takeover);
        match asked.question {
            Query::Acquire(_) | Query::Challenge(..) | Query::WriteRecord(_) | Query::Probe(_)
                if self.is_full =>
            {
                Response::Failed("etcd is full".to_owned())
            }
            Query::Release(id) => {
                self.marks.retain(|(_, mark)| mark.lease != id || asked.mark.is_none());
                self.leases.retain(|(known, ..)| *known != id);
                Response::Free
            }
            // Acquiring a lease that the node already holds renews it with its original TTL.
            Query::Renew(id) | Query::Acquire(id) if holder.is_some_and(|(_, lease, _)| *lease == id) => {
                let lease = self.leases.iter_mut().find(|(known, ..)| *known == id);
                lease.map_or(Response::Free, |(_, ends, ttl)| {
                    *ends = now + *ttl;
                    let best = best_challenger(&self.requests, asked).filter(|_| !self.ignores_requests);
                    best.map_or(Response::Granted(*ttl), |asker| Response::Challenged(*ttl, asker))
                })
            }
            Query::Acquire(id) if holder.is_none() => {
                debug_assert!(self.leases.iter().all(|(known, ..)| *known != id), "a number is used again");
                self.leases.push((id, now + asked.store.ttl, asked.store.ttl));
                self.holders.push((asked.takeover.clone(), id, asked.node.clone()));
                self.mark(id, asked);
                self.requests.retain(|(takeover, ..)| *takeover != asked.takeover);
                Response::Granted(asked.store.ttl)
            }
            Query::ListRecords | Query::WriteRecord(_) | Query::DeleteRecord(_) => {
                let held = holder.map(|(_, lease, _)| *lease);
                match asked.question {
                    Query::WriteRecord(id) if held == Some(id) => self.mark(id, asked),
                    Query::DeleteRecord(id) => self.marks.retain(|(_, mark)| {
                        mark.lease != id || (held == Some(id) && asked.mark.as_ref() != Some(&mark.node))
                    }),
                    _ => {}
                }
                let theirs = self.marks.iter().filter(|(takeover, _)| *takeover == asked.takeover);
                Response::Records(theirs.map(|(_, mark)| mark.clone()).collect())
            }
            Query::Challenge(_, claim) if holder.is_some() => {
                let finding = holder.map(|(.., node)| Response::HeldBy(node.clone()));
                let asker = asked.node.parse().ok().map(|address| Challenger { address, challenge: claim });
                self.requests.retain(|(takeover, other, _)| {
                    *takeover != asked.takeover || Some(other.address) != asker.map(|asker| asker.address)
                });
                self.requests.extend(asker.map(|asker| (asked.takeover.clone(), asker, now + CHALLENGE_TTL)));
                finding.unwrap_or(Response::Free)
            }
            Query::ReadHolder | Query::Probe(_) if holder.is_none() => {
                let known_as = |asker: &Challenger| asker.address.to_string();
                let has_asked = self
                    .requests
                    .iter()
                    .any(|(takeover, asker, _)| *takeover == asked.takeover && known_as(asker) == asked.node);
                let best = best_challenger(&self.requests, asked).filter(|_| !has_asked);
                best.map_or(Response::Free, |asker| Response::HeldBy(known_as(&asker)))
            }
            Query::ReadHolder
            | Query::Probe(_)
            | Query::Challenge(..)
            | Query::Acquire(_)
            | Query::Renew(_) => holder.map_or(Response::Free, |(.., node)| Response::HeldBy(node.clone())),
        }
    }

    fn mark(&mut self, lease: LeaseId, asked: &EtcdQuery) {
        let Some(node) = &asked.mark else { return };
        self.marks.retain(|(takeover, mark)| (takeover, &mark.node) != (&asked.takeover, node));
        self.marks.push((asked.takeover.clone(), FencingRecord { node: node.clone(), lease }));
    }
}

/// Returns the highest-priority node that has requested the lease of the `vrrp_takeover` block named in
/// `asked`.
fn best_challenger(requests: &[(String, Challenger, Instant)], asked: &EtcdQuery) -> Option<Challenger> {
    let theirs = requests.iter().filter(|(takeover, ..)| *takeover == asked.takeover);
    theirs.map(|(_, asker, _)| *asker).max_by_key(|asker| (asker.challenge.priority, asker.address))
}
