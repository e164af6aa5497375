//! Notifications about state changes: notify scripts (`notify*`), FIFOs and email alerts. They are delivered
//! in the order of the changes.

mod fifo;
mod hooks;
mod instance_queue;
mod mail;
mod queue;

pub use fifo::{FifoFiles, FifoWriters};
pub use hooks::{HookEvent, Hooks};
pub use mail::{Alert, Alerts, Envelope, Mailer};
