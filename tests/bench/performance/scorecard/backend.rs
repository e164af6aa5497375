//! An application server behind the proxies. The header `x-node` of its responses has the address of the proxy.

use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use socket2::SockRef;
use vrrpd_test_support::lan::Host;

pub(super) struct Backend<'a> {
    host: &'a Host,
    address: Ipv4Addr,
    listener: Option<TcpListener>,
    is_unavailable: Arc<AtomicBool>,
}

impl<'a> Backend<'a> {
    pub(super) fn new(host: &'a Host, address: Ipv4Addr) -> Self {
        Self { host, address, listener: None, is_unavailable: Arc::default() }
    }

    pub(super) fn start(&mut self) -> io::Result<()> {
        let address = self.address;
        let listener = self.host.inside(|| TcpListener::bind((address, 8080)))?;
        self.listener = Some(listener.try_clone()?);

        let is_unavailable = self.is_unavailable.clone();
        thread::spawn(move || {
            for connection in listener.incoming().map_while(Result::ok) {
                let is_unavailable = is_unavailable.clone();
                // The client detects and counts a response that fails.
                thread::spawn(move || respond(connection, &is_unavailable));
            }
        });
        Ok(())
    }

    /// Refuses new connections, and keeps the open ones.
    pub(super) fn stop(&mut self) -> io::Result<()> {
        self.listener.take().map_or(Ok(()), |listener| SockRef::from(&listener).shutdown(Shutdown::Both))
    }

    /// Sets whether new requests get the status 503.
    pub(super) fn set_unavailable(&self, is_unavailable: bool) {
        self.is_unavailable.store(is_unavailable, Ordering::Relaxed);
    }
}

fn respond(mut connection: TcpStream, is_unavailable: &AtomicBool) -> io::Result<()> {
    let lines = BufReader::new(&connection).lines().map_while(Result::ok);
    let request: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
    let path = request.first().and_then(|line| line.split(' ').nth(1)).unwrap_or_default();

    const EMPTY: &str = "content-length: 0\r\nconnection: close";
    match path {
        _ if is_unavailable.load(Ordering::Relaxed) => send_header(&mut connection, 503, EMPTY),
        // As a WebSocket, because the proxy ends a keep-alive connection after 5 s.
        "/Busy" | "/Idle" => {
            send_header(&mut connection, 101, "connection: upgrade\r\nupgrade: echo")?;
            let mut byte = [0];
            loop {
                connection.read_exact(&mut byte)?;
                connection.write_all(&byte)?;
            }
        }
        "/Download" => stream(connection, &[0; 2000], Duration::from_millis(100)),
        "/ReceiveOnly" => stream(connection, &[0; 10], Duration::from_secs(1)),
        _ => send_header(&mut connection, 200, EMPTY),
    }
}

fn send_header(connection: &mut TcpStream, status: u16, fields: &str) -> io::Result<()> {
    let proxy = connection.peer_addr()?.ip();
    connection.write_all(format!("HTTP/1.1 {status} X\r\nx-node: {proxy}\r\n{fields}\r\n\r\n").as_bytes())
}

fn stream(mut connection: TcpStream, chunk: &[u8], pause: Duration) -> io::Result<()> {
    send_header(&mut connection, 200, "content-length: 1000000000")?;
    loop {
        connection.write_all(chunk)?;
        thread::sleep(pause);
    }
}
