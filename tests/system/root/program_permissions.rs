//! Which programs a user may execute, and which of them `enable_script_security` accepts.

use std::fs;
use std::os::unix::fs::{PermissionsExt, chown, symlink};
use std::path::{Path, PathBuf};

use tempfile::TempDir;
use vrrpd_host::{BadProgram, Identity, Program, find_program};

const ROOT: Identity = Identity { uid: 0, gid: 0, groups: vec![] };
const OTHER: Identity = Identity { uid: 4711, gid: 4711, groups: vec![] };

/// Creates a directory in `/tmp`, which is sticky, with a world-executable script in it.
fn script_directory() -> (TempDir, PathBuf) {
    let directory = tempfile::Builder::new().permissions(mode(0o755)).tempdir_in("/tmp").unwrap();
    let script = directory.path().join("check.sh");
    fs::write(&script, "#!/bin/sh\n").unwrap();
    fs::set_permissions(&script, mode(0o755)).unwrap();
    (directory, script)
}

fn mode(bits: u32) -> fs::Permissions {
    fs::Permissions::from_mode(bits)
}

fn check(path: &Path, identity: &Identity, script_security: bool) -> Result<PathBuf, BadProgram> {
    find_program(path.to_str().unwrap(), identity, script_security).map(|program| program.written)
}

#[test]
fn reports_why_a_program_cannot_be_executed() {
    let (directory, script) = script_directory();
    assert_eq!(check(&script, &ROOT, true), Ok(script.clone()));
    let missing = directory.path().join("missing");
    assert_eq!(check(&missing, &ROOT, false), Err(BadProgram::Missing));
    assert_eq!(check(&script.join("x"), &ROOT, false), Err(BadProgram::Missing));
    assert_eq!(check(directory.path(), &ROOT, false), Err(BadProgram::NotAFile));
    fs::set_permissions(&script, mode(0o644)).unwrap();
    assert_eq!(check(&script, &ROOT, false), Err(BadProgram::NotExecutable));
}

#[test]
fn permissions_are_those_of_the_account() {
    let (directory, script) = script_directory();
    let member = Identity { groups: vec![4712], ..OTHER };
    let cases = [
        (0o755, 0, 0, &OTHER, true),
        (0o750, 0, 0, &OTHER, false),
        (0o700, 4711, 0, &OTHER, true),
        (0o055, 4711, 4711, &OTHER, false),
        (0o710, 0, 4712, &member, true),
        (0o701, 0, 4712, &member, false),
        (0o001, 4711, 4711, &ROOT, true),
    ];
    for (bits, uid, gid, identity, want) in cases {
        chown(&script, Some(uid), Some(gid)).unwrap();
        fs::set_permissions(&script, mode(bits)).unwrap();
        assert_eq!(check(&script, identity, false).is_ok(), want, "{bits:o} {uid}:{gid} {identity:?}");
    }
    chown(&script, Some(0), Some(0)).unwrap();
    fs::set_permissions(&script, mode(0o755)).unwrap();
    fs::set_permissions(directory.path(), mode(0o700)).unwrap();
    let closed = Err(BadProgram::Closed(directory.path().to_owned()));
    assert_eq!(check(&script, &OTHER, false), closed);
}

#[test]
fn security_refuses_what_another_user_could_exchange() {
    let (directory, script) = script_directory();
    let dir = directory.path().to_owned();
    let cases: [(&Path, u32, u32, u32, bool); 7] = [
        (&script, 0o757, 0, 0, false),
        (&script, 0o775, 0, 0, true),
        (&script, 0o775, 0, 4711, false),
        (&script, 0o755, 4711, 0, false),
        (&dir, 0o777, 0, 0, false),
        (&dir, 0o1777, 0, 0, true),
        (&dir, 0o755, 4711, 0, false),
    ];
    for (path, bits, uid, gid, secure) in cases {
        chown(path, Some(uid), Some(gid)).unwrap();
        fs::set_permissions(path, mode(bits)).unwrap();
        let want = if secure { Ok(script.clone()) } else { Err(BadProgram::Insecure(path.to_owned())) };
        assert_eq!(check(&script, &ROOT, true), want, "{} {bits:o} {uid}:{gid}", path.display());
        assert!(check(&script, &ROOT, false).is_ok(), "without security");
        assert!(check(&script, &OTHER, true).is_ok(), "not as root");
        chown(path, Some(0), Some(0)).unwrap();
        fs::set_permissions(path, mode(0o755)).unwrap();
    }
}

#[test]
fn root_owned_symlinks_are_followed_and_their_targets_checked() {
    let (directory, script) = script_directory();
    let within = |name: &str| directory.path().join(name);
    fs::create_dir(within("real")).unwrap();
    fs::rename(&script, within("real/check.sh")).unwrap();
    symlink("real", within("dir")).unwrap();
    symlink(within("dir/../dir/check.sh"), within("file")).unwrap();
    symlink("loop", within("loop")).unwrap();
    assert!(check(&within("dir/check.sh"), &ROOT, true).is_ok(), "as /bin on a merged-usr system");
    let program = find_program(within("file").to_str().unwrap(), &ROOT, true);
    let (written, real) = (within("file"), within("real/check.sh"));
    assert_eq!(program, Ok(Program { written, real }));
    assert!(matches!(check(&within("loop"), &ROOT, false), Err(BadProgram::Inaccessible { .. })));
    fs::set_permissions(within("real"), mode(0o777)).unwrap();
    assert_eq!(check(&within("file"), &ROOT, true), Err(BadProgram::Insecure(within("real"))));
    fs::set_permissions(within("real"), mode(0o755)).unwrap();
    std::os::unix::fs::lchown(within("dir"), Some(4711), None).unwrap();
    assert_eq!(check(&within("dir/check.sh"), &ROOT, true), Err(BadProgram::Insecure(within("dir"))));
}
