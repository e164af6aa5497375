//! Runs code in the network namespace of the IPVS table (`net_namespace_ipvs`), which may differ from the
//! daemon's.

use std::thread;

use tokio::runtime::Handle;
use vrrpd_host::resources::shortage;
use vrrpd_sys::kernel;

/// Runs `work` in the named network namespace, usually to open a socket that stays bound to it. `""` is the
/// initial namespace, and `None` the daemon's own. Must be called within the tokio runtime.
///
/// # Errors
/// The namespace cannot be entered, or `work` fails.
pub(super) fn within<T: Send + 'static>(
    namespace: Option<&str>,
    work: impl FnOnce() -> Result<T, String> + Send + 'static,
) -> Result<T, String> {
    let Some(name) = namespace.map(str::to_owned) else { return work() };
    let runtime = Handle::current();
    // A temporary thread enters the namespace, so that the calling thread stays where it is.
    let work = move || {
        let _runtime = runtime.enter();
        let entered = match &*name {
            "" => kernel::enter_first_network_namespace(),
            name => kernel::enter_network_namespace(name),
        };
        entered.map_err(|error| format!("network namespace {name}: {error}"))?;
        work()
    };
    let thread = thread::Builder::new().spawn(work);
    let thread = thread.map_err(|error| format!("cannot create a thread: {}", shortage::describe(&error)))?;
    thread.join().unwrap_or_else(|_| Err("cannot be looked at".to_owned()))
}
