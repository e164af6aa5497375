//! Operations that a test or scenario applies to the simulated hosts: power, signals, links, commands and
//! other faults.
//!
//! All of them fail with [`Error::NoHost`] for an unknown host, and with [`Error::WrongState`] if the host's
//! state does not allow the operation.

use std::net::IpAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::Model;
use vrrpd_model::units::{IfName, MacAddr};
use vrrpd_proto::drain::{DrainEvent, OutgoingSignal, ProbeReport};
use vrrpd_proto::engine::{Engine, Event, Listen, OperatorCommand, OperatorReply, Resume};
use vrrpd_proto::takeover::services::Task;
use vrrpd_proto::track::Link;
use vrrpd_proto::vrrp::{AdminState, Routing};

use super::Lan;
use crate::lan::host::Input;
use crate::lan::saved::SavedServices;
use crate::lan::{AgentBehavior, Cause, Error, Host, HostState, Observer, Packet};

/// Delay before an etcd client process that has died is restarted.
const RESPAWN_DELAY: Duration = Duration::from_secs(1);

type Done = Result<(), Error>;

impl<W: Observer> Lan<W> {
    /// Starts a new daemon on a host where none runs. It does not resume the state of an earlier daemon.
    pub fn start(&mut self, host: usize) -> Done {
        self.begin_operation(host, &[HostState::Off, HostState::Stopped, HostState::WorkerDead])?;
        self.hosts[host].resume = Resume::default();
        self.hosts[host].saved.forget_conditions();
        self.hosts[host].is_stopping = false;
        self.boot(host, Cause::Start);
        Ok(())
    }

    /// Like [`Self::start`], but waits for a shutdown in progress, as a service manager does.
    pub fn start_after_stop(&mut self, host: usize) -> Done {
        let node = self.host_mut(host)?;
        if node.is_stopping && node.state == HostState::Running {
            node.restart_pending = true;
            return Ok(());
        }
        self.start(host)
    }

    /// Stops the daemon in an orderly way, as SIGTERM does.
    pub fn stop(&mut self, host: usize) -> Done {
        self.begin_operation(host, &[HostState::Running])?;
        // The daemon exits as soon as its services have stopped and its VIPs are released.
        self.hosts[host].is_stopping = true;
        self.dispatch(host, Cause::Stop, Event::Stop);
        Ok(())
    }

    pub(super) fn finish_stop(&mut self, host: usize) {
        self.hosts[host].is_stopping = false;
        self.hosts[host].saved = SavedServices::default();
        // The BFD process notifies its neighbors when it stops.
        self.run_sessions(host, |sessions, now, out| sessions.end_removed(now, &[], out));
        self.hosts[host].sessions = None;
        self.hosts[host].state = HostState::Stopped;
        self.observer.observe_exit(self.now, host, &self.hosts);
        if self.hosts[host].restart_pending {
            // A stopped host can always be started.
            let _ = self.start(host);
        }
    }

    /// Kills the supervisor. The VRRP process shuts down cleanly, and then the service manager's new daemon
    /// starts.
    pub fn kill_supervisor(&mut self, host: usize) -> Done {
        self.begin_operation(host, &[HostState::Running])?;
        self.hosts[host].restart_pending = true;
        self.stop(host)
    }

    /// Simulates `vrrpd upgrade`: the VRRP process is replaced without delay.
    pub fn upgrade(&mut self, host: usize) -> Done {
        self.kill_worker(host)?;
        self.respawn_worker(host)
    }

    /// Simulates `vrrpd upgrade` with an edited configuration. As in the daemon, the old process reloads first only if
    /// it has instances to stop.
    pub fn upgrade_to(&mut self, host: usize, model: Model) -> Done {
        self.begin_operation(host, &[HostState::Running])?;
        let running = &mut self.hosts[host].model;
        if running.instances.iter().all(|old| model.instances.iter().any(|new| new.key() == old.key())) {
            *running = model;
            self.match_sessions();
        } else {
            self.reload(host, model)?;
            while self.hosts[host].engine().is_some_and(Engine::is_reloading) {
                self.dispatch(host, Cause::Due, Event::Due);
            }
        }
        self.upgrade(host)
    }

    /// Cuts the host's power. It sends no final advert and loses its kernel state.
    pub fn crash(&mut self, host: usize) -> Done {
        let mut before = std::mem::take(self.host_mut(host)?);
        before.ports.retain(|port| port.link.stacking.is_none());
        for port in &before.ports {
            self.switch.flush_port(port.segment, host);
        }
        self.notify_scripts.power_off(host);
        before.admin_states.retain(|(_, state)| state.state == AdminState::Maintenance);
        self.hosts[host] = Host {
            model: before.model,
            ports: before.ports,
            worker: before.worker,
            clock_lag: before.clock_lag,
            failing: before.failing,
            probes_time_out: before.probes_time_out,
            hanging: before.hanging,
            files: before.files,
            services: before.services.after_power_loss(),
            broken_sessions: before.broken_sessions,
            admin_states: before.admin_states,
            unmanaged: before.unmanaged,
            ..Host::default()
        };
        self.changed = self.now;
        Ok(())
    }

    /// Kills the VRRP process. Its addresses and routes stay in the kernel.
    pub fn kill_worker(&mut self, host: usize) -> Done {
        self.begin_operation(host, &[HostState::Running, HostState::Paused])?;
        let host = &mut self.hosts[host];
        host.resume = host.engine.take().map(|engine| engine.view().save()).unwrap_or_default();
        host.state = HostState::WorkerDead;
        host.wake = None;
        host.listens.clear();
        host.packets.clear();
        host.queued_inputs.clear();
        Ok(())
    }

    /// Kills all processes of the daemon. Its addresses and routes stay in the kernel.
    pub fn kill_daemon(&mut self, host: usize) -> Done {
        self.kill_worker(host)?;
        self.hosts[host].sessions = None;
        Ok(())
    }

    /// Starts a new VRRP process, which resumes the state of the dead one, including a shutdown in progress.
    pub fn respawn_worker(&mut self, host: usize) -> Done {
        self.begin_operation(host, &[HostState::WorkerDead])?;
        self.boot(host, Cause::Resume);
        if self.hosts[host].is_stopping {
            self.dispatch(host, Cause::Stop, Event::Stop);
        }
        Ok(())
    }

    /// Pauses the daemon, as SIGSTOP does.
    pub fn pause(&mut self, host: usize) -> Done {
        self.begin_operation(host, &[HostState::Running])?;
        self.hosts[host].state = HostState::Paused;
        Ok(())
    }

    /// Suspends the machine. It receives nothing, and its monotonic clock stops.
    pub fn suspend(&mut self, host: usize) -> Done {
        self.begin_operation(host, &[HostState::Running])?;
        self.hosts[host].state = HostState::Suspended;
        self.hosts[host].suspended_at = Some(self.now);
        Ok(())
    }

    /// Resumes a suspended host without notifying its daemon. This simulates a frozen virtual machine, in
    /// which no clock reveals the pause.
    pub fn thaw(&mut self, host: usize) -> Done {
        self.begin_operation(host, &[HostState::Suspended])?;
        let thawed = &mut self.hosts[host];
        thawed.state = HostState::Running;
        thawed.end_suspend(self.now);
        thawed.wake = None;
        self.schedule_wake(host);
        Ok(())
    }

    /// Resumes a host after [`Self::pause`] or [`Self::suspend`].
    pub fn wake(&mut self, host: usize) -> Done {
        self.begin_operation(host, &[HostState::Paused, HostState::Suspended])?;
        let before = std::mem::replace(&mut self.hosts[host].state, HostState::Running);
        if before == HostState::Suspended {
            let slept = self.hosts[host].end_suspend(self.now);
            self.dispatch(host, Cause::Suspend, Event::Suspended(slept));
        } else {
            self.catch_up(host);
        }
        self.report_sessions(host);
        Ok(())
    }

    /// Reloads the daemon with a new configuration.
    pub fn reload(&mut self, host: usize, model: Model) -> Done {
        self.begin_operation(host, &[HostState::Running])?;
        self.prepare(host, &model);
        self.hosts[host].model = model.clone();
        self.dispatch(host, Cause::Reload, Event::Reload(Box::new(model)));
        self.start_probes(host);
        self.match_sessions();
        self.report_sessions(host);
        Ok(())
    }

    /// Sends an operator command. [`Self::take_replies`] returns its result.
    pub fn send_command(&mut self, host: usize, command: OperatorCommand) -> Done {
        self.begin_operation(host, &[HostState::Running])?;
        self.dispatch(host, Cause::Command, Event::Command(command));
        Ok(())
    }

    /// Tells a host that a poll shows `master` as MASTER of `instance`.
    pub fn report_master(&mut self, host: usize, instance: &str, master: IpAddr) -> Done {
        self.begin_operation(host, &[HostState::Running])?;
        self.dispatch(host, Cause::Command, Event::ReportedMaster { instance, master });
        Ok(())
    }

    /// Tells a host how far its client probes have come.
    pub fn report_client_probes(&mut self, host: usize, reports: Vec<ProbeReport>) -> Done {
        self.host_mut(host)?;
        self.deliver(host, Input::Drain(DrainEvent::ClientProbes(reports)));
        Ok(())
    }

    /// Removes and returns the replies to finished operator commands, each with the ID of its command. A
    /// command gets no reply if the VRRP process died while executing it.
    pub fn take_replies(&mut self, host: usize) -> Vec<(u32, OperatorReply)> {
        self.hosts.get_mut(host).map(|host| std::mem::take(&mut host.replies)).unwrap_or_default()
    }

    /// Sets the carrier state of an interface.
    ///
    /// # Errors
    /// [`Error::NoHost`], [`Error::NoInterface`].
    pub fn set_link(&mut self, host: usize, interface: &IfName, up: bool) -> Done {
        self.change_link(host, interface, |link| link.up = up)
    }

    /// Changes the MAC address of an interface.
    ///
    /// # Errors
    /// [`Error::NoHost`], [`Error::NoInterface`].
    pub fn set_mac(&mut self, host: usize, interface: &IfName, mac: MacAddr) -> Done {
        self.change_link(host, interface, |link| link.mac = Some(mac))
    }

    /// Sets the result of future runs of a track script. Scripts succeed by default.
    ///
    /// # Errors
    /// [`Error::NoHost`], [`Error::NoCheck`].
    pub fn set_check(&mut self, host: usize, name: &str, passes: bool) -> Done {
        let node = self.host_mut(host)?;
        if !node.model.scripts.iter().any(|script| script.name == name) {
            return Err(Error::NoCheck(host, name.to_owned()));
        }
        if passes {
            node.failing.remove(name);
            node.hanging.remove(name);
        } else {
            node.failing.insert(name.to_owned());
        }
        self.changed = self.now;
        Ok(())
    }

    /// Makes each future run of a check last until its timeout. [`Self::set_check`] ends that.
    ///
    /// # Errors
    /// [`Error::NoHost`], [`Error::NoCheck`].
    pub fn hang_check(&mut self, host: usize, name: &str) -> Done {
        self.set_check(host, name, false)?;
        self.hosts[host].hanging.insert(name.to_owned());
        self.set_probes_time_out(host, true)
    }

    /// Sets whether the failing probes of a host time out, which ranks it as slow instead of dead.
    ///
    /// # Errors
    /// [`Error::NoHost`].
    pub fn set_probes_time_out(&mut self, host: usize, time_out: bool) -> Done {
        self.host_mut(host)?.probes_time_out = time_out;
        Ok(())
    }

    /// Writes a number to the file of a `track_file`.
    ///
    /// # Errors
    /// [`Error::NoHost`].
    pub fn set_file(&mut self, host: usize, path: &str, value: i32) -> Done {
        self.host_mut(host)?.files.insert(path.to_owned(), value);
        self.changed = self.now;
        self.deliver(host, Input::File(path.to_owned(), value));
        Ok(())
    }

    /// Removes a VIP, as another program would. Does nothing if the host does not hold it.
    pub fn remove_address(&mut self, host: usize, address: IpAddr) -> Done {
        let keys: Vec<_> =
            self.host_mut(host)?.held.keys().filter(|(held, _)| *held == address).copied().collect();
        self.delete_addresses(host, &keys);
        Ok(())
    }

    /// Removes a route or a rule, as another program would. Does nothing if the host does not have it.
    pub fn remove_routing(&mut self, host: usize, routing: &Routing) -> Done {
        let held = &mut self.host_mut(host)?.routing;
        if let Some(index) = held.iter().position(|held| held == routing) {
            let gone = held.remove(index);
            self.deliver(host, Input::RoutingGone(Box::new(gone)));
        }
        Ok(())
    }

    /// Delivers a packet directly to a socket of the host, bypassing the network.
    pub fn inject(&mut self, host: usize, listen: Listen, packet: Packet) -> Done {
        self.host_mut(host)?;
        self.receive(host, listen, &Rc::new(packet));
        Ok(())
    }

    /// Delivers a drain signal directly to the host, bypassing the network.
    pub fn inject_signal(&mut self, host: usize, outgoing: OutgoingSignal) -> Done {
        self.host_mut(host)?;
        self.deliver(host, Input::Drain(DrainEvent::Signal(outgoing.interface, outgoing.signal)));
        Ok(())
    }

    /// Ends all tracked processes of a host, until its next reload or start.
    pub fn end_processes(&mut self, host: usize) -> Done {
        self.begin_operation(host, &[HostState::Running])?;
        for process in self.hosts[host].model.track_processes.clone() {
            self.dispatch(host, Cause::Setup, Event::Processes { of: Arc::new(process), count: 0 });
        }
        Ok(())
    }

    /// Sets how the resource agent of a service behaves in future calls of the action `task`.
    ///
    /// # Errors
    /// [`Error::NoHost`].
    pub fn set_agent(&mut self, host: usize, service: &str, task: Task, behavior: AgentBehavior) -> Done {
        self.host_mut(host)?.services.set_behavior(service, task, behavior);
        Ok(())
    }

    /// Stops a service without the daemon, as if it had exited by itself.
    ///
    /// # Errors
    /// [`Error::NoHost`].
    pub fn end_service(&mut self, host: usize, service: &str) -> Done {
        self.host_mut(host)?.services.end(service);
        self.changed = self.now;
        Ok(())
    }

    /// Starts an etcd leader election, during which no request is answered. All leases get a new TTL
    /// afterwards.
    pub fn elect_leader(&mut self, time: Duration) {
        self.etcd.start_election(self.now, time);
    }

    /// Kills a host's etcd client process. Requests in flight may still take effect, without a response.
    ///
    /// # Errors
    /// [`Error::NoHost`].
    pub fn kill_etcd_client(&mut self, host: usize) -> Done {
        let now = self.now;
        let host = self.host_mut(host)?;
        host.etcd_client_since = Some(now - host.clock_lag + RESPAWN_DELAY);
        Ok(())
    }

    /// Sets whether the path of a BFD session works, independently of the network. Paths work by default.
    ///
    /// # Errors
    /// [`Error::NoHost`], [`Error::NoSession`].
    pub fn set_session(&mut self, host: usize, name: &str, up: bool) -> Done {
        let node = self.host_mut(host)?;
        if !node.model.bfd_instances.iter().any(|session| session.name == name) {
            return Err(Error::NoSession(host, name.to_owned()));
        }
        if up {
            node.broken_sessions.remove(name);
        } else {
            node.broken_sessions.insert(name.to_owned());
        }
        self.changed = self.now;
        if self.hosts[host].state == HostState::Running {
            self.report_sessions(host);
        }
        Ok(())
    }

    /// Returns a host for an operation, which may change what any client sees.
    fn host_mut(&mut self, host: usize) -> Result<&mut Host, Error> {
        self.clients.invalidate_all();
        self.hosts.get_mut(host).ok_or(Error::NoHost(host))
    }

    /// Checks that the host is in one of the `allowed` states, and counts the operation as a change.
    fn begin_operation(&mut self, host: usize, allowed: &[HostState]) -> Done {
        let state = self.host_mut(host)?.state;
        if !allowed.contains(&state) {
            return Err(Error::WrongState(host, state));
        }
        self.changed = self.now;
        Ok(())
    }

    /// Applies `change` to an interface. Its VMACs and ipvlans follow its link state.
    fn change_link(&mut self, host: usize, name: &IfName, change: impl Fn(&mut Link)) -> Done {
        let ports = &mut self.host_mut(host)?.ports;
        let Some(port) = ports.iter_mut().find(|port| port.link.name == *name) else {
            return Err(Error::NoInterface(host, name.clone()));
        };
        change(&mut port.link);
        let (parent, segment, up) = (port.link.index, port.segment, port.link.up);
        let mut changed = vec![port.link.clone()];
        for port in ports.iter_mut().filter(|port| port.link.up != up) {
            if port.link.stacking.is_some_and(|over| over.parent == Some(parent)) {
                port.link.up = up;
                changed.push(port.link.clone());
            }
        }
        if !up {
            self.switch.flush_port(segment, host);
        }
        self.changed = self.now;
        for link in changed {
            self.deliver(host, Input::Link(link));
        }
        Ok(())
    }

    /// Starts a VRRP process: it reads the kernel state and the saved state, and then starts its instances.
    fn boot(&mut self, host: usize, cause: Cause<'_>) {
        let booted = &mut self.hosts[host];
        let links = booted.links().cloned().map(Event::Link);
        let kernel_state: Vec<_> =
            links.chain(booted.link_addresses().into_iter().map(Event::Address)).collect();
        let model = booted.model.clone();
        booted.engine = Some(Engine::new(model.clone(), self.now - booted.clock_lag));
        booted.worker += 1;
        booted.state = HostState::Running;
        booted.restart_pending = false;
        booted.etcd_client_since = None;
        let Host { services, saved, worker, .. } = booted;
        services.kill_monitors();
        saved.adopt_calls(|id| services.adopt(*worker, id, self.random.chance(500)));
        booted.listens.clear();
        // A new VRRP process replaces all firewall rules of its predecessor.
        booted.blocked.clear();
        for event in kernel_state {
            self.dispatch(host, Cause::Setup, event);
        }
        self.prepare(host, &model);
        if self.hosts[host].sessions.is_none() {
            self.configure_bfd(host);
        }
        self.report_sessions(host);
        for (path, value) in self.hosts[host].files.clone() {
            self.dispatch(host, Cause::Setup, Event::File { path, value });
        }
        let booted = &mut self.hosts[host];
        // The supervisor keeps these three itself.
        let resume = Resume {
            admin_states: booted.admin_states.clone(),
            unmanaged: booted.unmanaged.clone(),
            is_stopping: booted.is_stopping,
            drains: booted.tcp.take_saved(self.now, booted.clock_lag),
            ..booted.saved.apply_to(std::mem::take(&mut booted.resume))
        };
        self.dispatch(host, cause, Event::Start(&resume));
        self.start_probes(host);
    }

    /// Prepares a host for a configuration, as the daemon does: counts tracked processes, which always meet
    /// their quorum in a simulation, and creates VMACs and ipvlans.
    fn prepare(&mut self, host: usize, model: &Model) {
        for process in &model.track_processes {
            let of = Arc::new(process.clone());
            self.dispatch(host, Cause::Setup, Event::Processes { of, count: process.quorum });
        }
        let wanted = model.own_interfaces();
        if !wanted.is_empty() {
            self.dispatch(host, Cause::Setup, Event::Prepare(&wanted));
        }
    }

    /// Delivers the events that were queued during a pause, before any timer is handled.
    fn catch_up(&mut self, host: usize) {
        let woken = &mut self.hosts[host];
        let (mut inputs, packets) =
            (std::mem::take(&mut woken.queued_inputs), std::mem::take(&mut woken.packets));
        for packet in std::mem::take(&mut woken.session_packets) {
            self.receive_bfd(host, &packet);
        }
        // The other inputs are read either before or after the adverts.
        if self.random.chance(500) {
            for input in inputs.drain(..) {
                self.dispatch_input(host, input);
            }
        }
        for (arrived, listen, packet) in packets {
            // An earlier event may have closed the socket.
            if self.hosts[host].listens.contains(&listen) {
                self.dispatch_packet(host, listen, &packet, self.now.since(arrived));
            }
        }
        for input in inputs {
            self.dispatch_input(host, input);
        }
        self.hosts[host].wake = None;
        self.schedule_wake(host);
    }
}
