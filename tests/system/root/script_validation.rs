//! Verifies that the configuration test (`-t`) reports exactly the scripts that the daemon disables at
//! startup.

use std::ffi::OsStr;
use std::fs::{self, Permissions};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use tempfile::TempDir;
use vrrpd_config::{Level, Reading, Request, read};
use vrrpd_sys::script::ScriptPermissions;
use vrrpd_test_support::sandbox;

use crate::harness::script::write_executable;

/// Test cases: a script, its user, `enable_script_security`, and whether the script may run. In a script, `@` stands
/// for the test directory (see [`files`]), and `~` for a relative path to it.
const CASES: &[(&str, &str, bool, bool)] = &[
    ("@/good", "root", true, true),
    ("@/good", "daemon", true, true),
    ("@/good", "nobody-of-this-name", false, false),
    ("@/good", "1", false, false),
    ("@/missing", "root", false, false),
    ("@/good/below", "root", false, false),
    ("@/closed", "root", false, false),
    ("@/plain", "root", false, false),
    ("@/owners", "root", true, true),
    ("@/owners", "daemon", true, false),
    // A directory that the user cannot search.
    ("@/closed/good", "root", true, true),
    ("@/closed/good", "daemon", false, false),
    ("@/link", "root", true, true),
    ("@/link", "daemon", true, true),
    ("@/into_closed", "root", true, true),
    ("@/into_closed", "daemon", true, false),
    // A world-writable directory.
    ("@/open/good", "root", false, true),
    ("@/open/good", "root", true, false),
    ("@/open/good", "daemon", true, true),
    ("true", "root", true, true),
    ("true", "daemon", true, true),
    ("vrrpd-is-no-such-program", "root", false, false),
    ("~/good", "root", true, true),
    ("~/missing", "root", false, false),
    ("@/caf\u{e9}", "daemon", true, true),
    // The name is in Latin-1, which is invalid UTF-8.
    ("@/caf\u{0}", "daemon", true, true),
];

fn files() -> TempDir {
    let mode = Permissions::from_mode;
    let directory = tempfile::Builder::new().permissions(mode(0o755)).tempdir_in("/tmp").unwrap();
    let at = |name: &str| directory.path().join(name);
    for (name, bits) in [("closed", 0o700), ("open", 0o777)] {
        fs::create_dir(at(name)).unwrap();
        fs::set_permissions(at(name), mode(bits)).unwrap();
    }
    let latin = directory.path().join(OsStr::from_bytes(b"caf\xe9"));
    let names = ["good", "closed/good", "open/good", "plain", "owners", "caf\u{e9}"].map(at);
    for path in names.iter().chain([&latin]) {
        write_executable(path, "#!/bin/sh\n");
    }
    fs::set_permissions(at("plain"), mode(0o644)).unwrap();
    fs::set_permissions(at("owners"), mode(0o700)).unwrap();
    symlink("good", at("link")).unwrap();
    symlink("closed/good", at("into_closed")).unwrap();
    directory
}

fn relative(directory: &Path) -> PathBuf {
    let up = std::env::current_dir().unwrap().components().skip(1).map(|_| "..").collect::<PathBuf>();
    up.join(directory.strip_prefix("/").unwrap())
}

fn reading(file: &Path, level: Level) -> Reading {
    let request = Request {
        file,
        config_id: "node1",
        has_explicit_id: false,
        strict_includes: false,
        level,
        vrrp_only: false,
        namespace: None,
    };
    read(&request)
}

#[test]
fn a_check_names_the_scripts_that_a_start_leaves_out() {
    sandbox::enter();
    let directory = files();
    let (here, there) =
        (directory.path().display().to_string(), relative(directory.path()).display().to_string());
    let file = directory.path().join("k.conf");
    let instance = "interface eth0\nvirtual_router_id 51\nvirtual_ipaddress {\n192.0.2.100\n}\n}\n";
    for (script, user, secure, runs) in CASES {
        let path = script.replace('@', &here).replace('~', &there);
        let security = if *secure { "enable_script_security" } else { "" };
        let global = format!("global_defs {{\ndynamic_interfaces\n{security}\n}}\n");
        for (what, text) in [
            (
                "check",
                format!("vrrp_script s {{\nscript {path}\nuser {user}\n}}\nvrrp_instance V {{\n{instance}"),
            ),
            ("hook", format!("vrrp_instance V {{\nnotify {path} {user}\n{instance}")),
        ] {
            let text: Vec<u8> =
                (global.clone() + &text).bytes().map(|byte| if byte == 0 { 0xe9 } else { byte }).collect();
            fs::write(&file, text).unwrap();
            // The offline level removes no scripts from the model, so the startup check sees every configured
            // script.
            let all = ScriptPermissions::of(&reading(&file, Level::Offline).model.unwrap());
            let checked = reading(&file, Level::Host);
            let named =
                checked.problems.iter().any(|problem| ["script", "unknown-user"].contains(&problem.code));
            let started = all.refusals().count() == 0 && all.has_vrrp_scripts();
            let problems: Vec<String> = checked.problems.iter().map(ToString::to_string).collect();
            assert_eq!((!named, started), (*runs, *runs), "{what} {script:?} as {user}: {problems:?}");
        }
    }
}
