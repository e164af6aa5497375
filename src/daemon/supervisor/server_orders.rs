//! What people have ordered for real servers, in a file that outlives all processes: who is drained stays so over a
//! reload, a death and a restart, until somebody takes it back, its time is over or the machine boots.

use std::io;

use serde::{Deserialize, Serialize};
use tracing::{info, warn};
use vrrpd_control::is_called;
use vrrpd_model::config::Model;
use vrrpd_model::units::Instant;
use vrrpd_proto::balancer::{ServerOrder, titles};

use crate::daemon::process::run_files::RunFile;

/// The file as it is written, with names: its reader may be another build.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Written {
    orders: Vec<ServerOrder>,
}

/// All that count.
#[derive(Debug, Default)]
pub(in crate::daemon) struct ServerOrders {
    file: Option<RunFile>,
    orders: Vec<ServerOrder>,
}

/// Why an order does not count.
#[derive(Debug, PartialEq, Eq)]
pub(in crate::daemon) enum NotTaken {
    /// There is no such server; a name that may have been meant.
    Unknown(String, Option<String>),
    /// It could not be written down.
    Unwritten(String),
}

impl ServerOrders {
    /// Those that a predecessor left. A damaged file counts as none: whoever serves too much serves at least.
    pub(in crate::daemon) fn left_in(file: Option<RunFile>) -> Self {
        let Some(file) = file else { return Self::default() };
        let read = file.read().and_then(|text| match text {
            Some(text) => serde_json::from_slice::<Written>(&text).map_err(io::Error::from),
            None => Ok(Written::default()),
        });
        let Written { orders } = read.unwrap_or_else(|error| {
            warn!("real servers are as their file says; ignoring {file}: {error}");
            Written::default()
        });
        Self { file: Some(file), orders }
    }

    pub(in crate::daemon) fn all(&self) -> &[ServerOrder] {
        &self.orders
    }

    /// Finds out which servers are meant by these names.
    pub(in crate::daemon) fn meant(
        model: &Model,
        server: &str,
        real: &str,
    ) -> Result<(String, String), NotTaken> {
        let unknown = |what: &str, name: &str, names: &[String]| {
            let meant = vrrpd_model::text::nearest(name, names.iter().map(String::as_str));
            NotTaken::Unknown(format!("no {what} \"{name}\""), meant.map(ToOwned::to_owned))
        };
        let all: Vec<(String, Vec<String>)> = titles(model).collect();
        let mut called = all.iter().filter(|(title, _)| is_called(title, server));
        let Some((title, _)) = called.next() else {
            let names: Vec<String> = all.into_iter().map(|(title, _)| title).collect();
            return Err(unknown("virtual server", server, &names));
        };
        if let Some((other, _)) = called.find(|(other, _)| other != title) {
            let message = format!("\"{server}\" may be {title} or {other}");
            return Err(NotTaken::Unknown(message, None));
        }
        // The IPv4 and the IPv6 service of a fwmark have the same title.
        let same_title = all.iter().filter(|(other, _)| other == title);
        let reals: Vec<String> = same_title.flat_map(|(_, reals)| reals.clone()).collect();
        match reals.iter().find(|name| is_called(name, real)) {
            Some(real) => Ok((title.clone(), real.clone())),
            None => Err(unknown(&format!("real server of {title} is called"), real, &reals)),
        }
    }

    /// From now on this counts for a real server, or nothing but the file and its checks.
    pub(in crate::daemon) fn set(
        &mut self,
        now: Instant,
        (server, real): (&str, &str),
        order: Option<ServerOrder>,
    ) -> Result<(), NotTaken> {
        let goes_on = |known: &&ServerOrder| {
            (known.server != server || known.real != real) && known.until.is_none_or(|until| until > now)
        };
        let orders: Vec<ServerOrder> = self.orders.iter().filter(goes_on).cloned().chain(order).collect();
        self.write(&orders).map_err(|error| NotTaken::Unwritten(error.to_string()))?;
        self.orders = orders;
        Ok(())
    }

    /// Forgets what was ordered for servers that are not in this configuration; answers whether there were any.
    pub(in crate::daemon) fn forget_others(&mut self, model: &Model) -> bool {
        if self.orders.is_empty() {
            return false;
        }
        let mut known = std::collections::HashMap::<String, Vec<String>>::new();
        for (title, reals) in titles(model) {
            known.entry(title).or_default().extend(reals);
        }
        let before = self.orders.len();
        self.orders.retain(|order| {
            let stays = known.get(&order.server).is_some_and(|reals| reals.contains(&order.real));
            if !stays {
                info!("{} of {} is gone, and so is its order: {order}", order.real, order.server);
            }
            stays
        });
        let forgets = self.orders.len() != before;
        if forgets && let Err(error) = self.write(&self.orders) {
            warn!("what was ordered for real servers cannot be written: {error}");
        }
        forgets
    }

    /// The kernel has it before this answers: memory needs no more.
    fn write(&self, orders: &[ServerOrder]) -> io::Result<()> {
        let Some(file) = &self.file else {
            return Err(io::Error::other("there is no memory that outlives the daemon"));
        };
        if orders.is_empty() {
            file.remove();
            return Ok(());
        }
        let text = serde_json::to_vec(&Written { orders: orders.to_vec() })?;
        file.replace(&text).map(drop)
    }
}

#[cfg(test)]
#[path = "server_orders_tests.rs"]
mod tests;
