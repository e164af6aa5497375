//! A mock of the parts of EC2 that the `awsvip` agent uses. It listens on the bridge of one test network.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};
use std::{io, thread};

use crate::harness::lab::Lab;
use crate::harness::script::executable;

/// The floating IP address that the EC2 mock assigns to one node at a time.
const FLOATING_IP: &str = "10.0.0.100";

#[derive(Default)]
struct State {
    /// The EC2 instance that has the floating IP. A node's IP address serves as its instance ID and interface
    /// ID.
    owner: Option<String>,
    is_down: bool,
    /// Number of requests to assign the floating IP that failed during a simulated EC2 API outage.
    failed_assignments: usize,
}

pub(crate) struct CloudMock {
    address: SocketAddr,
    state: Arc<Mutex<State>>,
}

impl CloudMock {
    pub(crate) fn start(lab: &Lab) -> Self {
        let listener = lab.bridge.inside(|| TcpListener::bind("10.0.0.254:0")).unwrap();
        let mock = Self { address: listener.local_addr().unwrap(), state: Arc::default() };
        let state = Arc::clone(&mock.state);
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                // The test kills nodes in the middle of their requests.
                let _ = serve(&stream, &state);
            }
        });
        mock
    }

    /// Environment variables that send all of the agent's HTTP requests, including those for instance metadata, to the mock.
    pub(crate) fn proxy_variables(&self) -> [String; 3] {
        [format!("http_proxy=http://{}", self.address), "no_proxy=".to_owned(), "NO_PROXY=".to_owned()]
    }

    /// Writes a replacement for `aws --profile PROFILE ec2 ACTION --OPTION ID ...` and returns its path.
    pub(crate) fn write_client(&self, directory: &Path) -> PathBuf {
        executable(directory, "aws", &format!("exec curl -sSf http://{}/ec2/$4/$6", self.address))
    }

    pub(crate) fn is_assigned_to(&self, node: usize) -> bool {
        self.state().owner == Some(format!("10.0.0.{node}"))
    }

    pub(crate) fn set_outage(&self, is_down: bool) {
        self.state().is_down = is_down;
    }

    pub(crate) fn failed_assignments(&self) -> usize {
        self.state().failed_assignments
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }
}

fn serve(mut stream: &TcpStream, state: &Mutex<State>) -> io::Result<()> {
    let lines = BufReader::new(stream).lines().map_while(Result::ok);
    let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
    let target = head.first().and_then(|line| line.split(' ').nth(1)).unwrap_or_default();
    let body = match target.split_once("/ec2/").and_then(|(_, call)| call.split_once('/')) {
        Some((action, id)) => state.lock().unwrap().call(action, id).map(str::to_owned),
        // Every metadata value is the caller's ID.
        None => Some(stream.peer_addr()?.ip().to_string()),
    };
    match body {
        Some(body) => write!(stream, "HTTP/1.0 200 OK\r\n\r\n{body}"),
        None => write!(stream, "HTTP/1.0 503 Service Unavailable\r\n\r\n"),
    }
}

impl State {
    /// Simulates the EC2 API call `action`. Returns its output, or `None` if it fails.
    fn call(&mut self, action: &str, id: &str) -> Option<&'static str> {
        let is_owner = self.owner.as_deref() == Some(id);
        if self.is_down {
            self.failed_assignments += usize::from(action == "assign-private-ip-addresses");
            return None;
        }
        match action {
            "describe-instances" => return Some(if is_owner { FLOATING_IP } else { "" }),
            "assign-private-ip-addresses" => self.owner = Some(id.to_owned()),
            "unassign-private-ip-addresses" if is_owner => self.owner = None,
            _ => return None,
        }
        Some("")
    }
}
