//! Settings of the nftables table that drops packets to VIPs when accept mode is off.

use serde::{Deserialize, Serialize};

/// Name and chain settings of the nftables table (`nftables`, `nftables_priority`, `nftables_counters`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FirewallTable {
    /// Table name, 1 to 254 bytes. It is used in both the `ip` and the `ip6` family.
    pub name: String,
    /// Chain priority. Chains with a lower value run first on the same hook.
    pub priority: i32,
    /// Add a packet counter to each rule.
    pub counters: bool,
}

impl FirewallTable {
    /// Default name of the nftables table.
    pub const NAME: &str = "keepalived";
    /// Default of `nftables_priority`: just before the standard `filter` priority.
    pub const PRIORITY: i32 = -1;
}

impl Default for FirewallTable {
    fn default() -> Self {
        Self { name: Self::NAME.to_owned(), priority: Self::PRIORITY, counters: false }
    }
}
