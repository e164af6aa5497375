//! Looks up the SNMP values that change at run time in the cached state of the daemon.

use std::net::IpAddr;

use chrono::{TimeDelta, Utc};
use vrrpd_proto::balancer::{RealStatus, ServerState, Traffic};
use vrrpd_proto::vrrp::{Reason, State};

use super::value::Value;
use super::variable::{Server, ServerVariable, Variable};
use crate::state::{ServerCache, StateCache, state_number};

/// Resolves a dynamic SNMP value. Returns `None` if the underlying status has not been reported yet.
pub(super) fn resolve(cache: &StateCache, variable: &Variable) -> Option<Value> {
    let status = |index: u32| cache.status_at(index as usize);
    let state = |index: u32| cache.state_at(index as usize);
    let is_master = |index| state(index) == Some(State::Master);
    let since = |index| status(index).map(|_| cache.participating_since(index as usize));
    let global = cache.global();
    Some(match *variable {
        Variable::State(index) => Value::Integer(state_number(state(index)?)),
        Variable::Priority(index) => Value::integer(status(index)?.priority.get()),
        Variable::Installed(index) => Value::truth(state(index)? == State::Master),
        Variable::Role(index) => Value::Integer(match status(index).and(state(index))? {
            State::Init | State::Fault => 1,
            State::Backup => 2,
            State::Master => 3,
        }),
        Variable::Master(index, as_bytes) if is_master(index) => address(status(index)?.source, as_bytes),
        Variable::Master(index, as_bytes) => address(status(index)?.master.map(|(from, _)| from), as_bytes),
        Variable::Source(index, as_bytes) => address(status(index)?.source, as_bytes),
        Variable::Since(index) => {
            let configured = cache.clock().at(cache.daemon().configured);
            ticks(since(index)?.map(|at| at.0 - configured.0))
        }
        Variable::UpTime(index) => ticks(since(index)?.map(|at| Utc::now() - at.0)),
        Variable::MasterReason(index) if is_master(index) => master_reason(status(index)?.reason),
        Variable::MasterReason(index) => status(index).map(|_| Value::Integer(0))?,
        Variable::LastError(index) => {
            let counters = &status(index)?.counters;
            let counts = [counters.hop_limit_errors, counters.version_errors, counters.checksum_errors];
            let most_frequent = counts.into_iter().zip(1..).filter(|(count, _)| *count > 0).max();
            Value::Integer(most_frequent.map_or(0, |(_, code)| code))
        }
        Variable::Counted(index, statistic, form) => form.of(statistic.of(&status(index)?.counters)),
        Variable::Total(statistic, form) => {
            form.of(cache.instances().map(|(_, status)| statistic.of(&status.counters)).sum())
        }
        Variable::Server(index, server, variable) => {
            server_value(&cache.virtual_servers, index, server, variable)?
        }
        Variable::IfIndex(ref name) => Value::integer(cache.links.if_index(name)),
        Variable::MacAddress(ref name) => Value::Octets(cache.links.mac_address(name)?.to_vec()),
        Variable::Script(index) => {
            let check = global.scripts.get(index as usize)?;
            Value::Integer(match check.passes {
                Some(true) => 3,
                Some(false) => 2,
                None if check.is_effective => 1,
                None => 5,
            })
        }
        Variable::File(index) => Value::Integer(*global.file_values.get(index as usize)?),
        Variable::Processes(index) => Value::integer(global.processes.get(index as usize)?.0),
        Variable::Quorum(index) => Value::truth(global.processes.get(index as usize)?.1),
    })
}

/// Resolves an SNMP value of the `virtual_server` block at `index`.
fn server_value(cache: &ServerCache, index: u32, server: Server, variable: ServerVariable) -> Option<Value> {
    let (status, reals) = cache.at(index as usize)?;
    // A real or sorry server that is not in the IPVS table has zero counters.
    let zeros = status.traffic.map(|_| Traffic::default());
    let (real, traffic) = match server {
        Server::Virtual => (None, status.traffic),
        Server::Sorry => (None, status.sorry_traffic.or(zeros)),
        Server::Real(index) => reals.get(index as usize).map(|real| (Some(real), real.traffic.or(zeros)))?,
    };
    let is_up = |real: &RealStatus| real.state != ServerState::Down;
    Some(match variable {
        ServerVariable::IsAlive => Value::truth(reals.iter().any(is_up)),
        ServerVariable::Up => Value::gauge(reals.iter().filter(|real| is_up(real)).count()),
        ServerVariable::HasQuorum => Value::truth(status.has_quorum),
        ServerVariable::RealIsUp => Value::truth(is_up(real?)),
        ServerVariable::Weight => Value::integer(real?.weight.unwrap_or(real?.configured)),
        ServerVariable::Failed => Value::gauge(real?.checks.iter().filter(|check| !check.is_up).count()),
        ServerVariable::NotRun => Value::gauge(real?.checks.iter().filter(|one| one.last.is_none()).count()),
        ServerVariable::Count(which, form) => form.of(*traffic?.counts.get(usize::from(which))?),
        ServerVariable::Connections(which) => Value::Gauge(*traffic?.connections.get(usize::from(which))?),
    })
}

/// Returns the VRRPV3-MIB reason why an instance became MASTER: `masterNoResponse` or `priority`. Preemption
/// counts as `masterNoResponse`, because it also happens when the master down timer expires.
pub(super) fn master_reason(reason: Reason) -> Value {
    Value::Integer(if matches!(reason, Reason::MasterDown(..) | Reason::Preempted(..)) { 3 } else { 1 })
}

/// Converts a duration to SNMP `TimeTicks` (hundredths of a second). `None` and negative durations become 0.
fn ticks(span: Option<TimeDelta>) -> Value {
    let hundredths = span.unwrap_or_default().num_milliseconds().max(0) / 10;
    Value::Ticks(u32::try_from(hundredths).unwrap_or(u32::MAX))
}

/// Converts an address to `InetAddress` if `as_bytes` is set, else to `IpAddress`. `None` becomes 0.0.0.0.
pub(super) fn address(address: Option<IpAddr>, as_bytes: bool) -> Value {
    match address.unwrap_or(IpAddr::from([0_u8; 4])) {
        IpAddr::V4(address) if !as_bytes => Value::Address(address),
        address => Value::address(address),
    }
}
