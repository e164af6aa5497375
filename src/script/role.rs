//! `vrrpd __script UID GID GROUPS [FILES] [huge-pages] -- PROGRAM NAME ARG...`: become another user, then the program,
//! called NAME, which may have so many FILES open.
//!
//! A child that changes its user between fork and exec must be forked, which copies the page tables of a process that
//! may be large and stalls its timers. This small detour through our own executable lets the worker spawn it instead. It
//! also lets signals through, which a daemon that starts holds back.

use std::ffi::{OsStr, OsString};
use std::io;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

use nix::unistd::{Gid, Uid, setgid, setgroups, setuid};

use super::Identity;
use super::inherited::Inherited;

/// First argument that asks for this role.
pub const SCRIPT_ROLE: &str = "__script";

/// Exit status when the program cannot be executed, as in a shell.
const CANNOT_EXECUTE: u8 = 126;
/// Exit status when the arguments make no sense.
const MISUSED: u8 = 125;

/// Carries out the words after [`SCRIPT_ROLE`]; returns only when that failed, with the status to exit with.
pub fn script_role(args: impl IntoIterator<Item = OsString>) -> u8 {
    let Some(Wish { identity, inherited, words }) = parse(args) else { return MISUSED };
    super::spawn::leave_to_the_oom_killer(&"self");
    // One that cannot be had is no reason to run nothing.
    let _ = inherited.take();
    // An unprivileged daemon cannot change its supplementary groups, but it can still run scripts as its own user.
    if !identity.is_own() && become_user(&identity).is_err() && !identity.has_own_ids() {
        return CANNOT_EXECUTE;
    }
    // Only a failure comes back. `exec` also gives SIGPIPE its default action again.
    let [program, name, args @ ..] = &words[..] else { return MISUSED };
    let error = Command::new(program).arg0(name).args(args).exec();
    if error.raw_os_error() == Some(libc::ENOEXEC) {
        let _ = Command::new(super::spawn::SHELL).arg(program).args(args).exec();
    }
    CANNOT_EXECUTE
}

/// What the arguments ask for.
#[derive(Debug, PartialEq, Eq)]
struct Wish {
    identity: Identity,
    inherited: Inherited,
    /// Program, name, its arguments.
    words: Vec<OsString>,
}

/// The arguments that have `program` run with `identity`, called `name`, with what is `inherited`.
pub(super) fn arguments(
    identity: &Identity,
    inherited: Inherited,
    program: &Path,
    name: &Path,
) -> Vec<OsString> {
    let groups: Vec<String> = identity.groups.iter().map(u32::to_string).collect();
    let words = [SCRIPT_ROLE.into(), identity.uid.to_string(), identity.gid.to_string(), groups.join(",")];
    let words = words.into_iter().map(OsString::from).chain(inherited.words());
    words.chain(["--".into(), program.into(), name.into()]).collect()
}

fn parse(args: impl IntoIterator<Item = OsString>) -> Option<Wish> {
    let mut args = args.into_iter();
    let uid = number(&args.next()?)?;
    let gid = number(&args.next()?)?;
    let groups = args.next()?;
    let groups = groups.to_str()?.split(',').filter(|group| !group.is_empty());
    let groups = groups.map(|group| group.parse().ok()).collect::<Option<Vec<u32>>>()?;
    let inherited: Vec<OsString> = args.by_ref().take_while(|word| word != "--").collect();
    let inherited = Inherited::read(&inherited)?;
    let words: Vec<OsString> = args.collect();
    (words.len() > 1).then_some(Wish { identity: Identity { uid, gid, groups }, inherited, words })
}

fn number(word: &OsStr) -> Option<u32> {
    word.to_str()?.parse().ok()
}

/// Groups first: afterwards the right to change them is gone.
fn become_user(identity: &Identity) -> io::Result<()> {
    let groups: Vec<Gid> = identity.groups.iter().copied().map(Gid::from_raw).collect();
    setgroups(&groups)?;
    setgid(Gid::from_raw(identity.gid))?;
    setuid(Uid::from_raw(identity.uid))?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arguments_say_what_parse_reads() {
        for (groups, files, huge_pages) in
            [(vec![], None, true), (vec![1], Some(1024), false), (vec![1, 4712], Some(u64::MAX), true)]
        {
            let inherited = Inherited { files, huge_pages };
            let identity = Identity { uid: 1, gid: 2, groups };
            let arguments = arguments(&identity, inherited, Path::new("/bin/true"), Path::new("yes"));
            assert_eq!(arguments[0], SCRIPT_ROLE);
            let words = vec!["/bin/true".into(), "yes".into()];
            assert_eq!(parse(arguments.into_iter().skip(1)), Some(Wish { identity, inherited, words }));
        }
    }

    #[test]
    fn words_that_make_no_sense_run_nothing() {
        for line in [
            "",
            "1",
            "1 2",
            "1 2 3",
            "1 2 3 -- /bin/true",
            "x 2 3 -- /bin/true true",
            "1 2 x -- /bin/true true",
            "1 2 3 x -- /bin/true true",
            "1 2 3 4 5 -- /bin/true true",
        ] {
            assert_eq!(script_role(line.split_whitespace().map(OsString::from)), MISUSED, "{line}");
        }
    }
}
