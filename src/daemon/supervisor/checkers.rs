//! Supervision of the checker process. As in keepalived, it runs from the first configuration that needs it until the
//! daemon stops.

mod succession;
mod trace_file;

use std::collections::HashSet;
use std::future::pending;
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::path::Path;
use std::pin::pin;
use std::process::Stdio;
use std::time::Duration;

use tracing::{error, info};
use vrrpd_control::{ServerDuty, ServerWish};
use vrrpd_host::resources::shortage;
use vrrpd_model::config::{Balancing, Command, FirewallMarks, GlobalDefs, InstanceKey, Model};
use vrrpd_proto::balancer::{Part, Place, ServerOrder, ServerTask, Turn};
use vrrpd_proto::engine::{Balanced, Unserved};
use vrrpd_proto::vrrp::State;
use vrrpd_sys::kernel;
use vrrpd_sys::log::LogSettings;
use vrrpd_sys::notify::Alert;

use self::trace_file::TraceFile;
use super::server_orders::{NotTaken, ServerOrders};
use crate::daemon::ipc::checker::{Order, Report, Start, Traces};
use crate::daemon::ipc::state_file::{Records, StateFile};
use crate::daemon::ipc::vrrp::{WorkerConfig, listeners};
use crate::daemon::process::child::{Child, ChildEvent};
use crate::daemon::process::heartbeat;
use crate::daemon::process::other_daemon::orphan_named_in;
use crate::daemon::process::packed::Packed;
use crate::daemon::process::respawn::Restarts;
use crate::daemon::process::role::Role;
use crate::daemon::process::run_files::RunFile;
use crate::daemon::systemd;
use crate::dump::Dump;

/// What becomes of an order that nobody can carry out.
const LATER: &str = "noted; it counts as soon as virtual servers are served again";
/// Why nothing is known of virtual servers.
const GONE: &str = "the process that balances does not run";
/// How long the checker process may go without a heartbeat at shutdown.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// The process of the moment, if there is one, and what it is to do.
pub(in crate::daemon) struct Checkers {
    log: LogSettings,
    /// By which it hears of BFD sessions.
    sessions: OwnedFd,
    child: Option<Child<Order, Report>>,
    /// By which it shows that it does not hang.
    sign: StateFile,
    restarts: Restarts,
    /// The checker process's part of the configuration; `None` while no configuration has needed the process.
    config: Option<Packed<WorkerConfig>>,
    /// The configuration has neither virtual servers nor `lvs_sync_daemon`, so the process has no status to report.
    is_idle: bool,
    /// What the last one balanced by and has not given up: its successor begins with that, so that nothing stays in the
    /// table that a reload has removed meanwhile.
    served: Option<Packed<WorkerConfig>>,
    /// `-I`: it leaves the table as it is, whoever ends it.
    leaves_table: bool,
    marks: FirewallMarks,
    /// One has balanced and was not told to end: another one is its successor.
    has_served: bool,
    /// The initial quorums have not all been reported, so a successor must report them.
    quorum_pending: bool,
    /// One has died or hangs, of which the supervisor has yet to hear.
    has_failed: bool,
    /// One of a supervisor that was killed.
    orphan: Option<i32>,
    /// What it may have left.
    traces: Traces,
    trace_file: TraceFile,
    /// The instance that `lvs_sync_daemon` names, and whether it is master.
    leader: Option<InstanceKey>,
    is_master: bool,
    /// Why virtual servers are not served.
    fault: Option<String>,
    /// What people have ordered for real servers.
    orders: ServerOrders,
    /// `MISC_CHECK` commands that have taken effect by succeeding, for the next checker process.
    proven: HashSet<Command>,
    /// Numbers of orders whose outcome it is to tell.
    asked: Vec<u32>,
    /// Those that it died over.
    lost: Vec<u32>,
    /// The most recent [`Report::LastStatus`].
    last_status: Option<Part>,
}

/// What somebody orders for a real server.
#[derive(Debug)]
pub(in crate::daemon) struct Wish<'w> {
    pub(in crate::daemon) wish: &'w ServerWish,
    pub(in crate::daemon) by: String,
}

/// What the supervisor has to do for it.
pub(in crate::daemon) enum Wanted {
    /// Note the process in its pid file, or that there is none.
    Note(Option<u32>),
    /// Send a mail.
    Mail(Alert),
    /// Let nobody draw traffic for these virtual servers, or let them again.
    Balanced(Balanced),
    /// The process has failed: where the table has never been filled, this is why.
    Failed(Unserved),
    /// Pass on how virtual servers are.
    Answer(Part),
    /// Pass on what has turned.
    Turned(Vec<Turn>),
    /// Tell what came of orders.
    Ordered(Vec<u32>, String),
}

impl Checkers {
    /// None runs yet; [`Self::start`] lets one balance by this.
    /// Its pid file is `pid_file`, which may name a process of a daemon that was killed; `orders` is where is written what
    /// people have ordered for real servers, and `traces` where, what is to be put back.
    pub(in crate::daemon) fn new(
        log: LogSettings,
        config: &WorkerConfig,
        pid_file: &Path,
        [orders, traces]: [Option<RunFile>; 2],
        sessions: OwnedFd,
    ) -> io::Result<Self> {
        let (trace_file, traces) = TraceFile::open(traces);
        let mut checkers = Self {
            log,
            sessions,
            child: None,
            sign: StateFile::create(None, &Records::default())?,
            restarts: Restarts::default(),
            config: None,
            is_idle: true,
            served: None,
            leaves_table: config.model.global.process.keep_table,
            marks: FirewallMarks::default(),
            has_served: false,
            quorum_pending: false,
            has_failed: false,
            orphan: orphan_named_in(pid_file),
            traces,
            trace_file,
            leader: None,
            is_master: false,
            fault: None,
            orders: ServerOrders::left_in(orders),
            proven: HashSet::new(),
            asked: Vec::new(),
            lost: Vec::new(),
            last_status: None,
        };
        let is_left = checkers.traces != Traces::default();
        checkers.set(config);
        if is_left && checkers.config.is_none() {
            // One that begins with nothing and ends puts everything back.
            let place = config.model.global.place.clone();
            let model = Model { global: GlobalDefs { place, ..GlobalDefs::default() }, ..Model::default() };
            let (pools, permissions, fifos) = Default::default();
            checkers.served = Some(Packed::of(&WorkerConfig { model, pools, permissions, fifos }));
        }
        Ok(checkers)
    }

    /// Answers whether orders for real servers were forgotten.
    fn set(&mut self, config: &WorkerConfig) -> bool {
        let Balancing { sync_daemon, marks, .. } = &config.model.global.balancing;
        let name = sync_daemon.as_ref().and_then(|daemon| daemon.instance.as_ref());
        let leader = config.model.instances.iter().find(|instance| Some(&instance.name) == name);
        self.leader = leader.map(|instance| instance.key());
        let before = std::mem::replace(&mut self.marks, marks.clone());
        self.marks.keep(&before);
        self.traces.synchronised |= sync_daemon.is_some();
        self.traces.marks = before.table.or(self.traces.marks.take());
        self.is_idle = config.pools.is_empty() && sync_daemon.is_none();
        let runs = self.config.is_some() || is_needed(config);
        self.config = runs.then(|| part_of(config, &self.marks));
        if self.config.is_some() {
            self.write_traces();
        }
        if !self.proven.is_empty() {
            let model = self.model();
            let configured: HashSet<_> =
                model.virtual_servers.iter().flat_map(|server| server.commands()).collect();
            self.proven.retain(|command| configured.contains(command));
        }
        !self.orders.all().is_empty() && {
            let model = self.model();
            self.orders.forget_others(&model)
        }
    }

    /// The table of marks is there by the time that somebody reads this.
    fn write_traces(&self) {
        let marks = self.marks.table.clone().or(self.traces.marks.clone());
        self.trace_file.write(&Traces { marks, ..self.traces.clone() });
    }

    /// Everything has been put back.
    fn forget_traces(&mut self) {
        self.traces = Traces::default();
        self.trace_file.write(&self.traces);
    }

    /// What is balanced by, with all real servers; nothing without virtual servers.
    fn model(&self) -> Model {
        self.config.as_ref().map(|config| config.unpack().whole().model).unwrap_or_default()
    }

    fn let_obey(&mut self) {
        let orders = self.orders.all().to_vec();
        self.child.iter_mut().for_each(|child| child.order(&Order::Obey(orders.clone())));
    }

    /// Takes down what somebody orders, and has it carried out. Answers what there is to say at once, if anything; the rest
    /// comes as [`Wanted::Ordered`].
    pub(in crate::daemon) fn steer(
        &mut self,
        number: u32,
        Wish { wish, by }: Wish<'_>,
    ) -> Result<Option<String>, NotTaken> {
        let (server, real) = ServerOrders::meant(&self.model(), &wish.virtual_server, &wish.real_server)?;
        let now = kernel::now();
        let task = match wish.task {
            ServerDuty::Drain => Some(ServerTask::Drain),
            ServerDuty::Weight(weight) => Some(ServerTask::Weight(weight)),
            ServerDuty::Ready => None,
        };
        let words = task.map_or_else(|| "ready".to_owned(), |task| task.to_string());
        let reason = wish.reason.as_ref().map_or_else(String::new, |reason| format!(": {reason}"));
        info!("{real} of {server}: {words} asked for by {by}{reason}");
        let order = task.map(|task| ServerOrder {
            server: server.clone(),
            real: real.clone(),
            task,
            by,
            reason: wish.reason.clone(),
            since: now,
            until: wish.seconds.map(|seconds| now + Duration::from_secs(seconds.into())),
        });
        self.orders.set(now, (&server, &real), order)?;
        self.let_obey();
        match &mut self.child {
            Some(child) if self.fault.is_none() => {
                child.order(&Order::Tell(number, server, real));
                self.asked.push(number);
                Ok(None)
            }
            Some(_) | None => Ok(Some(LATER.to_owned())),
        }
    }

    /// Balances by this from now on; answers the process for the pid file when that is another one.
    pub(in crate::daemon) fn run(&mut self, config: &WorkerConfig) -> Option<Wanted> {
        let forgets = self.set(config);
        match (&mut self.child, &self.config) {
            (Some(child), Some(config)) => child.order(&Order::Reload(config.clone())),
            // It only undoes what a killed daemon left, and exits by itself.
            (Some(_), None) => {}
            (None, _) => return self.start(),
        }
        if forgets {
            // Not before: who is drained gets nothing more until it is gone.
            self.let_obey();
        }
        None
    }

    /// Tells it whether the instance is master that decides about the synchronisation.
    pub(in crate::daemon) fn follow(&mut self, states: &StateFile) {
        let Some(leader) = &self.leader else { return };
        let is_master = states.records().of(leader).is_some_and(|record| record.state == State::Master);
        if std::mem::replace(&mut self.is_master, is_master) != is_master {
            self.child.iter_mut().for_each(|child| child.order(&Order::IsMaster(is_master)));
        }
    }

    /// Starts one if there is none and something to balance or to give up; answers the process for the pid file.
    pub(in crate::daemon) fn start(&mut self) -> Option<Wanted> {
        if self.child.is_some() {
            return None;
        }
        // Once: it may be what its predecessor died of.
        let before = self.served.take();
        let config = before.clone().or_else(|| self.config.clone())?;
        self.restarts.begun();
        match self.spawn() {
            Ok(mut child) => {
                let (is_first, is_master) = (!self.has_served, self.is_master);
                let (orphan, traces) = (self.orphan.take(), self.traces.clone());
                let orders = self.orders.all().to_vec();
                let proven = self.proven.iter().cloned().collect();
                self.quorum_pending |= is_first;
                child.order(&Order::Run(Start {
                    config,
                    is_first,
                    quorum_pending: self.quorum_pending,
                    orphan,
                    is_master,
                    traces,
                    orders,
                    proven,
                }));
                match (&self.config, &before) {
                    (None, _) => child.order(&Order::RemoveAll),
                    (Some(config), Some(before)) if !config.is(before) => {
                        child.order(&Order::Reload(config.clone()));
                    }
                    (Some(_), _) => {}
                }
                let pid = child.pid();
                self.child = Some(child);
                Some(Wanted::Note(pid))
            }
            Err(error) => {
                shortage::report("Cannot start the healthcheck process, retrying", &error);
                self.served = before;
                self.has_failed = true;
                self.restarts.put_off(kernel::now());
                None
            }
        }
    }

    fn spawn(&self) -> io::Result<Child<Order, Report>> {
        self.sign.reset_sign()?;
        let (role, output) = (Role::Checkers(self.log.clone()), Stdio::from(self.sign.share()?));
        Child::start_with("Healthcheck", &role, output, &[self.sessions.as_fd()])
    }

    /// It had lived for so long; answers whether another one is to start at once. The kernel goes on balancing by its table.
    fn died(&mut self, lived: Duration) -> bool {
        self.has_failed = true;
        self.restarts.always_after(kernel::now(), lived, "the healthcheck process")
    }

    /// Waits for something that the supervisor has to do; for ever while nothing balances. Cancel-safe.
    pub(in crate::daemon) async fn next(&mut self) -> Wanted {
        loop {
            if !self.lost.is_empty() {
                return Wanted::Ordered(std::mem::take(&mut self.lost), LATER.to_owned());
            }
            if std::mem::take(&mut self.has_failed) {
                return Wanted::Failed(Unserved { reason: GONE.into(), addresses: None });
            }
            let event = match (&mut self.child, self.restarts.at()) {
                (Some(child), _) => {
                    let look = child.heartbeat.next().since(kernel::now());
                    match tokio::time::timeout(look, child.next()).await {
                        Ok(event) => event,
                        Err(_) => {
                            if child.heartbeat.hangs(kernel::now(), self.sign.last_sign()) {
                                error!("the healthcheck process hangs; killing it");
                                child.kill();
                                self.has_failed = true;
                            }
                            continue;
                        }
                    }
                }
                (None, Some(at)) => {
                    tokio::time::sleep(at.since(kernel::now())).await;
                    match self.start() {
                        Some(wanted) => return wanted,
                        None => continue,
                    }
                }
                (None, None) => return pending().await,
            };
            match event {
                ChildEvent::Report(Report::Refused(unserved)) => return Wanted::Balanced(unserved.into()),
                ChildEvent::Report(Report::Runs(unserved)) => {
                    self.has_served = true;
                    self.served = self.config.clone().or(self.served.take());
                    self.fault = None;
                    return Wanted::Balanced(unserved.into());
                }
                // Those that a successor finds are not the first ones.
                ChildEvent::Report(Report::Timeouts(timeouts)) => {
                    self.traces.timeouts.get_or_insert(timeouts);
                    self.write_traces();
                }
                ChildEvent::Report(Report::CannotBalance(reason)) => {
                    self.fault = Some(reason.clone());
                    let unserved = Unserved { reason: reason.into(), addresses: None };
                    return Wanted::Balanced(Balanced::Except(unserved));
                }
                ChildEvent::Report(Report::Mail(alert)) => return Wanted::Mail(alert),
                ChildEvent::Report(Report::QuorumReported) => self.quorum_pending = false,
                ChildEvent::Report(Report::Proven(commands)) => self.proven.extend(commands),
                ChildEvent::Report(Report::Servers(part)) => return Wanted::Answer(part),
                // When all processes get SIGTERM together, this may arrive before the supervisor handles its own signal.
                ChildEvent::Report(Report::LastStatus(part)) => self.last_status = Some(part),
                ChildEvent::Report(Report::Told(number, told)) => {
                    self.asked.retain(|asked| *asked != number);
                    let told = told.unwrap_or_else(|| LATER.to_owned());
                    return Wanted::Ordered(vec![number], told);
                }
                ChildEvent::Report(Report::Turns(turns)) => return Wanted::Turned(turns),
                ChildEvent::Ended(status) => {
                    self.lost.append(&mut self.asked);
                    let lived = self
                        .child
                        .take()
                        .map_or(Duration::ZERO, |child| kernel::now().since(child.started()));
                    // `-I` keeps the table only at shutdown, not after `Order::RemoveAll`.
                    if status.success() && (!self.leaves_table || self.config.is_none()) {
                        self.has_served = false;
                        self.served = None;
                        self.forget_traces();
                    }
                    if self.config.is_none() && (status.success() || self.served.is_none()) {
                        return Wanted::Note(None);
                    }
                    // One that was told to end may still have been at it when there was something to balance again.
                    if !status.success() {
                        error!("the healthcheck process ended unexpectedly: {status}");
                    }
                    let next = if self.died(lived) { self.start() } else { None };
                    return next.unwrap_or(Wanted::Note(None));
                }
            }
        }
    }

    /// Has it tell how virtual servers are from this place on, or answers at once that there is nobody who knows.
    pub(in crate::daemon) fn look(&mut self, from: Place) -> Option<Part> {
        let fault = match (&mut self.child, &self.config) {
            _ if self.is_idle => None,
            (Some(child), _) if self.fault.is_none() => {
                child.order(&Order::Look(from));
                return None;
            }
            (Some(_), _) => self.fault.clone(),
            (None, Some(_)) => Some(GONE.to_owned()),
            (None, None) => None,
        };
        Some(Part { asked: from, is_first: true, fault, ..Part::default() })
    }

    /// Has what it knows written.
    pub(in crate::daemon) fn dump(&mut self, dump: Dump) {
        self.child.iter_mut().for_each(|child| child.order(&Order::Dump(dump)));
    }

    /// Lets it end, and give everything up unless the kernel is to go on balancing.
    pub(in crate::daemon) fn stop(&mut self, leaves: bool) {
        if leaves {
            (self.config, self.served) = (None, None);
        } else if self.child.is_none() {
            // One that is dead leaves that to a successor.
            self.start();
        }
        let order = if leaves { Order::Leave } else { Order::Stop };
        self.child.iter_mut().for_each(|child| child.order(&order));
    }

    /// Waits for that; answers the last mails.
    pub(in crate::daemon) async fn end(&mut self) -> Vec<Alert> {
        let mut mails = Vec::new();
        if !self.has_ended(&mut mails).await && self.start().is_some() {
            self.child.iter_mut().for_each(|child| child.order(&Order::Stop));
            self.has_ended(&mut mails).await;
        }
        mails
    }

    /// After [`Self::end`], returns the status that the virtual servers had before their removal, if SNMP traps need it.
    pub(in crate::daemon) fn take_last_status(&mut self) -> Option<Part> {
        self.last_status.take()
    }

    /// Whether it gives everything up in time, if there is one.
    async fn has_ended(&mut self, mails: &mut Vec<Alert>) -> bool {
        let Some(mut child) = self.child.take() else { return true };
        let end = async {
            loop {
                match child.next().await {
                    ChildEvent::Ended(status) => return status.success(),
                    ChildEvent::Report(Report::Mail(alert)) => mails.push(alert),
                    ChildEvent::Report(Report::LastStatus(part)) => self.last_status = Some(part),
                    ChildEvent::Report(
                        Report::Runs(_)
                        | Report::Refused(_)
                        | Report::CannotBalance(_)
                        | Report::Timeouts(_)
                        | Report::Proven(_)
                        | Report::QuorumReported
                        | Report::Servers(_)
                        | Report::Told(..)
                        | Report::Turns(_),
                    ) => {}
                }
            }
        };
        let ended = {
            let mut end = pin!(end);
            // The process sends heartbeats while it waits for notify scripts, and enforces `child_wait_time` itself.
            loop {
                let since = kernel::now();
                systemd::extend(STOP_TIMEOUT);
                let ended = tokio::time::timeout(STOP_TIMEOUT, &mut end).await;
                if ended.is_ok()
                    || self.sign.last_sign().is_none_or(|sign| sign < since + heartbeat::INTERVAL)
                {
                    break ended;
                }
            }
        };
        if ended.is_err() {
            error!("the healthcheck process does not stop; killing it");
            child.kill();
        }
        let has_ended = ended.unwrap_or(false);
        if has_ended && !self.leaves_table {
            self.forget_traces();
        }
        has_ended
    }
}

/// Whether this configuration needs a checker process.
fn is_needed(WorkerConfig { model, pools, .. }: &WorkerConfig) -> bool {
    let follows = model.global.balancing.sync_daemon.as_ref().is_some_and(|daemon| daemon.instance.is_some());
    model.global.process.runs_checker || !pools.is_empty() || follows
}

/// Extracts the part of the configuration that the checker process uses.
fn part_of(config: &WorkerConfig, marks: &FirewallMarks) -> Packed<WorkerConfig> {
    let Model { global, virtual_server_groups, track_files, .. } = &config.model;
    let mut own = global.clone();
    own.balancing.marks = marks.clone();
    let vips = config.model.instances.iter().flat_map(|instance| instance.all_addresses());
    own.balancing.instance_vips = vips.map(|vip| vip.prefix.address()).collect();
    let model = Model {
        global: own,
        virtual_server_groups: virtual_server_groups.clone(),
        track_files: track_files.clone(),
        ..Model::default()
    };
    let fifos = listeners(global, &config.fifos, |fifo| !fifo.instances_only);
    let (pools, permissions) = (config.pools.clone(), config.permissions.clone());
    Packed::of(&WorkerConfig { model, pools, permissions, fifos })
}

#[cfg(test)]
mod tests {
    use vrrpd_config::{Request, read};

    use super::*;

    #[test]
    fn lines_about_real_servers_are_not_for_who_follows_instances() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("k.conf");
        let part = |servers: &str| {
            let text = format!(
                "global_defs {{\nnotify_fifo /a\nvrrp_notify_fifo /b\nlvs_notify_fifo /c\n}}\n{servers}"
            );
            std::fs::write(&file, text).unwrap();
            let mut model = read(&Request::offline(&file)).for_start().unwrap();
            let fifos = model.global.fifos.iter().map(|fifo| fifo.path.clone()).collect();
            let (marks, permissions) = Default::default();
            let pools = crate::daemon::ipc::vrrp::take_pools(&mut model);
            let config = WorkerConfig { model, pools, permissions, fifos };
            is_needed(&config).then(|| part_of(&config, &marks))
        };
        assert!(part("").is_none(), "nobody need look at anything");
        let server = "virtual_server 192.0.2.1 80 {\nlb_algo rr\nlb_kind NAT\nprotocol TCP\n\
                      real_server 192.0.2.2 80 {\nweight 1\n}\n}\n";
        assert_eq!(part(server).unwrap().unpack().fifos, ["/a", "/c"]);
    }
}
