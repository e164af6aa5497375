//! Pairs the BFD sessions of the simulated hosts. Both ends run the real BFD state machine.

use std::collections::BTreeMap;

use vrrpd_model::config::{BfdInstance, Model};
use vrrpd_model::units::{IfIndex, Instant};
use vrrpd_proto::bfd::{Action, Arrival, LENGTH, News, Ordered, Packet, Scope, Sessions};
use vrrpd_proto::engine::Event;

use super::faults::Done;
use super::lan::Coming;
use super::{Cause, Error, Host, Lan, Life, Witness};

const SOCKET: usize = 256;
/// TTL of a BFD packet that has crossed no router.
//=> SINGLE_HOP_TTL
const UNTOUCHED: u8 = 255;

/// Maps the name of a BFD session to the host and the session name at its other end, or to `None` if a reload
/// has removed that end. Sessions that are not listed lead to an external router, and are up unless their
/// path is set down.
//=> BfdPeers
pub(super) type Ends = BTreeMap<String, Option<(usize, String)>>;

/// A BFD packet in transit, with the receiver's name for the session.
#[derive(Debug)]
//=> BfdPacket
pub(super) struct Carried {
    session: String,
    bytes: [u8; LENGTH],
}

/// Pairs the BFD sessions of all hosts. `before` is the pairing before the last reload.
//=> pair_sessions
pub(super) fn ends(hosts: &[Host], before: &[Ends]) -> Vec<Ends> {
    let mut all: Vec<Ends> = vec![Ends::new(); hosts.len()];
    for (host, one) in hosts.iter().enumerate() {
        for session in &one.model.bfd_instances {
            if all[host].contains_key(&session.name) {
                continue;
            }
            let others = hosts.iter().enumerate().filter(|(other, _)| *other != host);
            let mut others =
                others.flat_map(|(other, of)| of.model.bfd_instances.iter().map(move |it| (other, of, it)));
            let fits = |(other, of, theirs): &(usize, &Host, &BfdInstance)| {
                !all[*other].contains_key(&theirs.name)
                    && session.multihop == theirs.multihop
                    && leads_to(session, &of.model, theirs)
                    && leads_to(theirs, &one.model, session)
            };
            if let Some((other, _, theirs)) = others.find(fits) {
                all[host].insert(session.name.clone(), Some((other, theirs.name.clone())));
                all[other].insert(theirs.name.clone(), Some((host, session.name.clone())));
            } else if before.get(host).is_some_and(|ends| ends.contains_key(&session.name)) {
                all[host].insert(session.name.clone(), None);
            }
        }
    }
    all
}

/// Whether the neighbor of session `one` can be the host with `model` and the session `other`. An address
/// that a host has as a neighbor is not its own.
fn leads_to(one: &BfdInstance, model: &Model, other: &BfdInstance) -> bool {
    let watches = model.bfd_instances.iter().any(|session| session.neighbor == one.neighbor);
    !watches && other.source.is_none_or(|source| source == one.neighbor)
}

/// Each session gets an interface of its own, because several sessions may have the same neighbor address.
fn scope_of(index: usize) -> Scope {
    Scope { vrf: None, interface: u32::try_from(index + 1).ok().and_then(IfIndex::new) }
}

impl Host {
    /// Returns the next BFD deadline on the simulation clock, or `None` while the BFD process does not run.
    pub(super) fn session_deadline(&self) -> Option<Instant> {
        let speaks = matches!(self.life, Life::Running | Life::WorkerDead);
        let deadline = self.sessions.as_ref().filter(|_| speaks)?.deadline();
        (deadline != Instant::MAX).then(|| deadline + self.asleep)
    }
}

impl<W: Witness> Lan<W> {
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
            known.pathless.remove(name);
        } else {
            known.pathless.insert(name.to_owned());
        }
        self.changed = self.now;
        if self.hosts[host].life == Life::Running {
            self.tell_sessions(host);
        }
        Ok(())
    }

    /// Starts the BFD process of a host, or gives it the host's new configuration.
    //=> configure_bfd
    pub(super) fn speak(&mut self, host: usize) {
        let ends = &self.ends[host];
        let blocks = self.hosts[host].model.bfd_instances.iter();
        let blocks: Vec<BfdInstance> =
            blocks.filter(|session| ends.contains_key(&session.name)).cloned().collect();
        if blocks.is_empty() && self.hosts[host].sessions.is_none() {
            return;
        }
        self.hosts[host].sessions.get_or_insert_default();
        self.order_sessions(host, |sessions, now, out| sessions.end_others(now, &blocks, out));
        let (speaker, random) = (&mut self.hosts[host], &mut self.random);
        let now = self.now - speaker.asleep;
        if let Some(sessions) = &mut speaker.sessions {
            sessions.reload(now, blocks, Vec::new(), || random.draw());
            for index in 0..sessions.all().len() {
                sessions.set_scope(index, Some(scope_of(index)));
            }
        }
    }

    /// Stops the BFD process of a host, which notifies its neighbors.
    //=> stop_bfd
    pub(super) fn fall_silent(&mut self, host: usize) {
        self.order_sessions(host, |sessions, now, out| sessions.end_others(now, &[], out));
        self.hosts[host].sessions = None;
    }

    /// Pairs the BFD sessions again after a reload.
    pub(super) fn match_sessions(&mut self) {
        self.ends = ends(&self.hosts, &self.ends);
        for host in 0..self.hosts.len() {
            if self.hosts[host].sessions.is_some() {
                self.speak(host);
            }
        }
    }

    /// Sends the state of every BFD session to the VRRP process, as after its start.
    //=> report_sessions
    pub(super) fn tell_sessions(&mut self, host: usize) {
        let speaker = &self.hosts[host];
        let all = speaker.sessions.iter().flat_map(|sessions| sessions.all());
        let believed = all
            .map(|session| (session.config().name.as_str(), session.is_believed_up()))
            .collect::<BTreeMap<_, _>>();
        let is_up = |name: &str| believed.get(name).copied().unwrap_or(!speaker.pathless.contains(name));
        let names = speaker.model.bfd_instances.iter().map(|session| &session.name);
        let news: Vec<(String, bool)> = names.map(|name| (name.clone(), is_up(name))).collect();
        news.into_iter().for_each(|(name, up)| self.tell_session(host, name, up));
    }

    //=> report_session
    fn tell_session(&mut self, host: usize, name: String, up: bool) {
        let sent = self.now - self.hosts[host].asleep;
        let news = News { name: name.clone(), up, sent };
        self.tell(host, Cause::Session { name: &name, up }, Event::Bfd(news));
    }

    pub(super) fn sessions_due(&mut self, host: usize) {
        self.order_sessions(host, |sessions, now, out| {
            sessions.due(now, out);
        });
    }

    //=> run_sessions
    fn order_sessions(&mut self, host: usize, act: impl FnOnce(&mut Sessions, Instant, &mut Vec<Ordered>)) {
        let speaker = &mut self.hosts[host];
        let Some(sessions) = &mut speaker.sessions else { return };
        let mut orders = Vec::new();
        act(sessions, self.now - speaker.asleep, &mut orders);
        let name = |place: usize| sessions.all()[place].config().name.clone();
        let orders: Vec<_> = orders.into_iter().map(|(place, order)| (name(place), order)).collect();
        for (name, order) in orders {
            match order {
                Action::Send(packet) => self.carry(host, &name, &packet),
                Action::Tell(up) => self.tell_session(host, name, up),
            }
        }
    }

    //=> send_bfd
    fn carry(&mut self, from: usize, name: &str, packet: &Packet) {
        let Some(Some((to, session))) = self.ends[from].get(name).cloned() else { return };
        let is_cut = self.hosts[from].pathless.contains(name) || self.hosts[to].pathless.contains(&session);
        if is_cut || !self.is_connected(from, to) {
            return;
        }
        for journey in self.network.journeys(&mut self.random).into_iter().flatten() {
            let carried = Carried { session: session.clone(), bytes: packet.encode() };
            self.push(self.now + journey, to, Coming::Session(carried));
        }
    }

    /// Whether two hosts reach each other on a shared segment. Hosts that share none are assumed to be
    /// connected by routers.
    fn is_connected(&self, from: usize, to: usize) -> bool {
        let ports = |host: usize| self.hosts[host].ports.iter();
        let shared = ports(from).flat_map(|port| {
            ports(to).filter(|there| there.segment == port.segment).map(move |there| (port, there))
        });
        let mut shared = shared.peekable();
        shared.peek().is_none()
            || shared.any(|(port, there)| {
                port.link.up && there.link.up && self.network.reaches(port.segment, from, to)
            })
    }

    /// Delivers a BFD packet, or queues it while the daemon is paused.
    pub(super) fn session_arrives(&mut self, host: usize, carried: Carried) {
        let Host { life, session_packets, .. } = &mut self.hosts[host];
        match life {
            Life::Paused if session_packets.len() < SOCKET => session_packets.push(carried),
            Life::Running | Life::WorkerDead => self.hear_session(host, &carried),
            Life::Paused | Life::Suspended | Life::Off | Life::Stopped => {}
        }
    }

    //=> receive_bfd
    pub(super) fn hear_session(&mut self, host: usize, carried: &Carried) {
        let sessions = self.hosts[host].sessions.iter().flat_map(|sessions| sessions.all());
        let mut blocks = sessions.map(|session| session.config()).enumerate();
        let Some((index, session)) = blocks.find(|(_, session)| session.name == carried.session) else {
            return;
        };
        let arrival = Arrival {
            source: session.neighbor,
            destination: session.source.unwrap_or(session.neighbor),
            ttl: UNTOUCHED,
            multihop: session.multihop,
            scope: scope_of(index),
        };
        self.order_sessions(host, |sessions, now, out| sessions.hear(now, &arrival, &carried.bytes, out));
    }
}
