//! Resolves the dynamic SNMP values of virtual servers and real servers.

use serde::{Deserialize, Serialize};
use vrrpd_proto::balancer::{RealStatus, ServerStatus, Serving, Traffic};

use super::value::Value;
use crate::state::ServerCache;

/// A dynamic value of a virtual server or real server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum ServerVariable {
    /// Whether any real server is up.
    IsAlive,
    /// The number of real servers that are up.
    Up,
    /// Whether the virtual server has quorum.
    HasQuorum,
    /// Whether this real server is up.
    RealIsUp,
    /// The real server's weight in the IPVS table.
    Weight,
    /// The number of the real server's health checks that have failed.
    Failed,
    /// The number of the real server's health checks that have no result yet.
    NotRun,
    /// The traffic counter or rate at this index in [`Traffic::counts`].
    Count(u8, Form),
    /// The number of active, inactive or persistent connections, by index in [`Traffic::connections`].
    Connections(u8),
    /// The sorry server's traffic counter or rate at this index in [`Traffic::counts`].
    SorryCount(u8, Form),
    /// The sorry server's number of active, inactive or persistent connections, by index in
    /// [`Traffic::connections`].
    SorryConnections(u8),
}

/// The SNMP type in which a 64-bit counter is exported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Form {
    /// `Gauge32`, saturating.
    Gauge,
    /// `Counter32`, wrapping.
    Counter,
    /// `Counter64`.
    Long,
    /// The lower 32 bits, as `Gauge32`.
    Low,
    /// The upper 32 bits, as `Gauge32`.
    High,
}

fn is_up(real: &RealStatus) -> bool {
    real.serving != Serving::Down
}

/// Resolves a value of the virtual server at `index`. Returns `None` if its status has not been reported.
pub(super) fn server_value(
    pools: &ServerCache,
    index: usize,
    real: Option<usize>,
    variable: ServerVariable,
) -> Option<Value> {
    let (server, reals) = pools.at(index)?;
    let up = || reals.iter().filter(|real| is_up(real)).count();
    let one = real.and_then(|index| reals.get(index));
    Some(match variable {
        ServerVariable::IsAlive => Value::truth(up() > 0),
        ServerVariable::Up => Value::gauge(up()),
        ServerVariable::HasQuorum => Value::truth(server.has_quorum),
        ServerVariable::RealIsUp => Value::truth(is_up(one?)),
        ServerVariable::Weight => {
            let weight = one?.weight.unwrap_or(one?.configured);
            Value::Integer(i32::try_from(weight).unwrap_or(i32::MAX))
        }
        ServerVariable::Failed => Value::gauge(one?.checks.iter().filter(|check| !check.is_up).count()),
        ServerVariable::NotRun => {
            Value::gauge(one?.checks.iter().filter(|check| check.last.is_none()).count())
        }
        ServerVariable::Count(which, form) => {
            let counts = traffic(server, real, one)?.counts;
            number(*counts.get(usize::from(which))?, form)
        }
        ServerVariable::Connections(which) => {
            Value::Gauge(*traffic(server, real, one)?.connections.get(usize::from(which))?)
        }
        ServerVariable::SorryCount(which, form) => {
            number(*sorry_traffic(server)?.counts.get(usize::from(which))?, form)
        }
        ServerVariable::SorryConnections(which) => {
            Value::Gauge(*sorry_traffic(server)?.connections.get(usize::from(which))?)
        }
    })
}

/// Returns the traffic counters of a virtual or real server. A real server that is not in the IPVS table has
/// zeros.
fn traffic(server: &ServerStatus, real: Option<usize>, one: Option<&RealStatus>) -> Option<Traffic> {
    match (real, one) {
        (None, _) => server.traffic,
        (Some(_), one) => one?.traffic.or(server.traffic.map(|_| Traffic::default())),
    }
}

/// Returns the sorry server's counters, which are zero while it is not in the IPVS table.
fn sorry_traffic(server: &ServerStatus) -> Option<Traffic> {
    server.sorry_traffic.or(server.traffic.map(|_| Traffic::default()))
}

/// Converts a 64-bit number to the given SNMP type.
pub(super) fn number(number: u64, form: Form) -> Value {
    match form {
        Form::Gauge => Value::gauge(number),
        Form::Counter => Value::counter(number),
        Form::Long => Value::Counter64(number),
        Form::Low => Value::gauge(number & u64::from(u32::MAX)),
        Form::High => Value::gauge(number >> 32),
    }
}
