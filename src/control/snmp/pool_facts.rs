//! What is known of virtual servers at the moment, as values.

use serde::{Deserialize, Serialize};
use vrrpd_proto::balancer::{RealStatus, ServerStatus, Serving, Traffic};

use super::value::Value;
use crate::pools::Pools;

/// What changes by itself of a virtual server, or of one of its real servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum OfServer {
    /// Whether any real server is up.
    IsAlive,
    /// How many are.
    Up,
    /// Whether they are enough.
    HasQuorum,
    /// Whether this real server is up.
    RealIsUp,
    /// What it has in the table.
    Weight,
    /// Checks that have failed.
    Failed,
    /// Checks that have had no result yet.
    NotRun,
    /// One of [`Traffic::counts`].
    Count(u8, Form),
    /// One of [`Traffic::connections`].
    Connections(u8),
    /// One of the sorry server's [`Traffic::counts`].
    SorryCount(u8, Form),
    /// One of the sorry server's [`Traffic::connections`].
    SorryConnections(u8),
}

/// In which type a number is told.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Form {
    /// As far as 32 bits go.
    Gauge,
    /// With 32 bits that wrap.
    Counter,
    /// With 64 bits.
    Long,
    /// The lower half of them.
    Low,
    /// The upper half.
    High,
}

fn is_up(real: &RealStatus) -> bool {
    real.serving != Serving::Down
}

/// `None` for what nobody has told of.
pub(super) fn of_server(pools: &Pools, place: usize, real: Option<usize>, what: OfServer) -> Option<Value> {
    let (server, reals) = pools.at(place)?;
    let up = || reals.iter().filter(|real| is_up(real)).count();
    let one = real.and_then(|place| reals.get(place));
    Some(match what {
        OfServer::IsAlive => Value::truth(up() > 0),
        OfServer::Up => Value::gauge(up()),
        OfServer::HasQuorum => Value::truth(server.has_quorum),
        OfServer::RealIsUp => Value::truth(is_up(one?)),
        OfServer::Weight => {
            let weight = one?.weight.unwrap_or(one?.configured);
            Value::Integer(i32::try_from(weight).unwrap_or(i32::MAX))
        }
        OfServer::Failed => Value::gauge(one?.checks.iter().filter(|check| !check.is_up).count()),
        OfServer::NotRun => Value::gauge(one?.checks.iter().filter(|check| check.last.is_none()).count()),
        OfServer::Count(which, form) => {
            let counts = traffic(server, real, one)?.counts;
            number(*counts.get(usize::from(which))?, form)
        }
        OfServer::Connections(which) => {
            Value::Gauge(*traffic(server, real, one)?.connections.get(usize::from(which))?)
        }
        OfServer::SorryCount(which, form) => {
            number(*sorry_traffic(server)?.counts.get(usize::from(which))?, form)
        }
        OfServer::SorryConnections(which) => {
            Value::Gauge(*sorry_traffic(server)?.connections.get(usize::from(which))?)
        }
    })
}

/// Zeros where nothing was counted: a real server may not be in the table.
fn traffic(server: &ServerStatus, real: Option<usize>, one: Option<&RealStatus>) -> Option<Traffic> {
    match (real, one) {
        (None, _) => server.traffic,
        (Some(_), one) => one?.traffic.or(server.traffic.map(|_| Traffic::default())),
    }
}

/// The sorry server's counters, which are zero while it is not in the IPVS table.
fn sorry_traffic(server: &ServerStatus) -> Option<Traffic> {
    server.sorry_traffic.or(server.traffic.map(|_| Traffic::default()))
}

/// A long number in this type.
pub(super) fn number(number: u64, form: Form) -> Value {
    match form {
        Form::Gauge => Value::gauge(number),
        Form::Counter => Value::counter(number),
        Form::Long => Value::Counter64(number),
        Form::Low => Value::gauge(number & u64::from(u32::MAX)),
        Form::High => Value::gauge(number >> 32),
    }
}
