//! Looks up the SNMP values that change at run time in the cached state of the daemon.

use std::net::IpAddr;

use chrono::{TimeDelta, Utc};
use vrrpd_proto::balancer::{RealStatus, ServerState, Traffic};
use vrrpd_proto::engine::InstanceStatus;
use vrrpd_proto::vrrp::{Counters, Reason, State};

use crate::api::Timestamp;
use crate::mib::value::Value;
use crate::mib::variable::{Server, ServerVariable, Variable};
use crate::state::{ServerCache, StateCache, state_number};

/// Resolves a dynamic SNMP value. Returns `None` if the underlying status has not been reported yet.
pub(super) fn resolve(cache: &StateCache, variable: &Variable) -> Option<Value> {
    let instance = |index: u32| ReportedInstance::at(cache, index as usize);
    let state = |index: u32| cache.state_at(index as usize);
    let global = cache.global();

    Some(match *variable {
        Variable::State(index) => Value::Integer(state_number(state(index)?)),
        Variable::Priority(index) => Value::integer(instance(index)?.status.priority.get()),
        Variable::Installed(index) => Value::truth(state(index)? == State::Master),
        Variable::Role(index) => role(instance(index)?.state()?),
        Variable::Master(index, as_bytes) => address(instance(index)?.master_address(), as_bytes),
        Variable::Source(index, as_bytes) => address(instance(index)?.status.source, as_bytes),
        Variable::Since(index) => ticks(instance(index)?.start_time()),
        Variable::UpTime(index) => ticks(instance(index)?.uptime()),
        Variable::MasterReason(index) => instance(index)?.current_master_reason(),
        Variable::LastError(index) => most_frequent_error(&instance(index)?.status.counters),
        Variable::Counted(index, statistic, form) => form.of(statistic.of(&instance(index)?.status.counters)),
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

/// An instance whose status the VRRP process has reported.
struct ReportedInstance<'a> {
    cache: &'a StateCache,
    index: usize,
    status: &'a InstanceStatus,
}

impl<'a> ReportedInstance<'a> {
    fn at(cache: &'a StateCache, index: usize) -> Option<Self> {
        Some(Self { cache, index, status: cache.status_at(index)? })
    }

    fn state(&self) -> Option<State> {
        self.cache.state_at(self.index)
    }

    fn master_address(&self) -> Option<IpAddr> {
        match self.state() {
            Some(State::Master) => self.status.source,
            _ => self.status.master.map(|(address, _)| address),
        }
    }

    /// Returns why the instance became MASTER, or `notMaster`.
    fn current_master_reason(&self) -> Value {
        match self.state() {
            Some(State::Master) => master_reason(self.status.reason),
            _ => Value::Integer(0),
        }
    }

    /// Returns when the instance left INIT or FAULT, measured from the loading of the configuration.
    fn start_time(&self) -> Option<TimeDelta> {
        let Timestamp(started) = self.cache.participating_since(self.index)?;
        let Timestamp(configured) = self.cache.clock().at(self.cache.daemon().configured);
        Some(started - configured)
    }

    /// Returns the time since the instance left INIT or FAULT.
    fn uptime(&self) -> Option<TimeDelta> {
        let Timestamp(started) = self.cache.participating_since(self.index)?;
        Some(Utc::now() - started)
    }
}

/// Numbers a state as VRRP-MIB and VRRPV3-MIB do. They have no FAULT state.
fn role(state: State) -> Value {
    Value::Integer(match state {
        State::Init | State::Fault => 1,
        State::Backup => 2,
        State::Master => 3,
    })
}

/// Returns the VRRPV3-MIB code of the most frequent protocol error, or 0 for none. The higher code wins a tie.
fn most_frequent_error(counters: &Counters) -> Value {
    let errors =
        [(counters.hop_limit_errors, 1), (counters.version_errors, 2), (counters.checksum_errors, 3)];
    match errors.into_iter().max() {
        Some((count, code)) if count > 0 => Value::Integer(code),
        _ => Value::Integer(0),
    }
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
