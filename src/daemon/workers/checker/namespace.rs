//! The network namespace in which packets are balanced (`net_namespace_ipvs`), which may be another than ours.

use std::thread;

use tokio::runtime::Handle;
use vrrpd_host::resources::shortage;
use vrrpd_sys::kernel;

/// Does `work` in the namespace of this name, as a rule to open a socket, which stays there; "" is the first one. Needs
/// the runtime.
///
/// # Errors
/// There is no such namespace, or what `work` says.
pub(super) fn within<T: Send + 'static>(
    namespace: Option<&str>,
    work: impl FnOnce() -> Result<T, String> + Send + 'static,
) -> Result<T, String> {
    let Some(name) = namespace.map(str::to_owned) else { return work() };
    let runtime = Handle::current();
    // A thread of its own enters it and ends there.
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
