//! Resolves the dynamic SNMP values from the state cache.

use std::net::IpAddr;
use std::time::Duration;

use chrono::Utc;
use vrrpd_proto::vrrp::{Reason, State};

use super::objects::Variable;
use super::server_values::server_value;
use super::statistics::Statistic;
use super::value::Value;
use crate::state::StateCache;

/// Converts a VRRP state to KEEPALIVED-MIB's `VrrpState`.
pub(super) const fn state(state: State) -> i32 {
    match state {
        State::Init => 0,
        State::Backup => 1,
        State::Master => 2,
        State::Fault => 3,
    }
}

impl StateCache {
    /// Re-sorts the rows that are indexed by ifIndex if the host's interfaces have changed.
    pub(super) fn update_if_indexes(&mut self) {
        if self.links.read() {
            let mut objects = self.take_objects();
            if let Some(objects) = &mut objects {
                objects.update_if_indexes(&|fact| self.snmp_value(fact));
            }
            self.put_objects(objects);
        }
    }

    /// Resolves a value that exists only in VRRP-MIB and VRRPV3-MIB, for the instance at `index`.
    fn rfc_value(&self, fact: &Variable, index: usize) -> Option<Value> {
        let status = self.status_at(index)?;
        let state = self.state_at(index)?;
        let is_master = state == State::Master;
        let own = status.source;
        Some(match fact {
            Variable::Role(_) => Value::Integer(match state {
                State::Init | State::Fault => 1,
                State::Backup => 2,
                State::Master => 3,
            }),
            Variable::Master(_, as_bytes) => {
                let followed = status.master.map(|(address, _)| address);
                address(if is_master { own } else { followed }, *as_bytes)
            }
            Variable::Source(_, as_bytes) => address(own, *as_bytes),
            Variable::Since(_) => {
                let since = self
                    .participating_since(index)
                    .map(|at| at.0.signed_duration_since(self.configured_at()));
                ticks(since.and_then(|since| since.to_std().ok()))
            }
            Variable::UpTime(_) => {
                let since = self.participating_since(index).map(|at| Utc::now().signed_duration_since(at.0));
                ticks(since.and_then(|since| since.to_std().ok()))
            }
            Variable::MasterReason(_) if !is_master => Value::Integer(0),
            Variable::MasterReason(_) => master_reason(status.reason),
            Variable::LastError(_) => {
                let kinds = [
                    (1, Statistic::HopLimitErrors),
                    (2, Statistic::VersionErrors),
                    (3, Statistic::ChecksumErrors),
                ];
                let counted = kinds.map(|(code, count)| (count.of(&status.counters), code));
                let most = counted.into_iter().filter(|(times, _)| *times > 0).max();
                Value::Integer(most.map_or(0, |(_, code)| code))
            }
            Variable::Counted(_, count, long) => counter(count.of(&status.counters), *long),
            _ => return None,
        })
    }

    /// Resolves a dynamic value. Returns `None` if the underlying status has not been reported yet.
    pub(super) fn snmp_value(&self, fact: &Variable) -> Option<Value> {
        let index = |index: u32| usize::try_from(index).ok();
        let overall = self.global();
        match fact {
            Variable::State(one) => Some(Value::Integer(state(self.state_at(index(*one)?)?))),
            Variable::Priority(one) => {
                Some(Value::Integer(self.status_at(index(*one)?)?.priority.get().into()))
            }
            Variable::Installed(one) => Some(Value::truth(self.state_at(index(*one)?)? == State::Master)),
            Variable::Link(name) => Some(Value::Integer(self.links.if_index(name))),
            Variable::Hardware(name) => {
                self.links.mac_address(name).map(|address| Value::Octets(address.to_vec()))
            }
            Variable::Server(server, real, what) => {
                let real = real.map(index);
                server_value(&self.virtual_servers, index(*server)?, real.flatten(), *what)
            }
            Variable::Total(count, long) => {
                Some(counter(self.instances().map(|(_, status)| count.of(&status.counters)).sum(), *long))
            }
            Variable::Role(one)
            | Variable::Master(one, _)
            | Variable::Source(one, _)
            | Variable::Since(one)
            | Variable::UpTime(one)
            | Variable::MasterReason(one)
            | Variable::LastError(one)
            | Variable::Counted(one, ..) => self.rfc_value(fact, index(*one)?),
            Variable::Script(one) => {
                let check = overall.checks.get(index(*one)?)?;
                Some(Value::Integer(match check.passes {
                    Some(true) => 3,
                    Some(false) => 2,
                    None if check.counts => 1,
                    None => 5,
                }))
            }
            Variable::File(one) => Some(Value::Integer(*overall.numbers.get(index(*one)?)?)),
            Variable::Processes(one) => {
                overall.quorums.get(index(*one)?).map(|(count, _)| Value::Integer(signed(*count)))
            }
            Variable::Quorum(one) => overall.quorums.get(index(*one)?).map(|(_, met)| Value::truth(*met)),
        }
    }
}

fn signed(number: u32) -> i32 {
    i32::try_from(number).unwrap_or(i32::MAX)
}

fn counter(number: u64, long: bool) -> Value {
    if long { Value::Counter64(number) } else { Value::counter(number) }
}

/// Returns the VRRPV3-MIB reason why an instance became MASTER: `masterNoResponse` or `priority`. Preemption
/// counts as `masterNoResponse`, because the node also timed out waiting for a higher-priority master.
pub(super) fn master_reason(reason: Reason) -> Value {
    Value::Integer(if matches!(reason, Reason::Silence(..) | Reason::Preempted(..)) { 3 } else { 1 })
}

/// Converts a duration to `TimeTicks` (hundredths of a second). `None` becomes 0.
fn ticks(span: Option<Duration>) -> Value {
    Value::Ticks(u32::try_from(span.unwrap_or_default().as_millis() / 10).unwrap_or(u32::MAX))
}

/// Converts an address to `InetAddress` if `as_bytes` is set, else to `IpAddress`. `None` becomes 0.0.0.0.
pub(super) fn address(address: Option<IpAddr>, as_bytes: bool) -> Value {
    match address {
        Some(IpAddr::V4(address)) if !as_bytes => Value::Address(address),
        None if !as_bytes => Value::Address([0; 4].into()),
        address => Value::address(address.unwrap_or_else(|| [0; 4].into())),
    }
}
