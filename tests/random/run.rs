//! One run of a plan: starts its clusters side by side, prints their differences and keeps their logs.

use std::collections::BTreeMap;
use std::time::Duration;
use std::{fmt, fs, io, thread};

use vrrpd_test_support::command::print_line;

use crate::judge::{Effect, Judgement, judge};
use crate::launcher::launch;
use crate::observation::Observation;
use crate::options::Options;
use crate::plan::Plan;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ClusterKind {
    /// The keepalived cluster with which the others are compared.
    Control,
    Vrrpd,
    Mixed,
    /// A second keepalived cluster.
    Noise,
}

impl fmt::Display for ClusterKind {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Control => "control",
            Self::Vrrpd => "vrrpd",
            Self::Mixed => "mixed",
            Self::Noise => "noise",
        })
    }
}

pub(crate) struct Run<'a> {
    plan: &'a Plan,
    options: &'a Options,
    number: usize,
}

impl<'a> Run<'a> {
    pub(crate) fn new(plan: &'a Plan, options: &'a Options, number: usize) -> Self {
        Self { plan, options, number }
    }

    /// Runs the control and the tested clusters at the same time, so that the machine's load affects them equally.
    pub(crate) fn judge_clusters(
        &self,
        kinds: &[ClusterKind],
    ) -> io::Result<BTreeMap<ClusterKind, Vec<Judgement>>> {
        self.keep("plan.txt", &self.plan.to_string())?;
        thread::scope(|scope| {
            let threads: Vec<_> =
                kinds.iter().map(|&kind| (kind, scope.spawn(move || self.observe(kind)))).collect();
            let control = self.observe(ClusterKind::Control)?;
            // Otherwise a broken test network would make all clusters equal.
            if !control[0].traffic.values().all(|traffic| traffic.is_reachable) {
                return Err(io::Error::other(
                    "the client cannot reach keepalived; use --keep to see the logs",
                ));
            }

            let mut results = BTreeMap::new();
            for (kind, thread) in threads {
                let tested = thread.join().expect("the thread has not panicked")?;
                let judgements = judge(self.plan, &control, &tested);
                self.report(kind, &judgements)?;
                results.insert(kind, judgements);
            }
            Ok(results)
        })
    }

    fn observe(&self, kind: ClusterKind) -> io::Result<Vec<Observation>> {
        let mut programs = BTreeMap::new();
        for &node in self.plan.site().nodes() {
            let is_tested = match kind {
                ClusterKind::Control | ClusterKind::Noise => false,
                ClusterKind::Vrrpd => true,
                ClusterKind::Mixed => self.plan.migrated_nodes().contains(&node),
            };
            programs.insert(node, self.options.program(is_tested)?);
        }

        let recording = launch(self.plan, programs, self.event_delay())?;
        for (node, log) in &recording.logs {
            self.keep(&format!("{kind}-{node:?}.log"), log)?;
        }
        let observations =
            recording.observations.map_err(|error| io::Error::other(format!("{kind}: {error}")))?;
        self.keep(&format!("{kind}-observations.txt"), &format!("{observations:#?}\n"))?;
        Ok(observations)
    }

    /// Shifts the events of each run by a third of the advert interval. An event follows the last state change after a
    /// fixed time, so a race, such as for the first advert after a partition, would otherwise always end the same way.
    fn event_delay(&self) -> Duration {
        let thirds = (self.number - 1) % 3;
        self.plan.site().advert_interval() * thirds as u32 / 3
    }

    /// Prints the differences that affect the client, and keeps all of them.
    fn report(&self, kind: ClusterKind, judgements: &[Judgement]) -> io::Result<()> {
        let mut kept = String::new();
        for (event, judgement) in self.plan.events().iter().zip(judgements) {
            let Judgement::Compared(differences) = judgement else {
                kept += &format!("{event}\n    Not judged: {judgement:?}\n");
                continue;
            };
            kept += &format!("{event}\n");
            let mut printed = String::new();
            for difference in differences {
                kept += &format!("    {difference}\n");
                if difference.effect() != Effect::Neutral {
                    printed += &format!("\n    {difference}");
                }
            }
            if !printed.is_empty() {
                print_line(&format!(
                    "seed {}, {kind}, run {}: {event}{printed}",
                    self.plan.seed(),
                    self.number
                ))?;
            }
        }
        self.keep(&format!("{kind}-differences.txt"), &kept)
    }

    fn keep(&self, name: &str, text: &str) -> io::Result<()> {
        let Some(parent) = self.options.keep() else { return Ok(()) };
        let directory = parent.join(format!("seed-{}/run-{}", self.plan.seed(), self.number));
        fs::create_dir_all(&directory)
            .and_then(|()| fs::write(directory.join(name), text))
            .map_err(|error| io::Error::other(format!("cannot write to {}: {error}", directory.display())))
    }
}
