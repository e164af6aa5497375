//! Executes the engine's actions on the host: addresses, routes, interfaces, the firewall, scripts and etcd queries.

use std::fmt::Display;
use std::io;
use std::time::Duration;

use tracing::{error, info, warn};
use vrrpd_model::config::{Model, OwnInterface};
use vrrpd_model::units::{IfName, Instant, LogLimit};
use vrrpd_proto::drain::{DrainAction, ForwardStart};
use vrrpd_proto::engine::{Action, Engine, Event, InstanceId, InterfaceRequest, Listen, blocked_vips};
use vrrpd_proto::health::Problem;
use vrrpd_proto::notify::{NodeAlertFilter, fifo_line};
use vrrpd_proto::takeover::services::CallId;
use vrrpd_proto::track::{LinkAddress, ScriptAction};
use vrrpd_proto::vrrp::{self, Announcement, Instance, InterfaceAddress, Notice, NoticeKind};
use vrrpd_sys::kernel::drain::RuleChange;
use vrrpd_sys::kernel::{
    self, AddressChange, AddressError, Addresses, Announcer, ChangedSetting, Claims, Firewall, LinkChange,
    LinkMonitor, OwnInterfaces, Removal, RoutingTables, VrrpSockets,
};
use vrrpd_sys::notify::{FifoWriters, NotifyRunner};
use vrrpd_sys::script::{AgentEvent, Agents, Progress, Runner, ScriptPermissions};

use super::backlog::Backlog;
use super::connection_reset::ConnectionReset;
use super::drains::DrainExecutor;
use super::driver::Driver;
use super::etcd_clients::EtcdClients;
use super::job::Slice;
use super::{failed_scripts, rejected, unmet_sysctls};
use crate::daemon::ipc::state_file::StateWriter;
use crate::daemon::ipc::vrrp::{FromVrrp, NodeAlertUpdate};
use crate::daemon::process::confinement::Confinement;
use crate::daemon::process::context::Context;
use crate::daemon::subprocess::supervised::sleep_until;

/// How long a VIP waits for its `no_accept` firewall rules: about as long as a BACKUP waits for a silent MASTER.
const BLOCK_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a shutdown waits for FIFO readers to accept the last lines.
pub(super) const FIFO_TIMEOUT: Duration = Duration::from_secs(1);
/// Minimum interval between log messages about an interface or a receive socket that cannot be created.
const ERROR_LOG_INTERVAL: Duration = Duration::from_secs(60);

/// Carries out the VRRP process's changes to the host: addresses, routes, interfaces, firewall rules and scripts.
pub(super) struct Executor {
    backlog: Backlog,
    addresses: Addresses,
    resets: ConnectionReset,
    drains: DrainExecutor,
    own_interfaces: OwnInterfaces,
    routing: RoutingTables,
    firewall: Firewall,
    announcer: Announcer,
    /// Detects other hosts that announce our VIPs by ARP or neighbour discovery.
    claims: Claims,
    /// VIPs were added or removed since the packet filter that detects address conflicts (`claims`) was
    /// updated.
    addresses_changed: bool,
    /// That filter was updated early, while address changes were still queued.
    is_filter_provisional: bool,
    scripts: Runner,
    agents: Agents,
    etcd: EtcdClients,
    notify_scripts: NotifyRunner,
    fifos: FifoWriters,
    /// Notifications for which the supervisor must send mail.
    mails: Vec<(InstanceId, Notice)>,
    node_alerts: NodeAlertFilter,
    interface_errors: LogLimit<IfName>,
    listen_errors: LogLimit<Listen>,
    /// Whether the VIPs stay in place at shutdown (`-V`).
    leaves_everything: bool,
}

/// The completion of a script, firewall change or etcd query, or a change of the kernel's routes.
pub(super) enum Outcome {
    /// An event to pass to the VRRP engine.
    Event(Event<'static>),
    /// The resource or fence agent for this call has been started with this PID.
    AgentStarted(CallId, i32),
    /// An event was handled without the engine. The caller should check for new work and a new deadline.
    Handled,
}

impl Executor {
    /// Opens the kernel sockets. `changed` lists the sysctls that a previous process did not restore.
    ///
    /// Must be called within the tokio runtime.
    pub(super) fn new(
        addresses: Addresses,
        changed: Vec<ChangedSetting>,
        model: &Model,
        permissions: ScriptPermissions,
        fifos: FifoWriters,
        confinement: Confinement,
    ) -> io::Result<Self> {
        let mut executor = Self {
            backlog: Backlog::default(),
            addresses,
            resets: ConnectionReset::default(),
            drains: DrainExecutor::default(),
            own_interfaces: OwnInterfaces::new(changed).context("open a netlink socket for interfaces")?,
            routing: RoutingTables::new().context("open a netlink socket for routes")?,
            firewall: Firewall::new(model.global.firewall.clone()),
            announcer: Announcer::new().context("open a socket for gratuitous ARP")?,
            claims: Claims::default(),
            addresses_changed: false,
            is_filter_provisional: false,
            scripts: Runner::new(permissions.clone()),
            agents: Agents::default(),
            etcd: EtcdClients::new(confinement),
            notify_scripts: NotifyRunner::new(permissions, model.global.notify_wait),
            fifos: FifoWriters::default(),
            mails: Vec::new(),
            node_alerts: NodeAlertFilter::default(),
            interface_errors: LogLimit::new(ERROR_LOG_INTERVAL),
            listen_errors: LogLimit::new(ERROR_LOG_INTERVAL),
            leaves_everything: false,
        };

        executor.configure(model, fifos);
        for own in model.own_interfaces() {
            executor.own_interfaces.adopt(&own);
        }
        Ok(executor)
    }

    /// Applies a reloaded configuration to the scripts, FIFOs, firewall, etcd cache and sysctls. `before` is the old
    /// one.
    pub(super) fn reload(
        &mut self,
        before: &Model,
        model: &Model,
        permissions: ScriptPermissions,
        fifos: FifoWriters,
    ) {
        self.notify_scripts.reconfigure(permissions.clone(), model.global.notify_wait);
        self.scripts.set_permissions(permissions);
        self.firewall.reconfigure(&model.global.firewall);
        self.etcd.cache().clear_clusters();
        self.promote_secondaries(before, Some(model));
        self.configure(model, fifos);
    }

    fn configure(&mut self, model: &Model, fifos: FifoWriters) {
        self.etcd.tokens().configure(&model.takeovers);
        self.fifos.replace(fifos);
        self.watch_routing(model);
        self.resets.configure(kernel::now(), model);
        self.drains.configure(model, &mut self.firewall);
        if model.global.has_fast_handover || model.client_probes.iter().any(|probe| probe.failover) {
            self.firewall.load_module();
        }

        let buffers = &model.global.netlink;
        self.addresses.set_receive_buffer(buffers.requests);
        self.own_interfaces.set_receive_buffer(buffers.requests);
        self.routing.set_receive_buffer(buffers);
    }

    /// Subscribes to route and rule events if `model` has a route or tracks a rule. The deletion of a `no_track` route must
    /// be noticed too, or it would be restored like one that the kernel has dropped.
    fn watch_routing(&mut self, model: &Model) {
        let statics = &model.statics;
        let mut routes = model.instances.iter().flat_map(|instance| &instance.routes).chain(&statics.routes);
        let mut rules = model.instances.iter().flat_map(|instance| &instance.rules).chain(&statics.rules);
        let is_needed = routes.next().is_some() || rules.any(|rule| !rule.no_track);

        if let Err(error) = self.routing.watch(is_needed) {
            error!(
                "cannot monitor routes and rules, so their removal by another process will not be detected: \
                 {error}"
            );
        }
    }

    pub(super) fn firewall(&mut self) -> &mut Firewall {
        &mut self.firewall
    }

    pub(super) fn resets(&mut self) -> &mut ConnectionReset {
        &mut self.resets
    }

    pub(super) fn agents(&mut self) -> &mut Agents {
        &mut self.agents
    }

    pub(super) fn notify_scripts(&mut self) -> &mut NotifyRunner {
        &mut self.notify_scripts
    }

    pub(super) fn etcd(&mut self) -> &mut EtcdClients {
        &mut self.etcd
    }

    /// Makes the shutdown leave the VIPs in place and send no priority 0 advert (`-V`).
    pub(super) fn leave_everything(&mut self) {
        self.leaves_everything = true;
    }

    /// Enables the `promote_secondaries` sysctl on the interfaces of `model`, and restores it on those that only `before` had.
    pub(super) fn promote_secondaries(&mut self, before: &Model, model: Option<&Model>) {
        let wanted: Vec<&IfName> = model.into_iter().flat_map(Model::promoted).collect();
        for name in before.promoted() {
            if !wanted.contains(&name) {
                self.own_interfaces.demote_secondaries(name);
            }
        }
        for name in wanted {
            self.own_interfaces.promote_secondaries(name);
        }
    }

    /// Handles a link or address event. The kernel may have removed routes along with an address or a link.
    pub(super) fn handle_link_event(&mut self, event: &LinkChange, model: &Model) {
        let change = match event {
            LinkChange::LinkGone(gone) => {
                self.addresses.forget_interface(*gone);
                AddressChange::InterfaceRemoved(*gone)
            }
            LinkChange::AddressGone(gone) | LinkChange::AddressSwept(gone) => {
                AddressChange::Removed(gone.interface, gone.address)
            }
            LinkChange::Address(added) => {
                self.addresses.clear_missing(added.interface, added.address);
                AddressChange::Added
            }
            LinkChange::Link(link) => {
                // The interface may have just been created.
                if model.promoted().any(|name| *name == link.name) {
                    self.own_interfaces.promote_secondaries(&link.name);
                }
                if !link.up {
                    return;
                }
                AddressChange::InterfaceUp(link.index)
            }
        };
        self.routing.record_foreign_address_change(kernel::now(), change);
    }

    /// Records that another program has removed a VIP, so that it is not announced until it is back.
    pub(super) fn mark_missing(&mut self, gone: &LinkAddress) {
        self.addresses.mark_missing(gone.interface, gone.address);
    }

    /// Waits until something completes or changes on the host, such as a script, a firewall change or an etcd
    /// query. Cancel-safe.
    pub(super) async fn next(&mut self) -> io::Result<Outcome> {
        Ok(tokio::select! {
            biased;
            gone = self.routing.next() => {
                let gone = gone.context("monitor routes and rules")?;
                let event = if gone.by_manager { Event::ManagerRemovedRouting } else { Event::RoutingGone };
                Outcome::Event(event(Box::new(gone.routing)))
            }
            progress = self.firewall.progress() => {
                progress.context("update the firewall rules")?;
                self.backlog.resume_ready(|rules| self.firewall.is_applied(rules));
                self.drains.read_reports(&mut self.firewall);
                Outcome::Handled
            }
            event = self.drains.next() => Outcome::Event(Event::Drain(event)),
            () = self.own_interfaces.settings_changed() => Outcome::Handled,
            (interface, claim) = self.claims.next() => Outcome::Event(Event::Claimed(interface, claim)),
            progress = self.scripts.next() => Outcome::Event(match progress {
                Progress::Started(id) => Event::ScriptStarted(id),
                Progress::Postponed(id) => Event::ScriptPostponed(id),
                Progress::Ended(id, outcome, output) => Event::ScriptEnded(id, outcome, output),
            }),
            event = self.agents.next() => match event {
                AgentEvent::Started(id, pid) => Outcome::AgentStarted(id, pid),
                AgentEvent::Ended(id, result) => Outcome::Event(Event::AgentFinished(id, result)),
            },
            response = self.etcd.next() => Outcome::Event(Event::EtcdResponse(response)),
            ended = self.notify_scripts.next() => {
                self.notify_scripts.ended(kernel::now(), ended);
                Outcome::Handled
            }
            () = self.fifos.writable() => {
                self.fifos.flush();
                Outcome::Handled
            }
        })
    }

    /// Executes an action of the VRRP engine. Address changes, and actions that must follow them, are queued instead.
    ///
    /// Returns the result if the engine needs one.
    pub(super) fn perform(
        &mut self,
        action: Action,
        driver: &mut Driver,
        states: &StateWriter,
    ) -> Option<Event<'static>> {
        match action {
            action if self.leaves_everything && is_release(&action) => {}
            Action::Listen(listen) => return Some(self.listen(listen, driver.sockets())),
            Action::Unlisten(listen) => driver.sockets().unlisten(&listen),
            Action::ReportRemover(interface) => {
                warn!("another process keeps removing VIPs: {}", self.addresses.remover(interface));
            }
            // Not queued, because the instance cannot start without its interface.
            Action::CreateInterface(request) => self.create_interface(&request),
            Action::RemoveInterface(own) => self.backlog.push_removal(own),
            Action::ReceiveBuffer(listen, bytes) => {
                if let Err(error) = driver.sockets().set_receive_buffer(&listen, bytes) {
                    warn!(?listen, "cannot set the receive buffer to {bytes} bytes: {error}");
                }
            }
            Action::Vrrp(id, vrrp::Action::Notify(notice) | vrrp::Action::NotifyScripts(notice)) => {
                self.node_alerts.pass(id, notice, |notice| self.backlog.push_notice(id, notice));
            }
            Action::Vrrp(id, action) => {
                if let vrrp::Action::RemoveAddresses(vips) = &action {
                    self.resets.push(vips, driver.engine());
                }
                if let Some(transmission) = self.backlog.push(id, action) {
                    driver.send(kernel::now(), id, &transmission, states);
                }
            }
            Action::Drain(id, action) => self.perform_drain(id, action, driver.engine()),
            Action::CountConnections(targets) => self.drains.request_count(targets),
            // The client probes have seen it.
            Action::MasterChanged(_) => {}
            Action::AddStatics(statics) => self.backlog.add_statics(statics),
            Action::RemoveStatics(statics) => self.backlog.remove_statics(statics),
            Action::Service(call) => {
                self.agents.perform(call, |service| self.etcd.tokens().for_service(service))
            }
            Action::AnnounceByReply(announcement) => self.announce_by_reply(&announcement),
            Action::RefreshClaimFilter => self.addresses_changed = true,
            Action::ReadClaims => self.claims.end_pause(),
            Action::Fence(call) => self.agents.fence(call),
            Action::QueryEtcd(query) => self.etcd.query(query),
            Action::Expire(id, ends) => self.addresses.expire(Some(id), ends),
            Action::Script(id, script, ScriptAction::Run { first }) => self.scripts.run(id, &script, first),
            Action::Script(id, _, ScriptAction::Kill(signal)) => self.scripts.kill(id, signal),
            // The worker has written it to the state file.
            Action::SaveCheck(..) | Action::SaveDrain(..) => {}
        }
        None
    }

    fn perform_drain(&mut self, id: InstanceId, action: DrainAction, engine: &Engine) {
        match action {
            DrainAction::Reset(target) => {
                self.resets.push_drained(&target, &self.drains.usable_vips(&target), engine)
            }
            DrainAction::Signal(signal) => self.drains.send(&signal),
            // Not queued, so that the first update of the previous process's rules includes all instances.
            DrainAction::Forward(rules) if rules.start == ForwardStart::Resumed => {
                self.firewall.change_drain_rules(id, RuleChange::Forward(rules));
            }
            action => self.backlog.push_drain(id, action),
        }
    }

    fn listen(&mut self, listen: Listen, sockets: &mut VrrpSockets) -> Event<'static> {
        let Err(error) = sockets.listen(&listen) else { return Event::Listening(listen) };
        if let Some(suppressed) = self.listen_errors.admit(kernel::now(), &listen) {
            let hint = match error.raw_os_error() {
                Some(libc::EMFILE) => "; see `LimitNOFILE=` of the service, or `ulimit -Hn`",
                _ => "",
            };
            error!(
                ?listen,
                "cannot open the socket for receiving adverts, retrying every second: \
                 {error}{hint}{suppressed}"
            );
        }
        Event::ListenFailed(listen)
    }

    /// Executes queued address and route changes for at most `budget`, then handles expired timeouts and
    /// retries.
    pub(super) fn run(
        &mut self,
        budget: Duration,
        engine: &Engine,
        monitor: &mut LinkMonitor,
        states: &StateWriter,
    ) {
        let now = kernel::now();
        if self.work(budget, engine, states) {
            self.verify_removals(now, monitor);
            if self.are_removals_verified() {
                self.etcd.send_revocations();
            }
        }

        self.update_claim_filter(engine);
        if self.backlog.is_empty() {
            self.drains.start_count(engine);
            self.drains.examine_interfaces_if_due(now, engine);
        }
        if is_due(self.deadline(), now) {
            self.handle_timers(now, engine, states);
        }
    }

    /// Executes queued address and route changes for at most `budget`. Returns true if no queued job can run
    /// afterwards.
    fn work(&mut self, budget: Duration, engine: &Engine, states: &StateWriter) -> bool {
        let until = kernel::now() + budget;
        while kernel::now() < until {
            let has_advanced = if self.resets.is_pending() {
                self.resets.step(kernel::now(), engine, &mut self.firewall)
            } else {
                self.execute_next(engine, states)
            };
            if !has_advanced && !self.addresses.has_pending_lifetimes() {
                break;
            }
            // Updates of address lifetimes alternate with the other work, so that neither starves the other.
            for error in self.addresses.renew_lifetimes(kernel::now()) {
                error!("cannot renew the lifetime of a VIP: {error}");
            }
        }

        if self.backlog.is_empty() {
            self.resets.finish(&mut self.firewall);
        }
        self.begin_firewall();
        self.is_idle()
    }

    /// Whether no queued job can run at the moment, because there is none or it waits for firewall rules.
    fn is_idle(&self) -> bool {
        match self.resets.waits_until(&self.firewall) {
            Some(until) => kernel::now() < until,
            None => self.backlog.is_idle() && !self.resets.is_pending(),
        }
    }

    /// Checks that removed VIPs are really gone, because one that stays would be on two nodes.
    fn verify_removals(&mut self, now: Instant, monitor: &mut LinkMonitor) {
        if is_due(self.addresses.deadline(), now) {
            self.addresses.verify(now, monitor.addresses());
        }
    }

    /// Whether no host changes are queued and all removed VIPs are confirmed gone, so that a lease may be revoked.
    pub(super) fn are_removals_verified(&self) -> bool {
        self.backlog.is_empty() && self.addresses.deadline().is_none()
    }

    /// Submits the pending firewall changes. The first submission replaces the table of any earlier process, so it also
    /// includes the blocking rules that are still queued.
    fn begin_firewall(&mut self) {
        if !self.firewall.has_submitted() {
            for (id, addresses) in self.backlog.blocks() {
                self.firewall.block(id, addresses);
            }
        }
        self.firewall.begin();
    }

    /// Updates the set of VIPs that are monitored for claims by other hosts, once the address changes are complete.
    fn update_claim_filter(&mut self, engine: &Engine) {
        if self.addresses_changed && self.backlog.is_empty() {
            self.addresses_changed = false;
            self.is_filter_provisional = false;
            self.listen_for_claims(engine);
        }
    }

    fn listen_for_claims(&mut self, engine: &Engine) {
        if let Err(error) = self.claims.listen_for(engine.view().watched().collect()) {
            warn!(
                "cannot monitor ARP and neighbor discovery, so duplicate addresses will not be detected: {error}"
            );
        }
    }

    /// Executes the next slice of the backlog, and returns whether there was one.
    fn execute_next(&mut self, engine: &Engine, states: &StateWriter) -> bool {
        let Some(slice) = self.backlog.next() else { return false };
        let is_announcement = matches!(slice, Slice::Announce(..));
        self.execute(slice, states);

        // The former master probes soon after the first announcement, to request another one. A probe that arrives
        // before this update is covered by the remaining rounds. An update visits all instances, so it is made once.
        if is_announcement && self.addresses_changed && !self.is_filter_provisional {
            self.is_filter_provisional = true;
            self.listen_for_claims(engine);
        }
        true
    }

    fn execute(&mut self, slice: Slice, states: &StateWriter) {
        self.addresses_changed |= matches!(slice, Slice::Add(..) | Slice::Remove(..));
        match slice {
            Slice::Block(id, addresses) => {
                let ticket = self.firewall.block(id, addresses);
                self.backlog.suspend(id, ticket, kernel::now() + BLOCK_TIMEOUT);
            }
            Slice::Unblock(id, addresses) => drop(self.firewall.unblock(id, addresses)),
            Slice::DropRefusals(id, addresses) => self.firewall.drop_refusals(id, &addresses),
            Slice::StopDroppingRefusals(id) => self.firewall.stop_dropping_refusals(id),
            Slice::Drain(id, step) => {
                if let Some((rules, timeout)) = self.drains.execute(id, step, &mut self.firewall) {
                    self.backlog.suspend(id, rules, kernel::now() + timeout);
                }
            }
            Slice::SweepFirewall => self.firewall.sweep(),
            Slice::SweepDrains => self.drains.sweep(),
            Slice::Add(owner, addresses, range) => {
                let addresses = &addresses[range];
                let failed = self.addresses.acquire(kernel::now(), owner, addresses);
                log_address_errors(addresses, &failed);
                self.routing.record_own_address_change(AddressChange::Added);
            }
            Slice::Remove(owner, addresses, range) => {
                let failed = self.addresses.release(owner, &addresses, range.clone());
                log_address_errors(&addresses, &failed);
                for InterfaceAddress { interface, address } in &addresses[range] {
                    let change = AddressChange::Removed(*interface, address.prefix.address());
                    self.routing.record_own_address_change(change);
                }
            }
            Slice::AddRouting(owner, routing, range) => {
                let routing = &routing[range];
                let failed = self.routing.add(kernel::now(), owner, routing);
                log_routing_errors(routing, &failed);
            }
            Slice::RemoveRouting(owner, routing, range) => {
                let routing = &routing[range];
                let pending = self.backlog.pending_routing(owner);
                let failed = self.routing.remove_or_replace(owner, routing, pending);
                log_routing_errors(routing, &failed);
            }
            Slice::Announce(addresses, range) => self.announce(&addresses[range], kernel::now()),
            Slice::Probe(probe) => self.announcer.probe(&probe),
            Slice::RemoveInterface(own) => self.remove_interface(&own),
            Slice::Notify(id, notice) => self.notify(id, &notice, states),
        }
    }

    /// Sends one gratuitous ARP or neighbour advertisement per VIP. A VIP that is missing from the kernel is
    /// skipped, because another host may own it by now.
    ///
    /// The check is made here because an announcement can wait in the engine or the backlog while its address
    /// is removed.
    fn announce(&mut self, announcements: &[Announcement], now: Instant) {
        let mut present = announcements.to_vec();
        present.retain(|vip| !self.addresses.is_missing(vip.interface, vip.address));
        self.announcer.announce(&present, 1, now);
    }

    /// Announces on the link that a VIP's services have started. Skipped if the VIP may not be in the kernel yet, since
    /// the announcement is repeated later.
    fn announce_by_reply(&mut self, announcement: &Announcement) {
        let Announcement { interface, address, .. } = *announcement;
        if self.backlog.is_empty()
            && !self.addresses.is_missing(interface, address)
            && let Err(error) = self.announcer.announce_ready(announcement, kernel::now())
        {
            warn!("cannot announce {address}: {error}");
        }
    }

    fn create_interface(&mut self, request: &InterfaceRequest) {
        let OwnInterface { name, parent, .. } = &*request.interface;
        if let Err(error) = self.own_interfaces.make(request, &mut self.addresses)
            && !error.is_parent_missing()
            && let Some(suppressed) = self.interface_errors.admit(kernel::now(), name)
        {
            error!("cannot set up interface {name} on {parent}: {error}{suppressed}");
        }
        self.firewall.guard(&request.interface, request.link_local);
    }

    fn remove_interface(&mut self, own: &OwnInterface) {
        match self.own_interfaces.remove(own) {
            Ok(Removal::Done) => {}
            // The firewall rules go by name, so they now belong to the interface that replaced this one.
            Ok(Removal::Replaced) => return,
            Err(error) => error!("cannot delete interface {}: {error}", own.name),
        }
        self.firewall.unguard(own);
    }

    /// Queues the removal of an earlier process's firewall table, to run after the addresses it may block are gone.
    pub(super) fn sweep_firewall(&mut self) {
        self.backlog.sweep_firewall();
    }

    /// Queues the removal of what an earlier process has left of the drains that the engine does not continue.
    pub(super) fn sweep_drains(&mut self) {
        self.backlog.sweep_drains();
    }

    /// Queues the notifications for an alert about other nodes.
    pub(super) fn record_node_alert(
        &mut self,
        id: InstanceId,
        instance: &Instance,
        update: &NodeAlertUpdate,
    ) {
        let deliver = |notice| self.backlog.push_notice(id, notice);
        self.node_alerts.record(id, instance, update.alert, update.event, deliver);
    }

    /// Delivers a notification in keepalived's order: notify scripts, FIFOs, mail.
    fn notify(&mut self, id: InstanceId, notice: &Notice, states: &StateWriter) {
        let now = kernel::now();
        self.notify_scripts.notice(now, id, notice, self.etcd.tokens().for_notify_scripts(&notice.name));
        if !self.is_notify_pending(id) {
            // No notify script is configured for this change.
            states.record_notify_started(id);
        }
        self.start_notify_scripts(now, states);

        if let Some(line) = fifo_line(notice) {
            self.fifos.write(&line);
        }

        let is_mailed = matches!(
            notice.kind,
            NoticeKind::Entered(_)
                | NoticeKind::Deleted
                | NoticeKind::Stopped
                | NoticeKind::Conflict { .. }
                | NoticeKind::Alert { .. }
        );
        if notice.scripts.smtp_alert && is_mailed {
            self.mails.push((id, notice.clone()));
        }
    }

    /// Sets the notify scripts that a repetition would run. A replacement process has not started them itself, and a
    /// reload may have changed them.
    pub(super) fn update_repeatable_scripts(&mut self, engine: &Engine) {
        if self.notify_scripts.is_idle() {
            return;
        }
        for (id, notice) in engine.view().last_notices() {
            if !self.backlog.has_notice(id) {
                let token = self.etcd.tokens().for_notify_scripts(&notice.name);
                self.notify_scripts.set_repeatable(id, &notice, token);
            }
        }
    }

    /// Whether notify scripts of this instance are queued or running.
    pub(super) fn has_notify_scripts(&self, id: InstanceId) -> bool {
        self.notify_scripts.has_scripts(id) || self.backlog.has_notice(id)
    }

    /// Returns when the notify scripts of these instances and sync groups had all ended, which is no earlier than
    /// `since`. Returns `None` while any is queued or running.
    pub(super) fn notified_at(
        &self,
        ids: impl Iterator<Item = InstanceId>,
        since: Instant,
    ) -> Option<Instant> {
        let mut latest = since;
        for id in ids {
            if self.has_notify_scripts(id) {
                return None;
            }
            latest = latest.max(self.notify_scripts.last_exit(id).unwrap_or(since));
        }
        Some(latest)
    }

    /// Whether notify scripts of this instance have yet to start.
    pub(super) fn is_notify_pending(&self, id: InstanceId) -> bool {
        self.notify_scripts.has_unstarted(id) || self.backlog.has_notice(id)
    }

    /// Whether no change is queued and no notify script is being spawned, so that killing the process loses neither.
    pub(super) fn is_settled(&mut self) -> bool {
        // A FIFO that is full may never be read, so its lines are not waited for.
        self.fifos.flush();
        self.is_backlog_empty() && !self.notify_scripts.is_starting()
    }

    /// Starts the notify scripts that are due. That is recorded first: a script's effect may get this process killed, and its
    /// replacement would run the script again.
    fn start_notify_scripts(&mut self, now: Instant, states: &StateWriter) {
        self.notify_scripts.due(now, |instance| {
            if !self.backlog.has_notice(instance) {
                states.record_notify_started(instance);
            }
        });
    }

    /// Takes the messages for the supervisor: the changed sysctls, and the notifications to mail.
    pub(super) fn take_reports(&mut self) -> impl Iterator<Item = FromVrrp> + use<> {
        let settings = self.own_interfaces.changed_settings().map(FromVrrp::Settings);
        let mails = if self.mails.is_empty() {
            None
        } else {
            Some(FromVrrp::Notices(std::mem::take(&mut self.mails)))
        };
        settings.into_iter().chain(mails)
    }

    /// Returns the health problems of failed notify scripts, and of VIPs, routes, rules, sysctls and connection resets
    /// that the kernel has rejected.
    pub(super) fn problems(&self, now: Instant, engine: &Engine) -> Vec<Problem> {
        let mut problems = rejected::problems(now, engine, &self.addresses, &self.routing);
        problems.extend(unmet_sysctls::problems(engine, self.own_interfaces.unmet_settings()));
        problems.extend(failed_scripts::problems(engine, &self.notify_scripts));
        problems.extend(self.resets.problem(engine.model()));
        problems.extend(self.drains.problems(engine.model()));
        if !self.firewall.has_failed() {
            problems.extend(blocked_vips(engine.view(), kernel::is_forwarding_off));
        }
        problems
    }

    /// Whether the kernel has rejected a VIP of `instance` that has no `no_track`.
    pub(super) fn lacks_vip(&self, instance: &Instance) -> bool {
        instance
            .vips()
            .held()
            .iter()
            .any(|vip| !vip.address.no_track && self.addresses.rejection(vip).is_some())
    }

    /// Whether no address or route changes are queued, not even ones that wait for firewall rules.
    pub(super) fn is_backlog_empty(&self) -> bool {
        self.backlog.is_empty()
    }

    /// Whether queued address or route changes, or address lifetime updates, are ready for [`Self::run`].
    pub(super) fn has_work(&self) -> bool {
        !self.is_idle() || self.addresses.has_pending_lifetimes()
    }

    /// Returns the earliest deadline of any notify script, retry or timeout. [`Self::run`] must be called by then.
    pub(super) fn deadline(&self) -> Option<Instant> {
        let mut retry = Instant::earliest(&[self.routing.deadline(), self.addresses.retry_at()]);
        if retry.is_some() && !self.may_retry() {
            retry = None;
        }

        // Removals are verified only after the backlog is done.
        let mut verification = self.addresses.deadline();
        if verification.is_some() && self.has_work() {
            verification = None;
        }

        Instant::earliest(&[
            retry,
            verification,
            self.notify_scripts.deadline(),
            self.backlog.firewall_timeout(),
            self.own_interfaces.deadline(),
            self.resets.waits_until(&self.firewall),
        ])
    }

    /// Whether addresses and routes that the kernel rejected may be retried. Not while a queued job could remove them.
    fn may_retry(&self) -> bool {
        self.backlog.is_empty()
    }

    /// Starts due notify scripts, handles timeouts, and retries address and route changes that the kernel rejected.
    fn handle_timers(&mut self, now: Instant, engine: &Engine, states: &StateWriter) {
        self.start_notify_scripts(now, states);
        if is_due(self.own_interfaces.deadline(), now) {
            self.own_interfaces.enforce_settings(now);
        }
        if is_due(self.backlog.firewall_timeout(), now) {
            if self.backlog.has_timed_out_addition(now) {
                error!("nftables does not respond; adding the VIPs before their rules are installed");
            }
            self.backlog.resume_timed_out(now);
        }

        if !self.may_retry() {
            return;
        }
        if is_due(self.routing.deadline(), now) {
            self.routing.retry(now, |routing| engine.view().holds_routing(routing));
        }
        if is_due(self.addresses.retry_at(), now) {
            self.retry_addresses(now, engine);
        }
    }

    /// Retries the addresses that the kernel rejected, and announces those that are added, since they were unreachable until now.
    fn retry_addresses(&mut self, now: Instant, engine: &Engine) {
        let added = self.addresses.retry(now, |placed| engine.view().holds(placed));
        for InterfaceAddress { interface, address } in &added {
            info!("added address {} on interface {} after a retry", address.prefix, interface.get());
        }

        let mut announcements = Vec::new();
        for vip in engine.view().announced() {
            if added.iter().any(|placed| placed.key() == (vip.interface, vip.address)) {
                announcements.push(*vip);
            }
        }
        self.announce(&announcements, now);
    }

    /// Finishes all queued host changes at shutdown, then removes the firewall table unless the VIPs stay (`-V`).
    pub(super) async fn release(
        &mut self,
        engine: &Engine,
        monitor: &mut LinkMonitor,
        states: &StateWriter,
    ) -> io::Result<()> {
        loop {
            while !self.work(Duration::from_secs(1), engine, states) {}
            if self.backlog.is_empty() {
                break;
            }

            let reset_timeout = self.resets.waits_until(&self.firewall);
            tokio::select! {
                progress = self.firewall.progress() => progress?,
                () = sleep_until(reset_timeout) => {}
            }
            self.backlog.resume_ready(|rules| self.firewall.is_applied(rules));
        }

        self.verify_removals(kernel::now(), monitor);
        if engine.model().global.process.keep_at_stop { Ok(()) } else { self.firewall.remove().await }
    }

    /// Runs the last notify scripts and flushes the FIFOs at shutdown, then kills all scripts that are still running.
    pub(super) async fn stop_scripts(&mut self, child_wait_time: Duration) {
        let limit = self.notify_scripts.stop(kernel::now(), child_wait_time);
        let notify_scripts = tokio::time::timeout(limit, finish_notify_scripts(&mut self.notify_scripts));
        let (finished, ()) = tokio::join!(notify_scripts, self.fifos.finish(FIFO_TIMEOUT));

        match finished {
            Ok(()) => self.notify_scripts.terminate_outdated(kernel::now()),
            Err(_) => self.notify_scripts.kill_all(),
        }
        self.scripts.kill_all();
    }
}

fn is_due(deadline: Option<Instant>, now: Instant) -> bool {
    deadline.is_some_and(|deadline| deadline <= now)
}

/// Whether an action of the shutdown removes something that a MASTER holds, or makes its peers take over.
fn is_release(action: &Action) -> bool {
    match action {
        Action::RemoveInterface(_) | Action::RemoveStatics(_) | Action::QueryEtcd(_) => true,
        Action::Vrrp(_, action) => matches!(
            action,
            vrrp::Action::Send(_)
                | vrrp::Action::RemoveAddresses(_)
                | vrrp::Action::RemoveRouting(_)
                | vrrp::Action::UnblockPackets(_)
        ),
        _ => false,
    }
}

/// Runs the notify scripts of the shutdown until all have exited.
async fn finish_notify_scripts(notify_scripts: &mut NotifyRunner) {
    loop {
        // No adverts are due any more, so the scripts need not be started a few at a time.
        let now = kernel::now();
        while is_due(notify_scripts.deadline(), now) {
            notify_scripts.due(now, |_| {});
        }
        if !notify_scripts.is_stopping() {
            return;
        }

        let deadline = notify_scripts.deadline();
        tokio::select! {
            ended = notify_scripts.next() => notify_scripts.ended(kernel::now(), ended),
            () = sleep_until(deadline) => {}
        }
    }
}

/// Logs the addresses that could not be added or removed. `failed` holds indexes into `addresses`.
fn log_address_errors(addresses: &[InterfaceAddress], failed: &[(usize, AddressError)]) {
    for (index, error) in failed {
        if let Some(InterfaceAddress { interface, address }) = addresses.get(*index) {
            error!("address {} on interface {}: {error}", address.prefix, interface.get());
        }
    }
}

/// Logs the routes and rules that could not be added or removed. `failed` holds indexes into `entries`.
fn log_routing_errors(entries: &[impl Display], failed: &[(usize, impl Display)]) {
    for (index, error) in failed {
        if let Some(entry) = entries.get(*index) {
            error!("{entry}: {error}");
        }
    }
}
