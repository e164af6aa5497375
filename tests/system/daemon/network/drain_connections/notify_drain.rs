//! The `notify_drain` script.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use nix::sys::signal::Signal;
use tempfile::TempDir;

use super::super::connections::{LIMIT, command};
use super::pair::{KEYWORD, Pair, second_instance};
use crate::harness::lab::Lab;
use crate::harness::protocol::Protocol;

/// A file to which the scripts of the first node append their names.
struct Runs(TempDir);

impl Runs {
    fn new() -> Self {
        Self(TempDir::new().unwrap())
    }

    fn path(&self) -> PathBuf {
        self.0.path().join("runs")
    }

    /// Returns the line for `keyword`, whose script records `name` and then runs `rest`.
    fn script(&self, keyword: &str, name: &str, rest: &str) -> String {
        format!("{keyword} \"/bin/sh -c 'echo {name} >> {}; {rest}'\" root\n", self.path().display())
    }

    fn names(&self) -> String {
        fs::read_to_string(self.path()).unwrap_or_default().trim_end().replace('\n', " ")
    }

    #[track_caller]
    fn wait_for(&self, pair: &Pair, names: &str) {
        pair.nodes[0].host().wait(LIMIT, || self.names() == names);
        assert_eq!(self.names(), names);
    }
}

/// Starts a pair whose first node has `lines` in its instance.
fn pair_with(lines: &str) -> Pair {
    Pair::start_edited(Lab::new(2), Protocol::V3, &[KEYWORD, "@vrrpd fast_handover"], |number, text| {
        if number == 1 { text.replace(KEYWORD, &format!("{KEYWORD}\n{lines}")) } else { text }
    })
}

#[test]
fn it_runs_once_in_each_drain_and_not_again_after_an_upgrade() {
    let runs = Runs::new();
    let pair = pair_with(&runs.script("@vrrpd notify_drain", "drain", "exit 3"));
    let mut connection = pair.connect(0);
    assert_eq!(runs.names(), "");

    pair.switch_over();
    runs.wait_for(&pair, "drain");
    pair.wait_for_status(0, "notify_failed");
    pair.nodes[0].assert_logged("notify_drain script /bin/sh", 1);
    command(&pair.nodes[0], &["upgrade"]);
    connection.assert_works();
    drop(connection);
    pair.wait_until_restored(0);
    assert_eq!(runs.names(), "drain");

    pair.switch_back();
    pair.switch_over();
    runs.wait_for(&pair, "drain drain");
}

#[test]
fn maintenance_prints_a_failure_of_the_script() {
    let failing = "@vrrpd notify_drain /bin/false root";
    let pair = Pair::start(Protocol::V3, &["@vrrpd drain_connections 6", failing]);
    let _connection = pair.connect(0);
    let output = command(&pair.nodes[0], &["maintenance", "on", "--all"]);
    assert!(output.matches("/bin/false").count() == 1 && output.contains("have been reset"), "{output}");
}

#[test]
fn a_script_that_hangs_delays_neither_another_script_nor_the_stop() {
    let runs = Runs::new();
    let lines = runs.script("notify_master", "master", "")
        + &runs.script("notify_stop", "stop", "")
        + &runs.script("@vrrpd notify_drain", "drain", "exec sleep 600");
    let limits = "global_defs {\nchild_wait_time 300\n@vrrpd notify_wait 60\n}\n";
    let pair = Pair::start_edited(Lab::new(2), Protocol::V3, &[KEYWORD], |number, text| match number {
        1 => limits.to_owned() + &text.replace(KEYWORD, &format!("{KEYWORD}\n{lines}")),
        _ => text,
    });
    let mut connection = pair.connect(0);
    pair.switch_over();
    runs.wait_for(&pair, "master drain");
    pair.switch_back();
    runs.wait_for(&pair, "master drain master");

    pair.nodes[0].signal(Signal::SIGTERM);
    runs.wait_for(&pair, "master drain master stop drain");
    pair.connect(1).assert_works();
    connection.assert_works();
    // The second script is terminated only when it has run for 1 s.
    pair.wait_for_status(0, ", 16 s left");
    drop(connection);
    pair.lab.wait(Duration::from_secs(15), "the daemon exits", || pair.nodes[0].exit_status().is_some());
    pair.nodes[0].assert_logged("is still running after the drain has ended; terminating it", 2);
    assert_eq!(runs.names(), "master drain master stop drain");
}

#[test]
fn a_sync_group_runs_its_script_once_for_all_members() {
    let runs = Runs::new();
    let script = runs.script("@vrrpd notify_drain", "group", "");
    let pair = Pair::start_edited(Lab::new(2), Protocol::V3, &[KEYWORD], |number, text| {
        let script = if number == 1 { &script } else { "" };
        format!(
            "{text}{}vrrp_sync_group both {{\ngroup {{\nVI_1\nVI_2\n}}\n{script}}}\n",
            second_instance(&text)
        )
    });
    for expected in ["group", "group group"] {
        command(&pair.nodes[0], &["maintenance", "on", "--all"]);
        runs.wait_for(&pair, expected);
        command(&pair.nodes[0], &["maintenance", "off", "--all"]);
        pair.wait_for_master(0);
        assert_eq!(runs.names(), expected);
    }
}

#[test]
fn it_does_not_run_without_a_successor() {
    let runs = Runs::new();
    let pair = pair_with(&runs.script("@vrrpd notify_drain", "drain", ""));
    let _connection = pair.connect(0);
    assert!(pair.nodes[1].stop(LIMIT).success());
    assert!(pair.nodes[0].stop(LIMIT).success());
    pair.nodes[0].assert_logged("no other node took over", 1);
    assert_eq!(runs.names(), "");
}

#[test]
fn the_history_dates_a_stop_before_its_drain() {
    let pair = Pair::start(Protocol::V3, &["@vrrpd drain_connections 4"]);
    let _connection = pair.connect(0);
    assert!(pair.nodes[0].stop(LIMIT).success());
    let exited = chrono::Utc::now();
    pair.nodes[0].restart();

    command(&pair.nodes[0], &["wait", "VI_1", "master"]);
    let why: serde_json::Value = serde_json::from_str(&command(&pair.nodes[0], &["why", "--json"])).unwrap();
    let changes = why["changes"].as_array().expect("a history");
    let stop = changes.iter().find(|change| change["reason"] == "stop").expect("a stop");
    let stopped = chrono::DateTime::parse_from_rfc3339(stop["at"].as_str().unwrap()).unwrap();
    assert!(exited.signed_duration_since(stopped).num_seconds() >= 3, "{stop}");
}
