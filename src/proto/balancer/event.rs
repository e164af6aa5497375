//! What the rules hear of.

use std::net::IpAddr;

use vrrpd_model::config::{Model, VirtualServer};

use super::{Change, CheckId, ServerOrder, TableEntry};
use crate::bfd::News;

/// A fact. The time at which it happened goes with it.
#[derive(Debug)]
pub enum Event {
    /// The deadline has passed.
    Due,
    /// A check has ended.
    Checked(CheckId, Outcome),
    /// The kernel did not take a change, for this reason.
    Refused(Change, String),
    /// The kernel's table as it is: others may have changed it.
    Table(Vec<TableEntry>),
    /// The kernel's table after a reload. Every configured entry that differs is corrected.
    Reconcile(Vec<TableEntry>),
    /// An address is on this host now, on whichever interfaces, or on none of them (`ha_suspend`).
    AddressHeld(IpAddr, bool),
    /// The number in a tracked file; 0 when there is no such file.
    File {
        /// `file` of its block.
        path: String,
        /// The number.
        value: i32,
    },
    /// How a `bfd_instance` is.
    Bfd(News),
    /// These orders of people count from now on, and no others.
    Orders(Vec<ServerOrder>),
    /// Balance by this from now on.
    Reload(Box<Model>),
    /// A reload that changes only the listed virtual servers, each of which keeps its index and service. The model provides the
    /// global settings and groups.
    ReloadSome(Box<Model>, Vec<(usize, VirtualServer)>),
    /// Give everything up.
    Stop,
}

/// What a look at a real server found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// All is well; a program may say how much the real server is to get.
    Passed {
        /// The weight that it says.
        weight: Option<u32>,
    },
    /// It does not serve as it should, in words for the log.
    Failed(String),
    /// Nobody can say: something on this host went wrong.
    Unknown(String),
}
