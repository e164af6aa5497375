//! A TCP service that replies with the name of its host, and the request that a client sends to it.

use std::io::{self, Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::os::fd::AsRawFd as _;
use std::thread;
use std::time::Duration;

use nix::sys::socket::{Shutdown, shutdown};

const PORT: u16 = 80;

/// Listens on port 80 until it is dropped.
pub struct Service(TcpListener);

impl Service {
    /// Starts the service in the network namespace of the calling thread.
    pub fn start(name: &'static str) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::UNSPECIFIED, PORT))?;
        let service = Self(listener.try_clone()?);
        thread::spawn(move || {
            for mut connection in listener.incoming().map_while(Result::ok) {
                // A health check closes its connection without reading.
                let _closed = connection.write_all(name.as_bytes());
            }
        });
        Ok(service)
    }
}

impl Drop for Service {
    fn drop(&mut self) {
        // This also ends the thread, whose `accept` fails.
        let _not_listening = shutdown(self.0.as_raw_fd(), Shutdown::Both);
    }
}

/// Returns the name of the [`Service`] at `address`, or `None` if there is no reply within `timeout`.
pub fn request(address: Ipv4Addr, timeout: Duration) -> Option<String> {
    let mut connection = TcpStream::connect_timeout(&SocketAddr::from((address, PORT)), timeout).ok()?;
    connection.set_read_timeout(Some(timeout)).ok()?;
    let mut name = String::new();
    connection.read_to_string(&mut name).ok().filter(|length| *length > 0).map(|_| name)
}
