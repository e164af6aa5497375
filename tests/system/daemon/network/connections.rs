//! TCP connections to a VIP, for the tests of what happens to them when it moves.

use std::io::{ErrorKind, Read, Write};
use std::net::{IpAddr, SocketAddr, TcpListener, TcpStream};
use std::time::Duration;

use socket2::SockRef;

use crate::harness::cli::run_command;
use crate::harness::lab::Lab;
use crate::harness::node::Node;

pub(super) const LIMIT: Duration = Duration::from_secs(60);

/// Both ends of a TCP connection from the bridge to a node.
pub(super) struct Connection {
    pub(super) client: TcpStream,
    pub(super) server: TcpStream,
}

impl Connection {
    pub(super) fn open(lab: &Lab, listener: &TcpListener, address: &str) -> Self {
        let to = SocketAddr::new(address.parse().unwrap(), listener.local_addr().unwrap().port());
        let client = lab.bridge.inside(move || TcpStream::connect_timeout(&to, LIMIT)).unwrap();
        Self::accept(listener, client)
    }

    /// Accepts the connection of `client`, and limits how long each end waits.
    pub(super) fn accept(listener: &TcpListener, client: TcpStream) -> Self {
        client.set_read_timeout(Some(LIMIT)).unwrap();
        SockRef::from(listener).set_read_timeout(Some(LIMIT)).unwrap();
        let (server, _) = listener.accept().expect("the connection reaches this listener");
        server.set_read_timeout(Some(LIMIT)).unwrap();
        Self { client, server }
    }

    /// Waits for a reset without sending anything, which would make the next MASTER reset the connection.
    #[track_caller]
    pub(super) fn assert_reset(&mut self) {
        assert_eq!(self.client.read(&mut [0]).map_err(|error| error.kind()), Err(ErrorKind::ConnectionReset));
    }

    #[track_caller]
    pub(super) fn assert_works(&mut self) {
        self.server.write_all(b"x").unwrap();
        self.client.read_exact(&mut [0]).unwrap();
        self.client.write_all(b"x").unwrap();
        self.server.read_exact(&mut [0]).unwrap();
    }
}

pub(super) fn listen(node: &Node, address: &str) -> TcpListener {
    let address: IpAddr = address.parse().unwrap();
    node.host().namespace().inside(move || TcpListener::bind((address, 0))).unwrap()
}

#[track_caller]
pub(super) fn command(node: &Node, arguments: &[&str]) -> String {
    let (status, output) = run_command(node, arguments);
    assert_eq!(status, Some(0), "{arguments:?}: {output}");
    output
}
