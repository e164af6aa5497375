//! `static_ipaddress`, `static_routes` and `static_rules`, which stay installed while the daemon runs.

use serde::{Deserialize, Serialize};

use super::{Route, Rule, VirtualAddress};

/// The addresses, routes and rules that do not depend on a VRRP state, in file order.
///
/// The interface of an entry with a `track_group` is added to the `track_interface` list of that group's
/// members.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Statics {
    /// The entries of `static_ipaddress`. Each has its interface (`dev`) set.
    pub addresses: Vec<VirtualAddress>,
    /// The entries of `static_routes`.
    pub routes: Vec<Route>,
    /// The entries of `static_rules`.
    pub rules: Vec<Rule>,
}
