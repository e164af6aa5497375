//! TCP traffic to the virtual server: a new connection per sample, and an established one per real server.
//!
//! With exactly one established connection per real server, the result does not depend on the scheduler's position.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::net::SocketAddr;
use std::time::Duration;

use socket2::{Domain, Socket, Type};

use crate::clock::now;
use crate::topology::{SERVICE_ADDRESS, SERVICE_PORT, Server};

/// The client closes a connection that has no reply for this time. TCP's sixth retransmission is due after 13 s.
pub(crate) const STALL_TIMEOUT: Duration = Duration::from_secs(16);

/// The times of the first and the latest reply on a connection. The first one identifies the connection.
#[derive(Clone, Copy)]
pub(crate) struct Lifetime {
    opened: Duration,
    last_reply: Duration,
}

impl Lifetime {
    pub(crate) fn opened(self) -> Duration {
        self.opened
    }

    pub(crate) fn last_reply(self) -> Duration {
        self.last_reply
    }
}

struct Established {
    socket: Socket,
    lifetime: Lifetime,
}

impl Established {
    /// Sends the next request if the previous one has its reply. Returns whether the connection is still open.
    fn exchange(&mut self, time: Duration) -> bool {
        match self.socket.read_exact(&mut [0]) {
            Ok(()) => {
                self.lifetime.last_reply = time;
                self.socket.write_all(b".").is_ok()
            }
            Err(error) => {
                error.kind() == ErrorKind::WouldBlock && time < self.lifetime.last_reply + STALL_TIMEOUT
            }
        }
    }
}

#[derive(Default)]
pub(super) struct Connections {
    new: Option<Socket>,
    established: BTreeMap<Server, Established>,
}

impl Connections {
    pub(super) fn connect(&mut self) -> io::Result<()> {
        let socket = Socket::new(Domain::IPV4, Type::STREAM.nonblocking(), None)?;
        let _in_progress = socket.connect(&SocketAddr::new(SERVICE_ADDRESS, SERVICE_PORT).into());
        self.new = Some(socket);
        Ok(())
    }

    /// Returns the real server that has accepted the new connection, which stays open if that server has no other.
    pub(super) fn finish_connecting(&mut self) -> Option<Server> {
        let mut socket = self.new.take()?;
        let mut greeting = [0];
        socket.read_exact(&mut greeting).ok()?;
        let server = Server::ALL.into_iter().find(|server| [server.number()] == greeting)?;

        if !self.established.contains_key(&server) && socket.write_all(b".").is_ok() {
            let opened = now();
            self.established
                .insert(server, Established { socket, lifetime: Lifetime { opened, last_reply: opened } });
        }
        Some(server)
    }

    /// Exchanges data on the established connections, and returns those that are still open.
    pub(super) fn exchange(&mut self, time: Duration) -> BTreeMap<Server, Lifetime> {
        self.established.retain(|_, connection| connection.exchange(time));
        self.established.iter().map(|(&server, connection)| (server, connection.lifetime)).collect()
    }
}
