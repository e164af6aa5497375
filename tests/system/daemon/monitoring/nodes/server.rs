//! The service behind the VIP, and a client of it.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use super::site::{LIMIT, Site};

pub(super) const HEALTHY: &str = "HTTP/1.0 200 OK\r\n\r\n";
pub(super) const UNHEALTHY: &str = "HTTP/1.0 503 Unavailable\r\n\r\n";

/// A web server on port 80 of a node. It echoes what is no HTTP request, and runs until the test ends.
pub(super) struct Server {
    response: Arc<Mutex<Response>>,
}

#[derive(Clone)]
struct Response {
    bytes: Vec<u8>,
    delay: Duration,
}

impl Server {
    pub(super) fn start(site: &Site, number: usize) -> Self {
        Self::start_on(site, number, "[::]:80")
    }

    pub(super) fn start_on(site: &Site, number: usize, address: &'static str) -> Self {
        let listener = site.lab.host(number).namespace().inside(move || TcpListener::bind(address)).unwrap();
        let response = Arc::new(Mutex::new(Response { bytes: HEALTHY.into(), delay: Duration::ZERO }));
        let shared = Arc::clone(&response);
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let response = shared.lock().unwrap().clone();
                thread::spawn(move || serve(stream, &response));
            }
        });
        Self { response }
    }

    pub(super) fn respond_with(&self, response: impl Into<Vec<u8>>) {
        self.response.lock().unwrap().bytes = response.into();
    }

    pub(super) fn respond_after(&self, delay: Duration) {
        self.response.lock().unwrap().delay = delay;
    }
}

fn serve(mut stream: TcpStream, response: &Response) -> std::io::Result<()> {
    let mut request = [0; 1024];
    while let length @ 1.. = stream.read(&mut request)? {
        if request.starts_with(b"GET") {
            thread::sleep(response.delay);
            return stream.write_all(&response.bytes);
        }
        stream.write_all(&request[..length])?;
    }
    Ok(())
}

/// A connection from the bridge to port 80 of the VIP.
pub(super) struct Client(TcpStream);

impl Client {
    /// Returns `None` if no server accepts the connection within 3 s.
    pub(super) fn connect(site: &Site) -> Option<Self> {
        let vip = SocketAddr::from(([10, 0, 0, 100], 80));
        let stream =
            site.lab.bridge.inside(move || TcpStream::connect_timeout(&vip, Duration::from_secs(3))).ok()?;
        stream.set_read_timeout(Some(LIMIT)).unwrap();
        Some(Self(stream))
    }

    pub(super) fn is_answered(&mut self) -> bool {
        self.0.write_all(b"x").and_then(|()| self.0.read_exact(&mut [0])).is_ok()
    }
}
