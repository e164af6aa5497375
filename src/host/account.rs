//! Resolves the user and group names of scripts to numeric IDs.

use std::collections::BTreeSet;
use std::ffi::CString;

use nix::unistd::{Gid, Group, Uid, User, getegid, geteuid, getgrouplist, getgroups};
use serde::{Deserialize, Serialize};

/// The numeric user and group IDs that a process runs with.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Identity {
    pub uid: u32,
    /// Primary group ID.
    pub gid: u32,
    /// Supplementary group IDs.
    pub groups: Vec<u32>,
}

/// Why an account cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum AccountError {
    #[error("user `{0}` does not exist")]
    User(String),
    #[error("group `{0}` does not exist")]
    Group(String),
}

impl Identity {
    /// The account that scripts run as if it exists and the configuration names none.
    pub const DEFAULT_USER: &'static str = "keepalived_script";

    /// Returns the effective IDs of the current process.
    pub fn own() -> Self {
        let groups = getgroups().unwrap_or_default().into_iter().map(Gid::as_raw).collect();
        Self { uid: geteuid().as_raw(), gid: getegid().as_raw(), groups }
    }

    /// Looks up `user` with its supplementary groups. `group` replaces the user's primary group; it may start
    /// with `:`, and `:` alone names no group. As in keepalived, numbers are not accepted as names.
    ///
    /// # Errors
    /// The user or the group does not exist.
    pub fn of(user: &str, group: Option<&str>) -> Result<Self, AccountError> {
        let known = User::from_name(user).ok().flatten();
        let user = known.ok_or_else(|| AccountError::User(user.to_owned()))?;
        let group = group.filter(|word| *word != ":").map(|word| word.strip_prefix(':').unwrap_or(word));
        let gid = match group {
            Some(name) => {
                let known = Group::from_name(name).ok().flatten();
                known.ok_or_else(|| AccountError::Group(name.to_owned()))?.gid
            }
            None => user.gid,
        };
        Ok(Self { uid: user.uid.as_raw(), gid: gid.as_raw(), groups: groups(&user, gid) })
    }

    /// Returns the identity for scripts that have no configured user: [`Self::DEFAULT_USER`] if it exists, or
    /// else that of the current process.
    pub fn default_for_scripts() -> Self {
        Self::of(Self::DEFAULT_USER, None).unwrap_or_else(|_| Self::own())
    }

    /// Replaces the supplementary groups with those that the user database lists for this user.
    pub fn with_listed_groups(self) -> Self {
        match User::from_uid(Uid::from_raw(self.uid)) {
            Ok(Some(user)) => Self { groups: groups(&user, Gid::from_raw(self.gid)), ..self },
            _ => self,
        }
    }

    /// Whether this identity's UID and GID are the effective UID and GID of the current process.
    pub fn has_own_ids(&self) -> bool {
        self.uid == geteuid().as_raw() && self.gid == getegid().as_raw()
    }

    /// Whether the current process already has this user, primary group and set of supplementary groups.
    pub fn is_own(&self) -> bool {
        let all = |groups: &[u32]| groups.iter().copied().chain([self.gid]).collect::<BTreeSet<u32>>();
        self.has_own_ids() && all(&self.groups) == all(&Self::own().groups)
    }
}

fn groups(user: &User, gid: Gid) -> Vec<u32> {
    let name = CString::new(user.name.as_str()).unwrap_or_default();
    let groups = getgrouplist(&name, gid).unwrap_or_else(|_| vec![gid]);
    groups.into_iter().map(Gid::as_raw).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resolves_known_names_and_reports_unknown_ones() {
        let ids = |user, group| Identity::of(user, group).map(|found| (found.uid, found.gid));
        assert_eq!(ids("root", None), Ok((0, 0)));
        assert_eq!(ids("root", Some("daemon")), Ok((0, 1)));
        assert_eq!(ids("root", Some(":daemon")), Ok((0, 1)));
        assert_eq!(ids("daemon", Some(":")), Ok((1, 1)));
        assert_eq!(ids("root", Some(":0")), Err(AccountError::Group("0".into())));
        assert_eq!(ids("0", None), Err(AccountError::User("0".into())));
        assert_eq!(ids("root", Some("0")), Err(AccountError::Group("0".into())));
        assert_eq!(ids("no-such-user", None), Err(AccountError::User("no-such-user".into())));
    }
}
