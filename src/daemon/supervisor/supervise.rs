//! The supervisor: starts the worker, keeps it alive, and passes on what operators want. It waits for nobody: a worker
//! that hangs can be replaced and stopped.

use std::future::pending;
use std::io;
use std::path::PathBuf;
use std::process::ExitStatus;
use std::time::Duration;

use tracing::{debug, error, info};
use vrrpd_control::Outcome;
use vrrpd_host::resources::shortage;
use vrrpd_model::config::Model;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::{Balanced, InstanceId};
use vrrpd_proto::vrrp::{Notice, Past, State};
use vrrpd_sys::kernel::{self, DeadlineTimer, LocalIgmp};
use vrrpd_sys::log::{LogAside, LogHandle};
use vrrpd_sys::notify::{Alerts, FifoFiles, Mailer};
use vrrpd_sys::os;

use super::bfd::{Bfd, BfdEvent};
use super::candidate::Tried;
use super::checkers::{Checkers, Wanted};
use super::control::{Asked, Control};
use super::duties::{Duties, Then};
use super::global_script;
use super::heritage::Heritage;
use super::inventory::Inventory;
use super::known_interfaces::KnownInterfaces;
use super::orders::Waiting;
use super::reload::{Reload, Requests};
use super::scheduled_reload::ScheduledReload;
use super::steering::{Ordered, Steering};
use super::upgrade::Upgrade;
use super::vrrp::VrrpProcess;
use crate::cli::{Options, exit};
use crate::daemon::ipc::vrrp::{Order, Report, StoredConfig, WorkerConfig};
use crate::daemon::process::background::Caller;
use crate::daemon::process::child::ChildEvent;
use crate::daemon::process::heartbeat;
use crate::daemon::process::pid_files::PidFiles;
use crate::daemon::process::respawn::Next;
use crate::daemon::process::run_files::RunFile;
use crate::daemon::process::signals::{self, Signalled, Signals};
use crate::daemon::{dumps, systemd};
use crate::dump::{Dump, DumpFile, DumpWriter};

/// Changes of states that follow each other are told systemd together.
const STATUS_REST: Duration = Duration::from_secs(1);

/// The process that the others belong to.
pub(in crate::daemon) struct Supervisor<'a> {
    pub(super) options: &'a Options,
    /// What runs.
    pub(super) current: StoredConfig,
    pub(super) reload: Reload,
    pub(super) requests: Requests,
    pub(super) known_interfaces: KnownInterfaces,
    /// The next reload that nobody needs to ask for.
    pub(super) scheduled_reload: ScheduledReload,
    pub(super) vrrp: VrrpProcess,
    pub(super) checkers: Checkers,
    pub(super) bfd: Bfd,
    /// What the worker knows of virtual servers.
    pub(super) balanced: Balanced,
    /// Where it is written what may stand in the kernel.
    pub(super) inventory: Option<RunFile>,
    /// Masterships of a daemon that was killed as a whole.
    pub(super) resumed: Vec<Past>,
    /// When systemd wants to hear of us next.
    pub(super) watchdog_at: Option<Instant>,
    /// When to tell it the states, of which some have changed.
    pub(super) status_at: Option<Instant>,
    /// For both. The runtime's own timer would wake us three times for each.
    pub(super) next_look: DeadlineTimer,
    /// What systemd shows of us.
    pub(super) status: String,
    /// Held and read over the deaths of workers.
    pub(super) fifos: FifoFiles,
    /// Here, because a relay may be slow and the last mail tells of the end of the worker.
    pub(super) mailer: Mailer,
    /// Which notices are mailed.
    pub(super) alerts: Alerts,
    pub(super) pid_files: PidFiles,
    pub(super) dumps: DumpWriter,
    /// Who started us in the background and waits for how that goes.
    pub(super) caller: Caller,
    pub(super) signals: Signals,
    /// Answers who asks.
    pub(super) control: Control,
    /// Takes orders of who may steer.
    pub(super) steering: Steering,
    /// What they have made of instances.
    pub(super) duties: Duties,
    /// Those that are under way.
    pub(super) waiting: Waiting,
    /// Kept here, so that the death of a worker does not forget what to restore.
    pub(super) local_igmp: LocalIgmp,
    /// Another program that is to take over.
    pub(super) upgrade: Upgrade,
    /// What one has left that this program has taken the place of, until the worker runs.
    pub(super) heritage: Option<Heritage>,
    /// Where relative paths of the command line begin.
    pub(super) folder: Option<PathBuf>,
    pub(super) log: Option<LogHandle>,
    /// The last lines are written before it goes.
    pub(super) log_aside: Option<LogAside>,
}

/// What the supervisor waits for.
enum Wake {
    Vrrp(ChildEvent<Report>),
    Checkers(Wanted),
    Bfd(BfdEvent),
    Asked(Asked),
    /// Somebody who may steer wants something.
    Ordered(Ordered),
    /// What an order waited for has been written, or could not be.
    Written(Then, io::Result<()>),
    /// It is time to see whether the worker hangs.
    Look,
    Respawn,
    Stop,
    Reload,
    /// The reload that is under way can take its next step.
    Prepared,
    Dump(Dump),
    /// The program on the disk says whether it can take over.
    Tried(Result<Tried, String>),
}

impl Supervisor<'_> {
    /// Until a stop or an end that no restart mends, and until all has been told that there is to tell.
    pub(in crate::daemon) async fn supervise(mut self) -> Result<(), u8> {
        let ended = self.run().await;
        self.heritage.iter_mut().for_each(Heritage::dismiss_fallback);
        systemd::stopping();
        self.local_igmp.restore();
        self.vrrp.states.remove();
        if !self.options.keep_at_stop {
            self.inventory.iter().for_each(RunFile::remove);
        }
        systemd::extend(Mailer::AT_STOP);
        let Self { options, mut fifos, mailer, pid_files, current, mut caller, mut control, .. } = self;
        tokio::join!(fifos.finish(), mailer.finish(), control.finish());
        if let Some(script) = &current.global.process.shutdown {
            let mut permissions = current.config.unpack().permissions;
            global_script::run("shutdown_script", script, &mut permissions, pending()).await;
        }
        info!("Stopped {}", options.name.with_version());
        drop(pid_files);
        caller.tell(ended.err().unwrap_or(exit::OK));
        ended
    }

    async fn run(&mut self) -> Result<(), u8> {
        if self.current.global.place.disable_local_igmp {
            self.local_igmp.disable();
        }
        let resumed = self.relieve_worker().await;
        self.let_run(resumed);
        self.checkers.follow(&self.vrrp.states);
        self.start_bfd();
        if self.heritage.is_none() {
            self.checkers.start().into_iter().for_each(|wanted| self.serve(wanted));
        }
        loop {
            match self.wake().await {
                Wake::Stop => return self.stop().await,
                Wake::Reload => self.begin_reload(),
                Wake::Prepared => self.go_on_with_reload(),
                Wake::Dump(dump) => self.dump(dump),
                Wake::Vrrp(ChildEvent::Report(report)) => self.note(report),
                Wake::Vrrp(ChildEvent::Ended(status)) => {
                    self.give_back(&format!("its worker ended ({status})")).await;
                    self.worker_ended(status)?;
                }
                Wake::Checkers(wanted) => self.serve(wanted),
                Wake::Bfd(BfdEvent::Replaced) => self.pid_files.note_bfd(self.bfd.pid()),
                Wake::Bfd(BfdEvent::Problems(problems)) => self.control.set_bfd_problems(problems),
                Wake::Asked(Asked::Instances(first)) => self.vrrp.child.order(&Order::Look(first)),
                Wake::Asked(Asked::Somebody) => self.let_answer(),
                Wake::Asked(Asked::Orders(orders)) => self.obey_bus(orders),
                Wake::Asked(Asked::Servers(from)) => {
                    let part = self.checkers.look(from);
                    part.into_iter().for_each(|part| self.control.answer_servers(part));
                }
                Wake::Written(then, result) => self.go_on_with_order(then, result),
                Wake::Ordered(ordered) => self.take_order(ordered),
                Wake::Respawn => self.start_successor(Vec::new())?,
                Wake::Look => self.look(),
                Wake::Tried(result) => self.note_answer(result),
            }
            self.go_on_with_upgrade().await;
        }
    }

    async fn wake(&mut self) -> Wake {
        let now = kernel::now();
        let pause = self.vrrp.restarts.at().map(|at| at.since(now));
        let heartbeat = pause.is_none().then(|| self.vrrp.child.heartbeat.next());
        let look = [self.watchdog_at, self.status_at].into_iter().flatten().min();
        let set = self.next_look.set(look).and_then(|()| self.vrrp.next_look.set(heartbeat));
        if let Err(error) = set {
            debug!("a worker that hangs will be noticed late: {error}");
        }
        tokio::select! {
            biased;
            // First: a storm of signals must not hide that it is dead.
            event = self.vrrp.child.next(), if pause.is_none() => Wake::Vrrp(event),
            // Its neighbours wait for milliseconds.
            event = self.bfd.next() => Wake::Bfd(event),
            wanted = self.checkers.next() => Wake::Checkers(wanted),
            asked = self.control.next() => Wake::Asked(asked),
            (then, result) = self.duties.written() => Wake::Written(then, result),
            ordered = self.steering.next() => Wake::Ordered(ordered),
            signalled = self.signals.next() => match signalled {
                Signalled::Terminate | Signalled::Interrupt => Wake::Stop,
                Signalled::Hangup => Wake::Reload,
                Signalled::Dump(dump) => Wake::Dump(dump),
            },
            () = tokio::time::sleep(pause.unwrap_or_default()), if pause.is_some() => Wake::Respawn,
            () = self.scheduled_reload.due() => Wake::Reload,
            () = self.requests.retry_due() => Wake::Reload,
            () = self.reload.ready(&mut self.fifos) => Wake::Prepared,
            result = self.upgrade.tried() => Wake::Tried(result),
            _ = self.next_look.expired() => Wake::Look,
            _ = self.vrrp.next_look.expired() => Wake::Look,
        }
    }

    pub(super) fn start_bfd(&mut self) {
        self.bfd.start();
        self.pid_files.note_bfd(self.bfd.pid());
    }

    /// Virtual servers and BFD sessions are those of the configuration that runs, which this is.
    pub(super) fn balance(&mut self, config: &WorkerConfig) {
        self.bfd.run(&config.model);
        self.pid_files.note_bfd(self.bfd.pid());
        let wanted = self.checkers.run(config);
        self.checkers.follow(&self.vrrp.states);
        wanted.into_iter().for_each(|wanted| self.serve(wanted));
    }

    pub(super) fn serve(&mut self, wanted: Wanted) {
        match wanted {
            Wanted::Note(pid) => self.pid_files.note_checkers(pid),
            Wanted::Mail(alert) => self.mailer.alert(&alert),
            Wanted::Answer(part) => self.control.answer_servers(part),
            Wanted::Turned(turns) => self.control.turned(turns),
            Wanted::Ordered(numbers, told) => {
                numbers
                    .into_iter()
                    .for_each(|number| self.steering.answer(number, Outcome::Done(told.clone())));
            }
            Wanted::Failed(why) if self.balanced == Balanced::NotYet => {
                self.serve(Wanted::Balanced(Balanced::Except(why)));
            }
            // The kernel goes on balancing by its table.
            Wanted::Failed(_) => {}
            Wanted::Balanced(balanced) if balanced == self.balanced => {}
            Wanted::Balanced(balanced) => {
                self.vrrp.child.order(&Order::Balanced(balanced.clone()));
                self.balanced = balanced;
            }
        }
    }

    /// Somebody asks how this node is.
    fn let_answer(&mut self) {
        self.control.start(&self.current.unpack(), &self.options.config_id);
        os::give_memory_back();
    }

    pub(super) fn dump(&mut self, dump: Dump) {
        if dump == Dump::Data {
            self.dumps.write(DumpFile::ParentData, dumps::of_supervisor(&self.current.global));
        }
        // The dump files of VRRP belong to the daemon that runs VRRP.
        if !self.options.without_vrrp {
            self.vrrp.child.order(&Order::Dump(dump));
        }
        self.checkers.dump(dump);
        self.bfd.dump(dump);
    }

    /// The worker's loop drives what systemd hears: while it hangs there is silence.
    fn look(&mut self) {
        self.status_at = None;
        self.watchdog_at = systemd::watchdog().map(|interval| kernel::now() + interval);
        if self.vrrp.kill_if_it_hangs() {
            return;
        }
        // While another process is the service it says so.
        if self.watchdog_at.is_some() && !self.has_fallback() {
            systemd::alive();
        }
        if self.vrrp.has_served {
            self.show_status();
        }
    }

    pub(super) fn show_status(&mut self) {
        let status = self.vrrp.summary();
        if status != self.status {
            systemd::status(&status);
            self.status = status;
        }
    }

    fn note(&mut self, report: Report) {
        let changes_settings = matches!(report, Report::Settings(_));
        match self.vrrp.remember(report) {
            None if changes_settings => self.write_inventory(),
            None => {}
            Some(Report::Ready) => {
                info!("Startup complete");
                self.vrrp.has_served = true;
                if let Some(heritage) = self.heritage.take() {
                    // The worker first: until it is confirmed, it leaves the VIPs to the rollback process if this one dies.
                    self.vrrp.confirm_upgrade();
                    // Not before: it would give the table up if this program ended.
                    self.checkers.start().into_iter().for_each(|wanted| self.serve(wanted));
                    heritage.tell();
                    os::give_memory_back();
                }
                systemd::ready();
                if !self.caller.tell(exit::OK) {
                    signals::end_ourselves();
                }
                self.show_status();
                if matches!(self.reload, Reload::Idle) {
                    // It runs what its predecessor was about to run.
                    self.answer_reload(None);
                }
                self.reload_if_asked_again();
            }
            Some(Report::CannotBegin(reason)) => {
                self.caller.hear(&format!("the worker cannot go on: {reason}"));
                self.heritage.iter_mut().for_each(|heritage| heritage.complaint = Some(reason.clone()));
            }
            Some(Report::Reloaded) => {
                self.reloaded();
                self.reload_if_asked_again();
            }
            Some(Report::NotReloaded(reason)) => {
                drop(self.reload.take_running());
                self.keep_current();
                self.refuse_reload(Some(reason));
            }
            Some(Report::Notices(notices)) => self.hear(&notices),
            Some(Report::Changes(changes)) => {
                if systemd::started_us() {
                    self.status_at = self.status_at.or(Some(kernel::now() + STATUS_REST));
                }
                self.checkers.follow(&self.vrrp.states);
                self.control.changed(changes);
            }
            Some(Report::Rejections(rejections)) => self.control.rejected(rejections),
            Some(Report::Instances(slice)) => self.control.answer(slice),
            Some(Report::Duties(duties)) => self.duties.note(duties),
            Some(Report::Unmanaged(services)) => self.duties.set_unmanaged(services),
            Some(Report::Steered(answers)) => self.steered(answers),
            Some(Report::Interfaces(names)) => self.known_interfaces.record(names),
            Some(Report::ReloadWanted) => self.begin_reload(),
            Some(Report::Memories(_) | Report::Settings(_) | Report::Proven(_)) => {}
        }
    }

    /// What happened, for everybody who reads of it outside the worker.
    pub(super) fn hear(&mut self, notices: &[(InstanceId, Notice)]) {
        for (id, notice) in notices {
            self.alerts.alert(*id, notice).iter().for_each(|alert| self.mailer.alert(alert));
        }
    }

    fn worker_ended(&mut self, status: ExitStatus) -> Result<(), u8> {
        self.orders_are_lost();
        if std::mem::take(&mut self.vrrp.is_replaced) {
            return self.start_successor(self.past());
        }
        error!("the worker ended unexpectedly: {status}");
        let hit_shortage = status.code() == Some(exit::SHORTAGE.into());
        let code = if hit_shortage { Some(exit::FATAL.into()) } else { status.code() };
        if let Some(code @ (1 | 2 | 4)) = code
            && !self.vrrp.has_served
        {
            // It cannot even begin, and says why.
            self.clear_away();
            return Err(u8::try_from(code).unwrap_or(exit::FATAL));
        }
        if self.options.dont_respawn {
            error!("the worker is not started again");
            self.clear_away();
            return Err(exit::FATAL);
        }
        if hit_shortage {
            self.postpone_worker();
            return Ok(());
        }
        // Somebody told it to stop: it gave everything up, and its hooks have said so.
        let past = if status.success() { Vec::new() } else { self.past() };
        self.succeed(kernel::now().since(self.vrrp.child.started()), past)
    }

    /// A worker had lived for so long; `past` is what the next one may go on with.
    fn succeed(&mut self, lived: Duration, past: Vec<Past>) -> Result<(), u8> {
        match self.vrrp.died(lived) {
            // The addresses are still there and the peers have not noticed: the new one goes on where it was.
            Next::AtOnce => self.start_successor(past),
            Next::After(_) => {
                self.clear_away();
                self.pid_files.note(None);
                Ok(())
            }
            Next::Never => {
                self.clear_away();
                Err(exit::FATAL)
            }
        }
    }

    /// The host lacks the resources for a worker. That is no crash loop, so the supervisor retries without limit. It removes
    /// the VIPs meanwhile, because the peers get no adverts and take over.
    fn postpone_worker(&mut self) {
        self.clear_away();
        self.pid_files.note(None);
        self.vrrp.restarts.put_off(kernel::now());
    }

    pub(super) fn start_successor(&mut self, past: Vec<Past>) -> Result<(), u8> {
        self.vrrp.restarts.begun();
        if let Some(config) = self.reload.take_running() {
            // Nobody knows how much of the reload has been done.
            let (before, mut after) = (self.current.config.unpack(), config.unpack());
            self.vrrp.clear_difference(&before.model, &after.model);
            self.current = config;
            self.scheduled_reload.follow(&self.current.global.reload);
            self.fifos.settle(&mut after.permissions);
            self.balance(&after);
            self.control.follow(&after, &self.options.config_id);
            self.steering.follow(&after.model.global);
        }
        // It numbers its instances anew.
        self.alerts = Alerts::new(self.current.global.mail.faults);
        match self.vrrp.start_another() {
            Ok(()) => {
                self.pid_files.note(self.vrrp.child.pid());
                self.control.worker_started();
                self.let_run(past);
                Ok(())
            }
            Err(error) if shortage::is_shortage(&error) => {
                shortage::report("Cannot start the VRRP process, retrying", &error);
                self.postpone_worker();
                Ok(())
            }
            Err(error) => {
                error!("cannot start the worker: {error}");
                self.succeed(Duration::ZERO, past)
            }
        }
    }

    /// Whether another program waits that goes on if this one dies.
    fn has_fallback(&self) -> bool {
        self.heritage.as_ref().is_some_and(Heritage::has_fallback)
    }

    fn let_run(&mut self, past: Vec<Past>) {
        if !self.vrrp.has_served && !self.has_fallback() {
            systemd::extend(heartbeat::PATIENCE_AT_START);
        }
        self.vrrp.run(&self.current, past, &self.duties, self.balanced.clone());
        self.write_inventory();
    }

    pub(super) fn past(&self) -> Vec<Past> {
        self.vrrp.past(&self.current)
    }

    /// Those that something in the kernel may be of: two during a reload.
    fn models(&self) -> Vec<Model> {
        let configs = [Some(&self.current), self.reload.running()];
        configs.into_iter().flatten().map(|config| config.config.unpack().model).collect()
    }

    pub(super) fn write_inventory(&self) {
        Inventory::write(self.inventory.as_ref(), self.models(), &self.vrrp.settings);
        os::give_memory_back();
    }

    pub(super) fn clear_away(&mut self) {
        let has_services = !self.current.longest_stop.is_zero();
        if has_services && self.vrrp.states.records().count(State::Master) > 0 {
            error!(
                "Releasing the VIPs without a VRRP process to stop the services: they may still be running here"
            );
        }
        let models = self.models();
        self.vrrp.clear_away(&models);
        self.checkers.follow(&self.vrrp.states);
    }
}
