//! The status of virtual servers for the control process. It is sent in pages, so that ten thousand real
//! servers do not stall the checker process.

use serde::{Deserialize, Serialize};
use vrrpd_model::config::virtual_server::Forwarding;
use vrrpd_model::units::Instant;

use super::{Pool, Real};
use crate::balancer::check::Check;
use crate::balancer::check::status::CheckStatus;
use crate::balancer::history::{ServerState, ServerTransition};
use crate::balancer::plan::Member;
use crate::balancer::table::Table;
use crate::balancer::{DestinationSettings, RealServerOverride, ServiceId, Traffic, TrafficCounters};

pub(super) const SERVICE_MISSING: &str = "a service is missing from the IPVS table (a reload restores it)";
pub(super) const SORRY_SERVER_MISSING: &str =
    "the sorry server is missing from the IPVS table (a reload restores it)";

/// The position in the load balancer's status at which the next page of a paginated request starts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatusCursor {
    /// The number of reloads when the pagination cursor was created. After another reload, pagination
    /// restarts from the beginning.
    reloads: u32,
    server: usize,
    item: usize,
}

impl StatusCursor {
    /// Returns this cursor, or the position of the first item if there has been a reload since it was created.
    pub(in crate::balancer) fn validated(self, reloads: u32) -> Self {
        if self.reloads == reloads { self } else { Self { reloads, ..Self::default() } }
    }

    /// Returns the index of the virtual server, and the position among its items.
    pub(in crate::balancer) fn position(self) -> (usize, usize) {
        (self.server, self.item)
    }

    /// Moves to the next item of the virtual server, or to the next virtual server if the current item does not exist.
    pub(in crate::balancer) fn advance(&mut self, item_exists: bool) {
        if item_exists {
            self.item += 1;
        } else {
            self.server += 1;
            self.item = 0;
        }
    }
}

/// One page of the balancer's status, in configuration order.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct StatusPage {
    /// The position from which this page of the load balancer's status was requested.
    pub requested: StatusCursor,
    /// This is the first page of the load balancer's status, so the receiver must discard any earlier pages.
    pub is_first: bool,
    /// The page's items: each virtual server, followed by its real servers and its recent state changes.
    pub items: Vec<StatusItem>,
    /// Where the next page of the load balancer's status starts; `None` on the last page.
    pub next: Option<StatusCursor>,
    /// Why the load balancer's status is unavailable, if it is.
    pub error: Option<String>,
}

/// One item in the load balancer's paginated status.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum StatusItem {
    Server(ServerStatus),
    /// A real server of the virtual server that precedes it in the status page.
    Real(RealStatus),
    /// A recent state change of a virtual server. In a status page, these follow their virtual server, oldest first.
    Transition(ServerTransition),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ServerStatus {
    /// The virtual server's display name: `10.0.0.100:80/tcp`, `fwmark:3` or `group:NAME`.
    pub name: String,
    /// The IPVS scheduler (`lb_algo`).
    pub scheduler: String,
    /// The default forwarding method (`lb_kind`).
    pub forwarding: Forwarding,
    pub has_quorum: bool,
    /// When the quorum was last gained or lost.
    pub since: Instant,
    /// Total weight of the real servers that are up.
    pub weight: u64,
    pub quorum: u64,
    pub hysteresis: u64,
    /// The health checks are suspended by `ha_suspend`.
    pub is_suspended: bool,
    /// The kernel's traffic counters for the virtual server; `None` if they are not collected.
    pub traffic: Option<Traffic>,
    /// The display name of the sorry server, and whether it is active.
    pub sorry: Option<(String, bool)>,
    /// The kernel's traffic counters for the sorry server; `None` if they are not collected or it is not in
    /// the IPVS table.
    pub sorry_traffic: Option<Traffic>,
    /// None of the virtual server's services is in the IPVS table.
    pub is_missing: bool,
    /// Why a service is not in the IPVS table, or why the kernel rejected a change.
    pub ipvs_error: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RealStatus {
    /// The real server's display name, such as `10.0.0.5:80`.
    pub name: String,
    pub state: ServerState,
    /// When the real server last became up, down or drained.
    pub since: Instant,
    /// Whether every health check of the real server has produced at least one result.
    pub is_checked: bool,
    /// `inhibit_on_failure`: the server stays in the IPVS table with weight 0 while it is down.
    pub inhibits: bool,
    /// The real server's weight in the IPVS table; `None` if it is absent.
    pub weight: Option<u32>,
    /// The real server should be in the IPVS table, but is not.
    pub is_missing: bool,
    /// The kernel's traffic counters; `None` if they are not collected or the real server is not in the IPVS
    /// table.
    pub traffic: Option<Traffic>,
    /// The configured weight.
    pub configured: u32,
    pub forwarding: Forwarding,
    /// The operator's drain or weight override of the real server, if any.
    pub active_override: Option<RealServerOverride>,
    pub checks: Vec<CheckStatus>,
}

/// A read-only view of the balancer, from which status pages are built.
pub(in crate::balancer) struct StatusView<'b> {
    pub(in crate::balancer) pools: &'b [Pool],
    pub(in crate::balancer) table: &'b Table,
    pub(in crate::balancer) counters: &'b TrafficCounters,
}

impl StatusView<'_> {
    /// Returns a page of the load balancer's status with at most `limit` items. It starts at `from`, or at
    /// the beginning if there has been a reload since the previous page.
    pub(in crate::balancer) fn page(&self, from: StatusCursor, limit: usize, reloads: u32) -> StatusPage {
        let start = StatusCursor { reloads, ..StatusCursor::default() };
        let mut cursor = from.validated(reloads);
        let mut page = StatusPage { requested: from, is_first: cursor == start, ..StatusPage::default() };
        while let Some(pool) = self.pools.get(cursor.server) {
            if page.items.len() == limit {
                page.next = Some(cursor);
                break;
            }
            let item = self.item(pool, cursor.item);
            cursor.advance(item.is_some());
            page.items.extend(item);
        }
        page
    }

    /// Returns one status item by index: first the virtual server, then its real servers, then its state
    /// changes.
    fn item(&self, pool: &Pool, position: usize) -> Option<StatusItem> {
        let Some(index) = position.checked_sub(1) else { return Some(StatusItem::Server(self.server(pool))) };
        let transitions = &pool.history.transitions;
        match pool.reals.get(index) {
            Some(real) => Some(StatusItem::Real(self.real(pool, real))),
            None => Some(StatusItem::Transition(transitions.get(index - pool.reals.len())?.clone())),
        }
    }

    /// Sums the traffic counters of a virtual server, or of its real or sorry server `member`, over all its IPVS services.
    fn traffic(&self, pool: &Pool, member: Option<&Member>) -> Option<Traffic> {
        let key = |service: &ServiceId| (*service, member.map(|member| member.destination_in(service)));
        let counters = pool.plan.services.iter().filter_map(|service| self.counters.get(&key(service)));
        counters.copied().reduce(|sum, traffic| sum.saturating_add(&traffic))
    }

    fn server(&self, pool: &Pool) -> ServerStatus {
        let plan = &pool.plan;
        let sorry = plan.sorry.as_ref();
        let services = || plan.services.iter();
        let in_kernel = services().find_map(|service| self.table.service(service));
        ServerStatus {
            name: plan.title(),
            scheduler: in_kernel.unwrap_or(&plan.settings).scheduler.clone(),
            forwarding: plan.forwarding,
            has_quorum: pool.has_quorum,
            since: pool.history.quorum.since(),
            weight: pool.alive_weight(),
            quorum: plan.quorum,
            hysteresis: plan.hysteresis,
            is_suspended: pool.is_suspended,
            traffic: self.traffic(pool, None),
            sorry: sorry.map(|sorry| (sorry.title(), pool.is_sorry_active())),
            sorry_traffic: sorry.and_then(|sorry| self.traffic(pool, Some(sorry))),
            is_missing: !plan.services.is_empty() && !services().any(|service| self.table.has(service)),
            ipvs_error: services().find_map(|service| self.ipvs_error(pool, service)).map(str::to_owned),
        }
    }

    /// Returns why an IPVS service of the virtual server `pool` is not as configured: the kernel rejected a change, or
    /// the service or its sorry server is missing. A missing real server is reported in that server's status instead.
    fn ipvs_error(&self, pool: &Pool, service: &ServiceId) -> Option<&str> {
        let rejections = self.table.rejections();
        if let Some(reason) = rejections.reason(&(*service, None)) {
            return Some(reason);
        }
        if !self.table.has(service) {
            return Some(SERVICE_MISSING);
        }

        for member in pool.members() {
            let destination = member.destination_in(service);
            if let Some(reason) = rejections.reason(&(*service, Some(destination))) {
                return Some(reason);
            }
        }

        if let Some(sorry) = &pool.plan.sorry
            && pool.is_sorry_active()
            && self.settings_in(service, sorry).is_none()
        {
            return Some(SORRY_SERVER_MISSING);
        }
        None
    }

    /// Returns the kernel's settings for a real or sorry server in one IPVS service; `None` if it is absent.
    fn settings_in(&self, service: &ServiceId, member: &Member) -> Option<&DestinationSettings> {
        self.table.destination(service, member.destination_in(service))
    }

    /// Returns the IPVS services of a virtual server that the kernel has.
    fn installed_services<'p>(&self, pool: &'p Pool) -> impl Iterator<Item = &'p ServiceId> {
        pool.plan.services.iter().filter(|service| self.table.has(service))
    }

    /// Returns the kernel's settings for a real server in the first IPVS service that has it.
    fn first_settings(&self, pool: &Pool, member: &Member) -> Option<&DestinationSettings> {
        self.installed_services(pool).find_map(|service| self.settings_in(service, member))
    }

    fn is_absent_from_any_service(&self, pool: &Pool, member: &Member) -> bool {
        self.installed_services(pool).any(|service| self.settings_in(service, member).is_none())
    }

    fn real(&self, pool: &Pool, real: &Real) -> RealStatus {
        let member = &real.plan.member;
        let in_kernel = self.first_settings(pool, member);
        let is_absent = in_kernel.is_none() || self.is_absent_from_any_service(pool, member);

        RealStatus {
            name: real.title(),
            state: real.state(),
            since: real.last_state.since(),
            is_checked: real.checks.iter().all(|check| check.has_result),
            inhibits: member.inhibit,
            weight: in_kernel.map(|settings| settings.weight),
            is_missing: is_absent && pool.table_weight(real).is_some(),
            traffic: self.traffic(pool, Some(member)),
            configured: member.weight,
            forwarding: in_kernel.map_or(member.forwarding, |settings| settings.forwarding),
            active_override: real.plan.active_override.as_deref().cloned(),
            checks: real.checks.iter().map(Check::status).collect(),
        }
    }
}

/// Describes why no real server would get new connections if `real` had `weight`. Returns `None` if one would, or if
/// `real` gets none now.
pub(in crate::balancer) fn describe_outage(pool: &Pool, real: &Real, weight: u32) -> Option<String> {
    if !real.is_alive || pool.is_sorry_active() || weight >= real.weight {
        return None;
    }

    let (server, name) = (pool.plan.title(), real.title());
    let remaining = pool.alive_weight() - u64::from(real.weight - weight);
    let quorum = pool.needed_weight();
    match &pool.plan.sorry {
        _ if remaining == 0 => {
            Some(format!("{name} is the last real server of {server} that is up and not drained"))
        }
        Some(sorry) if remaining < quorum => Some(format!(
            "{server} would lose its quorum (weight {remaining} of {quorum}), so its sorry server {} would get all new \
             connections",
            sorry.title()
        )),
        Some(_) | None => None,
    }
}

/// Describes the state of a real server and of the quorum, in reply to an operator's drain or weight override.
pub(in crate::balancer) fn describe_real(pool: &Pool, real: &Real) -> String {
    let (server, name) = (pool.plan.title(), real.title());
    let state = if real.plan.is_quiesced() && pool.plan.settings.scheduler == "dh" {
        format!(
            "{name} has weight 0 in {server}, and `lb_algo dh` REFUSES the new connections that hash to it. To send \
             them to another real server, remove this one from the configuration"
        )
    } else if real.plan.is_drained() && pool.plan.settings.persistence.is_some() {
        format!(
            "{name} is drained in {server}: it gets no new clients, but persistent clients keep connecting to it \
             unless the sysctl net.ipv4.vs.expire_quiescent_template is 1"
        )
    } else if real.plan.is_drained() {
        format!("{name} is drained in {server}: it gets no new connections, and existing ones continue")
    } else if real.is_alive && real.weight != real.plan.weight() {
        format!(
            "{name} is up with weight {} in {server}, not {}: `misc_dynamic` or a `FILE_CHECK` changes its weight",
            real.weight,
            real.plan.weight()
        )
    } else if real.is_alive {
        format!("{name} is up with weight {} in {server}", real.weight)
    } else {
        format!("{name} is down and gets no traffic from {server} ({})", real.reason().reveal())
    };
    if pool.has_quorum {
        return state;
    }
    let (weight, quorum) = (pool.alive_weight(), pool.needed_weight());
    let consequence = match &pool.plan.sorry {
        Some(sorry) => format!("its sorry server {} gets all new connections", sorry.title()),
        None if weight == 0 => "no server gets new connections".to_owned(),
        None => "the remaining real servers get all new connections".to_owned(),
    };
    format!("{state}\n{server} HAS NO QUORUM (weight {weight} of {quorum}): {consequence}")
}
