//! How virtual servers are, for another process. It is told in pieces: ten thousand real servers are no reason to keep
//! anybody waiting.

use serde::{Deserialize, Serialize};
use vrrpd_model::config::virtual_server::Forwarding;
use vrrpd_model::units::Instant;

use super::findings::CheckStatus;
use super::history::{Serving, Turn};
use super::pool::{Pool, Real};
use super::reconcile::members;
use super::{Balancer, Counted, DestinationId, ServerOrder, ServiceId, Traffic, names};

const SERVICE_MISSING: &str = "a service is missing from the IPVS table (a reload restores it)";
const SORRY_SERVER_MISSING: &str = "the sorry server is missing from the IPVS table (a reload restores it)";

/// Where a reader goes on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Place {
    /// Of which configuration: after a reload he begins anew.
    reloads: u32,
    server: usize,
    piece: usize,
}

/// Some of what there is to know, in file order.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Part {
    /// The place that was asked for.
    pub asked: Place,
    /// Nothing that was told before belongs to it.
    pub is_first: bool,
    /// Each virtual server is followed by what belongs to it.
    pub pieces: Vec<Piece>,
    /// Where it goes on; `None` when this was all.
    pub next: Option<Place>,
    /// Why nothing is known.
    pub fault: Option<String>,
}

/// One thing that is known.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Piece {
    /// A virtual server.
    Server(ServerStatus),
    /// One of its real servers.
    Real(RealStatus),
    /// One of its last turns, the oldest first.
    Turn(Turn),
}

/// How a virtual server is.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ServerStatus {
    /// `10.0.0.100:80/tcp`, `fwmark:3`, `group:NAME`.
    pub name: String,
    /// `lb_algo`.
    pub scheduler: String,
    /// `lb_kind`.
    pub forwarding: Forwarding,
    /// Enough real servers are up.
    pub has_quorum: bool,
    /// Since when that is so.
    pub since: Instant,
    /// Weight of those that are up.
    pub weight: u64,
    /// `quorum`.
    pub quorum: u64,
    /// `hysteresis`.
    pub hysteresis: u64,
    /// Its checks rest (`ha_suspend`).
    pub rests: bool,
    /// What the kernel has counted, if anybody wants to know.
    pub traffic: Option<Traffic>,
    /// The sorry server, and whether it has the place of all others.
    pub sorry: Option<(String, bool)>,
    /// The kernel's counters for the sorry server; `None` if they are not collected or it is not in the table.
    pub sorry_traffic: Option<Traffic>,
    /// None of its services is in the IPVS table.
    pub is_missing: bool,
    /// Why one of its services is not in the IPVS table, or why the kernel rejected a change.
    pub ipvs_error: Option<String>,
}

/// How a real server is.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RealStatus {
    /// `10.0.0.5:80`.
    pub name: String,
    /// Whether it gets traffic.
    pub serving: Serving,
    /// Since when that is so.
    pub since: Instant,
    /// Every check has had a result.
    pub is_checked: bool,
    /// It stays in the table with weight 0 while it is down.
    pub inhibits: bool,
    /// What it has in the kernel's table; `None` when it is not there.
    pub weight: Option<u32>,
    /// It should be in the IPVS table, but is not.
    pub is_missing: bool,
    /// What the kernel has counted, if anybody wants to know and it is there.
    pub traffic: Option<Traffic>,
    /// What the file says.
    pub configured: u32,
    /// How packets reach it.
    pub forwarding: Forwarding,
    /// What people have ordered for it.
    pub order: Option<ServerOrder>,
    /// Its checks.
    pub checks: Vec<CheckStatus>,
}

impl Balancer {
    /// At most so many pieces from a place on.
    pub fn part(&self, from: Place, most: usize) -> Part {
        let begin = Place { reloads: self.reloads, ..Place::default() };
        let mut place = if from.reloads == self.reloads { from } else { begin };
        let mut part = Part { asked: from, is_first: place == begin, ..Part::default() };
        while let Some(pool) = self.pools.get(place.server) {
            if part.pieces.len() == most {
                part.next = Some(place);
                break;
            }
            match self.piece(pool, place.piece) {
                Some(piece) => {
                    part.pieces.push(piece);
                    place.piece += 1;
                }
                None => place = Place { server: place.server + 1, piece: 0, ..place },
            }
        }
        part
    }

    /// First itself, then its real servers, then its turns.
    fn piece(&self, pool: &Pool, piece: usize) -> Option<Piece> {
        let Some(place) = piece.checked_sub(1) else { return Some(Piece::Server(self.server(pool))) };
        match pool.reals.get(place) {
            Some(real) => Some(Piece::Real(self.real(pool, place, real))),
            None => pool.history.turns.get(place - pool.reals.len()).cloned().map(Piece::Turn),
        }
    }

    /// What the kernel has counted since a while ago, for who asks from now on.
    pub fn note_traffic(&mut self, counted: Counted) {
        self.counted = counted;
    }

    /// Over all addresses and marks.
    fn traffic(
        &self,
        pool: &Pool,
        destination: impl Fn(&ServiceId) -> Option<DestinationId>,
    ) -> Option<Traffic> {
        let services = pool.plan.services.iter();
        let counted = services.filter_map(|service| self.counted.get(&(*service, destination(service))));
        counted.fold(None, |sum: Option<Traffic>, one| Some(sum.unwrap_or_default().and(one)))
    }

    fn server(&self, pool: &Pool) -> ServerStatus {
        let plan = &pool.plan;
        let sorry = plan.sorry.as_ref();
        let in_kernel = plan.services.iter().find_map(|service| self.table.service(service));
        ServerStatus {
            name: plan.title(),
            scheduler: in_kernel.unwrap_or(&plan.settings).scheduler.clone(),
            forwarding: plan.forwarding,
            has_quorum: pool.has_quorum,
            since: pool.history.quorum.since(),
            weight: pool.alive(),
            quorum: plan.quorum,
            hysteresis: plan.hysteresis,
            rests: pool.rests,
            traffic: self.traffic(pool, |_| None),
            sorry: sorry
                .map(|sorry| (names::title_of_member(&plan.key, sorry.address, sorry.port), pool.is_sorry())),
            sorry_traffic: sorry.and_then(|sorry| self.traffic(pool, |service| Some(sorry.within(service)))),
            is_missing: !plan.services.is_empty()
                && !plan.services.iter().any(|service| self.table.has(service)),
            ipvs_error: plan
                .services
                .iter()
                .find_map(|service| self.ipvs_error(pool, service))
                .map(str::to_owned),
        }
    }

    /// What is wrong with one service of `pool` in the kernel. A missing real server is reported in its own status.
    fn ipvs_error(&self, pool: &Pool, service: &ServiceId) -> Option<&str> {
        let rejection = |destination| self.table.rejections().reason(&(*service, destination));
        let lacks_sorry = || {
            let sorry = pool.plan.sorry.as_ref().filter(|_| pool.is_sorry());
            sorry.is_some_and(|sorry| self.table.destination(service, &sorry.within(service)).is_none())
        };
        rejection(None)
            .or_else(|| (!self.table.has(service)).then_some(SERVICE_MISSING))
            .or_else(|| members(pool).find_map(|member| rejection(Some(member.within(service)))))
            .or_else(|| lacks_sorry().then_some(SORRY_SERVER_MISSING))
    }

    fn real(&self, pool: &Pool, place: usize, real: &Real) -> RealStatus {
        let member = &real.plan.member;
        let services = || pool.plan.services.iter().filter(|service| self.table.has(service));
        let destinations =
            || services().map(|service| self.table.destination(service, &member.within(service)));
        let in_kernel = destinations().flatten().next();
        let is_absent = in_kernel.is_none() || destinations().any(|destination| destination.is_none());
        RealStatus {
            name: pool.name_of(place),
            serving: real.serving(),
            since: real.seen.since(),
            is_checked: real.checks.iter().all(|check| check.is_judged),
            inhibits: member.inhibit,
            weight: in_kernel.map(|settings| settings.weight),
            is_missing: is_absent && pool.due_to(real).is_some(),
            traffic: self.traffic(pool, |service| Some(member.within(service))),
            configured: member.weight,
            forwarding: in_kernel.map_or(member.forwarding, |settings| settings.forwarding),
            order: real.plan.order.as_deref().cloned(),
            checks: real.checks.iter().map(super::check::Check::status).collect(),
        }
    }
}
