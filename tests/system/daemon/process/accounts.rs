//! The user that the unprivileged processes run as, on hosts with and without a `vrrpd` user.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use nix::sys::stat::Mode;
use nix::unistd::mkfifo;
use tempfile::TempDir;

use crate::daemon::commands::control_commands::run_command_as;
use crate::daemon::process::settings::proc_field;
use crate::daemon::tracking::bfd::{bfd_process, wait_until_listening};
use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::Program;
use crate::harness::protocol::Protocol;

const WARNING: &str = "there is no dedicated user `vrrpd`";
const DEDICATED: &str = "vrrpd:x:4242:4242::/:/bin/false\n";

/// Starts a daemon through `wrapper` with a private `/etc/passwd` that has the line `entry`. Asserts the BFD process's UID,
/// which `uid` derives from the main process's PID, and the number of warnings.
fn assert_account(entry: &str, wrapper: &[&str], uid: fn(u32) -> u32, warnings: usize) {
    let directory = TempDir::new().unwrap();
    fs::write(directory.path().join("passwd"), format!("root:x:0:0::/root:/bin/sh\n{entry}")).unwrap();
    // glibc's Hesiod module finds no user, and hangs if `HESIOD_CONFIG` names a FIFO.
    fs::write(directory.path().join("nsswitch.conf"), "passwd: files hesiod\n").unwrap();
    let mount = r#"for f in passwd nsswitch.conf; do mount --bind "$0/$f" /etc/$f || exit; done; exec "$@""#;
    let by =
        [wrapper, &["unshare", "--mount", "sh", "-c", mount, directory.path().to_str().unwrap()]].concat();
    let text = Protocol::V3.configuration(1, 255, &[]) + "bfd_instance uplink {\nneighbor_ip 10.0.0.2\n}\n";
    let lab = Lab::new(1);
    let node = lab.host(1).start_wrapped(&by, Program::Subject, &text);
    node.wait_for_log("Startup complete");
    wait_until_listening(&lab, &node);
    let uid = uid(node.supervisor().as_raw().cast_unsigned());
    let field = |name| proc_field(bfd_process(&node).unwrap(), "status", name);
    for name in ["Uid", "Gid"] {
        assert_eq!(field(name), format!("{uid} {uid} {uid} {uid}"), "{name}, {entry:?} {wrapper:?}");
    }
    assert_eq!(field("CapBnd"), field("CapPrm"), "{entry:?} {wrapper:?}");
    if uid != 0 {
        fs::set_permissions(node.directory(), fs::Permissions::from_mode(0o755)).unwrap();
        assert_eq!(
            run_command_as(&node, uid, uid, &["reload"]).0,
            Some(4),
            "UID {uid} may not send commands"
        );
    }
    node.signal(Signal::SIGHUP);
    node.wait_for_log("Reload complete");
    assert_eq!(node.count_log(WARNING), warnings, "{entry:?} {wrapper:?}");
}

fn unassigned(pid: u32) -> u32 {
    2_100_000_000 + pid
}

#[test]
fn the_vrrpd_user_is_used_if_the_daemon_can_still_signal_its_children() {
    fails_in_keepalived("the_vrrpd_user_is_used_if_the_daemon_can_still_signal_its_children", || {
        assert_account(DEDICATED, &[], |_| 4242, 0);
        assert_account(DEDICATED, &["setpriv", "--bounding-set=-kill"], |_| 0, 0);
    });
}

#[test]
fn a_missing_vrrpd_user_gives_one_warning_and_an_unassigned_uid() {
    fails_in_keepalived("a_missing_vrrpd_user_gives_one_warning_and_an_unassigned_uid", || {
        for entry in ["nobody:x:65534:65534::/:/bin/false\n", "vrrpd:x:65534:65534::/:/bin/false\n"] {
            assert_account(entry, &[], unassigned, 1);
        }
    });
}

#[test]
fn a_hanging_user_lookup_blocks_neither_the_start_nor_a_reload() {
    fails_in_keepalived("a_hanging_user_lookup_blocks_neither_the_start_nor_a_reload", || {
        let directory = TempDir::new().unwrap();
        let fifo = directory.path().join("hesiod.conf");
        mkfifo(&fifo, Mode::S_IRUSR).unwrap();
        let started = Instant::now();
        assert_account("", &["env", &format!("HESIOD_CONFIG={}", fifo.display())], unassigned, 1);
        assert!(started.elapsed() >= Duration::from_secs(4), "both lookups have timed out");
    });
}
