//! A real Prometheus server with the example alert rules.

use std::fs;
use std::process::{Child, Command, Stdio};

use tempfile::TempDir;

use crate::harness::lab::Lab;

/// A Prometheus server in the bridge's namespace, which is killed on drop.
pub(super) struct Prometheus<'l> {
    lab: &'l Lab,
    child: Child,
    _directory: TempDir,
}

impl<'l> Prometheus<'l> {
    /// Starts a server that scrapes `targets` every second.
    pub(super) fn start(lab: &'l Lab, targets: &[&str]) -> Self {
        let directory = TempDir::with_prefix("vrrpd-lab-").unwrap();
        let rules = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/monitoring/prometheus-rules.yml");
        let text = format!(
            "global: {{scrape_interval: 1s, evaluation_interval: 1s}}\nrule_files: [{rules}]\nscrape_configs:\n\
             - job_name: vrrpd\n  static_configs: [{{targets: {targets:?}}}]\n"
        );
        let file = directory.path().join("prometheus.yml");
        fs::write(&file, text).unwrap();

        lab.bridge.ip("link set lo up");
        let mut command = Command::new("prometheus");
        command.arg(format!("--config.file={}", file.display()));
        command.arg(format!("--storage.tsdb.path={}", directory.path().join("data").display()));
        command.arg("--web.listen-address=127.0.0.1:9090");
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let child = lab.bridge.inside(|| command.spawn()).expect("prometheus is installed");
        Self { lab, child, _directory: directory }
    }

    /// Evaluates a PromQL expression. Returns `None` if it is invalid or has no result.
    pub(super) fn query(&self, expression: &str) -> Option<String> {
        let mut command = Command::new("promtool");
        command.args(["query", "instant", "http://127.0.0.1:9090", expression]);
        let output = self.lab.bridge.inside(|| command.output()).unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        (output.status.success() && !text.trim().is_empty()).then_some(text)
    }
}

impl Drop for Prometheus<'_> {
    fn drop(&mut self) {
        let _ended = self.child.kill().and_then(|()| self.child.wait());
    }
}
