//! Drops all privileges of a process that parses untrusted input.

use std::io;

use nix::unistd::{Gid, Uid, geteuid, setgid, setgroups, setuid};
use tracing::debug;

/// Switches to the user that `user` returns if this process runs as root, and drops all capabilities permanently.
pub(crate) fn drop_privileges(user: fn() -> (Uid, Gid)) -> io::Result<()> {
    if geteuid().is_root()
        && let Err(error) = switch_user(user())
    {
        // Some containers forbid this. Without capabilities, root can do little more than read its own files.
        debug!("cannot switch to an unprivileged user: {error}");
    }
    // The effective set must be a subset of the permitted one, so it is cleared first.
    for set in [caps::CapSet::Effective, caps::CapSet::Permitted] {
        caps::clear(None, set).map_err(io::Error::other)?;
    }
    Ok(nix::sys::prctl::set_no_new_privs()?)
}

/// The IDs of the user `nobody`. The name is not looked up, because the directory service may be behind a failed network.
pub(crate) fn fallback_user() -> (Uid, Gid) {
    (Uid::from_raw(65_534), Gid::from_raw(65_534))
}

fn switch_user((uid, gid): (Uid, Gid)) -> nix::Result<()> {
    setgroups(&[])?;
    setgid(gid)?;
    setuid(uid)
}
