//! The type of an SNMP trap, and the variable bindings that all traps share.

use super::message::Message;
use super::mibs::KEEPALIVED;
use super::value::{Oid, Value};
use crate::state::Board;

/// `snmpTrapOID.0`, the variable that identifies a trap.
//=> SNMP_TRAP_OID
const WHAT: [u32; 11] = [1, 3, 6, 1, 6, 3, 1, 1, 4, 1, 0];

/// An SNMP trap: its OID and its variable bindings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Notification {
    //=> oid
    pub(super) what: Oid,
    pub(super) objects: Vec<(Oid, Value)>,
}

impl Notification {
    //=> append_to
    pub(super) fn written(&self, message: Message) -> Message {
        let what = Value::Name(self.what.clone());
        self.objects
            .iter()
            .fold(message.value(&WHAT, &what), |message, (name, value)| message.value(name, value))
    }
}

/// Returns the OID `rest` below KEEPALIVED-MIB. keepalived's traps name columns without a row index.
//=> keepalived_oid
pub(super) fn of(rest: &[u32]) -> Oid {
    [&KEEPALIVED[..], rest].concat()
}

pub(super) fn router_id(cache: &Board) -> (Oid, Value) {
    (of(&[1, 2, 0]), Value::from(cache.name()))
}
