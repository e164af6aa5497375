//! A simulated etcd with leases. It can lose or delay requests and responses and lose its leader, but never
//! loses data.

use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::units::{Instant, Priority};
use vrrpd_proto::engine::EtcdQuery;
use vrrpd_proto::takeover::lease::{Challenge, Challenger, FencingRecord, LeaseId, Query, Response};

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
    leases: Vec<Lease>,
    holders: Vec<HolderKey>,
    records: Vec<RecordKey>,
    challenges: Vec<ChallengeKey>,
    candidates: Vec<CandidateKey>,
    /// Whether the node that holds a lease ignores requests to take it over, as after a failed stop.
    pub ignores_requests: bool,
}

/// A lease that the simulated etcd has granted.
#[derive(Debug)]
struct Lease {
    id: LeaseId,
    expires: Instant,
    ttl: Duration,
}

/// The etcd key that records which node holds the lease of a `vrrp_takeover` block.
#[derive(Debug)]
struct HolderKey {
    takeover: String,
    lease: LeaseId,
    node: String,
}

/// The etcd key with the fencing record of a node that may still run services.
#[derive(Debug)]
struct RecordKey {
    takeover: String,
    record: FencingRecord,
}

/// The etcd key with a node's request to take over a lease.
#[derive(Debug)]
struct ChallengeKey {
    takeover: String,
    challenger: Challenger,
    expires: Instant,
}

/// The etcd key with which a backup announces that it competes for a lease.
#[derive(Debug)]
struct CandidateKey {
    takeover: String,
    address: IpAddr,
    priority: Priority,
    expires: Instant,
}

impl CandidateKey {
    fn belongs_to_sender(&self, query: &EtcdQuery) -> bool {
        self.takeover == query.takeover && self.address.to_string() == query.node
    }

    fn outranks(&self, other: &Self) -> bool {
        self.takeover == other.takeover && (self.priority, self.address) > (other.priority, other.address)
    }
}

impl RecordKey {
    /// Whether this is the fencing record of the node that sent `query`.
    fn belongs_to_sender(&self, query: &EtcdQuery) -> bool {
        self.takeover == query.takeover && query.fencing_name.as_ref() == Some(&self.record.node)
    }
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
        for lease in self.leases.iter_mut().filter(|lease| lease.expires > now) {
            lease.expires = ends + Duration::from_secs(6).max(lease.expires.since(now));
        }
    }

    /// Returns the end of the leader election, if one is in progress.
    pub(super) fn election_end(&self, now: Instant) -> Option<Instant> {
        self.electing_until.filter(|until| *until > now)
    }

    /// Executes one etcd request at the simulation time `now`.
    pub(super) fn execute(&mut self, now: Instant, query: &EtcdQuery) -> Response {
        self.expire(now);
        if self.is_full && needs_space(query.query) {
            return Response::Failed("etcd is full".to_owned());
        }

        let takeover = &query.takeover;
        match query.query {
            Query::ReadHolder | Query::Probe(_) => self.read_holder(query),
            Query::Acquire(id) if self.holder(takeover).is_none() => self.grant(now, id, query),
            // Acquiring a lease that the node already holds renews it with its original TTL.
            Query::Acquire(id) | Query::Renew(id) => self.renew(now, id, takeover),
            Query::Release(id) => self.release(id, query),
            Query::Challenge(_, challenge) => self.challenge(now, challenge, query),
            Query::Announce(_, priority) => self.announce(now, priority, query),
            Query::ListRecords => self.list_records(takeover),
            Query::WriteRecord(id) => {
                if self.is_held_with(takeover, id) {
                    self.write_record(id, query);
                }
                self.list_records(takeover)
            }
            Query::CreateRecord(id) => {
                if !self.has_record(query) {
                    self.write_record(id, query);
                }
                self.list_records(takeover)
            }
            Query::DeleteRecord(id) => {
                self.delete_record(id, query);
                self.list_records(takeover)
            }
        }
    }

    /// Removes expired leases and challenges, and the holder keys whose lease no longer exists.
    fn expire(&mut self, now: Instant) {
        self.leases.retain(|lease| lease.expires > now);
        self.holders.retain(|holder| has_lease(&self.leases, holder.lease));
        self.challenges.retain(|key| key.expires > now);
        self.candidates.retain(|key| key.expires > now);
    }

    fn holder(&self, takeover: &str) -> Option<&HolderKey> {
        self.holders.iter().find(|holder| holder.takeover == takeover)
    }

    fn is_held_with(&self, takeover: &str, lease: LeaseId) -> bool {
        self.holder(takeover).is_some_and(|holder| holder.lease == lease)
    }

    fn holder_response(&self, takeover: &str) -> Response {
        match self.holder(takeover) {
            Some(holder) => Response::HeldBy(holder.node.clone()),
            None => Response::Free,
        }
    }

    fn read_holder(&self, query: &EtcdQuery) -> Response {
        if let Some(holder) = self.holder(&query.takeover) {
            return Response::HeldBy(holder.node.clone());
        }

        // A free lease is reserved for the nodes that have requested it.
        let has_challenged =
            self.challengers(&query.takeover).any(|challenger| challenger.address.to_string() == query.node);
        match self.best_challenger(&query.takeover) {
            Some(best) if !has_challenged => Response::HeldBy(best.address.to_string()),
            _ if self.is_outranked(query) => Response::Outranked,
            _ => Response::Free,
        }
    }

    fn announce(&mut self, now: Instant, priority: Priority, query: &EtcdQuery) -> Response {
        self.candidates.retain(|key| !key.belongs_to_sender(query));
        if let Ok(address) = query.node.parse() {
            let takeover = query.takeover.clone();
            self.candidates.push(CandidateKey { takeover, address, priority, expires: now + query.etcd.ttl });
        }
        Response::Announced
    }

    fn is_outranked(&self, query: &EtcdQuery) -> bool {
        let own = self.candidates.iter().find(|key| key.belongs_to_sender(query));
        let challengers: Vec<IpAddr> = self.challengers(&query.takeover).map(|one| one.address).collect();
        let mut rivals =
            self.candidates.iter().filter(|key| challengers.is_empty() || challengers.contains(&key.address));
        own.is_some_and(|own| rivals.any(|rival| rival.outranks(own)))
    }

    fn grant(&mut self, now: Instant, id: LeaseId, query: &EtcdQuery) -> Response {
        debug_assert!(!has_lease(&self.leases, id), "a lease ID is used again");
        let ttl = query.etcd.ttl;
        self.leases.push(Lease { id, expires: now + ttl, ttl });
        self.holders.push(HolderKey {
            takeover: query.takeover.clone(),
            lease: id,
            node: query.node.clone(),
        });
        self.write_record(id, query);
        self.challenges.retain(|key| key.takeover != query.takeover);
        self.candidates.retain(|key| key.takeover != query.takeover);
        Response::Granted(ttl)
    }

    fn renew(&mut self, now: Instant, id: LeaseId, takeover: &str) -> Response {
        if !self.is_held_with(takeover, id) {
            return self.holder_response(takeover);
        }
        let Some(lease) = self.leases.iter_mut().find(|lease| lease.id == id) else { return Response::Free };

        let ttl = lease.ttl;
        lease.expires = now + ttl;
        match self.best_challenger(takeover) {
            Some(challenger) if !self.ignores_requests => Response::Challenged(ttl, challenger),
            _ => Response::Granted(ttl),
        }
    }

    fn release(&mut self, id: LeaseId, query: &EtcdQuery) -> Response {
        if query.fencing_name.is_some() {
            self.records.retain(|key| key.record.lease != id);
        }
        self.leases.retain(|lease| lease.id != id);
        Response::Free
    }

    /// Stores a node's request to take over a held lease, replacing that node's earlier request.
    fn challenge(&mut self, now: Instant, challenge: Challenge, query: &EtcdQuery) -> Response {
        if self.holder(&query.takeover).is_some()
            && let Ok(address) = query.node.parse::<IpAddr>()
        {
            self.challenges.retain(|key| key.takeover != query.takeover || key.challenger.address != address);
            self.challenges.push(ChallengeKey {
                takeover: query.takeover.clone(),
                challenger: Challenger { address, challenge },
                expires: now + CHALLENGE_TTL,
            });
        }
        self.holder_response(&query.takeover)
    }

    fn challengers(&self, takeover: &str) -> impl Iterator<Item = Challenger> {
        self.challenges.iter().filter(move |key| key.takeover == takeover).map(|key| key.challenger)
    }

    /// Returns the highest-priority node that has requested the lease of `takeover`.
    fn best_challenger(&self, takeover: &str) -> Option<Challenger> {
        self.challengers(takeover)
            .max_by_key(|challenger| (challenger.challenge.priority, challenger.address))
    }

    fn list_records(&self, takeover: &str) -> Response {
        let keys = self.records.iter().filter(|key| key.takeover == takeover);
        Response::Records(keys.map(|key| key.record.clone()).collect())
    }

    fn has_record(&self, query: &EtcdQuery) -> bool {
        self.records.iter().any(|key| key.belongs_to_sender(query))
    }

    fn write_record(&mut self, lease: LeaseId, query: &EtcdQuery) {
        let Some(node) = &query.fencing_name else { return };
        self.records.retain(|key| !key.belongs_to_sender(query));
        let record = FencingRecord { node: node.clone(), lease };
        self.records.push(RecordKey { takeover: query.takeover.clone(), record });
    }

    /// Deletes the fencing record of `lease`. While that lease is held, only the record's own node can delete it.
    fn delete_record(&mut self, lease: LeaseId, query: &EtcdQuery) {
        let is_held = self.is_held_with(&query.takeover, lease);
        self.records.retain(|key| {
            let is_protected = is_held && query.fencing_name.as_ref() != Some(&key.record.node);
            key.record.lease != lease || is_protected
        });
    }
}

fn has_lease(leases: &[Lease], id: LeaseId) -> bool {
    leases.iter().any(|lease| lease.id == id)
}

/// Whether etcd rejects `query` while its NOSPACE alarm is active.
fn needs_space(query: Query) -> bool {
    matches!(
        query,
        Query::Acquire(_)
            | Query::Challenge(..)
            | Query::Announce(..)
            | Query::WriteRecord(_)
            | Query::CreateRecord(_)
            | Query::Probe(_)
    )
}
