//! Translates operator commands into requests to the supervisor, and tracks each one until its reply has been sent.

use std::io;
use std::net::IpAddr;
use std::os::fd::{BorrowedFd, OwnedFd};
use std::sync::Arc;
use std::time::Duration;

use tracing::info;
use vrrpd_control::moves::{MoveKind, MoveRecords, MoveRequest, MoveStatus, Moves, ServiceWatch, Step};
use vrrpd_control::nodes::{GroupObservation, SwitchoverAnswer, SwitchoverQuery};
use vrrpd_control::{COMMAND_SOCKET, ControlCommand, Outcome, RealServerCommand, RefusalReason};
use vrrpd_model::config::{GlobalDefs, Model};
use vrrpd_proto::engine::{CommandInfo, OperatorAction, OperatorCommand, OperatorReply, ServiceAction};
use vrrpd_proto::health::Problem;
use vrrpd_sys::kernel;

use super::admin_state::{AdminStore, AfterWrite};
use super::cut_connections::CutConnections;
use super::socket::{CommandId, CommandSocket, Received, Requester};
use crate::daemon::process::pid_paths::PidPaths;
use crate::daemon::subprocess::supervised::sleep_until;
use crate::daemon::supervisor::reload_policy::ReloadPolicy;

/// The command socket, the commands in progress, and the administrative state.
pub(crate) struct Commands {
    socket: CommandSocket,
    admin_state: AdminStore,
    moves: Moves,
    cut_connections: CutConnections,
    /// Commands that the VRRP process has not answered yet.
    awaiting_vrrp: Vec<CommandId>,
}

/// An operator command that another part of the supervisor must execute.
pub(crate) enum Request {
    /// `vrrpd upgrade`, with the client's connection, on which the new binary replies.
    Upgrade { id: CommandId, by: Requester, connection: Option<OwnedFd> },
    /// `vrrpd reload`, which is answered when the reload has ended.
    Reload { id: CommandId, by: Requester, policy: ReloadPolicy },
    /// `vrrpd reload --dry-run`.
    Preview { id: CommandId, policy: ReloadPolicy },
    /// A `vrrpd server` command, which the supervisor forwards to the checker process.
    Server { id: CommandId, by: Requester, command: RealServerCommand },
    /// An operator command for the VRRP process.
    Vrrp(OperatorCommand),
    /// A query for the control process, whose answer must be passed to [`Commands::peers_answered`].
    Peers(CommandId, SwitchoverQuery),
    /// A request to the control process, whose answer must be passed to [`Commands::vips_observed`] with the number.
    Observe(u32, Vec<String>),
    /// The VRRP process must know that a poll shows this master for the named instance.
    ReportMaster(String, IpAddr),
    /// The VRRP process must run the client probes of the named instances.
    RunProbes(Vec<String>),
    /// The VRRP process must test this node's own service.
    Watch(Vec<ServiceWatch>),
    /// The control process must show these moves.
    Publish(Vec<MoveStatus>),
}

impl Request {
    /// Creates a request to announce the VIPs of these instances, for which no reply is sent.
    pub(crate) fn announce(names: Vec<String>) -> Self {
        let (action, info) = (OperatorAction::Announce, Arc::default());
        Self::Vrrp(OperatorCommand { id: CommandId::default(), names, action, info })
    }
}

impl Commands {
    /// Loads the administrative state. [`Self::configure`] opens the command socket, or uses the `inherited` one after an
    /// upgrade, which also hands over the `records` of earlier moves.
    pub(crate) fn new(paths: &PidPaths, inherited: Option<OwnedFd>, records: MoveRecords) -> Self {
        Self {
            socket: CommandSocket::new(paths.control_socket().with_file_name(COMMAND_SOCKET), inherited),
            admin_state: AdminStore::load(paths),
            moves: Moves::new(records),
            cut_connections: CutConnections::default(),
            awaiting_vrrp: Vec::new(),
        }
    }

    /// Opens or closes the command socket according to `control` and `control_group`.
    pub(crate) fn open_socket(&mut self, global: &GlobalDefs) {
        self.socket.configure(global);
    }

    pub(crate) fn configure(&mut self, model: &Model) {
        self.open_socket(&model.global);
        self.moves.configure(model);
        self.cut_connections.configure(model);
    }

    /// Returns the listening socket, so that an upgrade can hand it over.
    pub(crate) fn socket(&self) -> Option<BorrowedFd<'_>> {
        self.socket.socket()
    }

    /// Whether an operator command or a write of the maintenance file is in progress that an upgrade would
    /// interrupt.
    pub(crate) fn is_busy(&self) -> bool {
        !self.awaiting_vrrp.is_empty()
            || self.moves.is_busy()
            || self.cut_connections.is_counting()
            || self.admin_state.is_writing()
    }

    pub(crate) fn reply(&mut self, id: CommandId, mut outcome: Outcome) {
        self.cut_connections.complete(id, &mut outcome);
        self.socket.reply(id, outcome);
    }

    pub(crate) fn reply_all(&mut self, replies: Vec<(CommandId, Outcome)>) {
        for (id, outcome) in replies {
            self.reply(id, outcome);
        }
    }

    /// Waits for an operator command, the next step of a move, or the end of a write of the maintenance file. Returns
    /// `None` if the supervisor has nothing to do. Cancel-safe.
    pub(crate) async fn next(&mut self) -> Option<Request> {
        if let Some(step) = self.moves.next_step(kernel::now()) {
            return self.take_step(step);
        }
        tokio::select! {
            biased;
            (then, result) = self.admin_state.next_write() => self.continue_after_write(then, result),
            () = sleep_until(self.moves.deadline()) => None,
            request = self.cut_connections.next() => {
                self.moves.begin(kernel::now(), request?);
                None
            }
            (id, received) = self.socket.next() => self.translate(id, received),
        }
    }

    fn translate(
        &mut self,
        id: CommandId,
        Received { command, by, connection }: Received,
    ) -> Option<Request> {
        let to = if let ControlCommand::Switchover { to, .. } = &command { to.clone() } else { None };
        let is_forced = matches!(command, ControlCommand::Maintenance { force: true, .. });
        let kind = MoveKind::of(&command);
        let (names, action, info) = match command {
            ControlCommand::Upgrade {} => return Some(Request::Upgrade { id, by, connection }),
            ControlCommand::Reload { force, dry_run, deny_warnings } => {
                let policy = ReloadPolicy::of(force, deny_warnings);
                if dry_run {
                    return Some(Request::Preview { id, policy });
                }
                return Some(Request::Reload { id, by, policy });
            }
            ControlCommand::Server(command) => return Some(Request::Server { id, by, command }),
            ControlCommand::Service { name, action, lasts } => {
                info!("{action} of service {} requested by {by}", name.escape_debug());
                (vec![name], OperatorAction::Service(action), command_info(&by, lasts))
            }
            ControlCommand::Announce { names, .. } => {
                info!("announce of {} requested by {by}", describe(&names));
                (names, OperatorAction::Announce, CommandInfo::default())
            }
            ControlCommand::Fenced { names } => {
                info!("fencing of {} confirmed manually by {by}", describe(&names));
                (names, OperatorAction::ConfirmFenced, CommandInfo::default())
            }
            ControlCommand::Switchover { names, back: true, .. } => {
                info!("switchover --back of {} requested by {by}", describe(&names));
                (names, OperatorAction::Return, CommandInfo::default())
            }
            ControlCommand::Switchover { names, release, force, lasts, .. } => {
                info!("switchover of {} requested by {by}", describe(&names));
                let action = if force {
                    OperatorAction::ForceSwitchOver { release }
                } else {
                    OperatorAction::SwitchOver { release }
                };
                (names, action, command_info(&by, lasts))
            }
            ControlCommand::Pause { names, reason, lasts, .. } => {
                info!("pause of automatic moves of {} requested by {by}", describe(&names));
                (
                    names,
                    OperatorAction::Pause,
                    CommandInfo { reason, is_pause: true, ..command_info(&by, lasts) },
                )
            }
            ControlCommand::Maintenance { on: false, names, .. } => {
                info!("end of maintenance of {} requested by {by}", describe(&names));
                (names, OperatorAction::LeaveMaintenance, CommandInfo::default())
            }
            ControlCommand::Maintenance { names, reason, lasts, until_boot, release, force, .. } => {
                info!("maintenance of {} requested by {by}", describe(&names));
                let info = CommandInfo { reason, until_boot, ..command_info(&by, lasts) };
                (names, OperatorAction::EnterMaintenance { release, force }, info)
            }
        };
        let command = OperatorCommand { id, names, action, info: Arc::new(info) };
        let request = self.cut_connections.begin(MoveRequest { command, kind, to, is_forced })?;
        self.moves.begin(kernel::now(), request);
        None
    }

    fn take_step(&mut self, step: Step) -> Option<Request> {
        match step {
            Step::Ask(id, query) => return Some(Request::Peers(id, query)),
            Step::Observe(number, names) => return Some(Request::Observe(number, names)),
            Step::Execute(command) => return self.execute(command),
            Step::ReportMaster(instance, master) => return Some(Request::ReportMaster(instance, master)),
            Step::RunProbes(instances) => return Some(Request::RunProbes(instances)),
            Step::Watch(watches) => return Some(Request::Watch(watches)),
            Step::Publish(moves) => return Some(Request::Publish(moves)),
            Step::Refuse(id, outcome) => self.reply(id, outcome),
            Step::Reply(id, outcome) => self.admin_state.reply_after_write(id, outcome),
        }
        None
    }

    /// Ends a command that the VRRP process cannot execute or complete.
    fn fail(&mut self, id: CommandId, outcome: Outcome) {
        self.moves.record_error(kernel::now(), id, outcome);
    }

    fn execute(&mut self, command: OperatorCommand) -> Option<Request> {
        let must_persist = match command.action {
            // A full or read-only disk may be the very reason for the maintenance.
            OperatorAction::EnterMaintenance { force: true, .. } => false,
            OperatorAction::EnterMaintenance { .. }
            | OperatorAction::VerifiedMove { maintenance: true, .. } => !command.info.until_boot,
            action => action == OperatorAction::Service(ServiceAction::Unmanage),
        };
        if must_persist {
            // These states must survive a reboot, so the command starts only if its result can be saved.
            self.admin_state.check_space(command);
            return None;
        }
        Some(Request::Vrrp(command))
    }

    fn continue_after_write(&mut self, then: AfterWrite, result: io::Result<()>) -> Option<Request> {
        let file = self.admin_state.file().display();
        let failure = result.err().map(|error| format!("Cannot write {file}: {error}"));
        match (then, failure) {
            (AfterWrite::Begin(command), None) => return Some(Request::Vrrp(command)),
            (AfterWrite::Begin(command), Some(failure)) => {
                let mut message = failure + "; nothing was changed";
                if !matches!(command.action, OperatorAction::Service(_)) {
                    message += ". Add --until-boot or --force to enter maintenance without storing it";
                }
                self.fail(command.id, Outcome::Failed(message));
            }
            (AfterWrite::Reply(id, mut outcome), failure) => {
                if let Some(failure) = failure {
                    outcome.add_line(&format!(
                        "Warning: this change is not stored, so a restart of vrrpd undoes it. {failure}"
                    ));
                } else if outcome.is_success()
                    && let Some(warning) = self.admin_state.reboot_warning()
                {
                    outcome.add_line(&warning);
                }
                self.reply(id, outcome);
            }
            (AfterWrite::Nothing, _) => {}
        }
        None
    }

    /// Records that a command is being sent to the VRRP process. If none is running, refuses the command and returns false.
    pub(crate) fn await_vrrp(&mut self, id: CommandId, is_running: bool) -> bool {
        if is_running {
            self.awaiting_vrrp.push(id);
        } else {
            self.fail(id, Outcome::refused(RefusalReason::Unavailable, "The VRRP process is not running; try again when `vrrpd status` shows that it has restarted"));
        }
        is_running
    }

    /// Replies with the results from the VRRP process, once the administrative state that they changed is on disk.
    pub(crate) fn vrrp_answered(&mut self, results: Vec<(CommandId, OperatorReply)>) {
        for (id, result) in results {
            self.awaiting_vrrp.retain(|pending| *pending != id);
            self.moves.record_reply(kernel::now(), id, result);
        }
    }

    /// Records the answer to a [`Request::Peers`].
    pub(crate) fn peers_answered(&mut self, id: CommandId, answer: SwitchoverAnswer) {
        self.moves.record_answer(id, answer);
    }

    /// Records the answer to a [`Request::Observe`].
    pub(crate) fn vips_observed(&mut self, number: u32, groups: Option<&[GroupObservation]>) {
        self.moves.record_observation(kernel::now(), number, groups);
    }

    /// Fails the commands that the VRRP process had not answered when it exited.
    pub(crate) fn vrrp_exited(&mut self) {
        for id in std::mem::take(&mut self.awaiting_vrrp) {
            let message = "The VRRP process exited before the command completed; check `vrrpd status` and run the command again";
            self.fail(id, Outcome::Failed(message.to_owned()));
        }
    }

    pub(crate) fn moves(&self) -> &Moves {
        &self.moves
    }

    /// Returns the health problems of the maintenance file and of earlier moves.
    pub(crate) fn problems(&self) -> impl Iterator<Item = Problem> {
        self.admin_state.problem().into_iter().chain(self.moves.problems())
    }

    pub(crate) fn admin_state(&mut self) -> &mut AdminStore {
        &mut self.admin_state
    }
}

/// Records the user, the time and the optional duration in seconds of a command with a lasting effect, for `vrrpd status`.
fn command_info(by: &Requester, duration: Option<u64>) -> CommandInfo {
    let at = kernel::unix_time().as_secs();
    let until = duration.map(|seconds| at.saturating_add(seconds));
    let expires = duration.map(|seconds| kernel::now() + Duration::from_secs(seconds));
    CommandInfo { at, by: by.name_or_uid(), until, expires, ..CommandInfo::default() }
}

/// Formats the VRRP instance names given in an operator command for the log, shortening a long list.
fn describe(names: &[String]) -> String {
    const MAX_SHOWN: usize = 8;
    let more = names.len().saturating_sub(MAX_SHOWN);
    // Escaped, so that a client cannot forge log lines.
    let shown = names[..names.len() - more].join(", ").escape_debug().to_string();
    match (names.len(), more) {
        (0, _) => "all instances".to_owned(),
        (_, 0) => shown,
        _ => format!("{shown} and {more} more"),
    }
}
