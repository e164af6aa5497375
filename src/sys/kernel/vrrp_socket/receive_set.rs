//! All receive sockets, waited for together and read in turn.
//!
//! They sit in one epoll descriptor of our own, with the next deadline and with that of the runtime: who waits for adverts
//! does so by one system call, without a turn of the runtime for each. A look drains what waits at any moment, before
//! timers are judged.

use std::io;
use std::os::fd::OwnedFd;

use nix::errno::Errno;
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags, EpollTimeout};
use rustc_hash::FxHashMap;
use tracing::{debug, warn};
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::Listen;

use super::Received;
use super::receive_socket::{Arrival, ReceiveSocket};
use super::unwanted::{WINDOW, Wanted};
use crate::kernel::clock;
use crate::kernel::sys::runtime_descriptor;
use crate::kernel::timer::Alarm;

/// No IP packet is larger.
const BUFFER: usize = 64 * 1024;
/// Sockets that one look names; those that did not fit come with the next.
const LOOK: usize = 64;
/// Times that the only socket which a look has found is read again before the next look: the adverts of a link come in a row.
const AGAIN: u8 = 32;
/// Errors in a row after which a socket is left alone: it would keep the worker awake for ever.
const GIVE_UP_AFTER: u32 = 16;
/// Tokens that no socket gets.
const ALARM: u64 = u64::MAX;
const RUNTIME: u64 = u64::MAX - 1;

pub(super) struct ReceiveSet {
    epoll: Epoll,
    alarm: Alarm,
    /// The last wait has ended no earlier.
    looked: Instant,
    /// Readable while the runtime has something to do.
    _runtime: OwnedFd,
    sockets: FxHashMap<u64, ReceiveSocket>,
    tokens: FxHashMap<Listen, u64>,
    /// The virtual routers of this host; `None` while they may change, when everything is heard.
    wanted: Option<Wanted>,
    /// When everything is heard again.
    guarded_until: Option<Instant>,
    /// Those given up that nobody has been told of.
    broken: Vec<Listen>,
    /// Never given twice, so that a late event cannot mean another socket.
    next_token: u64,
    ready: [EpollEvent; LOOK],
    /// The part of `ready` that is still to be read: from, to.
    turn: (usize, usize),
    /// What is left of [`AGAIN`].
    again: u8,
    buffer: Box<[u8]>,
}

/// What a look has found.
#[derive(Default)]
struct Found {
    packets: bool,
    /// The runtime has something to do.
    runtime: bool,
}

impl ReceiveSet {
    pub(super) fn new() -> io::Result<Self> {
        let (runtime, alarm) = (runtime_descriptor()?, Alarm::new()?);
        let epoll = Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?;
        epoll.add(&runtime, EpollEvent::new(EpollFlags::EPOLLIN, RUNTIME))?;
        // Told once, so that nobody has to read it.
        epoll.add(&alarm, EpollEvent::new(EpollFlags::EPOLLIN | EpollFlags::EPOLLET, ALARM))?;
        Ok(Self {
            epoll,
            alarm,
            looked: Instant::ZERO,
            _runtime: runtime,
            sockets: FxHashMap::default(),
            tokens: FxHashMap::default(),
            wanted: None,
            guarded_until: None,
            broken: Vec::new(),
            next_token: 0,
            ready: [EpollEvent::empty(); LOOK],
            turn: (0, 0),
            again: 0,
            buffer: vec![0; BUFFER].into(),
        })
    }

    pub(super) fn listen(&mut self, listen: &Listen) -> io::Result<()> {
        if self.tokens.contains_key(listen) {
            return Ok(());
        }
        let socket = ReceiveSocket::open(*listen)?;
        let token = self.next_token;
        self.epoll.add(&socket, EpollEvent::new(EpollFlags::EPOLLIN, token))?;
        self.next_token += 1;
        self.sockets.insert(token, socket);
        self.tokens.insert(*listen, token);
        Ok(())
    }

    pub(super) fn unlisten(&mut self, listen: &Listen) {
        if let Some(token) = self.tokens.remove(listen) {
            self.close(token);
        }
    }

    pub(super) fn set_buffer(&self, listen: &Listen, bytes: u32) -> io::Result<()> {
        let socket = self.tokens.get(listen).and_then(|token| self.sockets.get(token));
        socket.map_or(Ok(()), |socket| socket.set_buffer(bytes))
    }

    pub(super) fn want(&mut self, wanted: Option<Wanted>) {
        self.open_up();
        self.wanted = wanted;
    }

    fn open_up(&mut self) {
        if self.guarded_until.take().is_some() {
            self.sockets.values_mut().for_each(ReceiveSocket::open_up);
        }
    }

    pub(super) fn take_broken(&mut self) -> Option<Listen> {
        self.broken.pop()
    }

    pub(super) fn wait(&mut self, now: Instant, deadline: Instant) -> io::Result<bool> {
        if self.guarded_until.is_some_and(|until| until <= now) {
            self.open_up();
        }
        self.looked = now;
        let deadline = self.guarded_until.map_or(deadline, |until| until.min(deadline));
        if deadline <= now {
            return Ok(self.look(EpollTimeout::ZERO)?.runtime);
        }
        self.alarm.set(now, deadline)?;
        Ok(self.look(EpollTimeout::NONE)?.runtime)
    }

    pub(super) fn has_found(&self) -> bool {
        self.turn.0 < self.turn.1
    }

    pub(super) fn looked(&self) -> Instant {
        self.looked
    }

    pub(super) fn try_receive(&mut self) -> Option<Received<'_>> {
        let next = self.receive_next()?;
        self.received(next)
    }

    #[inline]
    pub(super) fn receive_found(&mut self) -> Option<Received<'_>> {
        let next = self.receive_ready()?;
        self.received(next)
    }

    #[inline]
    fn received(&self, (listen, arrival): (Listen, Arrival)) -> Option<Received<'_>> {
        Some(arrival.of(listen, self.buffer.get(..arrival.length)?))
    }

    /// Reads one packet into the buffer; one of each ready socket before the second of any.
    fn receive_next(&mut self) -> Option<(Listen, Arrival)> {
        loop {
            if let Some(received) = self.receive_ready() {
                return Some(received);
            }
            if self.turn == (1, 1) && self.again > 0 {
                self.again -= 1;
                if let Some(received) = self.receive_from(self.ready[0].data()) {
                    return Some(received);
                }
            }
            let found = self.look(EpollTimeout::ZERO);
            let found = found.inspect_err(|error| debug!(%error, "cannot ask which sockets are ready"));
            if !found.is_ok_and(|found| found.packets) {
                return None;
            }
        }
    }

    /// The same, of the sockets that the last look found.
    fn receive_ready(&mut self) -> Option<(Listen, Arrival)> {
        while let Some(token) = self.next_ready() {
            if let Some(received) = self.receive_from(token) {
                return Some(received);
            }
        }
        None
    }

    fn next_ready(&mut self) -> Option<u64> {
        let (from, to) = self.turn;
        let event = self.ready.get(from..to)?.first()?;
        self.turn.0 += 1;
        Some(event.data())
    }

    /// Asks which sockets are ready, and what else is there.
    fn look(&mut self, timeout: EpollTimeout) -> io::Result<Found> {
        (self.turn, self.again) = ((0, 0), AGAIN);
        let count = loop {
            match self.epoll.wait(&mut self.ready, timeout) {
                Err(Errno::EINTR) => {}
                other => break other?,
            }
        };
        let mut found = Found::default();
        for event in &self.ready[..count] {
            match event.data() {
                ALARM => self.looked = self.alarm.rang().unwrap_or(self.looked),
                RUNTIME => found.runtime = true,
                _ => found.packets = true,
            }
        }
        self.turn = (0, if found.packets { count } else { 0 });
        Ok(found)
    }

    /// `None` when there is nothing, which is no error, or an error, after which the next packet may still be good.
    fn receive_from(&mut self, token: u64) -> Option<(Listen, Arrival)> {
        let socket = self.sockets.get_mut(&token)?;
        match socket.receive(&mut self.buffer) {
            Ok(arrival) => {
                socket.errors = 0;
                if let Some(wanted) = &self.wanted
                    && socket.guard(&self.buffer[..arrival.length], &arrival, wanted)
                {
                    self.guarded_until = Some(clock::now() + WINDOW);
                }
                Some((socket.listen, arrival))
            }
            Err(Errno::EAGAIN | Errno::EINTR) => None,
            Err(error) => {
                debug!(listen = ?socket.listen, %error, "packet lost");
                socket.errors += 1;
                if socket.errors >= GIVE_UP_AFTER {
                    self.give_up(token);
                }
                None
            }
        }
    }

    fn give_up(&mut self, token: u64) {
        if let Some(socket) = self.close(token) {
            warn!(listen = ?socket.listen, "receive socket given up after errors in a row");
            self.tokens.remove(&socket.listen);
            self.broken.push(socket.listen);
        }
    }

    fn close(&mut self, token: u64) -> Option<ReceiveSocket> {
        let socket = self.sockets.remove(&token)?;
        if let Err(error) = self.epoll.delete(&socket) {
            debug!(listen = ?socket.listen, %error, "socket was not waited for");
        }
        Some(socket)
    }
}
