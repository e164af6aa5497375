//! Who gets traffic at this moment, in the words that people use: for trials.

use std::net::SocketAddr;

use super::pool::Pool;
use super::{Balancer, CheckId, TableEntry, names};

impl Balancer {
    /// For each virtual server, in the order of the configuration, the servers that get its traffic: real ones, or the one that
    /// says sorry.
    pub fn receivers(&self) -> Vec<Vec<String>> {
        self.pools.iter().map(of_pool).collect()
    }

    /// The real server of a check.
    pub fn looked_at(&self, id: CheckId) -> Option<SocketAddr> {
        let [pool, real, _] = *self.checks.get(&id)?;
        self.pools.get(pool)?.name_of(real).parse().ok()
    }

    /// What the kernel should hold by now, in no order.
    pub fn table(&self) -> Vec<TableEntry> {
        self.table.believed()
    }
}

fn of_pool(pool: &Pool) -> Vec<String> {
    if let Some(sorry) = pool.plan.sorry.as_ref().filter(|_| pool.is_sorry()) {
        return vec![names::title_of_member(&pool.plan.key, sorry.address, sorry.port)];
    }
    let gets_some = |place: &usize| pool.due_to(&pool.reals[*place]).is_some_and(|weight| weight > 0);
    (0..pool.reals.len()).filter(gets_some).map(|place| pool.name_of(place)).collect()
}
