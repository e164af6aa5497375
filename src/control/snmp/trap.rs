//! The type of an SNMP trap, and the variable bindings that all traps share.

use super::message::Message;
use super::mibs::KEEPALIVED;
use super::value::{Oid, Value};
use crate::state::StateCache;

/// `snmpTrapOID.0`, the variable that identifies a trap.
const SNMP_TRAP_OID: [u32; 11] = [1, 3, 6, 1, 6, 3, 1, 1, 4, 1, 0];

/// An SNMP trap: its OID and its variable bindings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Notification {
    pub(super) oid: Oid,
    pub(super) objects: Vec<(Oid, Value)>,
}

impl Notification {
    pub(super) fn append_to(&self, message: Message) -> Message {
        let what = Value::Oid(self.oid.clone());
        self.objects
            .iter()
            .fold(message.value(&SNMP_TRAP_OID, &what), |message, (name, value)| message.value(name, value))
    }
}

/// Returns the root OID of KEEPALIVED-MIB followed by `rest`. keepalived's traps name columns without a row
/// index.
pub(super) fn keepalived_oid(rest: &[u32]) -> Oid {
    [&KEEPALIVED[..], rest].concat()
}

pub(super) fn router_id(cache: &StateCache) -> (Oid, Value) {
    (keepalived_oid(&[1, 2, 0]), Value::from(cache.name()))
}
