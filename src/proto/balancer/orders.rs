//! Operator overrides for real servers (drain or weight), which take precedence over the configuration.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tracing::info;
use vrrpd_model::units::Instant;

use super::balancer::{Balancer, Phase};
use super::history::Cause;
use super::plan::{Member, Plan, RealPlan, Whole};
use super::pool::settle;
use super::{Action, names};

/// An operator override for one real server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
//=> ServerOverride
pub struct ServerOrder {
    /// The display name of the virtual server.
    pub server: String,
    /// The display name of the real server.
    pub real: String,
    pub task: ServerTask,
    /// The user who set the override.
    pub by: String,
    /// The reason that the user gave, if any.
    pub reason: Option<String>,
    /// When the override was set.
    pub since: Instant,
    /// When the override expires.
    pub until: Option<Instant>,
}

/// The effect of an override on a real server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
//=> OverrideKind
pub enum ServerTask {
    /// Send no new connections to the server, and keep the existing ones.
    Drain,
    /// Use this weight instead of the configured one.
    Weight(u32),
}

impl fmt::Display for ServerTask {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Drain => f.write_str("drain"),
            Self::Weight(weight) => write!(f, "weight {weight}"),
        }
    }
}

impl fmt::Display for ServerOrder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} by {}", self.task, self.by)?;
        self.reason.as_ref().map_or(Ok(()), |reason| write!(f, ": {reason}"))
    }
}

/// All that count, by virtual and real server.
#[derive(Debug, Default)]
pub(super) struct Orders(HashMap<(String, String), Arc<ServerOrder>>);

impl Orders {
    /// Puts each where it belongs.
    pub(super) fn enter(&self, plans: &mut [Whole]) {
        let own = |plan: &Plan, member: &Member| {
            let key = || (plan.title(), names::title_of_member(&plan.key, member.address, member.port));
            if self.0.is_empty() { None } else { self.0.get(&key()).cloned() }
        };
        for (plan, reals) in plans {
            reals.iter_mut().for_each(|(real, _)| real.order = own(plan, &real.member));
        }
    }

    /// When the next one ends by itself.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.0.values().filter_map(|order| order.until).min()
    }
}

impl RealPlan {
    /// Whether an operator has drained the server.
    pub(super) fn is_drained(&self) -> bool {
        self.order.as_ref().is_some_and(|order| order.task == ServerTask::Drain)
    }

    /// The base weight, configured or overridden, which health checks may adjust.
    pub(super) fn weight(&self) -> u32 {
        match self.order.as_ref().map(|order| order.task) {
            Some(ServerTask::Weight(weight)) => weight,
            Some(ServerTask::Drain) | None => self.member.weight,
        }
    }
}

impl Balancer {
    /// From now on these count and no others.
    pub(super) fn obey(&mut self, now: Instant, orders: Vec<ServerOrder>, out: &mut Vec<Action>) {
        let orders = orders.into_iter().map(|order| {
            let key = (order.server.clone(), order.real.clone());
            (key, Arc::new(order))
        });
        self.orders = Orders(orders.collect());
        if let Phase::New(plans, _) = &mut self.phase {
            return self.orders.enter(plans);
        }
        self.carry_out(now, out);
    }

    /// Ends those whose time has passed.
    pub(super) fn end_orders(&mut self, now: Instant, out: &mut Vec<Action>) {
        if self.orders.deadline().is_none_or(|at| at > now) {
            return;
        }
        self.orders.0.retain(|(server, real), order| {
            let goes_on = order.until.is_none_or(|until| until > now);
            if !goes_on {
                info!("{real} of {server} is as the file says again: the time of an order is over ({order})");
            }
            goes_on
        });
        self.carry_out(now, out);
    }

    fn carry_out(&mut self, now: Instant, out: &mut Vec<Action>) {
        let count = self.pools.len();
        for pool in &mut self.pools {
            let (title, mut changed) = (pool.plan.title(), Vec::new());
            for place in 0..pool.reals.len() {
                let order = self.orders.0.get(&(title.clone(), pool.name_of(place)));
                let known = &mut pool.reals[place].plan.order;
                if known.as_ref() != order {
                    *known = order.cloned();
                    changed.push(place);
                }
            }
            if changed.is_empty() {
                continue;
            }
            for place in &changed {
                pool.note_weight(*place);
                pool.ask(*place, &mut self.table);
            }
            settle(&mut self.table, out);
            pool.keep_quorum(&mut self.table, out);
            pool.look_back(now, changed, Cause::Order, count, out);
        }
    }

    /// How a real server is after an order for it, in sentences for who gave it; nothing when there is none of this name.
    pub fn told_of(&self, server: &str, real: &str) -> Option<String> {
        // The IPv4 and the IPv6 service of a fwmark have the same title.
        let (pool, place) =
            self.pools.iter().filter(|pool| pool.plan.title() == server).find_map(|pool| {
                Some((pool, (0..pool.reals.len()).find(|place| pool.name_of(*place) == real)?))
            })?;
        let known = &pool.reals[place];
        let how = if known.plan.is_drained() {
            format!("{real} gets no new connections of {server}; those that are there go on")
        } else if known.is_alive {
            format!("{real} is up with weight {} in {server}", known.weight)
        } else {
            format!("{real} is down, so it gets nothing of {server} ({})", known.why())
        };
        if pool.has_quorum {
            return Some(how);
        }
        let (weight, quorum) = (pool.alive(), pool.plan.quorum);
        let who = match &pool.plan.sorry {
            Some(sorry) => format!(
                "its sorry server {} gets all new connections",
                names::title_of_member(&pool.plan.key, sorry.address, sorry.port)
            ),
            None if weight == 0 => "no server gets new connections".to_owned(),
            None => "those that are left get all new connections".to_owned(),
        };
        Some(format!("{how}\n{server} HAS NO QUORUM (weight {weight} of {quorum}): {who}"))
    }
}
