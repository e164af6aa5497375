//! The process that speaks VRRP, with everything that its successors must know: states, packets, changed settings.

use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use rustc_hash::{FxHashMap, FxHashSet};
use tracing::{error, info, warn};
use vrrpd_model::config::{InstanceKey, Model, Test, VrrpInstance};
use vrrpd_proto::engine::Balanced;
use vrrpd_proto::vrrp::{Memory, Past, State};
use vrrpd_sys::kernel::{self, ChangedSetting, DeadlineTimer};
use vrrpd_sys::log::LogSettings;

use super::duties::Duties;
use super::handover::{Handover, Known};
use super::leftovers::{Leftovers, remove_interfaces};
use super::predecessor::{may_withhold, past};
use crate::daemon::ipc::state_file::{Records, StateFile, number};
use crate::daemon::ipc::vrrp::{Order, Report, Start, StoredConfig};
use crate::daemon::process::child::Child;
use crate::daemon::process::respawn::{Next, Restarts};
use crate::daemon::process::role::Role;

/// The worker of the moment and what is kept over its death.
pub(in crate::daemon) struct VrrpProcess {
    log: LogSettings,
    /// By which it hears of BFD sessions.
    sessions: OwnedFd,
    /// The socket to the rollback process while an upgrade is unconfirmed. Each worker gets a copy.
    rollback: Option<OwnedFd>,
    pub(in crate::daemon) child: Child<Order, Report>,
    /// For a look whether it hangs, which it puts off while it does not: nobody is woken in vain.
    pub(in crate::daemon) next_look: DeadlineTimer,
    pub(in crate::daemon) restarts: Restarts,
    /// It was killed to let another one take over.
    pub(in crate::daemon) is_replaced: bool,
    /// The daemon is shutting down, so a successor must not start services.
    pub(in crate::daemon) is_stopping: bool,
    /// One has served: the configuration and the permissions will do.
    pub(in crate::daemon) has_served: bool,
    /// What it writes for its successors.
    pub(in crate::daemon) states: StateFile,
    /// The same of packets.
    memories: FxHashMap<InstanceKey, Memory>,
    /// Settings of the kernel that it changed.
    pub(in crate::daemon) settings: Vec<ChangedSetting>,
    /// Checks that did not count until they succeeded, and have: they count for a successor and after a reload too.
    proven: Vec<Test>,
}

impl VrrpProcess {
    /// Starts the first one, which waits for its configuration. Needs the runtime.
    pub(in crate::daemon) fn start(
        log: LogSettings,
        states: StateFile,
        sessions: OwnedFd,
        rollback: Option<OwnedFd>,
    ) -> io::Result<Self> {
        let next_look = DeadlineTimer::new()?;
        let child = spawn(&log, &states, &sessions, &next_look, rollback.as_ref())?;
        Ok(Self {
            log,
            sessions,
            rollback,
            child,
            next_look,
            restarts: Restarts::default(),
            is_replaced: false,
            is_stopping: false,
            has_served: false,
            states,
            memories: FxHashMap::default(),
            settings: Vec::new(),
            proven: Vec::new(),
        })
    }

    /// Starts another one in the place of one that is dead.
    pub(in crate::daemon) fn start_another(&mut self) -> io::Result<()> {
        self.child = spawn(&self.log, &self.states, &self.sessions, &self.next_look, self.rollback.as_ref())?;
        Ok(())
    }

    /// Confirms an upgrade: the worker no longer leaves the VIPs to the rollback process if the supervisor dies.
    pub(in crate::daemon) fn confirm_upgrade(&mut self) {
        self.child.order(&Order::Stay);
        self.rollback = None;
    }

    /// Sends the worker its configuration, the state of its predecessor, and the administrative states.
    pub(in crate::daemon) fn run(
        &mut self,
        config: &StoredConfig,
        past: Vec<Past>,
        duties: &Duties,
        balanced: Balanced,
    ) {
        let (settings, proven) = (self.settings.clone(), self.proven.clone());
        let config = config.config.clone();
        let (duties, unmanaged) = (duties.kept(), duties.unmanaged());
        let (takeover_file, is_stopping) = (self.states.takeover_file(), self.is_stopping);
        self.child.order(&Order::Run(Start {
            config,
            past,
            settings,
            proven,
            duties,
            unmanaged,
            balanced,
            takeover_file,
            is_stopping,
        }));
    }

    /// What another program must know of the instances of `config` to go on where this one is.
    pub(in crate::daemon) fn known(&self, config: &Model) -> Vec<Known> {
        let known = |instance: &Arc<VrrpInstance>| {
            let instance = instance.key();
            let memory = self.memories.get(&instance).cloned().unwrap_or_default();
            Known { number: number(&instance), instance, memory }
        };
        config.instances.iter().map(known).collect()
    }

    /// Checks that have proven themselves.
    pub(in crate::daemon) fn proven(&self) -> &[Test] {
        &self.proven
    }

    /// The program before this one knew this of its worker, which has ended.
    pub(in crate::daemon) fn succeed(
        &mut self,
        config: &StoredConfig,
        before: &Handover,
        records: &Records,
    ) -> Vec<Past> {
        self.memories =
            before.instances.iter().map(|known| (known.instance.clone(), known.memory.clone())).collect();
        self.settings.clone_from(&before.settings);
        self.proven.clone_from(&before.proven);
        if let Err(error) = self.states.fill(records) {
            warn!("cannot write the file of states: {error}");
        }
        self.past(config)
    }

    /// Takes note of what a successor must know; answers any other report.
    pub(in crate::daemon) fn remember(&mut self, report: Report) -> Option<Report> {
        match report {
            Report::Memories(memories) => self.memories.extend(memories),
            Report::Settings(changed) => self.settings = changed,
            Report::Proven(proven) => self.proven.extend(proven),
            other => return Some(other),
        }
        None
    }

    /// Forgets what only another configuration had, and lets the checks of `model` count that have proven themselves.
    pub(in crate::daemon) fn trust(&mut self, model: &mut Model) {
        let checks: FxHashSet<&Test> = model.scripts.iter().map(|script| &script.test).collect();
        self.proven.retain(|test| checks.contains(test));
        model.trust(&self.proven);
    }

    /// Forgets instances that are not in `model`.
    pub(in crate::daemon) fn forget_others(&mut self, model: &Model) {
        let keys: FxHashSet<_> = model.instances.iter().map(|instance| instance.key()).collect();
        self.memories.retain(|key, _| keys.contains(key));
    }

    /// What it did when it died, while it ran `config`.
    pub(in crate::daemon) fn past(&self, config: &StoredConfig) -> Vec<Past> {
        let records = self.states.records();
        let model = config.config.unpack().model;
        let past = |instance: &Arc<VrrpInstance>| {
            let key = instance.key();
            let record = records
                .of(&key)
                .filter(|record| record.state != State::Init || may_withhold(&model, instance, record))?;
            Some(past(instance, record, self.memories.get(&key).cloned().unwrap_or_default()))
        };
        model.instances.iter().filter_map(past).collect()
    }

    /// Whether there is none while the next one waits for its turn.
    pub(in crate::daemon) fn is_away(&self) -> bool {
        self.restarts.at().is_some()
    }

    /// One had lived for so long; says what comes next.
    pub(in crate::daemon) fn died(&mut self, lived: Duration) -> Next {
        let next = self.restarts.after(kernel::now(), lived, "the worker");
        if next == Next::Never {
            error!("the worker dies again and again; giving up");
        }
        next
    }

    /// Whether it hangs; then it is killed.
    pub(in crate::daemon) fn kill_if_it_hangs(&mut self) -> bool {
        let hangs = !self.is_away() && self.child.heartbeat.hangs(kernel::now(), self.states.last_sign());
        if hangs {
            error!("the worker hangs; killing it");
            self.child.kill();
        }
        hangs
    }

    /// Nobody serves any more: what one left that ran one of `models` must not stay.
    pub(in crate::daemon) fn clear_away(&mut self, models: &[Model]) {
        for model in models {
            Leftovers::all_of(model).remove();
            self.settings = remove_interfaces(model, None, &self.settings);
        }
        self.states.forget();
    }

    /// The same for what `before` has and `after` has not.
    pub(in crate::daemon) fn clear_difference(&mut self, before: &Model, after: &Model) {
        Leftovers::all_of(before).except(&Leftovers::all_of(after)).remove();
        self.settings = remove_interfaces(before, Some(after), &self.settings);
    }

    /// How many instances are in each state, as systemd shows it.
    pub(in crate::daemon) fn summary(&self) -> String {
        let records = self.states.records();
        let states = [State::Master, State::Backup, State::Fault, State::Init];
        let counts = states.map(|state| (records.count(state), state));
        let shown =
            counts.iter().filter(|(count, _)| *count > 0).map(|(count, state)| format!("{count} {state}"));
        shown.collect::<Vec<_>>().join(", ")
    }

    /// Another one is to have privileges that this one has given up.
    pub(in crate::daemon) fn replace(&mut self) {
        info!("Another worker takes over, with the privileges that the configuration needs now");
        self.is_replaced = true;
        self.child.kill();
    }
}

fn spawn(
    log: &LogSettings,
    states: &StateFile,
    sessions: &OwnedFd,
    next_look: &DeadlineTimer,
    rollback: Option<&OwnedFd>,
) -> io::Result<Child<Order, Report>> {
    states.reset_sign()?;
    let (role, output) = (Role::Worker(log.clone()), Stdio::from(states.share()?));
    let mut enclosed = vec![sessions.as_fd(), next_look.as_fd()];
    enclosed.extend(rollback.map(AsFd::as_fd));
    Child::start_with("VRRP", &role, output, &enclosed)
}
