//! Runs lease queries against etcd's JSON gateway (3.4 and later). The caller supplies the HTTP transport.
//!
//! | Key | Value | Lifetime |
//! |--|--|--|
//! | `/vrrpd/NAME/holder` | The holder's address | The holder's lease |
//! | `/vrrpd/NAME/holder/ADDRESS` | A challenge: `PRIORITY ADDRESS`, followed by ` ordered` if manual | 4 s |
//! | `/vrrpd/NAME/mark/NODE` | A fencing record: the lease ID in decimal | Until deleted |

mod api;
mod challenges;
mod error;
mod fencing_records;
mod holder;
pub mod login;
mod query;
mod subject;

pub use api::{Reply, check_response, is_write};
pub use error::Error;
pub use query::run;
pub use subject::Subject;
