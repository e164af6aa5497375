//! Runs code in the network namespace of the IPVS table (`net_namespace_ipvs`), which may differ from the
//! daemon's.

use std::{io, thread};

use tokio::runtime::Handle;
use vrrpd_host::resources::shortage;
use vrrpd_sys::kernel::{self, IpvsError};

/// Why IPVS or its firewall marks cannot be accessed.
#[derive(Debug, thiserror::Error)]
pub(super) enum AccessError {
    #[error("network namespace {name}: {source}")]
    Namespace { name: String, source: io::Error },
    #[error("cannot create a thread: {}", shortage::describe(.0))]
    Thread(io::Error),
    #[error("the thread that accesses the IPVS network namespace panicked")]
    Panicked,
    #[error(transparent)]
    Ipvs(#[from] IpvsError),
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// Runs `work` in the named network namespace, usually to open a socket that stays bound to it. `""` is the
/// initial namespace, and `None` the daemon's own. Must be called within the tokio runtime.
///
/// # Errors
/// The namespace cannot be entered, or `work` fails.
pub(super) fn within<T: Send + 'static>(
    namespace: Option<&str>,
    work: impl FnOnce() -> Result<T, AccessError> + Send + 'static,
) -> Result<T, AccessError> {
    let Some(name) = namespace.map(str::to_owned) else { return work() };
    let runtime = Handle::current();
    // A temporary thread enters the namespace, so that the calling thread stays where it is.
    let work = move || {
        let _runtime = runtime.enter();
        let entered = match &*name {
            "" => kernel::enter_first_network_namespace(),
            name => kernel::enter_network_namespace(name),
        };
        entered.map_err(|source| AccessError::Namespace { name, source })?;
        work()
    };
    let thread = thread::Builder::new().spawn(work).map_err(AccessError::Thread)?;
    thread.join().unwrap_or(Err(AccessError::Panicked))
}
