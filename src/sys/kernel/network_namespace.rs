//! Enters a named network namespace created by `ip netns` (`net_namespace`, `-s`).

use std::fs::File;
use std::io;
use std::path::Path;

use nix::sched::{CloneFlags, setns};

/// The directory in which `ip netns` mounts named namespaces.
const NETNS_DIR: &str = "/run/netns";

/// Moves the calling thread into the named network namespace. Threads and processes that it starts later
/// inherit the namespace.
///
/// # Errors
/// The namespace does not exist, or CAP_SYS_ADMIN is missing.
pub fn enter_network_namespace(name: &str) -> io::Result<()> {
    if name.is_empty() || name.contains('/') {
        return Err(io::ErrorKind::InvalidInput.into());
    }
    enter(&Path::new(NETNS_DIR).join(name))
}

/// Moves the calling thread into the network namespace of PID 1.
pub fn enter_first_network_namespace() -> io::Result<()> {
    enter(Path::new("/proc/1/ns/net"))
}

fn enter(path: &Path) -> io::Result<()> {
    let file = File::open(path)?;
    setns(file, CloneFlags::CLONE_NEWNET).map_err(io::Error::from)
}
