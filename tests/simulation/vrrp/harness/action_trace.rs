//! Records the actions of the simulated daemons, so that two builds can be compared.
//!
//! If `TRACES` names a directory, each test writes a file there, with one digest for each simulated cluster. With
//! `SEED`, the file has the actions themselves.

use std::cell::RefCell;
use std::fs::{self, File};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{BufWriter, Write};
use std::path::PathBuf;

use vrrpd_model::units::Instant;
use vrrpd_proto::drain::{DrainAction, ForwardRules};
use vrrpd_proto::engine::Action;
use vrrpd_simulate::lan::Step;

use super::seeds::single_seed;

thread_local! {
    static TRACE: RefCell<Option<ActionTrace>> = RefCell::new(ActionTrace::create());
}

/// Adds a step to the trace of the current test, if `TRACES` is set.
pub(crate) fn record(step: &Step<'_>) {
    TRACE.with_borrow_mut(|trace| {
        if let Some(trace) = trace {
            trace.record(step);
        }
    });
}

struct ActionTrace {
    file: BufWriter<File>,
    lists_actions: bool,
    last_step: Instant,
    /// The number and the digest of the current cluster's actions.
    count: u64,
    digest: DefaultHasher,
}

impl ActionTrace {
    fn create() -> Option<Self> {
        let directory = PathBuf::from(std::env::var_os("TRACES")?);
        // The test harness names each thread after its test. A test's own threads have no name, and no fixed order.
        let path = directory.join(std::thread::current().name()?);
        fs::create_dir_all(&directory).unwrap();

        Some(Self {
            file: BufWriter::new(File::create(path).unwrap()),
            lists_actions: single_seed().is_some(),
            last_step: Instant::ZERO,
            count: 0,
            digest: DefaultHasher::new(),
        })
    }

    fn record(&mut self, step: &Step<'_>) {
        // The clock of each cluster starts again.
        if step.at < self.last_step {
            self.end_cluster();
        }
        self.last_step = step.at;

        for action in in_fixed_order(step.actions) {
            let line = format!("{} node {}: {}", step.at, step.host, describe(action));
            line.hash(&mut self.digest);
            self.count += 1;
            if self.lists_actions {
                writeln!(self.file, "{line}").unwrap();
            }
        }
    }

    fn end_cluster(&mut self) {
        writeln!(self.file, "{} actions, digest {:016x}", self.count, self.digest.finish()).unwrap();
        self.count = 0;
        self.digest = DefaultHasher::new();
    }
}

impl Drop for ActionTrace {
    fn drop(&mut self) {
        self.end_cluster();
    }
}

/// Sorts each series of drain actions by instance. The host orders such actions only within one instance.
fn in_fixed_order(actions: &[Action]) -> Vec<&Action> {
    let drained_instance =
        |action: &&Action| if let Action::Drain(id, _) = action { Some(*id) } else { None };
    let mut ordered: Vec<&Action> = actions.iter().collect();
    for series in ordered.chunk_by_mut(|a, b| drained_instance(a).is_some() && drained_instance(b).is_some())
    {
        series.sort_by_key(drained_instance);
    }
    ordered
}

/// Describes what an action does on the host. It omits what only matches a request with its result.
fn describe(action: &Action) -> String {
    match action {
        Action::Drain(id, DrainAction::Forward(ForwardRules { target, to, until, start, .. })) => {
            format!("{id:?} forward {target:?} to {to} until {until} after {start:?}")
        }
        Action::Drain(id, DrainAction::Withhold { target, until, .. }) => {
            format!("{id:?} withhold {target:?} until {until}")
        }
        Action::Drain(id, DrainAction::Keep { target, until, .. }) => {
            format!("{id:?} keep {target:?} until {until}")
        }
        // The settings of a check would make up most of the trace.
        Action::Script(id, _, action) => format!("{id:?} {action:?}"),
        action => format!("{action:?}"),
    }
}
