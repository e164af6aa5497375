//! The kernel resources that a MASTER holds: VIPs, routes and rules.

use std::sync::Arc;

use super::{InterfaceAddress, Routing};

/// The addresses, routes and rules of an instance, or the static ones, on the interfaces that exist.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct HeldResources {
    /// The addresses with their interfaces.
    pub addresses: Arc<[InterfaceAddress]>,
    /// The routes, followed by the rules.
    pub routing: Arc<[Routing]>,
}
