//! SNMP with net-snmp's master agent and tools, partly compared with keepalived.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use nix::sys::signal::Signal;

use crate::harness::forged::Forged;
use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::{Host, Program};
use crate::harness::protocol::Protocol;
use crate::harness::wire::Wire;

const LIMIT: Duration = Duration::from_secs(20);
const KEEPALIVED: &str = ".1.3.6.1.4.1.9586.100.5";
/// Where the master agent accepts subagents in addition to its Unix socket.
const NETWORK_SOCKETS: &str = "tcp:127.0.0.1:705,tcp6:[::1]:1705,udp:127.0.0.1:2705";

/// net-snmp's master agent and trap receiver on one host. Both are killed on drop.
struct NetSnmp<'l> {
    host: &'l Host,
    directory: tempfile::TempDir,
    agent: Option<Child>,
    traps: Option<Child>,
}

impl<'l> NetSnmp<'l> {
    fn new(host: &'l Host) -> Self {
        Self {
            host,
            directory: tempfile::TempDir::with_prefix("vrrpd-lab-").unwrap(),
            agent: None,
            traps: None,
        }
    }

    /// Starts the master agent and the trap receiver, and waits until both listen.
    fn listening(lab: &Lab, host: &'l Host) -> Self {
        let mut managed = Self::new(host);
        managed.start_agent();
        managed.listen_for_traps();
        lab.wait(LIMIT, "the agent and the trap receiver listen", || {
            managed.traps().contains("NET-SNMP") && managed.path("agentx").exists()
        });
        managed
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn socket(&self) -> String {
        self.path("agentx").display().to_string()
    }

    /// Returns a command for a net-snmp program that loads no MIBs and keeps its state in the temporary
    /// directory.
    fn command(&self, program: &str, arguments: &str) -> Command {
        let mut command = Command::new(program);
        command.env("MIBS", "").env("SNMP_PERSISTENT_DIR", self.path("state"));
        command.args(arguments.split_whitespace()).stdin(Stdio::null());
        command
    }

    fn spawn(&self, program: &str, file: &str, text: &str, arguments: &str) -> Child {
        fs::write(self.path(file), text).unwrap();
        let arguments = format!("-C -c {} -f {arguments}", self.path(file).display());
        let mut command = self.command(program, &arguments);
        command.stdout(Stdio::null()).stderr(Stdio::null());
        let child = self.host.namespace().inside(|| command.spawn());
        child.unwrap_or_else(|error| panic!("{program} is not installed: {error}"))
    }

    fn start_agent(&mut self) {
        let text = format!(
            "agentAddress udp:127.0.0.1:1161\nmaster agentx\nagentXSocket {},{NETWORK_SOCKETS}\nrwcommunity public\n\
             trap2sink 127.0.0.1:1162 public\n",
            self.socket()
        );
        let log = self.path("agent.log");
        self.agent = Some(self.spawn("snmpd", "agent.conf", &text, &format!("-Lf {}", log.display())));
    }

    fn kill_agent(&mut self) {
        let _ended = self.agent.take().map(|mut agent| agent.kill().and_then(|()| agent.wait()));
    }

    fn listen_for_traps(&mut self) {
        let arguments = format!("-On -Lf {} 127.0.0.1:1162", self.path("traps.log").display());
        self.traps = Some(self.spawn("snmptrapd", "traps.conf", "disableAuthorization yes\n", &arguments));
    }

    fn traps(&self) -> String {
        fs::read_to_string(self.path("traps.log")).unwrap_or_default()
    }

    fn query(&self, program: &str, arguments: &str) -> String {
        let arguments = format!("-v2c -c public -On -r0 -t3 127.0.0.1:1161 {arguments}");
        let mut command = self.command(program, &arguments);
        let output = self.host.namespace().inside(|| command.output()).unwrap();
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
    }

    /// Walks the subtree `below`. Returns the values by OID, without that prefix.
    fn walk(&self, below: &str) -> BTreeMap<String, String> {
        let output = self.query("snmpbulkwalk", below);
        let pairs = output.lines().filter_map(|line| line.strip_prefix(below)?.split_once(" = "));
        pairs.map(|(name, value)| (name.to_owned(), value.trim().to_owned())).collect()
    }
}

impl Drop for NetSnmp<'_> {
    fn drop(&mut self) {
        self.kill_agent();
        let _ended = self.traps.take().map(|mut traps| traps.kill().and_then(|()| traps.wait()));
    }
}

fn one_instance(socket: &str) -> String {
    format!(
        "global_defs {{\nrouter_id node1\nenable_snmp_vrrp\nenable_traps\nsnmp_socket {socket}\n}}\n\
         vrrp_sync_group all {{\ngroup {{\nweb\n}}\n}}\n\
         vrrp_instance web {{\ninterface eth0\nvirtual_router_id 51\npriority 150\nadvert_int 1\n\
         virtual_ipaddress {{\n10.0.0.100/24\n}}\n}}\n"
    )
}

const STATE: &str = ".1.3.6.1.4.1.9586.100.5.2.3.1.4.1";

#[test]
fn a_manager_finds_the_state_however_late_or_often_the_agent_starts() {
    fails_in_keepalived("a_manager_finds_the_state_however_late_or_often_the_agent_starts", || {
        let lab = Lab::new(1);
        let host = lab.host(1);
        let mut managed = NetSnmp::new(&host);
        let node = host.start(Program::Subject, &one_instance(&managed.socket()));
        lab.wait(LIMIT, "the node holds the VIP without an agent", || node.has_address("10.0.0.100/24"));
        let master = format!("{STATE} = INTEGER: 2");
        for times in 1..=2 {
            managed.start_agent();
            lab.wait(LIMIT, "the agent reports MASTER", || managed.query("snmpget", STATE).contains(&master));
            node.assert_logged("AgentX subagent connected", times);
            managed.kill_agent();
        }
        managed.start_agent();
        lab.wait(LIMIT, "the restarted agent reports MASTER", || {
            managed.query("snmpget", STATE).contains(&master)
        });
        let refused = managed.query("snmpset", &format!("{KEEPALIVED}.2.3.1.7.1 i 5"));
        assert!(refused.contains("notWritable"), "{refused}");
        host.unplug();
        lab.wait(LIMIT, "a fault is seen", || managed.query("snmpget", STATE).contains("INTEGER: 3"));
    });
}

#[test]
fn state_changes_send_the_traps_of_keepalived() {
    let lab = Lab::new(1);
    let host = lab.host(1);
    let managed = NetSnmp::listening(&lab, &host);
    let node = host.start(Program::Subject, &one_instance(&managed.socket()));
    let instance = |state| {
        format!(
            "{KEEPALIVED}.2.10.0.2\t{KEEPALIVED}.2.3.1.2 = STRING: \"web\"\t{KEEPALIVED}.2.3.1.4 = INTEGER: {state}\t\
             {KEEPALIVED}.2.3.1.5 = INTEGER: 1\t{KEEPALIVED}.1.2.0 = STRING: \"node1\""
        )
    };
    let group = |state| {
        format!(
            "{KEEPALIVED}.2.10.0.1\t{KEEPALIVED}.2.1.1.2 = STRING: \"all\"\t{KEEPALIVED}.2.1.1.3 = INTEGER: {state}\t\
             {KEEPALIVED}.1.2.0 = STRING: \"node1\""
        )
    };
    let has_trap = |state| {
        let reported = managed.traps();
        [instance(state), group(state)].iter().all(|trap| reported.matches(trap.as_str()).count() == 1)
    };
    lab.wait(LIMIT, "BACKUP and MASTER are reported", || has_trap(1) && has_trap(2));
    host.unplug();
    lab.wait(LIMIT, "FAULT is reported", || has_trap(3));
    node.signal(Signal::SIGTERM);
}

/// Returns a configuration that produces at least one row in every SNMP table.
fn full_configuration(socket: &str) -> String {
    format!(
        "global_defs {{\nrouter_id node1\nscript_user root\nenable_snmp_vrrp\nenable_snmp_rfcv2\nenable_snmp_rfcv3\n\
         snmp_socket {socket}\n}}\n\
         static_ipaddress {{\n10.9.0.1/24 dev eth0\n}}\n\
         static_rules {{\nfrom 10.9.0.0/24 table 9 preference 900\n}}\n\
         vrrp_script well {{\nscript \"/usr/bin/true a b\"\ninterval 1\nweight 5\n}}\n\
         vrrp_sync_group both {{\ngroup {{\nweb\ndb\n}}\nnotify_master \"/usr/bin/true m\"\n}}\n\
         vrrp_instance web {{\ninterface eth0\nvirtual_router_id 51\npriority 150\nadvert_int 1\nstate MASTER\n\
         virtual_ipaddress {{\n10.0.0.100/24\n10.0.0.101/32 label eth0:1 scope host\n}}\n\
         virtual_routes {{\n10.20.0.0/16 via 10.0.0.9 dev eth0 mtu 1400\n}}\n}}\n\
         vrrp_instance db {{\ninterface eth0\nvirtual_router_id 52\nversion 3\nnopreempt\n\
         notify \"/usr/bin/true all\"\nvirtual_ipaddress {{\n10.0.0.110\n}}\n}}\n\
         vrrp_instance mail {{\ninterface eth0\nvirtual_router_id 53\npriority 90\ntrack_script {{\nwell\n}}\n\
         virtual_ipaddress {{\n10.0.0.120\n}}\n}}\n"
    )
}

/// OID prefixes whose values may differ from keepalived's, by design or because of its version.
const KNOWN_DIFFERENCES: &[(&str, &str)] = &[
    (".1.1.0", "the version"),
    (".1.3.", "without a mail server it shows an address of zeros"),
    (".1.12.0", "new in 2.4"),
    (".2.3.1.36.", "new in 2.4"),
    (".2.9.1.1", "columns 10 to 12 are new in 2.4"),
    (".2.6.1.11.", "it takes only those of the first instance for advertised"),
];

#[test]
fn snmp_values_match_those_of_keepalived() {
    let labs = [Lab::new(1), Lab::new(1)];
    let found = labs.iter().zip([Program::Subject, Program::Peer]).map(|(lab, program)| {
        let host = lab.host(1);
        let mut managed = NetSnmp::new(&host);
        managed.start_agent();
        lab.wait(LIMIT, "the agent listens", || managed.path("agentx").exists());
        let node = host.start(program, &full_configuration(&managed.socket()));
        lab.wait(LIMIT, "the node holds the VIP", || {
            ["100/24", "110/32", "120/32"].iter().all(|host| node.has_address(&format!("10.0.0.{host}")))
        });
        lab.wait(LIMIT, "all are seen as masters", || {
            managed.walk(&format!("{KEEPALIVED}.2.3.1.4")).values().all(|state| state == "INTEGER: 2")
        });
        managed.walk(KEEPALIVED)
    });
    let [ours, theirs] = &found.collect::<Vec<_>>()[..] else { panic!("there are two") };
    let is_known_difference = |name: &str| KNOWN_DIFFERENCES.iter().any(|(known, _)| name.starts_with(known));
    let lines = |one: &BTreeMap<String, String>, other: &BTreeMap<String, String>| {
        let own =
            one.iter().filter(|(name, value)| !is_known_difference(name) && other.get(*name) != Some(value));
        own.map(|(name, value)| format!("{name} = {value}")).collect::<Vec<_>>()
    };
    assert!(ours.len() > 150, "{ours:?}");
    assert_eq!(lines(ours, theirs), lines(theirs, ours), "ours, theirs");
}

/// Returns one advert for each kind of protocol or authentication error.
fn invalid_adverts() -> Vec<Forged> {
    let forge = |protocol, vrid, change: fn(&mut Forged)| {
        let mut packet = Forged::new(protocol, [10, 0, 0, 9].into(), 100);
        packet.vrid = vrid;
        change(&mut packet);
        packet
    };
    vec![
        forge(Protocol::V2, 51, |packet| packet.auth_type = 1),
        forge(Protocol::V2, 51, |_| {}),
        forge(Protocol::V2, 51, |packet| packet.auth_type = 9),
        forge(Protocol::V2, 51, |packet| packet.ttl = 9),
        forge(Protocol::V3, 52, |packet| packet.ttl = 9),
        forge(Protocol::V3, 52, |packet| packet.checksum_error = 5),
        forge(Protocol::V2, 52, |_| {}),
    ]
}

/// The SNMP trap values that keepalived 2.2.7 sends for [`invalid_adverts`], with `N` as the interface index. Version
/// 2.4.3 is not the reference because its VRRP MIBs are a build option.
const EXPECTED_TRAPS: [&str; 10] = [
    ".1.3.6.1.2.1.68.1.5.N.51 = IpAddress: 10.0.0.9",
    ".1.3.6.1.2.1.68.1.6.N.51 = INTEGER: 3",
    ".1.3.6.1.2.1.68.1.5.N.51 = IpAddress: 10.0.0.9",
    ".1.3.6.1.2.1.68.1.6.N.51 = INTEGER: 2",
    ".1.3.6.1.2.1.68.1.5.N.51 = IpAddress: 10.0.0.9",
    ".1.3.6.1.2.1.68.1.6.N.51 = INTEGER: 1",
    ".1.3.6.1.2.1.207.1.2.5.1.6.N.51.1 = INTEGER: 1",
    ".1.3.6.1.2.1.207.1.2.5.1.6.N.52.1 = INTEGER: 1",
    ".1.3.6.1.2.1.207.1.2.5.1.6.N.52.1 = INTEGER: 3",
    ".1.3.6.1.2.1.207.1.2.5.1.6.N.52.1 = INTEGER: 2",
];

#[test]
fn invalid_packets_send_the_traps_of_keepalived() {
    let lab = Lab::new(1);
    let host = lab.host(1);
    let managed = NetSnmp::listening(&lab, &host);
    let instance = |name: &str, vrid: u8, more: &str| {
        format!(
            "vrrp_instance {name} {{\ninterface eth0\nvirtual_router_id {vrid}\npriority 150\n{more}\n\
             virtual_ipaddress {{\n10.0.0.{vrid}/24\n}}\n}}\n"
        )
    };
    let configuration = format!(
        "global_defs {{\nenable_snmp_rfcv2\nenable_snmp_rfcv3\nenable_traps\nsnmp_socket {}\n}}\n{}{}",
        managed.socket(),
        instance("two", 51, "authentication {\nauth_type PASS\nauth_pass right\n}"),
        instance("three", 52, "version 3"),
    );
    let _node = host.start(Program::Subject, &configuration);
    // The VRRPv3 MIB sends one trap for each new master.
    let masters = || managed.traps().matches(".1.3.6.1.2.1.207.0.1").count();
    lab.wait(LIMIT, "managers know the masters", || masters() == 2);
    let wire = Wire::new(&lab.bridge, "br0");
    invalid_adverts().iter().for_each(|packet| wire.send(&packet.frame()));
    let link = host.ip_output("-o link show eth0");
    let link = link.split(':').next().unwrap();
    let reported = || -> Vec<String> {
        let has_trap = |word: &&str| {
            let objects = [".1.3.6.1.2.1.68.1.5.", ".1.3.6.1.2.1.68.1.6.", ".1.3.6.1.2.1.207.1.2.5.1.6."];
            objects.iter().any(|object| word.starts_with(object))
        };
        let traps = managed.traps();
        let text = traps.split('\t').filter(has_trap);
        text.map(|word| word.lines().next().unwrap_or_default().trim().to_owned()).collect()
    };
    lab.wait(LIMIT, "all traps arrive", || reported().len() >= EXPECTED_TRAPS.len());
    assert_eq!(reported(), EXPECTED_TRAPS.map(|line| line.replace(".N.", &format!(".{link}."))));
}

#[test]
fn the_master_agent_is_reached_by_every_transport() {
    // `127.1` is not a literal for Rust, so it goes through the resolver.
    for address in ["localhost", "TCP:127.1", "tcp6:[::1%lo]:1705", "udp:127.0.0.1:2705"] {
        let lab = Lab::new(1);
        let host = lab.host(1);
        let managed = NetSnmp::listening(&lab, &host);
        let _node = host.start_with(Program::Subject, &one_instance("/nonexistent"), &["-A", address]);
        // A trap, because snmpd 5.9 does not forward requests over UDP.
        lab.wait(LIMIT, address, || managed.traps().contains("\"web\""));
    }
}

#[test]
fn rfc_rows_show_the_configured_priority_under_their_ifindex_after_a_reload() {
    let lab = Lab::new(1);
    let host = lab.host(1);
    let managed = NetSnmp::listening(&lab, &host);
    let configuration = |priority: u8| {
        format!(
            "global_defs {{\nenable_snmp_vrrp\nenable_snmp_rfcv2\nenable_snmp_rfcv3\nsnmp_socket {}\n}}\n\
             vrrp_instance web {{\ninterface eth0\nvirtual_router_id 51\npriority {priority}\n\
             track_interface {{\nlo weight 7\n}}\nvirtual_ipaddress {{\n10.0.0.100/24\n}}\n}}\n",
            managed.socket()
        )
    };
    let link = host.ip_output("-o link show eth0");
    let ifindex = link.split(':').next().unwrap();
    let assert_rows = |priority: u8| {
        let effective = format!("INTEGER: {}", priority + 7);
        lab.wait(LIMIT, "the weight is applied", || {
            managed.query("snmpget", &format!("{KEEPALIVED}.2.3.1.8.1")).contains(&effective)
        });
        let v2 = BTreeMap::from([(format!(".{ifindex}.51"), format!("INTEGER: {priority}"))]);
        assert_eq!(managed.walk(".1.3.6.1.2.1.68.1.3.1.5"), v2);
        let v3 = BTreeMap::from([(format!(".{ifindex}.51.1"), format!("Gauge32: {priority}"))]);
        assert_eq!(managed.walk(".1.3.6.1.2.1.207.1.1.1.1.7"), v3);
    };
    let node = host.start(Program::Subject, &configuration(100));
    assert_rows(100);
    node.write_configuration(&configuration(120));
    node.signal(Signal::SIGHUP);
    lab.wait(LIMIT, "the reload completes", || node.count_log("Reload complete") == 1);
    assert_rows(120);
}

/// Returns `KIND NAME STATE` for each state change trap of an instance or sync group received so far.
fn state_traps(managed: &NetSnmp<'_>) -> Vec<String> {
    let summary = |line: &str| {
        let mut fields = line.split_once(&format!("OID: {KEEPALIVED}.2.10.0."))?.1.split('\t');
        let kind = if fields.next()? == "1" { "group" } else { "instance" };
        let mut values = fields.filter_map(|field| field.rsplit(' ').next());
        Some(format!("{kind} {} {}", values.next()?.trim_matches('"'), values.next()?))
    };
    managed.traps().lines().filter_map(summary).collect()
}

#[test]
fn reloads_and_shutdown_send_the_traps_of_keepalived() {
    let lab = Lab::new(1);
    let host = lab.host(1);
    let managed = NetSnmp::listening(&lab, &host);
    let configuration = |instances: &[(&str, u8, &str)]| {
        let blocks = instances.iter().map(|(name, vrid, more)| {
            format!(
                "vrrp_instance {name} {{\ninterface eth0\nvirtual_router_id {vrid}\nadvert_int 0.1\n{more}\n\
                 virtual_ipaddress {{\n10.0.0.{vrid}/24\n}}\n}}\n"
            )
        });
        format!(
            "global_defs {{\nvrrp_version 3\nenable_snmp_vrrp\nenable_traps\nsnmp_socket {}\n}}\n\
             vrrp_sync_group pair {{\ngroup {{\nx\ny\n}}\n}}\n{}",
            managed.socket(),
            blocks.collect::<Vec<_>>().concat()
        )
    };
    let faulty = "track_interface {\nlo weight 0 reverse\n}";
    let (x, y) = (("x", 61, ""), ("y", 62, ""));
    let before = [("a", 51, ""), ("b", 52, faulty), ("c", 53, ""), ("d", 54, "notify_deleted"), x, y];
    let node = host.start(Program::Subject, &configuration(&before));
    lab.wait(LIMIT, "all have settled", || {
        let traps = state_traps(&managed);
        let last = ["instance a 2", "instance b 3", "instance c 2", "instance d 2", "group pair 2"];
        last.iter().all(|expected| traps.iter().any(|trap| trap == expected))
    });
    let mut seen = state_traps(&managed).len();
    let mut expect = |expected: &[&str]| {
        lab.wait(LIMIT, "the traps arrive", || state_traps(&managed).len() >= seen + expected.len());
        assert_eq!(state_traps(&managed)[seen..], *expected);
        seen += expected.len();
    };

    node.write_configuration(&configuration(&[("b", 51, ""), ("a", 52, faulty), ("e", 55, ""), x, y]));
    node.signal(Signal::SIGHUP);
    expect(&["instance c 3", "instance d 6", "instance e 1", "instance e 2"]);
    let states: Vec<_> = managed.walk(&format!("{KEEPALIVED}.2.3.1.4")).into_values().collect();
    assert_eq!(states, [2, 3, 2, 2, 2].map(|state| format!("INTEGER: {state}")));

    assert!(node.stop(LIMIT).success());
    expect(&["instance b 5", "instance a 5", "instance e 5", "instance x 5", "instance y 5", "group pair 5"]);
}
