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
use vrrpd_model::units::{IfName, Instant, MacAddr};
use vrrpd_proto::engine::{Engine, Event, Listen, OperatorCommand, OperatorReply};
use vrrpd_proto::takeover::services::Task;
use vrrpd_proto::track::Link;
use vrrpd_proto::vrrp::{AdminState, ResumeState, Routing, State};

use super::Lan;
use crate::lan::host::Input;
use crate::lan::saved::SavedServices;
use crate::lan::{AgentBehavior, Cause, Error, Host, HostState, Observer, Packet};

/// Delay before an etcd client process that has died is restarted.
const RESPAWN_DELAY: Duration = Duration::from_secs(1);

/// The result of an operation on a host.
type Done = Result<(), Error>;

impl<W: Observer> Lan<W> {
    /// Starts a new daemon on a host where none runs. It does not resume the state of an earlier daemon.
    pub fn start(&mut self, host: usize) -> Done {
        self.require_state(host, &[HostState::Off, HostState::Stopped, HostState::WorkerDead])?;
        self.hosts[host].resume_states.clear();
        self.hosts[host].saved.forget_conditions();
        self.hosts[host].is_stopping = false;
        self.hosts[host].leases.clear();
        self.boot(host, Cause::Start);
        Ok(())
    }

    /// Stops the daemon in an orderly way, as SIGTERM does.
    pub fn stop(&mut self, host: usize) -> Done {
        self.require_state(host, &[HostState::Running])?;
        self.changed = self.now;
        // The daemon exits as soon as its services have stopped.
        self.hosts[host].is_stopping = true;
        self.dispatch(host, Cause::Stop, Event::Stop);
        Ok(())
    }

    pub(super) fn finish_stop(&mut self, host: usize) {
        self.hosts[host].is_stopping = false;
        self.hosts[host].saved = SavedServices::default();
        self.stop_bfd(host);
        self.hosts[host].state = HostState::Stopped;
        if self.hosts[host].restart_pending {
            // A stopped host can always be started.
            let _ = self.start(host);
        }
    }

    /// Kills the supervisor. The VRRP process shuts down cleanly, and then the service manager's new daemon
    /// starts.
    pub fn kill_supervisor(&mut self, host: usize) -> Done {
        self.require_state(host, &[HostState::Running])?;
        self.hosts[host].restart_pending = true;
        self.stop(host)
    }

    /// Simulates `vrrpd upgrade`: the VRRP process is replaced without delay.
    pub fn upgrade(&mut self, host: usize) -> Done {
        self.kill_worker(host)?;
        self.respawn_worker(host)
    }

    /// Cuts the host's power. It sends no final advert and loses its kernel state.
    pub fn crash(&mut self, host: usize) -> Done {
        let before = self.host_mut(host)?;
        let ports = std::mem::take(&mut before.ports).into_iter().filter(|port| port.link.stacking.is_none());
        let Host { worker, clock_lag: asleep, .. } = *before;
        let failing = std::mem::take(&mut before.failing);
        let files = std::mem::take(&mut before.files);
        let services = std::mem::take(&mut before.services).after_power_loss();
        let pathless = std::mem::take(&mut before.broken_sessions);
        let mut duties = std::mem::take(&mut before.duties);
        duties.retain(|(_, ordered)| ordered.duty == AdminState::Maintenance);
        let unmanaged = std::mem::take(&mut before.unmanaged);
        let off = Host::off(std::mem::take(&mut before.model), ports.collect());
        *before = Host {
            worker,
            clock_lag: asleep,
            failing,
            files,
            services,
            broken_sessions: pathless,
            duties,
            unmanaged,
            ..off
        };
        self.changed = self.now;
        Ok(())
    }

    /// Kills the VRRP process. Its addresses and routes stay in the kernel.
    pub fn kill_worker(&mut self, host: usize) -> Done {
        self.require_state(host, &[HostState::Running, HostState::Paused])?;
        let host = &mut self.hosts[host];
        let engine = host.engine.take();
        host.leases = engine.iter().flat_map(Engine::leases).collect();
        let past = engine.map(|engine| engine.resume_states()).unwrap_or_default();
        // INIT is never reported, so the supervisor still has the preceding state.
        let before = std::mem::take(&mut host.resume_states);
        let known = |past: ResumeState| {
            let earlier = before.iter().find(|known| known.key == past.key);
            earlier.filter(|_| past.state == State::Init).cloned().unwrap_or(past)
        };
        host.resume_states = past.into_iter().map(known).collect();
        host.state = HostState::WorkerDead;
        host.wake = None;
        host.listens.clear();
        host.packets.clear();
        host.queued_inputs.clear();
        self.changed = self.now;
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
        self.require_state(host, &[HostState::WorkerDead])?;
        self.boot(host, Cause::Resume);
        if self.hosts[host].is_stopping {
            self.dispatch(host, Cause::Stop, Event::Stop);
        }
        Ok(())
    }

    /// Pauses the daemon, as SIGSTOP does.
    pub fn pause(&mut self, host: usize) -> Done {
        self.require_state(host, &[HostState::Running])?;
        self.hosts[host].state = HostState::Paused;
        self.changed = self.now;
        Ok(())
    }

    /// Suspends the machine. It receives nothing, and its monotonic clock stops.
    pub fn suspend(&mut self, host: usize) -> Done {
        self.require_state(host, &[HostState::Running])?;
        self.hosts[host].state = HostState::Suspended;
        self.hosts[host].suspended_at = self.now;
        self.changed = self.now;
        Ok(())
    }

    /// Ends [`Self::suspend`] without notifying the daemon, as in a frozen virtual machine, where no clock
    /// reveals the pause.
    pub fn thaw(&mut self, host: usize) -> Done {
        self.require_state(host, &[HostState::Suspended])?;
        let thawed = &mut self.hosts[host];
        thawed.state = HostState::Running;
        thawed.clock_lag += self.now.since(thawed.suspended_at);
        thawed.wake = None;
        self.changed = self.now;
        self.schedule_wake(host);
        Ok(())
    }

    /// Resumes a host after [`Self::pause`] or [`Self::suspend`].
    pub fn wake(&mut self, host: usize) -> Done {
        self.require_state(host, &[HostState::Paused, HostState::Suspended])?;
        let before = std::mem::replace(&mut self.hosts[host].state, HostState::Running);
        self.changed = self.now;
        if before == HostState::Suspended {
            let slept = self.now.since(self.hosts[host].suspended_at);
            self.hosts[host].clock_lag += slept;
            self.dispatch(host, Cause::Slept, Event::Suspended(slept));
        } else {
            self.catch_up(host);
        }
        self.report_sessions(host);
        Ok(())
    }

    /// Reloads the daemon with a new configuration.
    pub fn reload(&mut self, host: usize, model: Model) -> Done {
        self.require_state(host, &[HostState::Running])?;
        self.changed = self.now;
        self.prepare(host, &model);
        self.hosts[host].model = model.clone();
        self.dispatch(host, Cause::Reload, Event::Reload(Box::new(model)));
        self.match_sessions();
        self.report_sessions(host);
        Ok(())
    }

    /// Sends an operator command. [`Self::answers`] returns its result.
    pub fn send_command(&mut self, host: usize, order: OperatorCommand) -> Done {
        self.require_state(host, &[HostState::Running])?;
        self.changed = self.now;
        self.dispatch(host, Cause::Command, Event::Command(order));
        Ok(())
    }

    /// Removes and returns the replies to finished operator commands, each with the ID of its command. A
    /// command gets no reply if the VRRP process died while executing it.
    pub fn answers(&mut self, host: usize) -> Vec<(u32, OperatorReply)> {
        self.hosts.get_mut(host).map(|host| std::mem::take(&mut host.answers)).unwrap_or_default()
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
        let known = self.host_mut(host)?;
        if !known.model.scripts.iter().any(|script| script.name == name) {
            return Err(Error::NoCheck(host, name.to_owned()));
        }
        if passes {
            known.failing.remove(name);
        } else {
            known.failing.insert(name.to_owned());
        }
        self.changed = self.now;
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
        let held = &mut self.host_mut(host)?.held;
        let there: Vec<_> = held.keys().filter(|(held, _)| *held == address).copied().collect();
        let gone: Vec<_> = there
            .into_iter()
            .filter_map(|place| Some(held.remove(&place)?.to_link_address(place.0, place.1)))
            .collect();
        for gone in gone {
            self.changed = self.now;
            self.deliver(host, Input::AddressGone(gone));
        }
        Ok(())
    }

    /// Removes a route or a rule, as another program would. Does nothing if the host does not have it.
    pub fn remove_routing(&mut self, host: usize, routing: &Routing) -> Done {
        let held = &mut self.host_mut(host)?.routing;
        if let Some(place) = held.iter().position(|held| held == routing) {
            let gone = held.remove(place);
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

    /// Sets how the resource agent of a service behaves in future calls of the action `task`.
    ///
    /// # Errors
    /// [`Error::NoHost`].
    pub fn set_agent(&mut self, host: usize, service: &str, task: Task, habit: AgentBehavior) -> Done {
        self.host_mut(host)?.services.set_behavior(service, task, habit);
        Ok(())
    }

    /// Stops a service without the daemon, as if it had exited by itself.
    ///
    /// # Errors
    /// [`Error::NoHost`].
    pub fn end_service(&mut self, host: usize, service: &str) -> Done {
        self.host_mut(host)?.services.set_running(service, false);
        self.changed = self.now;
        Ok(())
    }

    /// Starts a service without the daemon, as an init system or an operator would.
    ///
    /// # Errors
    /// [`Error::NoHost`].
    pub fn start_service(&mut self, host: usize, service: &str) -> Done {
        self.host_mut(host)?.services.set_running(service, true);
        self.changed = self.now;
        Ok(())
    }

    /// Starts an etcd leader election, during which no request is answered. All leases get a new TTL
    /// afterwards.
    pub fn elect_leader(&mut self, time: Duration) {
        self.store.start_election(self.now, time);
    }

    /// Kills a host's etcd client process. Requests in flight may still take effect, without a response.
    ///
    /// # Errors
    /// [`Error::NoHost`].
    pub fn kill_store_process(&mut self, host: usize) -> Done {
        let now = self.now;
        let host = self.host_mut(host)?;
        host.store_process_since = now - host.clock_lag + RESPAWN_DELAY;
        Ok(())
    }

    /// Sets whether the path of a BFD session works, independently of the network. Paths work by default.
    ///
    /// # Errors
    /// [`Error::NoHost`], [`Error::NoSession`].
    pub fn set_session(&mut self, host: usize, name: &str, up: bool) -> Done {
        let known = self.host_mut(host)?;
        if !known.model.bfd_instances.iter().any(|session| session.name == name) {
            return Err(Error::NoSession(host, name.to_owned()));
        }
        if up {
            known.broken_sessions.remove(name);
        } else {
            known.broken_sessions.insert(name.to_owned());
        }
        self.changed = self.now;
        if self.hosts[host].state == HostState::Running {
            self.report_sessions(host);
        }
        Ok(())
    }

    fn host_mut(&mut self, host: usize) -> Result<&mut Host, Error> {
        self.hosts.get_mut(host).ok_or(Error::NoHost(host))
    }

    fn require_state(&mut self, host: usize, lives: &[HostState]) -> Done {
        let life = self.host_mut(host)?.state;
        if lives.contains(&life) { Ok(()) } else { Err(Error::WrongState(host, life)) }
    }

    /// Applies `change` to an interface. Its VMACs and ipvlans follow its link state.
    fn change_link(&mut self, host: usize, name: &IfName, change: impl Fn(&mut Link)) -> Done {
        let ports = &mut self.host_mut(host)?.ports;
        let Some(port) = ports.iter_mut().find(|port| port.link.name == *name) else {
            return Err(Error::NoInterface(host, name.clone()));
        };
        change(&mut port.link);
        let (below, up) = (port.link.index, port.link.up);
        let mut changed = vec![port.link.clone()];
        for port in ports.iter_mut().filter(|port| port.link.up != up) {
            if port.link.stacking.is_some_and(|over| over.parent == Some(below)) {
                port.link.up = up;
                changed.push(port.link.clone());
            }
        }
        self.changed = self.now;
        changed.into_iter().for_each(|link| self.deliver(host, Input::Link(link)));
        Ok(())
    }

    /// Starts a VRRP process: it reads the kernel state and the saved state, and then starts its instances.
    fn boot(&mut self, host: usize, cause: Cause<'_>) {
        self.changed = self.now;
        let booted = &mut self.hosts[host];
        let facts = booted.initial_inputs();
        let past = booted.resume_states.clone();
        let model = booted.model.clone();
        booted.engine = Some(Engine::new(model.clone(), self.now - booted.clock_lag));
        booted.worker += 1;
        booted.state = HostState::Running;
        booted.restart_pending = false;
        booted.store_process_since = Instant::ZERO;
        let Host { services, saved, worker, .. } = booted;
        services.kill_monitors();
        saved.adopt_calls(|id| services.adopt(*worker, id, self.random.chance(500)));
        booted.listens.clear();
        // A new VRRP process replaces all firewall rules of its predecessor.
        booted.blocked.clear();
        for fact in facts {
            match fact {
                Input::Link(link) => self.dispatch(host, Cause::Setup, Event::Link(link)),
                Input::Address(address) => self.dispatch(host, Cause::Setup, Event::Address(address)),
                _ => {}
            }
        }
        self.prepare(host, &model);
        if self.hosts[host].sessions.is_none() {
            self.configure_bfd(host);
        }
        self.report_sessions(host);
        for (path, value) in self.hosts[host].files.clone() {
            self.dispatch(host, Cause::Setup, Event::File { path, value });
        }
        let duties = self.hosts[host].duties.clone();
        self.dispatch(host, Cause::Setup, Event::AdminStates(duties));
        let unmanaged = self.hosts[host].unmanaged.clone();
        self.dispatch(host, Cause::Setup, Event::Unmanaged(unmanaged));
        for event in self.hosts[host].saved.events() {
            self.dispatch(host, Cause::Setup, event);
        }
        if self.hosts[host].is_stopping {
            self.dispatch(host, Cause::Setup, Event::ShuttingDown);
        }
        let leases = std::mem::take(&mut self.hosts[host].leases);
        self.dispatch(host, Cause::Setup, Event::Leases(leases));
        self.dispatch(host, cause, Event::Start(&past));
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
        let (facts, packets) = (std::mem::take(&mut woken.queued_inputs), std::mem::take(&mut woken.packets));
        let of_sessions = std::mem::take(&mut woken.session_packets);
        of_sessions.iter().for_each(|carried| self.receive_bfd(host, carried));
        let mut facts = Some(facts);
        if self.random.chance(500) {
            facts.take().into_iter().flatten().for_each(|fact| self.dispatch_input(host, fact));
        }
        for (came, listen, packet) in packets {
            // An earlier event may have closed the socket.
            if self.hosts[host].listens.contains(&listen) {
                self.dispatch_packet(host, listen, &packet, self.now.since(came));
            }
        }
        facts.into_iter().flatten().for_each(|fact| self.dispatch_input(host, fact));
        self.hosts[host].wake = None;
        self.schedule_wake(host);
    }
}
