//! Supplementary groups of scripts: `set_supplementary_groups`, `USER :GROUP` and `USER :`.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

use crate::harness::lab::Lab;
use crate::harness::node::Program;
use crate::harness::protocol::{HIGH, Protocol};
use crate::harness::script::executable;

/// Returns the output of `id -G`, primary group first, in a notify script that runs as `account`. The daemon sees a
/// group database in which root and daemon are also members of group 4712.
fn groups_of_script(global: &str, account: &str) -> String {
    let directory = tempfile::tempdir().unwrap();
    fs::set_permissions(directory.path(), fs::Permissions::from_mode(0o777)).unwrap();
    let [database, output] =
        ["group", "output"].map(|name| directory.path().join(name).display().to_string());
    fs::write(&database, "root:x:0:\ndaemon:x:1:\nsys:x:3:\nextra:x:4712:root,daemon\n").unwrap();
    let script = executable(directory.path(), "hook", &format!("id -G > {output}"));
    let notify = format!("notify_backup {} {account}", script.display());
    let text = Protocol::V3.configuration(1, HIGH, &[&notify]) + &format!("global_defs {{\n{global}\n}}\n");
    let mount = format!("mount --bind {database} /etc/group && exec setpriv --clear-groups \"$@\"");
    let lab = Lab::new(1);
    let _node =
        lab.host(1).start_wrapped(&["unshare", "--mount", "sh", "-c", &mount, "sh"], Program::Subject, &text);
    let read = || fs::read_to_string(&output).unwrap_or_default();
    lab.wait(Duration::from_secs(20), "the script's output", || read().ends_with('\n'));
    read().trim().to_owned()
}

#[test]
fn scripts_get_the_supplementary_groups_of_their_user() {
    for (global, account, groups) in [
        ("", "root", "0"),
        ("", "root :", "0 4712"),
        ("script_user root :", "", "0 4712"),
        ("set_supplementary_groups", "root", "0 4712"),
        ("", "daemon :sys", "3 4712"),
        ("", "daemon", "1 4712"),
    ] {
        assert_eq!(groups_of_script(global, account), groups, "{global:?}, {account:?}");
    }
}
