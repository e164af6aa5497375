//! Combines the judgements of an event from several runs, because races make keepalived differ even from itself.

use std::collections::BTreeSet;

use super::Judgement;
use super::difference::{Aspect, Difference, Effect};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Same,
    Better,
    /// The same aspect was worse in every run that could be judged.
    Worse,
    /// The first judged run was worse, but a later one was not.
    NotRepeated,
    /// The first judged run was worse, and none of the later ones could be judged.
    Unconfirmed,
    Overloaded,
    Diverged,
}

impl Verdict {
    /// Returns the verdict for the runs of one event, of which there must be at least one.
    pub(crate) fn of(runs: &[Judgement]) -> Self {
        let first = match &runs[0] {
            Judgement::Compared(differences) => differences,
            _ if runs.len() > 1 => return Self::of(&runs[1..]),
            Judgement::Overloaded => return Self::Overloaded,
            Judgement::Diverged => return Self::Diverged,
        };
        let mut worse = aspects(first, Effect::Worse);
        if worse.is_empty() {
            return if aspects(first, Effect::Better).is_empty() { Self::Same } else { Self::Better };
        }

        let mut verdict = Self::Unconfirmed;
        for run in &runs[1..] {
            match run {
                Judgement::Compared(differences) => worse = &worse & &aspects(differences, Effect::Worse),
                Judgement::Overloaded | Judgement::Diverged => continue,
            }
            verdict = if worse.is_empty() { Self::NotRepeated } else { Self::Worse };
        }
        verdict
    }

    /// Whether another run could clear the event.
    pub(crate) fn is_suspect(self) -> bool {
        matches!(self, Self::Worse | Self::Unconfirmed)
    }
}

fn aspects(differences: &[Difference], effect: Effect) -> BTreeSet<Aspect> {
    let matching = differences.iter().filter(|difference| difference.effect() == effect);
    // An outage that ends just in time in one run may outlast the observation in the next.
    matching
        .map(|difference| match difference.aspect() {
            Aspect::Reachable => Aspect::Outage,
            aspect => aspect,
        })
        .collect()
}
