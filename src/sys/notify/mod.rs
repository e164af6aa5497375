//! Telling the operator: hooks (`notify*`), FIFOs, mail.
//!
//! In: [`vrrpd_proto::vrrp::Notice`]s with the time they happened. Out: processes, started in the order of the states; lines
//! in FIFOs; mails.
//! Never here: which states there are, a limit on how long a hook may run, accounts (see [`crate::script`]).

mod fifo;
mod hooks;
mod lane;
mod mail;
mod queue;

pub use fifo::{FifoFiles, FifoWriters};
pub use hooks::{HookEnded, Hooks};
pub use mail::{Alert, Alerts, Envelope, Mailer};
