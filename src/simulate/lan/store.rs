//! A simulated etcd with leases. It can lose or delay requests and responses and lose its leader, but never
//! loses data.

use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::units::{IfIndex, Instant};
use vrrpd_proto::engine::{InstanceId, ToStore};
use vrrpd_proto::takeover::lease::{Answer, Asker, Finding, LeaseId, Mark, Question};
use vrrpd_proto::vrrp::InterfaceAddress;

use super::host::Fact;
use super::lan::Coming;
use super::{Error, Host, Lan, Life, Witness};

/// Maximum transit time of a delayed request.
//=> MAX_REQUEST_DELAY
const LATEST: Duration = Duration::from_secs(4);
/// How long etcd keeps a node's request to take over a lease.
//=> CHALLENGE_TTL
const REQUEST: Duration = Duration::from_secs(4);
/// How long before the end of a lease its addresses are due to expire.
//=> EXPIRY_MARGIN
const BEFORE: Duration = Duration::from_millis(1_200);
/// Maximum delay with which the kernel removes an expired address.
//=> MAX_EXPIRY_DELAY
const LATE: Duration = Duration::from_millis(1_070);

/// How long a worker waits before it replaces a store process that has died.
const RESPAWN_DELAY: Duration = Duration::from_secs(1);

/// The simulated etcd cluster that all hosts share.
#[derive(Debug, Default)]
pub struct Store {
    /// Per thousand, how many requests are delayed, how many are lost, and how many responses are lost.
    //=> loss
    pub trouble: u64,
    /// Hosts that cannot reach etcd.
    pub cut: Vec<usize>,
    /// No host can reach etcd.
    //=> is_down
    pub is_away: bool,
    /// The NOSPACE alarm is active: leases are renewed and revoked, but none is granted.
    pub is_full: bool,
    /// Extra time that every query takes.
    pub latency: Duration,
    /// End of the leader election in progress.
    electing_until: Option<Instant>,
    /// The leases, with their expiry times and TTLs.
    leases: Vec<(LeaseId, Instant, Duration)>,
    /// The holder keys, as takeover name, lease and node.
    holders: Vec<(String, LeaseId, String)>,
    /// The fencing records of nodes that may still run services, by takeover name.
    marks: Vec<(String, Mark)>,
    /// Requests to take over a lease, as takeover name, challenger and expiry time.
    requests: Vec<(String, Asker, Instant)>,
    /// Imitates a lease holder of an older version, which ignores requests to take over.
    pub ignores_requests: bool,
}

impl Store {
    /// Whether etcd currently responds to every host without loss or delay.
    //=> is_healthy
    pub fn serves_all(&self, now: Instant) -> bool {
        let elects = self.electing_until.is_some_and(|until| until > now);
        !self.is_away && !self.is_full && !elects && self.cut.is_empty() && self.trouble == 0
    }

    /// Executes one request at the simulation time `now`.
    fn answer(&mut self, now: Instant, asked: &ToStore) -> Finding {
        self.leases.retain(|(_, ends, _)| *ends > now);
        self.holders.retain(|(_, lease, _)| self.leases.iter().any(|(known, ..)| known == lease));
        self.requests.retain(|(.., ends)| *ends > now);
        let holder = self.holders.iter().find(|(takeover, ..)| *takeover == asked.takeover);
        match asked.question {
            Question::Take(_) | Question::Request(..) | Question::Mark(_) | Question::Probe(_)
                if self.is_full =>
            {
                Finding::Unknown("etcd is full".to_owned())
            }
            Question::Return(id) => {
                self.marks.retain(|(_, mark)| mark.lease != id || asked.mark.is_none());
                self.leases.retain(|(known, ..)| *known != id);
                Finding::Free
            }
            // Acquiring a lease that the node already holds renews it with its original TTL.
            Question::Renew(id) | Question::Take(id) if holder.is_some_and(|(_, lease, _)| *lease == id) => {
                let lease = self.leases.iter_mut().find(|(known, ..)| *known == id);
                lease.map_or(Finding::Free, |(_, ends, ttl)| {
                    *ends = now + *ttl;
                    let best = best(&self.requests, asked).filter(|_| !self.ignores_requests);
                    best.map_or(Finding::Ours(*ttl), |asker| Finding::Wanted(*ttl, asker))
                })
            }
            Question::Take(id) if holder.is_none() => {
                debug_assert!(self.leases.iter().all(|(known, ..)| *known != id), "a number is used again");
                self.leases.push((id, now + asked.store.ttl, asked.store.ttl));
                self.holders.push((asked.takeover.clone(), id, asked.node.clone()));
                self.mark(id, asked);
                self.requests.retain(|(takeover, ..)| *takeover != asked.takeover);
                Finding::Ours(asked.store.ttl)
            }
            Question::Marks | Question::Mark(_) | Question::Unmark(_) => {
                let held = holder.map(|(_, lease, _)| *lease);
                match asked.question {
                    Question::Mark(id) if held == Some(id) => self.mark(id, asked),
                    Question::Unmark(id) => self.marks.retain(|(_, mark)| {
                        mark.lease != id || (held == Some(id) && asked.mark.as_ref() != Some(&mark.node))
                    }),
                    _ => {}
                }
                let theirs = self.marks.iter().filter(|(takeover, _)| *takeover == asked.takeover);
                Finding::Marked(theirs.map(|(_, mark)| mark.clone()).collect())
            }
            Question::Request(_, claim) if holder.is_some() => {
                let finding = holder.map(|(.., node)| Finding::HeldBy(node.clone()));
                let asker = asked.node.parse().ok().map(|address| Asker { address, claim });
                self.requests.retain(|(takeover, other, _)| {
                    *takeover != asked.takeover || Some(other.address) != asker.map(|asker| asker.address)
                });
                self.requests.extend(asker.map(|asker| (asked.takeover.clone(), asker, now + REQUEST)));
                finding.unwrap_or(Finding::Free)
            }
            Question::Look | Question::Probe(_) if holder.is_none() => {
                let known_as = |asker: &Asker| asker.address.to_string();
                let has_asked = self
                    .requests
                    .iter()
                    .any(|(takeover, asker, _)| *takeover == asked.takeover && known_as(asker) == asked.node);
                let best = best(&self.requests, asked).filter(|_| !has_asked);
                best.map_or(Finding::Free, |asker| Finding::HeldBy(known_as(&asker)))
            }
            Question::Look
            | Question::Probe(_)
            | Question::Request(..)
            | Question::Take(_)
            | Question::Renew(_) => holder.map_or(Finding::Free, |(.., node)| Finding::HeldBy(node.clone())),
        }
    }
}

/// Returns the highest-priority challenger for the takeover of this request.
//=> best_challenger
fn best(requests: &[(String, Asker, Instant)], asked: &ToStore) -> Option<Asker> {
    let theirs = requests.iter().filter(|(takeover, ..)| *takeover == asked.takeover);
    theirs.map(|(_, asker, _)| *asker).max_by_key(|asker| (asker.claim.priority, asker.address))
}

impl Store {
    fn mark(&mut self, lease: LeaseId, asked: &ToStore) {
        let Some(node) = &asked.mark else { return };
        self.marks.retain(|(takeover, mark)| (takeover, &mark.node) != (&asked.takeover, node));
        self.marks.push((asked.takeover.clone(), Mark { node: node.clone(), lease }));
    }
}

impl<W: Witness> Lan<W> {
    /// Starts an etcd leader election, during which no request is answered. All leases get a new TTL
    /// afterwards.
    pub fn elect_leader(&mut self, time: Duration) {
        let ends = self.now + time;
        self.store.electing_until = Some(ends);
        let from = self.now;
        for (_, lease, _) in self.store.leases.iter_mut().filter(|(_, ends, _)| *ends > from) {
            *lease = ends + Duration::from_secs(6).max(lease.since(from));
        }
    }

    /// Kills the process that connects a host to the store. Requests in flight may still take effect, without a response.
    ///
    /// # Errors
    /// [`Error::NoHost`].
    pub fn kill_store_process(&mut self, host: usize) -> Result<(), Error> {
        let now = self.now;
        let host = self.host_mut(host)?;
        host.store_process_since = now - host.asleep + RESPAWN_DELAY;
        Ok(())
    }

    //=> send_store_request
    pub(super) fn ask_store(&mut self, host: usize, asked: &ToStore) {
        let Host { worker, asleep, store_process_since, .. } = self.hosts[host];
        let sent = self.now - asleep;
        if sent < store_process_since {
            let finding = Finding::Unknown("the store process has died".to_owned());
            let failure = Fact::StoreAnswered(worker, Answer { to: asked.id, sent, finding });
            return self.push(self.now, host, Coming::Fact(failure));
        }
        let random = &mut self.random;
        let way = match random.chance(self.store.trouble) {
            true => random.up_to(LATEST),
            false => Duration::from_micros(500) + random.up_to(Duration::from_millis(5)),
        };
        if !random.chance(self.store.trouble) {
            self.push(
                self.now + way + self.store.latency,
                host,
                Coming::Question(Box::new(asked.clone()), worker, sent),
            );
        }
        let finding = Finding::Unknown("no answer".to_owned());
        let silence = Fact::StoreAnswered(worker, Answer { to: asked.id, sent, finding });
        self.push(self.now + asked.timeouts.total(), host, Coming::Fact(silence));
    }

    //=> handle_store_request
    pub(super) fn store_hears(&mut self, host: usize, asked: &ToStore, worker: u32, sent: Instant) {
        if self.store.is_away || self.store.cut.contains(&host) {
            return;
        }
        if let Some(until) = self.store.electing_until.filter(|until| *until > self.now) {
            // The request may still be executed after the election.
            let again = Coming::Question(Box::new(asked.clone()), worker, sent);
            return if self.random.chance(500) {
                self.push(until, host, again)
            };
        }
        let finding = self.store.answer(self.now, asked);
        let way = Duration::from_micros(500) + self.random.up_to(Duration::from_millis(5));
        if !self.random.chance(self.store.trouble) && sent >= self.hosts[host].store_process_since {
            let answer = Fact::StoreAnswered(worker, Answer { to: asked.id, sent, finding });
            self.push(self.now + way, host, Coming::Fact(answer));
        }
    }

    /// Sets the time by which the kernel must remove the addresses of an instance, even if its worker is
    /// dead.
    //=> set_expiry
    pub(super) fn expire(&mut self, host: usize, id: InstanceId, at: Option<Instant>) {
        let Host { expiries, asleep, .. } = &mut self.hosts[host];
        expiries.retain(|(known, _)| *known != id);
        expiries.extend(at.map(|at| (id, at + *asleep)));
        self.set_lifetimes(host, id);
    }

    /// Applies the instance's expiry time, if it has one, to these newly added addresses.
    //=> apply_expiry
    pub(super) fn limit(&mut self, host: usize, id: InstanceId, list: &[InterfaceAddress]) {
        if !self.hosts[host].expiries.iter().any(|(known, _)| *known == id) {
            return;
        }
        for placed in list {
            let place = (placed.address.prefix.address(), placed.interface);
            self.hosts[host].held.get_mut(&place).into_iter().for_each(|held| held.of = Some(id));
        }
        self.set_lifetimes(host, id);
    }

    fn set_lifetimes(&mut self, host: usize, id: InstanceId) {
        let until = self.hosts[host].expiries.iter().find(|(known, _)| *known == id).map(|(_, at)| {
            // Address lifetimes are whole seconds.
            let left = at.since(self.now).saturating_sub(BEFORE).as_secs();
            self.now + Duration::from_secs(left) + self.random.up_to(LATE)
        });
        let theirs = self.hosts[host].held.iter_mut().filter(|(_, held)| held.of == Some(id));
        let places: Vec<(IpAddr, IfIndex)> = theirs
            .map(|(place, held)| {
                held.until = until;
                *place
            })
            .collect();
        for (address, interface) in places {
            until.into_iter().for_each(|until| self.push(until, host, Coming::Expiry(address, interface)));
        }
    }

    /// Removes an address whose lifetime has ended, unless the lifetime has been extended.
    pub(super) fn address_expires(&mut self, host: usize, address: IpAddr, interface: IfIndex) {
        let Host { held, life, .. } = &mut self.hosts[host];
        let place = (address, interface);
        if *life != Life::Suspended
            && held.get(&place).is_some_and(|held| held.until.is_some_and(|until| until <= self.now))
        {
            let gone = held.remove(&place).map(|held| held.told(address, interface));
            self.changed = self.now;
            gone.into_iter().for_each(|gone| self.happen(host, Fact::AddressGone(gone)));
        }
    }
}
