//! Email alerts (`smtp_alert`). Workers create the alerts, and the supervisor sends them, because it may wait
//! for the server and outlives the workers.
//!
//! There is no TLS or authentication, since `keepalived.conf` has no keywords for them.

mod alert;
mod alerts;
mod dialogue;
mod envelope;
pub mod fuzz;
mod mailer;
mod relay;
mod send;

pub use alert::Alert;
pub use alerts::Alerts;
pub use envelope::Envelope;
pub use mailer::Mailer;
