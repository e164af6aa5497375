//! `systemd:` services, with unit files and a mock `systemctl`. `tests/guest/systemd.py` uses a real systemd.

use std::fs;
use std::time::Duration;

use vrrpd_test_support::sandbox;

use crate::harness::cli::run_command;
use crate::harness::lab::Lab;
use crate::harness::node::Program;
use crate::harness::script::executable;

const LIMIT: Duration = Duration::from_secs(20);

const UNITS: [(&str, &str); 3] = [
    ("group.service", "[Service]\nType=oneshot\nExecStart=/bin/true\nRemainAfterExit=on\n"),
    ("script.service", "[Service]\nType=forking\nExecStart=/etc/init.d/db start\nRemainAfterExit=yes\n"),
    ("daemon.service", "[Service]\nExecStart=/usr/sbin/db\n"),
];

/// Keeps a file in `/run` for each active unit.
const SYSTEMCTL: &str = r#"
for unit; do :; done
case $1 in
start) touch "/run/$unit" ;;
stop) rm -f "/run/$unit" ;;
is-active) [ -e "/run/$unit" ] ;;
show) echo ActiveState=inactive ;;
esac
"#;

/// Installs the units and the mock in the daemon's own mount namespace. `$0` is their directory.
const INSTALL: &str = r#"mount -t tmpfs -o mode=755 run /run
mkdir -p /run/systemd/system
cp "$0"/*.service /run/systemd/system
mount --bind "$0/systemctl" /usr/bin/systemctl
exec "$@""#;

fn configuration(service_lines: &str) -> String {
    format!(
        "vrrp_instance web {{\n interface eth0\n virtual_router_id 51\n version 3\n advert_int 0.2\n \
         virtual_ipaddress {{\n  10.0.0.100/24\n }}\n}}\nvrrp_service db {{\n {service_lines}\n}}\n\
         vrrp_takeover web {{\n services {{\n  address\n  db\n }}\n}}\n"
    )
}

#[test]
fn a_unit_that_would_not_show_a_failure_is_a_problem_until_its_remedy_is_applied() {
    let (lab, directory) = (Lab::new(1), sandbox::directory());
    for (name, text) in UNITS {
        fs::write(directory.path().join(name), text).unwrap();
    }
    executable(directory.path(), "systemctl", SYSTEMCTL);
    let wrapper = ["unshare", "--mount", "sh", "-ec", INSTALL, directory.path().to_str().unwrap()];
    let node = lab.host(1).start_wrapped(&wrapper, Program::Vrrpd, &configuration("agent systemd:daemon"));
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address("10.0.0.100/24"));

    for (lines, expected) in [
        ("agent systemd:group", "its systemd unit runs no process itself"),
        ("agent systemd:group\ninterval 0", "its systemd unit runs no process itself"),
        ("agent systemd:daemon", "no problems"),
        ("agent systemd:script", "its systemd unit has `RemainAfterExit=yes`"),
        ("agent systemd:script\ninterval 0", "no problems"),
    ] {
        node.write_configuration(&configuration(lines));
        let (status, output) = run_command(&node, &["reload"]);
        assert_eq!(status, Some(0), "{lines}: {output}");
        lab.wait(LIMIT, &format!("{lines}: {expected}"), || {
            let (_, status) = run_command(&node, &["status"]);
            status.contains("RUNNING") && status.contains(expected)
        });
    }
}
