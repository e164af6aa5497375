//! Generates the random faults, edits and operator commands of a simulation run.

use std::time::Duration;

use vrrpd_proto::engine::OperatorAction as Command;
use vrrpd_proto::takeover::services::Task;
use vrrpd_simulate::lan::{AgentBehavior, Random};

use super::Schedule;
use super::layout::{AGENT_TIMEOUT, Layout};
use super::settings::{Edit, Revision};
use crate::vrrp::harness::conf::{ms, pick, secs};

pub(super) const TASKS: [Task; 4] = [Task::Probe, Task::Start, Task::Stop, Task::Monitor];
const EVENTS_PER_RUN: usize = 30;
/// Number of kinds of random fault and command; it must equal the number of match arms in [`Change::random`].
const KINDS: usize = 21;

/// A fault or command, and the node to which it applies.
#[derive(Clone, Copy, Debug)]
pub(super) struct Event {
    pub(super) target: Target,
    pub(super) change: Change,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Target {
    /// The node that is MASTER when the event happens, or else the most recent MASTER.
    Master,
    Node(usize),
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Change {
    Agent(&'static str, Task, AgentBehavior),
    RepairAgents,
    FenceAgents(AgentBehavior),
    ServiceExits(&'static str),
    RemoveVip,
    TrackScript {
        passes: bool,
    },
    TrackFile {
        passes: bool,
    },
    /// Changes the tracked file that has a weight. Only layouts with preemption track it.
    WeightedFile {
        passes: bool,
    },
    Command(Command),
    Edit(Edit, Loader, Approach),
    Upgrade,
    /// Kills the simulated VRRP process, which the supervisor restarts after the given delay.
    KillWorker(Duration),
    KillSupervisor,
    /// Kills all processes of the daemon, which leaves the services running.
    KillDaemon,
    KillStoreProcess,
    Shutdown,
    PowerLoss,
    Start,
}

/// The command that reads an edited configuration.
#[derive(Clone, Copy, Debug)]
pub(super) enum Loader {
    Reload,
    Upgrade,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Approach {
    /// Load the edit without preparation, and discard it if the plan rejects it.
    Blind,
    /// Preview the edit, and apply it to all nodes as the plan describes.
    Procedure,
    /// Load the edit even if the plan rejects it, which the daemon never does.
    IgnoreRejection,
}

impl Change {
    pub(super) fn reload(revision: Revision) -> Self {
        Self::Edit(Edit::Services(revision), Loader::Reload, Approach::Blind)
    }

    fn random(kind: usize, random: &mut Random, layout: &Layout) -> Self {
        let service = pick(random, layout.services());
        let task = pick(random, &TASKS);
        // A delegated start that outlasts its timeout is left out. The agent's `stop` then reports success for a service that
        // is yet to start, which no cluster manager can detect.
        let within_timeout = ms(1) + random.up_to(AGENT_TIMEOUT - secs(2));
        let passes = random.chance(500);
        match kind {
            0 => Self::Agent(service, task, AgentBehavior::Slow(within_timeout)),
            1 => Self::Agent(
                service,
                pick(random, &[Task::Start, Task::Stop]),
                AgentBehavior::Delegates(within_timeout),
            ),
            2 => Self::Agent(service, task, AgentBehavior::Fails),
            3 => Self::Agent(
                service,
                task,
                pick(random, &[AgentBehavior::Hangs, AgentBehavior::Slow(AGENT_TIMEOUT * 2)]),
            ),
            4 => Self::FenceAgents(pick(
                random,
                &[AgentBehavior::Works, AgentBehavior::Works, AgentBehavior::Fails, AgentBehavior::Hangs],
            )),
            5 => Self::ServiceExits(service),
            6 => Self::TrackScript { passes },
            7 => Self::TrackFile { passes },
            8 if random.chance(200) => Self::Command(Command::ForceSwitchOver { release: false }),
            8 => Self::Command(Command::SwitchOver { release: random.chance(200) }),
            9 => Self::Command(Command::EnterMaintenance { release: passes, force: random.chance(200) }),
            10 => Self::Command(Command::Return),
            11 => Self::reload(pick(
                random,
                &[Revision::Original, Revision::Timeouts, Revision::Params(service)],
            )),
            12 => Self::reload(pick(random, &[Revision::Original, Revision::Without(service)])),
            13 => Self::Upgrade,
            14 => Self::KillWorker(random.up_to(ms(300))),
            15 => Self::KillSupervisor,
            16 => Self::KillStoreProcess,
            17 => Self::Shutdown,
            18 => Self::PowerLoss,
            19 => Self::RemoveVip,
            _ => Self::RepairAgents,
        }
    }

    /// Returns the change that undoes this change, or `None` if there is nothing to undo.
    fn reversal(self) -> Option<Self> {
        match self {
            Self::TrackScript { passes: false } => Some(Self::TrackScript { passes: true }),
            Self::TrackFile { passes: false } => Some(Self::TrackFile { passes: true }),
            Self::WeightedFile { passes: false } => Some(Self::WeightedFile { passes: true }),
            Self::Command(Command::EnterMaintenance { .. }) => Some(Self::Command(Command::LeaveMaintenance)),
            Self::Shutdown | Self::PowerLoss | Self::KillDaemon => Some(Self::Start),
            _ => None,
        }
    }
}

/// Generates faults and commands. It draws from only a few kinds, so that rare combinations recur in one run.
pub(super) fn faults(random: &mut Random) -> (Layout, Schedule) {
    let layout = Layout::random(random);
    let kinds = some_kinds(random);
    let schedule = schedule(random, &layout, |random| Change::random(pick(random, &kinds), random, &layout));
    (layout, schedule)
}

/// Like [`faults`], for nodes that preempt, and with more of the events after which they do.
pub(super) fn preemptions(random: &mut Random) -> (Layout, Schedule) {
    let layout = Layout::random(random).with_preemption(random);
    let kinds = some_kinds(random);
    let schedule = schedule(random, &layout, |random| match random.below(8) {
        0 | 1 => Change::WeightedFile { passes: random.chance(300) },
        2 => pick(random, &[Change::Command(Command::Return), Change::Command(Command::LeaveMaintenance)]),
        _ => Change::random(pick(random, &kinds), random, &layout),
    });
    (layout, schedule)
}

fn some_kinds(random: &mut Random) -> Vec<usize> {
    (0..3 + random.below(10)).map(|_| random.below(KINDS)).collect()
}

/// Generates edits among upgrades, crashes and handovers. All agents work, so no failure excuses a violation.
pub(super) fn edits(random: &mut Random) -> (Layout, Schedule) {
    let layout = Layout::random(random);
    let schedule = schedule(random, &layout, |random| match random.below(16) {
        0 => Change::Upgrade,
        1 | 2 => Change::KillWorker(random.up_to(ms(300))),
        3 => pick(random, &[Change::KillSupervisor, Change::KillStoreProcess]),
        4 => Change::KillDaemon,
        5 => Change::Command(Command::ForceSwitchOver { release: false }),
        6 => Change::Command(Command::EnterMaintenance { release: false, force: random.chance(500) }),
        _ => Change::Edit(
            Edit::random(random, layout.services()),
            pick(random, &[Loader::Reload, Loader::Reload, Loader::Upgrade]),
            pick(random, &[Approach::Blind, Approach::Blind, Approach::Procedure]),
        ),
    });
    (layout, schedule)
}

fn schedule(random: &mut Random, layout: &Layout, draw: impl Fn(&mut Random) -> Change) -> Schedule {
    let mut reversals: Vec<Change> = Vec::new();
    let mut schedule = Schedule::new();
    for _ in 0..EVENTS_PER_RUN {
        let longest = ms(pick(random, &[10, 300, 1_000, 3_000, 10_000, 30_000]));
        let pause = random.up_to(longest);
        if !reversals.is_empty() && random.chance(300) {
            // The node that was MASTER is not known in advance, so all of them get the reversal.
            let change = reversals.swap_remove(random.below(reversals.len()));
            for node in 0..layout.nodes() {
                schedule.push((Event { target: Target::Node(node), change }, pause / 3));
            }
            continue;
        }
        let change = draw(random);
        let target =
            if random.chance(500) { Target::Master } else { Target::Node(random.below(layout.nodes())) };
        reversals.extend(change.reversal());
        schedule.push((Event { target, change }, pause));
    }
    schedule
}
