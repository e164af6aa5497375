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
pub struct Etcd {
    /// Probability, per thousand, of each of these faults: a delayed request, a lost request and a lost
    /// response.
    pub loss: u64,
    /// Hosts that cannot reach etcd.
    pub cut: Vec<usize>,
    /// Whether etcd is unreachable for all hosts.
    pub is_down: bool,
    /// Whether etcd's NOSPACE alarm is active: leases are renewed and revoked, but none is granted.
    pub is_full: bool,
    /// Latency that the simulated etcd adds to every query.
    pub latency: Duration,
    /// End of the leader election in progress.
    electing_until: Option<Instant>,
    /// The leases that the simulated etcd has granted, as (ID, expiry time, TTL).
    leases: Vec<(LeaseId, Instant, Duration)>,
    /// The etcd keys that record which node holds each lease, as (`vrrp_takeover` name, lease ID, node).
    holders: Vec<(String, LeaseId, String)>,
    /// The fencing records of nodes that may still run services, by `vrrp_takeover` name.
    records: Vec<(String, FencingRecord)>,
    /// Requests to take over a lease, as (`vrrp_takeover` name, requesting node, expiry time).
    challenges: Vec<(String, Challenger, Instant)>,
    /// Whether the node that holds a lease ignores requests to take it over, as older versions of vrrpd do.
    pub ignores_requests: bool,
}

impl Etcd {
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
    pub(super) fn execute(&mut self, now: Instant, query: &EtcdQuery) -> Response {
        self.leases.retain(|(_, ends, _)| *ends > now);
        self.holders.retain(|(_, lease, _)| self.leases.iter().any(|(other, ..)| other == lease));
        self.challenges.retain(|(.., ends)| *ends > now);
        let holder = self.holders.iter().find(|(takeover, ..)| *takeover == query.takeover);
        let held_by = holder.map_or(Response::Free, |(.., node)| Response::HeldBy(node.clone()));
        match query.query {
            Query::Acquire(_)
            | Query::Challenge(..)
            | Query::WriteRecord(_)
            | Query::CreateRecord(_)
            | Query::Probe(_)
                if self.is_full =>
            {
                Response::Failed("etcd is full".to_owned())
            }
            Query::Release(id) => {
                self.records.retain(|(_, record)| record.lease != id || query.fencing_name.is_none());
                self.leases.retain(|(other, ..)| *other != id);
                Response::Free
            }
            // Acquiring a lease that the node already holds renews it with its original TTL.
            Query::Renew(id) | Query::Acquire(id) if holder.is_some_and(|(_, lease, _)| *lease == id) => {
                let lease = self.leases.iter_mut().find(|(other, ..)| *other == id);
                lease.map_or(Response::Free, |(_, ends, ttl)| {
                    *ends = now + *ttl;
                    let best = best_challenger(&self.challenges, query).filter(|_| !self.ignores_requests);
                    best.map_or(Response::Granted(*ttl), |challenger| Response::Challenged(*ttl, challenger))
                })
            }
            Query::Acquire(id) if holder.is_none() => {
                debug_assert!(self.leases.iter().all(|(other, ..)| *other != id), "a number is used again");
                self.leases.push((id, now + query.etcd.ttl, query.etcd.ttl));
                self.holders.push((query.takeover.clone(), id, query.node.clone()));
                self.write_record(id, query);
                self.challenges.retain(|(takeover, ..)| *takeover != query.takeover);
                Response::Granted(query.etcd.ttl)
            }
            Query::ListRecords | Query::WriteRecord(_) | Query::CreateRecord(_) | Query::DeleteRecord(_) => {
                let held = holder.map(|(_, lease, _)| *lease);
                match query.query {
                    Query::WriteRecord(id) if held == Some(id) => self.write_record(id, query),
                    Query::CreateRecord(id) if !self.has_record(query) => self.write_record(id, query),
                    Query::DeleteRecord(id) => self.records.retain(|(_, record)| {
                        record.lease != id
                            || (held == Some(id) && query.fencing_name.as_ref() != Some(&record.node))
                    }),
                    _ => {}
                }
                let matching = self.records.iter().filter(|(takeover, _)| *takeover == query.takeover);
                Response::Records(matching.map(|(_, record)| record.clone()).collect())
            }
            Query::Challenge(_, claim) if holder.is_some() => {
                let challenger =
                    query.node.parse().ok().map(|address| Challenger { address, challenge: claim });
                self.challenges.retain(|(takeover, other, _)| {
                    *takeover != query.takeover
                        || Some(other.address) != challenger.map(|challenger| challenger.address)
                });
                self.challenges.extend(
                    challenger.map(|challenger| (query.takeover.clone(), challenger, now + CHALLENGE_TTL)),
                );
                held_by
            }
            Query::ReadHolder | Query::Probe(_) if holder.is_none() => {
                let node_of = |challenger: &Challenger| challenger.address.to_string();
                let has_challenged = self.challenges.iter().any(|(takeover, challenger, _)| {
                    *takeover == query.takeover && node_of(challenger) == query.node
                });
                let best = best_challenger(&self.challenges, query).filter(|_| !has_challenged);
                best.map_or(Response::Free, |challenger| Response::HeldBy(node_of(&challenger)))
            }
            Query::ReadHolder
            | Query::Probe(_)
            | Query::Challenge(..)
            | Query::Acquire(_)
            | Query::Renew(_) => held_by,
        }
    }

    fn has_record(&self, query: &EtcdQuery) -> bool {
        self.records.iter().any(|(takeover, record)| {
            *takeover == query.takeover && query.fencing_name.as_ref() == Some(&record.node)
        })
    }

    fn write_record(&mut self, lease: LeaseId, query: &EtcdQuery) {
        let Some(node) = &query.fencing_name else { return };
        self.records.retain(|(takeover, record)| (takeover, &record.node) != (&query.takeover, node));
        self.records.push((query.takeover.clone(), FencingRecord { node: node.clone(), lease }));
    }
}

/// Returns the highest-priority node that has requested the lease of the `vrrp_takeover` block named in
/// `query`.
fn best_challenger(challenges: &[(String, Challenger, Instant)], query: &EtcdQuery) -> Option<Challenger> {
    let matching = challenges.iter().filter(|(takeover, ..)| *takeover == query.takeover);
    matching
        .map(|(_, challenger, _)| *challenger)
        .max_by_key(|challenger| (challenger.challenge.priority, challenger.address))
}
