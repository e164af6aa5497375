//! Owns the four kinds of child process, and forwards the messages that one of them needs from another.

use std::collections::BTreeSet;
use std::io;

use vrrpd_control::nodes::{GroupObservation, SwitchoverAnswer};
use vrrpd_control::{BusCommand, Outcome, RealServerCommand};
use vrrpd_model::units::Instant;
use vrrpd_proto::balancer::StatusCursor;
use vrrpd_proto::engine::IpvsStatus;
use vrrpd_proto::health::Problem;
use vrrpd_sys::kernel;
use vrrpd_sys::notify::Alert;
use vrrpd_sys::script::drain_abandoned_pipes;

use super::bfd::BfdProcess;
use super::checker::{CheckerEvent, CheckerProcess};
use super::control::{ControlEvent, ControlProcess};
use super::seccomp_monitor::SeccompMonitor;
use super::vrrp::{AfterExit, VrrpProcess};
use crate::daemon::ipc::control::{FromControl, ToControl};
use crate::daemon::ipc::vrrp::{FromVrrp, ToVrrp, WorkerConfig};
use crate::daemon::process::exec::InheritableFds;
use crate::daemon::subprocess::supervised::{ChildExit, Event};
use crate::daemon::supervisor::node_alerts::NodeAlerts;
use crate::daemon::supervisor::upgrade::{OpenFiles, UpgradeHandover};
use crate::dump::Dump;

/// The supervisor's long-running child processes.
pub(crate) struct Children {
    vrrp: VrrpProcess,
    checker: CheckerProcess,
    bfd: BfdProcess,
    control: ControlProcess,
    node_alerts: NodeAlerts,
    seccomp: SeccompMonitor,
    /// Which virtual servers are in the IPVS table, as last sent to the VRRP process.
    balanced: IpvsStatus,
}

/// An event of a child process that concerns the rest of the supervisor.
pub(crate) enum ChildrenEvent {
    /// A message from the VRRP process that the supervisor handles itself instead of forwarding it.
    VrrpMessage(FromVrrp),
    /// VRRP instances have changed their state.
    StatesChanged,
    /// The VRRP process has missed its heartbeat and has been killed.
    VrrpHung,
    VrrpExited(ChildExit),
    /// The delay before the restart of the VRRP process has passed.
    VrrpRestartDue,
    /// The control process must be started.
    ControlNeeded,
    /// Commands received over D-Bus.
    BusCommands(BTreeSet<BusCommand>),
    /// The reply to the `vrrpd server` command with this ID.
    ServerReply(u32, Outcome),
    /// What a poll of the other nodes means for the command with this ID.
    SwitchoverAnswer(u32, SwitchoverAnswer),
    /// The answer to the request with this number, for a command that verifies its move.
    VipsObserved(u32, Option<Vec<GroupObservation>>),
    /// Emails from the checker process, or for alerts about other nodes.
    Mails(Vec<Alert>),
    /// A page of the checker process's health problems, and the cursor of the next page.
    CheckerProblems(Vec<Problem>, Option<StatusCursor>),
    /// The control process has requested the health problems at this time.
    ProblemsRequested(Instant),
}

impl Children {
    /// Takes ownership of the child processes. `is_table_filled` is true if the IPVS table already holds the
    /// configured virtual servers, or there are none.
    pub(crate) fn new(
        vrrp: VrrpProcess,
        checker: CheckerProcess,
        bfd: BfdProcess,
        control: ControlProcess,
        node_alerts: NodeAlerts,
        seccomp: SeccompMonitor,
        is_table_filled: bool,
    ) -> Self {
        let balanced = if is_table_filled { IpvsStatus::All } else { IpvsStatus::NotYet };
        Self { vrrp, checker, bfd, control, node_alerts, seccomp, balanced }
    }

    pub(crate) fn vrrp(&self) -> &VrrpProcess {
        &self.vrrp
    }

    pub(crate) fn vrrp_mut(&mut self) -> &mut VrrpProcess {
        &mut self.vrrp
    }

    pub(crate) fn checker(&self) -> &CheckerProcess {
        &self.checker
    }

    pub(crate) fn checker_mut(&mut self) -> &mut CheckerProcess {
        &mut self.checker
    }

    pub(crate) fn bfd(&self) -> &BfdProcess {
        &self.bfd
    }

    pub(crate) fn control(&self) -> &ControlProcess {
        &self.control
    }

    pub(crate) fn control_mut(&mut self) -> &mut ControlProcess {
        &mut self.control
    }

    pub(crate) fn node_alerts(&self) -> &NodeAlerts {
        &self.node_alerts
    }

    pub(crate) fn seccomp(&self) -> &SeccompMonitor {
        &self.seccomp
    }

    /// Returns which virtual servers are in the IPVS table, for a new VRRP process.
    pub(crate) fn balanced(&self) -> IpvsStatus {
        self.balanced.clone()
    }

    pub(crate) fn start_bfd(&mut self) {
        self.bfd.start();
    }

    pub(crate) fn start_checker(&mut self) {
        self.checker.start();
    }

    /// Starts a new VRRP process, which waits for its configuration. On failure, returns the action that the
    /// supervisor must take.
    pub(crate) fn restart_vrrp(&mut self) -> Result<(), AfterExit> {
        self.vrrp.restart()?;
        self.control.record_vrrp_restart();
        Ok(())
    }

    /// Applies a reloaded configuration to all children except the VRRP process. `node` is the node's name if it has no
    /// `router_id`.
    pub(crate) fn configure(&mut self, config: &WorkerConfig, node: &str) {
        self.bfd.configure(config);
        if config.model.without_servers().bfd_instances.is_empty() {
            self.control.set_bfd_sessions(Vec::new());
        }
        if self.checker.configure(config) {
            self.vrrp.send(&ToVrrp::ProbesSuspended);
        }
        self.update_sync_role();
        self.control.configure(config, node);
        self.node_alerts.configure(config.model.without_servers());
        self.seccomp.configure(config.model.global().seccomp);
    }

    /// Notifies the checker process if the instance that `lvs_sync_daemon` follows has entered or left MASTER.
    pub(crate) fn update_sync_role(&mut self) {
        self.checker.update_sync_role(self.vrrp.states());
    }

    /// Asks the checker and BFD processes, and optionally the VRRP process, to write a dump file.
    pub(crate) fn dump(&mut self, dump: Dump, include_vrrp: bool) {
        if include_vrrp {
            self.vrrp.send(&ToVrrp::Dump(dump));
        }
        self.checker.dump(dump);
        self.bfd.dump(dump);
    }

    /// Executes a `vrrpd server` command of the user `by`. Returns the outcome if it is known at once; otherwise
    /// [`ChildrenEvent::ServerReply`] follows.
    pub(crate) fn override_server(
        &mut self,
        id: u32,
        command: &RealServerCommand,
        by: String,
    ) -> Option<Outcome> {
        self.checker.override_server(id, command, by).err().map(Outcome::from)
    }

    /// Waits for one event of any child. Returns `None` if the event was only forwarded to another child.
    /// Cancel-safe.
    pub(crate) async fn next(&mut self) -> Option<ChildrenEvent> {
        tokio::select! {
            biased;
            event = self.vrrp.next() => match event {
                Event::Message(message) => self.route_vrrp(message),
                Event::Hung => Some(ChildrenEvent::VrrpHung),
                Event::Exited(exit) => Some(ChildrenEvent::VrrpExited(exit)),
                Event::RestartDue => Some(ChildrenEvent::VrrpRestartDue),
            },
            // Second, because BFD neighbors wait only for milliseconds.
            sessions = self.bfd.next() => {
                self.control.set_bfd_sessions(sessions);
                None
            }
            event = self.checker.next() => self.route_checker(event),
            delivery = self.node_alerts.next() => {
                for message in &delivery.to_vrrp {
                    self.vrrp.send(message);
                }
                Some(ChildrenEvent::Mails(delivery.mails))
            }
            event = self.control.next() => match event {
                ControlEvent::StartNeeded => Some(ChildrenEvent::ControlNeeded),
                ControlEvent::Message(message) => self.route_control(message),
                ControlEvent::BusCommands(commands) => Some(ChildrenEvent::BusCommands(commands)),
            },
            () = self.seccomp.receive() => None,
        }
    }

    fn route_vrrp(&mut self, message: FromVrrp) -> Option<ChildrenEvent> {
        match message {
            FromVrrp::Changes(changes) => {
                self.update_sync_role();
                self.control.record_changes(changes);
                return Some(ChildrenEvent::StatesChanged);
            }
            FromVrrp::Outages(records) => self.control.record_outages(records),
            FromVrrp::InstancesStopped => self.control.record_instances_stopped(),
            FromVrrp::Rejections(rejections) => self.control.send(&ToControl::Rejections(rejections)),
            FromVrrp::Instances { batch, .. } => self.control.send(&ToControl::Instances(batch)),
            FromVrrp::Connections(list) => self.control.send(&ToControl::Connections(list)),
            FromVrrp::CommandResults(_) => {
                // The next status request must show the effect of the command.
                self.control.send(&ToControl::Invalidate);
                return Some(ChildrenEvent::VrrpMessage(message));
            }
            FromVrrp::Ready => {
                self.checker.record_vrrp_start();
                // This follows every upgrade, and every crash of the VRRP process or the whole daemon.
                tokio::spawn(drain_abandoned_pipes());
                return Some(ChildrenEvent::VrrpMessage(message));
            }
            _ => return Some(ChildrenEvent::VrrpMessage(message)),
        }
        None
    }

    fn route_checker(&mut self, event: CheckerEvent) -> Option<ChildrenEvent> {
        if matches!(event, CheckerEvent::Failed(_)) {
            tokio::spawn(drain_abandoned_pipes());
        }
        match event {
            CheckerEvent::Mail(alert) => return Some(ChildrenEvent::Mails(vec![alert])),
            CheckerEvent::Reply(id, reply) => return Some(ChildrenEvent::ServerReply(id, reply)),
            CheckerEvent::Problems(page, next) => return Some(ChildrenEvent::CheckerProblems(page, next)),
            CheckerEvent::Forward(message) => self.control.forward(&message),
            CheckerEvent::ProbesExpected => self.vrrp.send(&ToVrrp::ProbesExpected),
            CheckerEvent::Balanced(balanced) => self.set_balanced(balanced),
            CheckerEvent::Failed(reason) if self.balanced == IpvsStatus::NotYet => {
                self.set_balanced(IpvsStatus::Except(reason))
            }
            // The kernel keeps balancing with the table that the process has filled.
            CheckerEvent::Failed(_) => {}
        }
        None
    }

    fn set_balanced(&mut self, balanced: IpvsStatus) {
        if balanced != self.balanced {
            self.vrrp.send(&ToVrrp::Balanced(balanced.clone()));
            self.balanced = balanced;
        }
    }

    fn route_control(&mut self, message: FromControl) -> Option<ChildrenEvent> {
        match message {
            FromControl::Problems(at) => {
                if self.node_alerts.is_enabled() {
                    self.control.send(&ToControl::NodeAlerts(self.node_alerts.raised().collect()));
                }
                return Some(ChildrenEvent::ProblemsRequested(at));
            }
            FromControl::SwitchoverAnswer(id, answer) => {
                return Some(ChildrenEvent::SwitchoverAnswer(id, answer));
            }
            FromControl::VipsObserved(number, units) => {
                return Some(ChildrenEvent::VipsObserved(number, units));
            }
            FromControl::NodesPolled(round) => self.node_alerts.record(kernel::now(), round),
            FromControl::Outages(records) => self.control.save_outages_of_others(records),
            FromControl::Instances(first) => self.vrrp.send(&ToVrrp::QueryInstances(first)),
            FromControl::SilentNode(node, clients) => self.vrrp.send(&ToVrrp::SilentNode(node, clients)),
            FromControl::Servers(from) => {
                if let Some(status) = self.checker.request_status(from) {
                    self.control.send(&ToControl::Servers(status));
                }
            }
            // `ControlProcess` has handled these.
            FromControl::BusCommand(_) | FromControl::Connect(_) | FromControl::ReloadAnswer(..) => {}
        }
        None
    }

    /// Whether an upgrade must wait, because the VRRP process is starting or the checker process is executing a
    /// command or being replaced.
    pub(crate) fn is_busy(&self) -> bool {
        !self.vrrp.is_settled() || self.checker.is_busy()
    }

    /// Kills the children that must not run during an upgrade. The VRRP process and the active BFD process keep running.
    pub(crate) async fn pause_for_upgrade(&mut self) {
        self.vrrp.send(&ToVrrp::ProbesSuspended);
        self.checker.kill().await;
        self.bfd.kill_standby().await;
        self.control.kill().await;
    }

    /// Kills the checker, BFD and control processes before the previous binary is executed again.
    pub(crate) async fn pause_for_rollback(&mut self) {
        self.checker.kill().await;
        self.bfd.kill().await;
        self.control.kill().await;
    }

    /// Adds the checker's state, the alerts about other nodes and the history of state changes to an upgrade handover.
    pub(crate) fn save(&self, handover: &mut UpgradeHandover) {
        handover.checker = self.checker.save();
        handover.node_alerts = self.node_alerts.save();
        handover.add_changes(self.control.changes());
    }

    /// Keeps the child processes' sockets and files open across an upgrade, and records their descriptors in `open`.
    pub(crate) fn hand_over(&mut self, open: &mut OpenFiles, fds: &mut InheritableFds) -> io::Result<()> {
        open.checker_pid_file = self.checker.pid_file().map(|file| fds.add(file)).transpose()?;
        let listeners = self.control.sockets().into_iter().map(|socket| fds.add(socket));
        open.listeners = listeners.collect::<io::Result<_>>()?;
        open.bfd = Some(self.bfd.hand_over(fds)?);
        self.vrrp.hand_over(open, fds)
    }

    /// Ends the BFD sessions ahead of the priority 0 adverts. A keepalived backup restarts its whole master down timer
    /// when a tracked session changes its priority, even if it has just received such an advert.
    pub(crate) async fn stop_bfd_first(&mut self) {
        self.bfd.stop_and_settle().await;
    }

    /// Stops the checker process, and the BFD process if it still runs. `keep_table` leaves the IPVS table in place (`-I`).
    ///
    /// The VIPs must be gone first: a host that has a VIP without its IPVS service resets the clients' connections.
    pub(crate) async fn stop(&mut self, keep_table: bool, send_mail: impl FnMut(Alert)) {
        self.checker.begin_stop(keep_table);
        self.bfd.stop().await;
        if let Some(last_status) = self.checker.finish_stop(send_mail).await {
            self.control.send(&ToControl::ServersRemoved(last_status));
        }
    }
}
