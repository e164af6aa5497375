//! A pair with services whose configuration can be edited, and whose agents record every breach of the guarantees.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use serde_json::Value;
use tempfile::TempDir;
use vrrpd_test_support::sandbox;

use crate::harness::cli::run_command;
use crate::harness::etcd_server::{self, Etcd};
use crate::harness::lab::Lab;
use crate::harness::node::Node;
use crate::harness::script::executable;

pub(super) const LIMIT: Duration = Duration::from_secs(60);
const VIP: &str = "10.0.0.100/32";

const AGENT: &str = r#"
cd "${0%/*}"; own=$OCF_RESOURCE_INSTANCE.runs.$OCF_RESKEY_node
case $1 in
start) : > $own; set -- $OCF_RESOURCE_INSTANCE.runs.*; [ $# = 1 ] || echo "runs twice: $*" >> breaches ;;
stop) [ -e $own ] || exit 0; echo $OCF_RESOURCE_INSTANCE >> stopped; sleep 0.5; rm $own ;;
monitor) [ -e $own ] || exit 7 ;;
*) exit 3 ;;
esac"#;
const FENCE: &str = r#"
cd "${0%/*}"; options=$(cat); node=$(echo "$options" | sed -n s/^plug=//p)
case $options in
*metadata*) echo '<resource-agent><parameters><parameter name="action"/><parameter name="plug"/></parameters>
    <actions><action name="reboot"/><action name="status"/></actions></resource-agent>' ;;
*action=reboot*) [ -e killed.$node ] || echo "healthy node $node fenced" >> breaches; rm -f *.runs.$node ;;
esac"#;
/// Slow, so that a replaced process leaves scripts running and queued.
const NOTIFY: &str = r#"sleep 0.4; echo $5 > "${0%/*}/notified.$1.$2""#;

/// A setting that an edit adds or removes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Setting {
    Renamed,
    Grouped,
    SecondInterface,
    Vmac,
    Unicast,
    /// A lease with fencing.
    Lease,
    SecondService,
    OtherParameter,
}

pub(super) struct EditedPair {
    pub(super) nodes: Vec<Node>,
    settings: Vec<Setting>,
    _etcd: Etcd,
    directory: TempDir,
    pub(super) lab: Lab,
}

impl EditedPair {
    pub(super) fn start(settings: &[Setting]) -> Self {
        let (lab, directory) = (Lab::new(3).with_second_link(), sandbox::directory());
        for (name, text) in [("agent", AGENT), ("fence", FENCE), ("notify", NOTIFY)] {
            executable(directory.path(), name, text);
        }
        let etcd = Etcd::start(&lab, &etcd_server::installed(), &[]);
        let mut pair = Self { nodes: Vec::new(), settings: settings.to_vec(), _etcd: etcd, directory, lab };
        for node in 0..2 {
            pair.nodes.push(
                pair.lab.host(node + 1).start_copy(&pair.configuration(node), &["-i", &format!("n{node}")]),
            );
        }
        pair
    }

    pub(super) fn restart(&self, node: usize) {
        let daemon = &self.nodes[node];
        daemon.restart_with(&daemon.directory().join("vrrpd"), &["-i", &format!("n{node}")]);
    }

    pub(super) fn has(&self, setting: Setting) -> bool {
        self.settings.contains(&setting)
    }

    /// Edits the files of both nodes.
    pub(super) fn toggle(&mut self, setting: Setting) {
        if self.has(setting) {
            self.settings.retain(|one| *one != setting)
        } else {
            self.settings.push(setting)
        }
        for node in 0..2 {
            self.nodes[node].write_configuration(&self.configuration(node));
        }
    }

    /// Returns the name of the instance, and that of the `vrrp_takeover` block.
    fn names(&self) -> [&'static str; 2] {
        let name = if self.has(Setting::Renamed) { "www" } else { "web" };
        [name, if self.has(Setting::Grouped) { "both" } else { name }]
    }

    fn configuration(&self, node: usize) -> String {
        let (home, [name, unit]) = (self.directory.path().display(), self.names());
        let with = |setting, text: &str| if self.has(setting) { text.to_owned() } else { String::new() };
        let link = u8::from(self.has(Setting::SecondInterface));
        // A rename is not notified, so a label identifies each object.
        let [notify, notify_group] =
            ["instance", "group"].map(|label| format!("notify \"{home}/notify {node} {label}\""));
        let common = format!("interface eth{link};nopreempt;priority {}", 150 - 50 * node);
        let service = |name, more: &str| {
            format!("vrrp_service {name} {{;agent {home}/agent;params {{;node {node};{more}}};}};")
        };
        let fence = |node| format!("fence n{node} {{;agent {home}/fence;params {{;plug {node};}};}};");
        [
            "global_defs {;vrrp_version 3;script_user root;};".to_owned(),
            format!("vrrp_instance {name} {{;{common};{notify};virtual_router_id 51;virtual_ipaddress {{;{VIP};}};"),
            with(Setting::Vmac, "use_vmac;vmac_xmit_base;"),
            with(Setting::Unicast, &format!("unicast_peer {{;10.{link}.0.{};}};", 2 - node)),
            "};".to_owned(),
            with(Setting::Grouped, &format!(
                "vrrp_instance mail {{;{common};virtual_router_id 52;virtual_ipaddress {{;10.0.0.101;}};}};\
                 vrrp_sync_group both {{;group {{;{name};mail;}};{notify_group};}};"
            )),
            service("db", &with(Setting::OtherParameter, "mode fast;")),
            with(Setting::SecondService, &service("app", "")),
            format!("vrrp_takeover {unit} {{;services {{;db;address;{}}};", with(Setting::SecondService, "app;")),
            with(Setting::Lease, &format!("lease {{;etcd http://10.0.0.3:2379;ttl 8;on_store_loss release;}};{}{}", fence(0), fence(1))),
            "};".to_owned(),
        ]
        .concat()
        .replace(';', "\n")
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap_or_default()
    }

    /// Runs a subcommand, which must succeed.
    pub(super) fn run(&self, node: usize, line: &str) {
        let (status, output) = run_command(&self.nodes[node], &Vec::from_iter(line.split(' ')));
        assert_eq!(status, Some(0), "node {node}: {line}: {output}");
    }

    pub(super) fn json(&self, node: usize, line: &str) -> Value {
        let (_, output) = run_command(&self.nodes[node], &Vec::from_iter(line.split(' ').chain(["--json"])));
        serde_json::from_str(&output).unwrap_or_default()
    }

    /// Returns how often a node has removed the VIP, and the services that have been stopped, in order.
    pub(super) fn interruptions(&self) -> (usize, String) {
        (self.nodes.iter().map(|node| node.host().count_removals(VIP)).sum(), self.read("stopped"))
    }

    /// Waits until one node has the VIP and the services, and the last notify scripts of both match. Returns that node.
    pub(super) fn settle(&self) -> usize {
        let mut master = None;
        self.lab.wait(LIMIT, "the pair has settled", || {
            assert_eq!(self.read("breaches"), "");
            master = (0..2).find(|node| self.is_settled(*node, true) && self.is_settled(1 - node, false));
            master.is_some()
        });
        master.unwrap()
    }

    fn is_settled(&self, node: usize, is_master: bool) -> bool {
        let (state, service_state) =
            if is_master { ("MASTER\n", "running") } else { ("BACKUP\n", "stopped") };
        let runs = |service| self.path(&format!("{service}.runs.{node}")).exists();
        let reports_it = || {
            let status = self.json(node, "status");
            let services = status["instances"][0]["takeover"]["services"].as_array();
            services.is_some_and(|services| services.iter().all(|service| service["state"] == service_state))
        };
        let is_notified = |label| self.read(&format!("notified.{node}.{label}")) == state;
        is_notified("instance")
            && (!self.has(Setting::Grouped) || is_notified("group"))
            && [runs("db"), runs("app")] == [is_master, is_master && self.has(Setting::SecondService)]
            && self.nodes[node].host().ip_output("address").contains(VIP) == is_master
            && reports_it()
    }
}
