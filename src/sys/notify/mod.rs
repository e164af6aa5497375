//! Notifications about state changes: notify scripts (`notify*`), FIFOs and email alerts. They are delivered
//! in the order of the changes.

mod failures;
mod fifo;
mod instance_queue;
mod mail;
mod queue;
mod runner;

pub use fifo::{FifoFiles, FifoWriters};
#[doc(hidden)]
pub use mail::fuzz;
pub use mail::{Alert, Alerts, Envelope, Mailer};
pub use runner::{NotifyRunEvent, NotifyRunner, RunningScript};
