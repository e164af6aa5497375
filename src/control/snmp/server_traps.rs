//! KEEPALIVED-MIB's traps for virtual servers and real servers.

use vrrpd_proto::balancer::{ServerState, ServerTransition};

use super::resolve::resolve;
use super::trap::{Notification, router_id};
use crate::mib::value::{Oid, Value, keepalived_oid};
use crate::state::StateCache;

/// The value of `virtualServerProtocol` for a virtual server without a protocol.
const NO_PROTOCOL: i32 = 4;
/// The value of `virtualServerQuorumStatus` when the daemon stops.
const QUORUM_SHUTDOWN: i32 = 3;

// Columns of `virtualServerTable`.
const REAL_SERVERS_TOTAL: u32 = 20;
const REAL_SERVERS_UP: u32 = 21;
const QUORUM: u32 = 22;
const QUORUM_STATUS: u32 = 23;

/// Returns the trap for a real server or quorum that went up or down.
pub(super) fn state_change_trap(cache: &StateCache, transition: &ServerTransition) -> Option<Notification> {
    let (server, real) = cache.virtual_servers.position(transition)?;
    let server = ServerRow::at(cache, server)?;
    let status = Value::truth(transition.to != ServerState::Down);
    let up = server.column(REAL_SERVERS_UP)?.1;
    match real {
        Some(real) => server.real_server_trap(real, status, up),
        None => server.quorum_trap(status, up),
    }
}

/// Returns the SNMP traps sent when the virtual servers are removed at shutdown. Each virtual server has one
/// trap for each real server in use, and one for its quorum.
pub(super) fn at_shutdown(cache: &StateCache) -> Vec<Notification> {
    let mut traps = Vec::new();
    let servers = (0..).map_while(|position| cache.virtual_servers.at(position));
    for (position, (status, reals)) in servers.enumerate() {
        let Some(server) = ServerRow::at(cache, position) else { continue };
        let alive = reals.iter().enumerate().filter(|(_, real)| real.state != ServerState::Down);
        let mut up = alive.clone().count();
        let uses_sorry_server = status.sorry.is_some() && !status.has_quorum;
        if cache.description().removes_real_servers_at_stop && !uses_sorry_server {
            for (real, _) in alive {
                up -= 1;
                traps.extend(server.real_server_trap(real, Value::truth(false), Value::gauge(up)));
            }
        }
        traps.extend(server.quorum_trap(Value::Integer(QUORUM_SHUTDOWN), Value::gauge(up)));
    }
    traps
}

/// One row of `virtualServerTable`.
struct ServerRow<'b> {
    cache: &'b StateCache,
    index: u32,
}

impl<'b> ServerRow<'b> {
    fn at(cache: &'b StateCache, position: usize) -> Option<Self> {
        Some(Self { cache, index: u32::try_from(position + 1).ok()? })
    }

    /// Builds `virtualServerQuorumStateChange`. `up` is the number of real servers that are up.
    fn quorum_trap(&self, status: Value, up: Value) -> Option<Notification> {
        let mut objects = self.identification()?;
        objects.push((keepalived_oid(&[3, 3, 1, QUORUM_STATUS]), status));
        objects.extend(self.column(QUORUM));
        objects.extend(self.counts_and_router_id(up));
        Some(Notification { oid: keepalived_oid(&[3, 5, 0, 2]), objects })
    }

    /// Builds `realServerStateChange` for the real server at `position`.
    fn real_server_trap(&self, position: usize, status: Value, up: Value) -> Option<Notification> {
        // A sorry server has the first row.
        let has_sorry_server = self.value(&[3, 4, 1, 2, self.index, 1]) == Some(Value::Integer(2));
        let row = u32::try_from(position + 1).ok()? + u32::from(has_sorry_server);
        let column = |column| {
            Some((keepalived_oid(&[3, 4, 1, column]), self.value(&[3, 4, 1, column, self.index, row])?))
        };
        let mut objects: Vec<_> = [3, 4, 5].into_iter().filter_map(column).collect();
        objects.push((keepalived_oid(&[3, 4, 1, 6]), status));
        objects.extend(self.identification()?);
        objects.extend(self.counts_and_router_id(up));
        Some(Notification { oid: keepalived_oid(&[3, 5, 0, 1]), objects })
    }

    /// Returns the bindings that identify the virtual server: its type, its fwmark, address or group, and its
    /// protocol.
    fn identification(&self) -> Option<Vec<(Oid, Value)>> {
        let columns: &[u32] = match self.column(2)?.1 {
            Value::Integer(1) => &[2, 4],
            Value::Integer(2) => &[2, 5, 6, 7],
            _ => &[2, 3],
        };
        let protocol =
            self.column(8).unwrap_or_else(|| (keepalived_oid(&[3, 3, 1, 8]), Value::Integer(NO_PROTOCOL)));
        Some(columns.iter().filter_map(|column| self.column(*column)).chain([protocol]).collect())
    }

    fn counts_and_router_id(&self, up: Value) -> impl Iterator<Item = (Oid, Value)> {
        let up = (keepalived_oid(&[3, 3, 1, REAL_SERVERS_UP]), up);
        [Some(up), self.column(REAL_SERVERS_TOTAL), Some(router_id(self.cache))].into_iter().flatten()
    }

    fn column(&self, column: u32) -> Option<(Oid, Value)> {
        Some((keepalived_oid(&[3, 3, 1, column]), self.value(&[3, 3, 1, column, self.index])?))
    }

    fn value(&self, name: &[u32]) -> Option<Value> {
        self.cache.snmp_objects()?.get(&keepalived_oid(name), &|variable| resolve(self.cache, variable)).ok()
    }
}
