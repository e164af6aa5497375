//! The type of an SNMP trap, and the variable bindings that all traps share.

use super::message::Message;
use crate::mib::value::{Oid, Value, keepalived_oid};
use crate::state::StateCache;

/// `snmpTrapOID.0`, the variable that identifies a trap.
const SNMP_TRAP_OID: [u32; 11] = [1, 3, 6, 1, 6, 3, 1, 1, 4, 1, 0];

/// An SNMP trap: its OID and its variable bindings. KEEPALIVED-MIB's traps name columns without a row index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Notification {
    pub(super) oid: Oid,
    pub(super) objects: Vec<(Oid, Value)>,
}

impl Notification {
    pub(super) fn append_to(&self, message: Message) -> Message {
        let message = message.value(&SNMP_TRAP_OID, &Value::Oid(self.oid.clone()));
        self.objects.iter().fold(message, |message, (name, value)| message.value(name, value))
    }
}

pub(super) fn router_id(cache: &StateCache) -> (Oid, Value) {
    (keepalived_oid(&[1, 2, 0]), Value::from(cache.description().node.as_str()))
}
