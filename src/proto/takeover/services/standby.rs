//! Probes the stopped services of a backup, where a package upgrade or an operator may have started one.
//!
//! These probes are outside the order of starts and stops, so that they never delay a takeover or a shutdown.

use std::sync::Arc;

use vrrpd_model::config::VrrpService;
use vrrpd_model::units::Instant;

use super::call::{Call, CallOutcome};
use super::{AgentSignal, CallId, CallResult, ServiceCommand, Task};

/// The recurring probes of one `vrrp_takeover` block.
#[derive(Debug, Default)]
pub struct StandbyProbes {
    probes: Vec<Probe>,
}

#[derive(Debug)]
struct Probe {
    service: Arc<VrrpService>,
    state: State,
}

#[derive(Debug)]
enum State {
    DueAt(Instant),
    Calling(Call),
}

impl StandbyProbes {
    pub fn deadline(&self) -> Option<Instant> {
        self.probes.iter().map(Probe::deadline).min()
    }

    pub fn has_call(&self, id: CallId) -> bool {
        self.probes.iter().any(|probe| probe.call_id() == Some(id))
    }

    /// Probes each of the `stopped` services at its interval, and kills the probes of all others.
    pub fn poll(
        &mut self,
        now: Instant,
        stopped: &[Arc<VrrpService>],
        next_id: &mut u32,
        out: &mut Vec<ServiceCommand>,
    ) {
        for unwanted in self.probes.extract_if(.., |probe| !stopped.contains(&probe.service)) {
            if let Some(id) = unwanted.call_id() {
                out.push(ServiceCommand::Signal(id, AgentSignal::Kill));
            }
        }

        for service in stopped {
            match self.probes.iter_mut().find(|probe| probe.service == *service) {
                Some(probe) => probe.poll(now, next_id, out),
                None => self
                    .probes
                    .push(Probe { service: service.clone(), state: State::DueAt(now + service.interval) }),
            }
        }
    }

    /// Processes the result of a probe, and returns its service if that is running. A failed probe proves nothing.
    pub fn handle_exit(&mut self, now: Instant, id: CallId, result: CallResult) -> Option<&VrrpService> {
        let probe = self.probes.iter_mut().find(|probe| probe.call_id() == Some(id))?;
        let next = State::DueAt(now + probe.service.interval);
        let State::Calling(mut call) = std::mem::replace(&mut probe.state, next) else { return None };

        let is_running = call.finish(now, &probe.service.agent, result) == Some(CallOutcome::Success);
        is_running.then_some(&*probe.service)
    }
}

impl Probe {
    fn deadline(&self) -> Instant {
        match &self.state {
            State::DueAt(at) => *at,
            State::Calling(call) => call.deadline(),
        }
    }

    fn call_id(&self) -> Option<CallId> {
        if let State::Calling(call) = &self.state { Some(call.id()) } else { None }
    }

    fn poll(&mut self, now: Instant, next_id: &mut u32, out: &mut Vec<ServiceCommand>) {
        match &mut self.state {
            State::DueAt(at) if now < *at => {}
            State::DueAt(_) => {
                let id = CallId::allocate(next_id);
                self.state = State::Calling(Call::new(id, Task::Probe, now, &self.service));
                out.push(ServiceCommand::Call(id, self.service.clone(), Task::Probe));
            }
            State::Calling(call) => {
                let is_abandoned = call.poll(now, &self.service, false, out).is_some();
                if is_abandoned {
                    self.state = State::DueAt(now + self.service.interval);
                }
            }
        }
    }
}
