//! The part of the simulated checker process that runs the probes of `vrrp_script` blocks.

use std::time::Duration;

use vrrpd_proto::engine::ScriptId;

use super::Lan;
use crate::lan::host::Input;
use crate::lan::queue::Scheduled;
use crate::lan::{HostState, Observer};

/// Time from the start of a check with probes to its first result.
const FIRST_RESULT: Duration = Duration::from_millis(10);

impl<W: Observer> Lan<W> {
    /// Starts the checks with probes that a host's start or reload has added.
    pub(super) fn start_probes(&mut self, host: usize) {
        let node = &mut self.hosts[host];
        for (id, _) in node.engine.iter().flat_map(|engine| engine.view().probed_checks()) {
            if node.probes.insert((node.worker, id)) {
                self.queue.push(self.now + FIRST_RESULT, host, Scheduled::Probe(node.worker, id));
            }
        }
    }

    /// Delivers the result of a check and schedules the next one, unless the check or its VRRP process is gone.
    pub(super) fn run_probe(&mut self, host: usize, worker: u32, id: ScriptId) {
        let node = &mut self.hosts[host];
        let engine =
            node.engine.as_ref().filter(|_| node.worker == worker && node.state != HostState::Stopped);
        let check = engine.and_then(|engine| engine.view().probed_checks().find(|(other, _)| *other == id));
        let Some(script) = check.map(|(_, check)| check.settings().clone()) else {
            node.probes.remove(&(worker, id));
            return;
        };
        self.queue.push(self.now + script.interval, host, Scheduled::Probe(worker, id));
        if node.hanging.contains(&script.name) {
            let timeout = script.timeout.unwrap_or(script.interval);
            let ended = Input::CheckEnded(worker, id, script, false);
            self.queue.push(self.now + timeout, host, Scheduled::Input(ended));
        } else if node.state == HostState::Running {
            let passed = self.notify_scripts.check_passes(&self.hosts, host, &script.name);
            self.dispatch_input(host, Input::CheckEnded(worker, id, script, passed));
        }
    }
}
