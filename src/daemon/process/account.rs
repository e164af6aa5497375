//! Chooses the user and group IDs of the unprivileged processes.
//!
//! Any process with the same UID can kill or stop them, which would cost a lease or the BFD sessions. They therefore never
//! use a shared account such as `nobody`.

use std::fs;
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use caps::{CapSet, Capability, has_cap};
use nix::unistd::{User, geteuid};
use serde::{Deserialize, Serialize};

/// The system user that the packages create.
pub(crate) const USER_NAME: &str = "vrrpd";
/// The UID of `nobody`, and the GID of its group.
const NOBODY: u32 = 65_534;
/// Added to the main process's PID, this gives an ID above the ranges of useradd, SSSD, FreeIPA and systemd.
const UNASSIGNED_BASE: u32 = 2_100_000_000;
/// An ID that Debian and systemd reserve, for user namespaces that map only the first 65,536 IDs.
const RESERVED: u32 = 65_533;
/// Timeout for the lookup of [`USER_NAME`]. A local user is found at once, so only a directory service can exceed it.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);

/// A user ID and its primary group ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Account {
    uid: u32,
    gid: u32,
}

impl Account {
    /// Looks up the user [`USER_NAME`]. Returns `None` if it is missing or an alias of root or `nobody`, or if this
    /// process is not root and so has no use for it.
    ///
    /// A lookup that times out leaves a thread behind, so only the short-lived configuration reader may call this.
    pub(crate) fn look_up() -> Option<Self> {
        if !geteuid().is_root() {
            return None;
        }
        let (sender, receiver) = mpsc::channel();
        thread::Builder::new().spawn(move || drop(sender.send(User::from_name(USER_NAME)))).ok()?;
        let user = receiver.recv_timeout(LOOKUP_TIMEOUT).ok()?.ok()??;
        Self::dedicated(user.uid.as_raw(), user.gid.as_raw())
    }

    fn dedicated(uid: u32, gid: u32) -> Option<Self> {
        // The group root would grant access to root's files.
        let gid = if gid == 0 { uid } else { gid };
        (uid != 0 && uid != NOBODY).then_some(Self { uid, gid })
    }

    /// Returns the account for the children of this process, given the result of [`Self::look_up`]. `None` means that
    /// they keep the current user, because it is not root, cannot be changed, or could then no longer signal them.
    pub(super) fn for_children(named: Option<Self>) -> Option<Self> {
        let required = [Capability::CAP_SETUID, Capability::CAP_SETGID, Capability::CAP_KILL];
        let has = |capability| has_cap(None, CapSet::Effective, capability).unwrap_or(false);
        if !geteuid().is_root() || !required.into_iter().all(has) {
            return None;
        }
        Self::first_mapped(named, std::process::id(), &IdMap::read("uid_map"), &IdMap::read("gid_map"))
    }

    fn first_mapped(named: Option<Self>, pid: u32, uids: &IdMap, gids: &IdMap) -> Option<Self> {
        let unnamed = [UNASSIGNED_BASE + pid, RESERVED].map(|id| Self { uid: id, gid: id });
        named.into_iter().chain(unnamed).find(|one| uids.contains(one.uid) && gids.contains(one.gid))
    }

    pub(super) fn uid(self) -> u32 {
        self.uid
    }

    pub(super) fn gid(self) -> u32 {
        self.gid
    }
}

/// The text of this process's `uid_map` or `gid_map`; see user_namespaces(7). `None` if the kernel has no user namespaces.
struct IdMap(Option<String>);

impl IdMap {
    fn read(name: &str) -> Self {
        Self(fs::read_to_string(format!("/proc/self/{name}")).ok())
    }

    fn contains(&self, id: u32) -> bool {
        let covers = |line: &str| {
            let mut numbers = line.split_whitespace().map(|number| number.parse::<u32>().ok());
            let (first, count) = (numbers.next()??, numbers.nth(1)??);
            Some(id.checked_sub(first)? < count)
        };
        self.0.as_ref().is_none_or(|map| map.lines().any(|line| covers(line) == Some(true)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_alias_of_root_or_nobody_is_not_a_dedicated_account() {
        assert_eq!(Account::dedicated(0, 990), None);
        assert_eq!(Account::dedicated(NOBODY, NOBODY), None);
        assert_eq!(Account::dedicated(990, 0), Some(Account { uid: 990, gid: 990 }));
        assert_eq!(Account::dedicated(990, 991), Some(Account { uid: 990, gid: 991 }));
    }

    #[test]
    fn the_first_account_that_the_user_namespace_maps_is_chosen() {
        let named = Account::dedicated(990, 990);
        for (map, named, expected) in [
            (None, None, Some(2_100_000_042)),
            (Some("0 0 4294967295\n"), named, Some(990)),
            (Some("0 0 4294967295\n"), None, Some(2_100_000_042)),
            (Some("0 1000 1\n1 100000 65536\n"), None, Some(RESERVED)),
            (Some("0 1000 1\n65533 100000 1\n"), named, Some(RESERVED)),
            (Some("0 1000 65533\n65534 100000 1\n"), None, None),
            (Some("0 1000 1\n"), named, None),
        ] {
            let ids = IdMap(map.map(str::to_owned));
            assert_eq!(Account::first_mapped(named, 42, &ids, &ids).map(Account::uid), expected, "{map:?}");
        }
    }
}
