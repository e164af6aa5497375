//! Replays the metrics of a cluster's situations in `promtool`, and checks the example alerts and dashboard on them.

use std::collections::BTreeMap;
use std::fs;
use std::process::Command;

use serde_json::{Value, json};
use vrrpd_test_support::sandbox;

use super::layout::Layout;
use super::oracle::{Oracle, Outage};

const EXAMPLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/monitoring");
/// How long each situation lasts in the replay. It exceeds the delay of every warning.
const MINUTES: usize = 10;
/// The critical alert and the dashboard panel for each outage.
const VIEWS: [(Outage, &str, &str); 3] = [
    (Outage::NoMaster, "VrrpNobodyServes", "VIPs without a MASTER"),
    (Outage::SplitBrain, "VrrpTwoNodesServe", "VIPs in split brain"),
    (Outage::MasterFailing, "VrrpMasterFailing", "VIPs on a failing MASTER"),
];

#[derive(Default)]
pub(super) struct Recording {
    situations: usize,
    /// The value of each series in each situation in which it exists.
    series: BTreeMap<String, BTreeMap<usize, String>>,
    expectations: Vec<Value>,
}

impl Recording {
    /// Adds a situation, with the metrics of the nodes that responded.
    pub(super) fn add(
        &mut self,
        name: &str,
        layout: &Layout,
        scrapes: &BTreeMap<usize, String>,
        oracle: &Oracle<'_>,
    ) {
        for node in layout.vrrpd_nodes() {
            let page = scrapes.get(&node).map_or("up 0".to_owned(), |page| format!("up 1\n{page}"));
            for line in page.lines().filter(|line| !line.starts_with('#')) {
                let (series, value) = line.rsplit_once(' ').unwrap();
                let (metric, labels) = series.split_once('{').unwrap_or((series, "}"));
                let series = format!("{metric}{{job=\"vrrpd\",instance=\"10.1.0.{node}:9165\",{labels}");
                self.series.entry(series).or_default().insert(self.situations, value.to_owned());
            }
        }
        self.situations += 1;
        let firing = |matchers: &str| format!("count(ALERTS{{alertstate='firing',{matchers}}}) or vector(0)");
        for (outage, alert, panel) in VIEWS {
            if let Some(count) = oracle.count_for_monitoring(outage) {
                self.expect(name, &firing(&format!("severity='critical',alertname='{alert}'")), count);
                self.expect(name, &panel_query(panel), count);
            }
        }
        let alerts = VIEWS.map(|(_, alert, _)| alert).join("|");
        self.expect(name, &firing(&format!("severity='critical',alertname!~'{alerts}'")), 0);
        if oracle.is_healthy() {
            self.expect(name, &firing(""), 0);
        }
    }

    /// Requires a result of `query` at the end of the latest situation, whose name appears in promtool's error.
    fn expect(&mut self, name: &str, query: &str, value: usize) {
        self.expectations.push(json!({
            "expr": format!("# {name}\n{query}"),
            "eval_time": format!("{}m", self.situations * MINUTES - 1),
            "exp_samples": [{"labels": "{}", "value": value}],
        }));
    }

    /// Returns promtool's output if an expectation is not met.
    pub(super) fn replay(&self) -> Result<(), String> {
        let input = |(series, values): (&String, &BTreeMap<usize, String>)| {
            let values = (0..self.situations).map(|situation| match values.get(&situation) {
                Some(value) => format!("{value}+0x{}", MINUTES - 1),
                None => format!("stale _x{}", MINUTES - 1),
            });
            json!({"series": series, "values": values.collect::<Vec<_>>().join(" ")})
        };
        let inputs: Vec<_> = self.series.iter().map(input).collect();
        let tests = json!({
            "rule_files": [format!("{EXAMPLES}/prometheus-rules.yml")],
            "tests": [{"interval": "1m", "input_series": inputs, "promql_expr_test": self.expectations}],
        });
        let directory = sandbox::directory();
        let file = directory.path().join("tests.yml");
        fs::write(&file, tests.to_string()).unwrap();
        let output = Command::new("promtool")
            .args(["test", "rules"])
            .arg(file)
            .output()
            .expect("promtool is installed");
        if output.status.success() {
            return Ok(());
        }
        Err(String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    }
}

fn panel_query(title: &str) -> String {
    let text = fs::read_to_string(format!("{EXAMPLES}/grafana-dashboard.json")).unwrap();
    let dashboard: Value = serde_json::from_str(&text).unwrap();
    let panel = dashboard["panels"].as_array().unwrap().iter().find(|panel| panel["title"] == title).unwrap();
    panel["targets"][0]["expr"].as_str().unwrap().replace("$job", ".*").replace("$address", ".*")
}
