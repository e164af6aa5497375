//! Verifies by client probes that a command's move of VIPs has left clients served, and decides whether to undo it.
//!
//! Nothing here does I/O. The supervisor passes in an observation from before the command, and then one at a time.

mod command;
mod failed_move;
#[cfg(test)]
mod tests;
mod watched_unit;

use std::collections::HashMap;

use vrrpd_model::units::Instant;

pub use self::command::MoveCommand;
pub use self::failed_move::FailedMove;
use self::watched_unit::{Status, WatchedUnit};
use crate::api::Outcome;
use crate::nodes::{Evidence, UnitObservation};
use crate::server::Conclusion;

/// The verification of one command, which the VRRP process has executed successfully.
#[derive(Debug)]
pub struct MoveVerification {
    command: MoveCommand,
    conclusion: Conclusion,
    units: Vec<WatchedUnit>,
}

/// The state of a verification after an observation.
#[derive(Debug)]
pub enum Verdict {
    /// Another observation is needed.
    Open(MoveVerification),
    /// Every VIP that has moved is served, or has no observer.
    Passed(Outcome),
    Failed(FailedMove),
}

impl MoveVerification {
    /// `before` is the observation from just before the command. `replied_at` is when the VRRP process ended it.
    pub fn new(
        command: MoveCommand,
        conclusion: Conclusion,
        before: Vec<UnitObservation>,
        replied_at: Instant,
    ) -> Self {
        let mut units: Vec<_> =
            before.into_iter().filter_map(|unit| WatchedUnit::new(command, unit, replied_at)).collect();
        if !command.moves_away() && !units.iter().any(WatchedUnit::has_own_probe) {
            units.clear();
        }
        Self { command, conclusion, units }
    }

    /// Whether the command has moved nothing that could be verified.
    pub fn is_empty(&self) -> bool {
        self.units.is_empty()
    }

    /// Takes an observation that was requested `at` that time, after the command.
    pub fn observe(mut self, at: Instant, observed: Vec<UnitObservation>) -> Verdict {
        let mut observed: HashMap<_, _> =
            observed.into_iter().map(|unit| (unit.name.clone(), unit)).collect();
        for unit in &mut self.units {
            unit.observe(at, observed.remove(unit.name()));
        }
        self.units.retain(|unit| unit.status() != Status::Stays);

        if self.units.iter().any(|unit| unit.status() == Status::Open) {
            Verdict::Open(self)
        } else if self.units.iter().all(|unit| unit.status() == Status::Passed) {
            Verdict::Passed(self.success())
        } else {
            Verdict::Failed(FailedMove::new(self.command, text_of(&self.conclusion), self.units))
        }
    }

    /// Ends a verification for which no more observations arrive.
    pub fn give_up(self) -> Outcome {
        unobserved(&self.conclusion, self.units.iter().any(WatchedUnit::has_own_probe))
    }

    fn success(mut self) -> Outcome {
        let mut holders = HashMap::new();
        let mut lines = Vec::new();
        for unit in &self.units {
            for (instance, evidence) in unit.evidence() {
                if let Evidence::Answered { holder, observer } = evidence {
                    holders.extend([unit.name(), instance].map(|name| (name, holder.as_str())));
                    lines.push(format!("{instance} is served by {holder} (verified by {observer})"));
                }
            }
            if !holders.contains_key(unit.name()) {
                lines.push(format!(
                    "{}: the move is unverified, because {}",
                    unit.name(),
                    unit.why_unverified()
                ));
            }
        }
        self.conclusion.record_answers(&holders);
        lines.insert(0, text_of(&self.conclusion));
        Outcome::Done(lines.join("\n"))
    }
}

/// Returns the outcome of a successful command whose move cannot be observed. It fails if this node has a client probe,
/// which may be getting no answer.
pub fn unobserved(conclusion: &Conclusion, has_own_probe: bool) -> Outcome {
    if !has_own_probe {
        let text = text_of(conclusion);
        return Outcome::Done(format!(
            "{text}\nThe move is unverified, because this node has no `client_probe`"
        ));
    }
    Outcome::Failed(format!(
        "{}\nThe command has taken effect, but the results of the client probes are unavailable, because a process of \
         vrrpd does not respond. Check with `vrrpd status` that clients are served",
        text_of(conclusion)
    ))
}

fn text_of(conclusion: &Conclusion) -> String {
    match conclusion.outcome() {
        Outcome::Done(text) | Outcome::Failed(text) => text,
        Outcome::Refused { message, .. } | Outcome::Planned { message, .. } => message,
    }
}
