//! Each alert about other nodes begins and ends once in every channel, whatever happens to the daemon in between.
//!
//! The unit tests of `src/daemon/supervisor/node_alerts/` check the delays.

use std::fs;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};

use super::site::{LIMIT, Site, VIP};
use crate::daemon::commands::control_process::control_processes;
use crate::daemon::notify::fifos::Reader;
use crate::daemon::notify::smtp::{Behavior, Relay};
use crate::harness::cli::run_command;
use crate::harness::node::{Node, Program};

/// A node with a notify FIFO and a `notify_alert` script.
struct Watched {
    node: Node,
    fifo: Reader,
}

impl Watched {
    /// Returns the configuration of node `number` with all alert channels.
    fn configuration(site: &Site, number: usize, instance: &str) -> String {
        let global = format!(
            "notify_fifo {}\n{}\nnotification_email {{\nops@example.org\n}}\n\
             smtp_server 10.0.0.254 2525\nsmtp_helo_name lb{number}",
            site.file("fifo", number).display(),
            site.alert_script(number)
        );
        site.configuration(number, &global, &format!("smtp_alert\n{instance}"))
    }

    fn start(site: &Site, number: usize, configuration: &str) -> Self {
        let node = site.lab.host(number).start_copy(configuration, &[]);
        site.wait_for_election(number, &node);
        Self { node, fifo: Reader::open(&site.file("fifo", number)) }
    }

    /// Returns the FIFO lines for the alert `kind`, from `BEGIN` or `END` on.
    fn alerts(&mut self, kind: &str) -> Vec<String> {
        let lines = self.fifo.lines().into_iter().filter(|line| line.contains(kind));
        lines.map(|line| line.split_once(" CONFLICT ").unwrap().1.to_owned()).collect()
    }

    fn wait_for_alerts(&mut self, site: &Site, kind: &str, expected: &[&str]) {
        site.lab.wait(LIMIT, &format!("{expected:?}"), || self.alerts(kind).len() >= expected.len());
        assert_eq!(self.alerts(kind), expected);
    }

    /// Returns how many of the health list, the instance's conflicts and the metrics show the alert `kind`.
    fn views_with(&self, kind: &str) -> usize {
        let (status, metrics) = (self.output(&["status", "--json"]), self.output(&["metrics"]));
        status.matches(&format!("\"code\":\"{kind}\"")).count()
            + status.matches(&format!("\"kind\":\"{kind}\"")).count()
            + metrics.matches(&format!("vrrpd_instance_conflict{{name=\"web\",kind=\"{kind}\"}} 1")).count()
    }

    fn output(&self, arguments: &[&str]) -> String {
        run_command(&self.node, arguments).1
    }
}

/// Drops all incoming adverts on both nodes. The link then shows the split brain too, so a poll that times out on a
/// busy machine does not end the alert.
fn block_adverts(site: &Site) {
    nft_on_both(site, "add table inet block");
    nft_on_both(site, "add chain inet block adverts { type filter hook input priority 0 ; }");
    nft_on_both(site, "add rule inet block adverts meta l4proto 112 drop");
}

fn nft_on_both(site: &Site, command: &str) {
    for number in [1, 2] {
        site.lab.host(number).output(&format!("nft {command}"));
    }
}

#[test]
fn no_standby_is_raised_and_cleared_once_in_every_channel() {
    if Program::is_keepalived_under_test() {
        return;
    }
    let site = Site::new(3);
    let relay = Relay::start(&site.lab, Behavior::Usual);
    let mut master = Watched::start(&site, 1, &Watched::configuration(&site, 1, ""));
    let [second, third] = [2, 3].map(|number| site.start(number, &site.configuration(number, "", "")));
    site.lab.wait(LIMIT, "all nodes answer", || run_command(&master.node, &["nodes"]).0 == Some(0));

    site.set_check(2, false);
    third.stop(LIMIT);
    let begin = "BEGIN no_standby 10.1.0.2";
    master.wait_for_alerts(&site, "no_standby", &[begin]);
    // The master may have had no standby in its last polls before the other nodes started.
    assert!(master.node.uptime() >= Duration::from_secs(29));
    site.lab.wait(LIMIT, "every view shows the alert", || master.views_with("no_standby") == 3);
    let (status, output) = run_command(&master.node, &["status", "--check"]);
    assert!(status == Some(1) && output.contains("haproxy"), "{output}");

    site.set_check(2, true);
    let end = "END no_standby 10.1.0.2";
    master.wait_for_alerts(&site, "no_standby", &[begin, end]);
    site.lab.wait(LIMIT, "no view shows the alert", || master.views_with("no_standby") == 0);
    let calls = [begin, end].map(|alert| format!("ALERT web MASTER 150 CONFLICT {alert}\n")).concat();
    site.lab.wait(LIMIT, "the script has run twice", || {
        fs::read_to_string(site.file("calls", 1)).unwrap_or_default() == calls
    });
    let mails = ["Conflict", "Conflict resolved"].map(|title| format!("[lb1] VRRP Instance web - {title}"));
    site.lab.wait(LIMIT, "two emails have arrived", || {
        relay.subjects().iter().filter(|subject| subject.contains("Conflict")).eq(&mails)
    });
    master.node.assert_logged("[no_standby]", 2);
    assert_eq!(second.count_log("[no_standby]"), 0, "only the master raises it");
}

/// Fails a check with `weight` on the backup and then on the master, which results in `verdict`.
fn assert_no_standby_outlasts_an_outage(weight: i16, verdict: &str) {
    if Program::is_keepalived_under_test() {
        return;
    }
    let site = Site::new(2);
    let [mut master, _backup] = [1, 2].map(|number| {
        let configuration = Watched::configuration(&site, number, "")
            .replace("vrrp_script haproxy {", &format!("vrrp_script haproxy {{\nweight {weight}"));
        Watched::start(&site, number, &configuration)
    });
    let (begin, end) = ("BEGIN no_standby 10.1.0.2", "END no_standby 10.1.0.2");
    site.set_check(2, false);
    master.wait_for_alerts(&site, "no_standby", &[begin]);

    site.set_check(1, false);
    site.lab.wait(LIMIT, verdict, || master.output(&["status", "--json"]).contains(verdict));
    // Longer than the poll interval of 5 s.
    site.lab.assert_holds(Duration::from_secs(6), "the outage does not end the alert", || {
        master.alerts("no_standby") == [begin]
    });

    site.set_check(1, true);
    site.set_check(2, true);
    master.wait_for_alerts(&site, "no_standby", &[begin, end]);
}

#[test]
fn no_standby_lasts_while_every_node_is_in_fault() {
    assert_no_standby_outlasts_an_outage(0, "no_master");
}

#[test]
fn no_standby_lasts_while_a_weighted_check_fails_on_every_node() {
    assert_no_standby_outlasts_an_outage(-60, "master_failing");
}

#[test]
fn a_split_brain_with_vmac_is_raised_once_on_both_nodes_and_outlives_their_processes() {
    if Program::is_keepalived_under_test() {
        return;
    }
    let site = Site::new(2);
    let mut nodes = [1, 2]
        .map(|number| Watched::start(&site, number, &Watched::configuration(&site, number, "use_vmac")));
    block_adverts(&site);
    let alerts =
        [2, 1].map(|peer| ["BEGIN", "END"].map(|event| format!("{event} split_brain 10.1.0.{peer}")));
    for (watched, [begin, _]) in nodes.iter_mut().zip(&alerts) {
        watched.wait_for_alerts(&site, "split_brain", &[begin]);
        site.lab.wait(LIMIT, "the status is critical", || {
            run_command(&watched.node, &["status", "--check"]).0 == Some(2)
        });
    }

    let [first, second] = &nodes;
    assert_eq!(run_command(&first.node, &["reload"]).0, Some(0));
    kill(*control_processes(&first.node).last().unwrap(), Signal::SIGKILL).unwrap();
    assert_eq!(run_command(&second.node, &["upgrade"]).0, Some(0));
    for watched in &nodes {
        site.lab.wait(LIMIT, "the alert is still raised", || watched.views_with("split_brain") == 3);
    }

    nft_on_both(&site, "delete table inet block");
    for (watched, [begin, end]) in nodes.iter_mut().zip(&alerts) {
        watched.wait_for_alerts(&site, "split_brain", &[begin, end]);
        site.lab.wait(LIMIT, "no view shows the alert", || watched.views_with("split_brain") == 0);
    }
}

#[test]
fn an_alert_ends_when_the_line_is_removed_or_the_daemon_stops() {
    if Program::is_keepalived_under_test() {
        return;
    }
    let site = Site::new(2);
    let configurations = [1, 2].map(|number| Watched::configuration(&site, number, ""));
    let [mut first, mut second] =
        [1, 2].map(|number| Watched::start(&site, number, &configurations[number - 1]));
    block_adverts(&site);
    first.wait_for_alerts(&site, "split_brain", &["BEGIN split_brain 10.1.0.2"]);
    second.wait_for_alerts(&site, "split_brain", &["BEGIN split_brain 10.1.0.1"]);

    first.node.write_configuration(&configurations[0].replace("@vrrpd nodes", "#"));
    assert_eq!(run_command(&first.node, &["reload"]).0, Some(0));
    first.wait_for_alerts(&site, "split_brain", &["BEGIN split_brain 10.1.0.2", "END split_brain 10.1.0.2"]);
    assert!(first.node.has_address(VIP));

    // The new VRRP process must learn which alerts are raised.
    kill(second.node.worker().unwrap(), Signal::SIGKILL).unwrap();
    site.lab.wait(LIMIT, "the VRRP process is replaced", || second.node.count_log("Startup complete") == 2);
    second.node.stop(LIMIT);
    second.wait_for_alerts(&site, "split_brain", &["BEGIN split_brain 10.1.0.1", "END split_brain 10.1.0.1"]);
}
