//! Runs lease queries against etcd's JSON gateway (3.4 and later). The caller supplies the HTTP transport.
//!
//! | Key | Value | Lifetime |
//! |--|--|--|
//! | `/vrrpd/NAME/holder` | The holder's address | The holder's lease |
//! | `/vrrpd/NAME/holder/ADDRESS` | A challenge: `PRIORITY ADDRESS`, followed by ` ordered` if manual | 4 s |
//! | `/vrrpd/NAME/holder/candidate/ADDRESS` | An announcement: `candidate PRIORITY ADDRESS` | The lease TTL |
//! | `/vrrpd/NAME/mark/NODE` | A fencing record: the lease ID in decimal | Until deleted |

mod api;
mod candidates;
mod challenges;
mod error;
mod fencing_records;
mod holder;
pub mod login;
mod query;

use std::time::Duration;

pub use api::{Reply, check_response, is_write};
pub use error::Error;
pub use query::run;

/// The parameters common to all etcd queries of one node for one `vrrp_takeover` block.
#[derive(Clone, Copy, Debug)]
pub struct Subject<'a> {
    /// Name of the `vrrp_takeover` block, which is part of every etcd key.
    pub takeover: &'a str,
    /// This node's address, which is stored as the lease holder.
    pub node: &'a str,
    pub ttl: Duration,
    /// The name under which etcd records that this node may need fencing; `None` without fencing.
    pub fence_name: Option<&'a str>,
}

impl Subject<'_> {
    fn holder_key(self) -> String {
        format!("/vrrpd/{}/holder", self.takeover)
    }

    /// Returns the etcd key prefix of preemption requests. They sort directly after the lease holder's key,
    /// so that one range request reads both.
    fn challenge_prefix(self) -> String {
        self.holder_key() + "/"
    }

    fn record_prefix(self) -> String {
        format!("/vrrpd/{}/mark/", self.takeover)
    }
}
