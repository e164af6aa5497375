//! A TCP service of a real server. One thread handles all its connections, because threads are expensive in a guest.

use std::io::{self, Read as _, Write as _};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::os::fd::AsFd as _;
use std::thread::{self, JoinHandle};

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use socket2::SockRef;

use crate::topology::{HEALTH_PORT, SERVICE_PORT, Server};

#[derive(Clone, Copy)]
pub(super) enum Protocol {
    /// Sends the server's number, and then returns all data that it receives.
    Echo(Server),
    /// Replies to a request with HTTP status 200.
    Health,
}

/// Dropping the listener closes its port and its connections.
pub(super) struct Listener {
    socket: TcpListener,
    thread: Option<JoinHandle<io::Result<()>>>,
}

impl Listener {
    /// Listens in the network namespace of the calling thread.
    pub(super) fn start(protocol: Protocol) -> io::Result<Self> {
        let port = match protocol {
            Protocol::Echo(_) => SERVICE_PORT,
            Protocol::Health => HEALTH_PORT,
        };
        let socket = TcpListener::bind((Ipv4Addr::UNSPECIFIED, port))?;
        Ok(Self {
            socket: socket.try_clone()?,
            thread: Some(thread::spawn(move || serve(&socket, protocol))),
        })
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        // This ends the thread, whose `accept` fails.
        let _not_listening = SockRef::from(&self.socket).shutdown(Shutdown::Both);
        if let Some(thread) = self.thread.take() {
            let _accept_error = thread.join();
        }
    }
}

fn serve(listener: &TcpListener, protocol: Protocol) -> io::Result<()> {
    let mut connections: Vec<TcpStream> = Vec::new();
    loop {
        let sockets = connections.iter().map(TcpStream::as_fd).chain([listener.as_fd()]);
        let mut sockets: Vec<PollFd> = sockets.map(|socket| PollFd::new(socket, PollFlags::POLLIN)).collect();
        let _interrupted = poll(&mut sockets, PollTimeout::NONE);
        let Some(ready) = sockets.iter().position(|socket| socket.any() == Some(true)) else { continue };

        if ready == connections.len() {
            let (mut connection, _peer) = listener.accept()?;
            if let Protocol::Echo(server) = protocol {
                let _closed = connection.write_all(&[server.number()]);
            }
            connections.push(connection);
        } else if !reply(&mut connections[ready], protocol) {
            connections.swap_remove(ready);
        }
    }
}

/// Replies to the received data, and returns whether the connection stays open.
fn reply(connection: &mut TcpStream, protocol: Protocol) -> bool {
    let mut request = [0; 1024];
    let Ok(length @ 1..) = connection.read(&mut request) else { return false };
    match protocol {
        Protocol::Echo(_) => connection.write_all(&request[..length]).is_ok(),
        Protocol::Health => {
            let _closed = connection.write_all(b"HTTP/1.0 200 OK\r\nContent-Length: 2\r\n\r\nok");
            false
        }
    }
}
