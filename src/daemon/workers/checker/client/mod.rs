//! Check clients: unprivileged children of the checker process, which run the health checks that parse replies.
//!
//! The checks of real servers have one client, and the probes of `vrrp_script` blocks another. The reply of a real
//! server can therefore neither delay nor forge the result of a probe, on which a VIP depends.
//!
//! `worker` is the client process. The other modules run in its parent.

mod failures;
mod handle;
mod runs;
mod settings;
mod trial;
mod worker;

pub(super) use failures::ClientFailures;
pub(super) use handle::CheckClient;
pub(super) use settings::ClientSettings;
pub(crate) use settings::ProcessSettings;
pub(crate) use trial::try_probes;
pub(crate) use worker::run;
