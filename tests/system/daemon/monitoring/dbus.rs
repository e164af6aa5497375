//! keepalived's D-Bus interface, tested with the reference implementation's bus and clients.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tempfile::TempDir;

use crate::harness::cli::run_command;
use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};

const LIMIT: Duration = Duration::from_secs(20);
const NOBODY_UID: u32 = 65_534;
/// The only user whose calls to the daemon object the test bus rejects.
const DENIED_USER: u32 = 1;
const INSTANCE: &str = "/org/keepalived/Vrrp1/Instance/eth0/51/IPv4";
const DAEMON: &str = "/org/keepalived/Vrrp1/Vrrp";

fn configuration(more: &str) -> String {
    format!(
        "global_defs {{\nvrrp_version 3\n{more}}}\nvrrp_instance web {{\ninterface eth0\nvirtual_router_id 51\n\
         advert_int 0.1\npriority 100\nvirtual_ipaddress {{\n10.0.0.100/24\n}}\n}}\n"
    )
}

/// A private bus and a monitor of its signals. Both are killed when the test ends.
struct Bus {
    directory: TempDir,
    processes: Vec<Child>,
}

impl Drop for Bus {
    fn drop(&mut self) {
        self.kill();
    }
}

impl Bus {
    /// Writes the bus configuration without starting the bus.
    fn new() -> Self {
        let directory = TempDir::with_prefix("vrrpd-lab-").unwrap();
        fs::set_permissions(directory.path(), Permissions::from_mode(0o755)).unwrap();
        let text = format!(
            "<busconfig><listen>{}</listen><auth>EXTERNAL</auth><policy context=\"default\"><allow user=\"*\"/>\
             <allow own=\"*\"/><allow send_destination=\"*\"/><allow eavesdrop=\"true\"/></policy>\
             <policy user=\"{DENIED_USER}\"><deny send_interface=\"org.keepalived.Vrrp1.Vrrp\"/></policy></busconfig>",
            Self::address(&directory)
        );
        fs::write(directory.path().join("bus.conf"), text).unwrap();
        Self { directory, processes: Vec::new() }
    }

    fn address(directory: &TempDir) -> String {
        format!("unix:path={}", directory.path().join("bus").display())
    }

    fn start_bus(&mut self, lab: &Lab) {
        let file = self.directory.path().join("bus.conf");
        let mut daemon = Command::new("dbus-daemon");
        daemon.args(["--nofork", "--nopidfile"]).arg(format!("--config-file={}", file.display()));
        self.processes.push(daemon.stderr(Stdio::null()).spawn().expect("dbus is installed"));
        // The socket's file exists before the bus listens, and dbus-monitor tries to connect only once.
        lab.wait(LIMIT, "the bus listens", || UnixStream::connect(self.directory.path().join("bus")).is_ok());
        let output = File::create(self.directory.path().join("said")).unwrap();
        let mut monitor = Command::new("dbus-monitor");
        monitor.args(["--address", &Self::address(&self.directory), "type=signal"]);
        self.processes.push(monitor.stdout(output).stderr(Stdio::null()).spawn().unwrap());
        lab.wait(LIMIT, "the monitor is connected", || !self.monitor_output().is_empty());
    }

    fn kill(&mut self) {
        for mut process in self.processes.drain(..) {
            let _ended = process.kill().and_then(|()| process.wait());
        }
        let _gone = fs::remove_file(self.directory.path().join("bus"));
    }

    /// Starts a daemon that uses this bus as its system bus.
    fn start(&self, lab: &Lab, number: u8, text: &str) -> Node {
        let address = format!("DBUS_SYSTEM_BUS_ADDRESS={}", Self::address(&self.directory));
        lab.host(number.into()).start_wrapped(&["env", &address], Program::Subject, text)
    }

    fn monitor_output(&self) -> String {
        fs::read_to_string(self.directory.path().join("said")).unwrap()
    }

    /// Returns the instance states and the daemon signals that the monitor has received.
    fn signals(&self) -> (Vec<String>, Vec<String>) {
        let output = self.monitor_output();
        let lines: Vec<&str> = output.lines().collect();
        let is_status = |line: &&[&str]| line[0].ends_with("member=VrrpStatusChange");
        let states = lines.windows(2).filter(is_status).map(|line| line[1].trim().replace("uint32 ", ""));
        let of_daemon = lines.iter().filter_map(|line| line.split_once("Vrrp1.Vrrp; member=Vrrp"));
        (states.collect(), of_daemon.map(|(_, member)| member.to_owned()).collect())
    }

    /// Calls the method `member` of the object `path` as `user`, and returns the reply or the error.
    fn call(&self, user: u32, path: &str, member: &str, words: &[&str]) -> String {
        let mut command = Command::new("dbus-send");
        command.arg(format!("--bus={}", Self::address(&self.directory)));
        command.args(["--print-reply=literal", "--dest=org.keepalived.Vrrp1", path, member]).args(words);
        let output = command.uid(user).output().unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap().trim().to_owned()
    }

    /// Calls a method as root and disconnects without waiting for the reply.
    fn call_and_disconnect(&self, path: &str, member: &str) {
        let mut command = Command::new("dbus-send");
        command.arg(format!("--bus={}", Self::address(&self.directory)));
        command.args(["--type=method_call", "--dest=org.keepalived.Vrrp1", path, member]);
        assert!(command.status().unwrap().success());
    }

    fn state(&self) -> String {
        let words = ["string:org.keepalived.Vrrp1.Instance", "string:State"];
        self.call(NOBODY_UID, INSTANCE, "org.freedesktop.DBus.Properties.Get", &words)
    }

    /// Queries the name and state of the instance with this VRID over D-Bus, and joins them with a space.
    fn name_and_state(&self, vrid: u8) -> String {
        let path = INSTANCE.replace("51", &vrid.to_string());
        let interface = ["string:org.keepalived.Vrrp1.Instance"];
        let reply = self.call(0, &path, "org.freedesktop.DBus.Properties.GetAll", &interface);
        let values = reply.split("struct {").skip(1);
        let strings = values.filter_map(|value| value.split('}').next()?.split_whitespace().last());
        strings.collect::<Vec<_>>().join(" ")
    }

    /// The values of all `VrrpStatusChange` signals of the instance with this VRID.
    fn statuses(&self, vrid: u8) -> Vec<String> {
        let output = self.monitor_output();
        let lines: Vec<&str> = output.lines().collect();
        let signals = lines.windows(2).filter(|pair| pair[0].contains(&format!("/{vrid}/IPv4;")));
        signals.map(|pair| pair[1].trim().replace("uint32 ", "")).collect()
    }
}

fn strings(text: &[&str]) -> Vec<String> {
    text.iter().map(|word| (*word).to_owned()).collect()
}

#[test]
fn a_late_or_restarted_bus_shows_instances_as_keepalived_does() {
    fails_in_keepalived("a_late_or_restarted_bus_shows_instances_as_keepalived_does", || {
        let (lab, mut bus) = (Lab::new(1), Bus::new());
        let node = bus.start(&lab, 1, &configuration("enable_dbus\n"));
        lab.wait(LIMIT, "the node holds the VIP without a bus", || node.has_address("10.0.0.100/24"));
        lab.wait(LIMIT, "the event is logged", || node.count_log("Cannot connect to D-Bus, retrying") == 1);
        bus.start_bus(&lab);
        let is_shown = |state: &str| state.contains("uint32 2") && state.contains("Master");
        lab.wait(LIMIT, "the node finds the bus", || is_shown(&bus.state()));
        let below = bus.call(NOBODY_UID, "/", "org.freedesktop.DBus.Introspectable.Introspect", &[]);
        assert!(below.contains("<node name=\"org\"/>"), "{below}");
        bus.kill();
        lab.wait(LIMIT, "the bus is missed", || node.count_log("Cannot connect to D-Bus, retrying") == 2);
        bus.start_bus(&lab);
        lab.wait(LIMIT, "the daemon reconnects", || is_shown(&bus.state()));
        node.write_configuration(&configuration("enable_dbus\n").replace("priority 100", "priority 200"));
        node.signal(Signal::SIGHUP);
        lab.wait(LIMIT, "the reload is signalled", || bus.signals().1.ends_with(&strings(&["Reloaded"])));
        assert!(node.stop(LIMIT).success());
        lab.wait(LIMIT, "the stop is signalled", || {
            let (states, of_daemon) = bus.signals();
            states.ends_with(&strings(&["98"])) && of_daemon.ends_with(&strings(&["Reloaded", "Stopped"]))
        });
        assert_eq!(node.count_log("ended unexpectedly"), 0);
    });
}

#[test]
fn every_call_that_the_bus_policy_allows_is_executed() {
    fails_in_keepalived("every_call_that_the_bus_policy_allows_is_executed", || {
        let (lab, mut bus) = (Lab::new(1), Bus::new());
        bus.start_bus(&lab);
        let node = bus.start(&lab, 1, &configuration("enable_dbus\n"));
        lab.wait(LIMIT, "MASTER is signalled", || bus.signals().0.last().is_some_and(|state| state == "2"));
        assert_eq!(bus.signals().1, strings(&["Started"]));
        let reload = "org.keepalived.Vrrp1.Vrrp.ReloadConfig";
        let refusal = bus.call(DENIED_USER, DAEMON, reload, &[]);
        assert!(refusal.contains("org.freedesktop.DBus.Error.AccessDenied"), "{refusal}");
        for (path, member, line) in [
            (INSTANCE, "org.keepalived.Vrrp1.Instance.SendGarp", "Gratuitous ARP requested over D-Bus"),
            (DAEMON, "org.keepalived.Vrrp1.Vrrp.PrintData", "Printing VRRP data on DBus request"),
            (DAEMON, "org.keepalived.Vrrp1.Vrrp.PrintStats", "Printing VRRP stats on DBus request"),
            (DAEMON, reload, "Reload complete"),
        ] {
            assert_eq!(node.count_log(line), 0, "{line}");
            assert_eq!(bus.call(NOBODY_UID, path, member, &[]), "", "{member}");
            lab.wait(LIMIT, line, || node.count_log(line) == 1);
            // While the supervisor is stopped it relays nothing, so the caller is gone before its call is read.
            node.signal(Signal::SIGSTOP);
            bus.call_and_disconnect(path, member);
            node.signal(Signal::SIGCONT);
            lab.wait(LIMIT, line, || node.count_log(line) == 2);
        }
    });
}

#[test]
fn of_two_daemons_the_second_gets_the_name_when_the_first_ends() {
    fails_in_keepalived("of_two_daemons_the_second_gets_the_name_when_the_first_ends", || {
        let (lab, mut bus) = (Lab::new(2), Bus::new());
        bus.start_bus(&lab);
        let first = bus.start(&lab, 1, &configuration("enable_dbus\n"));
        lab.wait(LIMIT, "the first daemon has the bus name", || {
            first.count_log("Acquired DBus bus org.keepalived.Vrrp1") == 1
        });
        let second = bus.start(&lab, 2, &configuration("enable_dbus\n"));
        lab.wait(LIMIT, "the second waits", || second.count_log("another process owns the D-Bus name") == 1);
        assert!(first.stop(LIMIT).success());
        lab.wait(LIMIT, "the second daemon has the bus name", || {
            second.count_log("Acquired DBus bus org.keepalived.Vrrp1") == 1
        });
        second.write_configuration(&configuration("enable_dbus\ndbus_service_name org.example.Vrrp\n"));
        second.signal(Signal::SIGHUP);
        lab.wait(LIMIT, "the daemon has the new bus name", || {
            second.count_log("Acquired DBus bus org.example.Vrrp") == 1
        });
        second.write_configuration(&configuration(""));
        second.signal(Signal::SIGHUP);
        lab.wait(LIMIT, "the node leaves the bus", || second.count_log("Released DBus") == 2);
    });
}

#[test]
fn state_follows_the_instance_when_a_reload_changes_names() {
    fails_in_keepalived("state_follows_the_instance_when_a_reload_changes_names", || {
        let configuration = |instances: &[(&str, u8, &str)]| {
            let blocks = instances.iter().map(|(name, vrid, more)| {
            format!(
                "vrrp_instance {name} {{\ninterface eth0\nvirtual_router_id {vrid}\nadvert_int 0.1\n{more}\n\
                     virtual_ipaddress {{\n10.0.0.{vrid}/24\n}}\n}}\n"
            )
        });
            format!(
                "global_defs {{\nvrrp_version 3\nenable_dbus\n}}\n{}",
                blocks.collect::<Vec<_>>().concat()
            )
        };
        let faulty = "track_interface {\nlo weight 0 reverse\n}";
        let (lab, mut bus) = (Lab::new(1), Bus::new());
        bus.start_bus(&lab);
        let before = [("a", 51, ""), ("b", 52, faulty), ("c", 53, ""), ("d", 54, "notify_deleted")];
        let node = bus.start(&lab, 1, &configuration(&before));
        let last_status_is =
            |vrid, status: &str| bus.statuses(vrid).last().is_some_and(|last| last == status);
        lab.wait(LIMIT, "all have settled", || {
            [(51, "2"), (52, "3"), (53, "2"), (54, "2")]
                .iter()
                .all(|(vrid, status)| last_status_is(*vrid, status))
        });
        let signalled = [51, 52].map(|vrid| bus.statuses(vrid));

        node.write_configuration(&configuration(&[("b", 51, ""), ("a", 52, faulty), ("c", 55, "")]));
        node.signal(Signal::SIGHUP);
        lab.wait(LIMIT, "the new instance is MASTER", || bus.statuses(55) == strings(&["1", "2"]));
        assert!(last_status_is(53, "3") && last_status_is(54, "97"), "{}", bus.monitor_output());
        assert_eq!([51, 52].map(|vrid| bus.statuses(vrid)), signalled);
        let assert_states = || {
            assert_eq!(
                [51, 52, 55].map(|vrid| bus.name_and_state(vrid)),
                ["b Master", "a Fault", "c Master"]
            );
            let [b, a] = ["b", "a"].map(|name| run_command(&node, &["why", name]).1);
            assert!(b.contains("BACKUP -> MASTER") && !a.contains("BACKUP -> MASTER"), "{b}\n{a}");
        };
        assert_states();

        // A new control process learns the states from the supervisor's history.
        let log = node.log();
        let pid =
            log.lines().find_map(|line| line.split_once("Starting Control child process, pid=")).unwrap().1;
        kill(Pid::from_raw(pid.parse().unwrap()), Signal::SIGKILL).unwrap();
        lab.wait(LIMIT, "the node is back on the bus", || {
            bus.signals().1.ends_with(&strings(&["Reloaded", "Started"]))
        });
        assert_states();
    });
}
