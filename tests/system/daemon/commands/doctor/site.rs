//! Two hosts on which tests cause a fault and run `vrrpd doctor`.

use std::collections::BTreeSet;
use std::fs;
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::Duration;

use serde_json::Value;
use tempfile::TempDir;

use crate::harness::lab::Lab;
use crate::harness::namespace::Namespace;
use crate::harness::node::{Node, Program};
use crate::harness::protocol::{HIGH, LOW, Protocol};

pub(super) const LIMIT: Duration = Duration::from_secs(60);

/// A protocol, and extra lines for the `vrrp_instance` block.
pub(super) type Variant = (Protocol, &'static [&'static str]);

/// IPv4 and IPv6, with and without a VMAC.
pub(super) const MULTICAST: [Variant; 4] = [
    (Protocol::V3, &[]),
    (Protocol::V3, &["use_vmac"]),
    (Protocol::V3Ipv6, &[]),
    (Protocol::V3Ipv6, &["use_vmac"]),
];

/// Runs `test` for all variants, each on a network of its own. Only two run at a time, to limit the load.
pub(super) fn for_each(variants: &[Variant], test: impl Fn(Site) + Sync) {
    for pair in variants.chunks(2) {
        thread::scope(|scope| {
            for variant in pair {
                let named = thread::Builder::new().name(format!("{variant:?}"));
                named.spawn_scoped(scope, || test(Site::new(*variant))).unwrap();
            }
        });
    }
}

/// Hosts 1 and 2, and their configurations. Host 1 has the higher priority.
pub(super) struct Site {
    pub(super) lab: Lab,
    pub(super) protocol: Protocol,
    configurations: [String; 2],
    directory: TempDir,
}

impl Site {
    pub(super) fn new((protocol, lines): Variant) -> Self {
        let configurations = [protocol.configuration(1, HIGH, lines), protocol.configuration(2, LOW, lines)];
        Self { lab: Lab::new(2), protocol, configurations, directory: TempDir::new().unwrap() }
    }

    /// Replaces text in a host's configuration, for later daemons and runs.
    pub(super) fn edit(&mut self, number: usize, old: &str, new: &str) {
        let configuration = &mut self.configurations[number - 1];
        assert!(configuration.contains(old), "{old}");
        *configuration = configuration.replace(old, new);
    }

    /// Starts a host's daemon, and waits until it has entered `state`.
    pub(super) fn start(&self, number: usize, state: &str) -> Node {
        let node = self.lab.host(number).start(Program::Subject, &self.configurations[number - 1]);
        self.lab.wait(LIMIT, state, || node.count_log(&format!("Entering {state} STATE")) > 0);
        node
    }

    /// Runs a shell command on a host.
    pub(super) fn shell(&self, number: usize, command: &str) {
        shell(self.lab.host(number).namespace(), command);
    }

    /// Whether a host with an empty neighbor cache gets a reply to a ping.
    pub(super) fn pings(&self, number: usize, address: &str) -> bool {
        let host = self.lab.host(number);
        host.ip("neighbour flush all");
        let ping = || Command::new("ping").args(["-c1", "-W1", address]).output();
        host.namespace().inside(ping).unwrap().status.success()
    }

    /// Adds a chain with policy drop to the table `inet filter`. It accepts ICMPv6, and what `rule` accepts.
    pub(super) fn add_firewall(&self, number: usize, hook: &str, rule: &str) {
        let chain =
            format!("type filter hook {hook} priority 0; policy drop; meta l4proto ipv6-icmp accept; {rule}");
        self.shell(
            number,
            &format!("nft 'add table inet filter; add chain inet filter {hook} {{ {chain}\n}}'"),
        );
    }

    pub(super) fn spawn_doctor(&self, number: usize, duration: &str) -> Child {
        let file = self.directory.path().join(number.to_string());
        fs::write(&file, &self.configurations[number - 1]).unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_vrrpd"));
        command.args(["doctor", "--json", "--for", duration, "-f"]).arg(file).stdout(Stdio::piped());
        self.lab.host(number).namespace().inside(|| command.spawn()).unwrap()
    }

    /// Runs `vrrpd doctor` once, and asserts that it changes no rule or sysctl.
    pub(super) fn doctor(&self, number: usize) -> Report {
        let before = self.rules_and_sysctls(number);
        let report = Report::of(self.spawn_doctor(number, "1s"));
        assert_eq!(self.rules_and_sysctls(number), before);
        report
    }

    /// Waits for a run that checks everything, finds exactly `codes`, and leaves the addresses as they were. Earlier
    /// runs may see an election in progress.
    #[track_caller]
    pub(super) fn expect(&self, number: usize, codes: &[&str]) -> Report {
        let (host, mut last) = (self.lab.host(number), None);
        let waited = host.wait(LIMIT, || {
            let addresses = host.namespace().addresses();
            let report = last.insert(self.doctor(number));
            report.codes() == codes && !report.has_skipped() && host.namespace().addresses() == addresses
        });
        let report = last.unwrap();
        assert!(waited.is_some(), "host {number} does not report {codes:?}: {}", report.json);
        let status = match codes {
            [] => 0,
            [
                "adverts-would-be-dropped"
                | "master-not-in-peers"
                | "subnet-route-displaced"
                | "replies-diverted"
                | "arp-flux"
                | "resets-blocked",
            ] => 1,
            _ => 2,
        };
        assert_eq!(report.status, Some(status), "{}", report.json);
        report
    }

    /// Runs the commands that a host's report suggests.
    pub(super) fn repair(&self, number: usize, report: &Report) {
        let commands = report.texts("commands");
        assert!(!commands.is_empty(), "no suggestion: {}", report.json);
        for command in commands {
            self.shell(number, command);
        }
    }

    /// Returns a host's sysctls and nftables rules, without those that a daemon changes by itself.
    fn rules_and_sysctls(&self, number: usize) -> (BTreeSet<String>, Vec<String>) {
        let host = self.lab.host(number);
        let rules = host.output("nft --stateless list ruleset");
        let tables = rules.split("table ").filter(|table| !table.contains("keepalived {"));
        let mut sysctls = host.settings();
        // A daemon enables this one while it removes a VIP.
        sysctls.retain(|line| !line.contains("promote_secondaries"));
        (sysctls, tables.map(str::to_owned).collect())
    }
}

pub(super) fn shell(namespace: &Namespace, command: &str) {
    let output = namespace.inside(|| Command::new("sh").args(["-ec", command]).output()).unwrap();
    assert!(output.status.success(), "{command}: {}", String::from_utf8_lossy(&output.stderr));
}

/// The result of `vrrpd doctor --json`.
pub(super) struct Report {
    pub(super) status: Option<i32>,
    pub(super) json: Value,
}

impl Report {
    pub(super) fn of(doctor: Child) -> Self {
        let output = doctor.wait_with_output().unwrap();
        let json: Value = serde_json::from_slice(&output.stdout).unwrap();
        assert!(json["findings"].is_array(), "{json}");
        Self { status: output.status.code(), json }
    }

    /// Runs `vrrpd doctor` beside the daemon of `node`, without naming a configuration file.
    pub(super) fn beside(node: &Node) -> Self {
        let mut command = Command::new(env!("CARGO_BIN_EXE_vrrpd"));
        command.arg("-r").arg(node.directory().join("vrrp.pid"));
        command.args(["doctor", "--json", "--for", "1s"]).stdout(Stdio::piped());
        Self::of(node.host().namespace().inside(|| command.spawn()).unwrap())
    }

    pub(super) fn codes(&self) -> Vec<&str> {
        self.findings().map(|finding| finding["code"].as_str().unwrap()).collect()
    }

    pub(super) fn has_skipped(&self) -> bool {
        !self.json["skipped"].as_array().unwrap().is_empty()
    }

    /// Asserts that a finding's message, notes or commands contain `text`.
    #[track_caller]
    pub(super) fn assert_mentions(&self, text: &str) {
        assert!(self.json["findings"].to_string().contains(text), "{text}: {}", self.json);
    }

    /// Returns the entries of one list, such as `commands`, of all findings.
    fn texts(&self, list: &str) -> Vec<&str> {
        let entries = self.findings().flat_map(|finding| finding[list].as_array().unwrap());
        entries.map(|entry| entry.as_str().unwrap()).collect()
    }

    fn findings(&self) -> impl Iterator<Item = &Value> {
        self.json["findings"].as_array().unwrap().iter()
    }
}
