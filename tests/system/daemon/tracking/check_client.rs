//! The check clients, which parse the replies to health checks for a privileged checker process. keepalived has none.

use std::fs;
use std::io::{ErrorKind, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tempfile::TempDir;

use crate::harness::cli::run_command;
use crate::harness::guest;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::protocol::{HIGH, Protocol};

const LIMIT: Duration = Duration::from_secs(60);
const VIP: &str = "10.0.0.100/24";
const NO_CAPABILITIES: &str = "0000000000000000";

/// An HTTP server on port 80 of node 1, which answers only when the test does.
struct Server {
    listener: TcpListener,
    /// The open connections that have sent a request.
    requests: Vec<TcpStream>,
}

impl Server {
    fn start(lab: &Lab) -> Self {
        let listener = lab.host(1).namespace().inside(|| TcpListener::bind("127.0.0.1:80")).unwrap();
        listener.set_nonblocking(true).unwrap();
        Self { listener, requests: Vec::new() }
    }

    /// Returns a connection on which a check is waiting for the response.
    fn request(&mut self) -> Option<&TcpStream> {
        while let Ok((mut stream, _)) = self.listener.accept() {
            let _request = stream.read(&mut [0; 4096]);
            stream.set_nonblocking(true).unwrap();
            self.requests.push(stream);
        }
        self.requests
            .retain(|stream| stream.peek(&mut [0]).is_err_and(|error| error.kind() == ErrorKind::WouldBlock));
        self.requests.last()
    }

    /// Answers all requests with `status` until `condition` holds.
    fn respond_until(&mut self, lab: &Lab, status: u16, what: &str, mut condition: impl FnMut() -> bool) {
        let response = format!("HTTP/1.0 {status} X\r\nContent-Length: 0\r\n\r\n");
        lab.wait(LIMIT, what, || {
            self.request();
            for mut stream in self.requests.drain(..) {
                let _reset = stream.write_all(response.as_bytes());
            }
            condition()
        });
    }

    /// Waits until a check client waits for a response, and returns that process.
    fn wait_for_client(&mut self, lab: &Lab, node: &Node) -> Pid {
        lab.wait(LIMIT, "a client sends a request", || client_of(node).is_some() && self.request().is_some());
        client_of(node).unwrap()
    }

    /// Sends `signal` to a client that waits for a response, and waits until it has exited.
    fn interrupt_client(&mut self, lab: &Lab, node: &Node, signal: Signal) {
        let client = self.wait_for_client(lab, node);
        kill(client, signal).unwrap();
        lab.wait(LIMIT, "the client has exited", || has_exited(client));
    }
}

/// Returns the first value of a line in `/proc/PID/status`, or `None` if the process has been reaped.
fn status(process: Pid, field: &str) -> Option<String> {
    let text = fs::read_to_string(format!("/proc/{process}/status")).ok()?;
    let values = text.lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(':'))?;
    values.split_whitespace().next().map(str::to_owned)
}

fn has_exited(process: Pid) -> bool {
    status(process, "State").is_none_or(|state| state == "Z")
}

/// Returns the child of the checker process, once that has dropped its privileges.
fn client_of(node: &Node) -> Option<Pid> {
    let checker = node.checker()?.to_string();
    let is_client = |process: &Pid| {
        status(*process, "PPid").is_some_and(|parent| parent == checker)
            && status(*process, "Seccomp").is_some_and(|mode| mode == "2")
            && !has_exited(*process)
    };
    node.host().namespace().processes().into_iter().find(is_client)
}

fn reload(node: &Node, configuration: &str) {
    node.write_configuration(configuration);
    let (status, output) = run_command(node, &["reload"]);
    assert_eq!(status, Some(0), "{output}");
}

/// Returns a virtual server with one real server for each check. Each gets traffic only while its check passes.
fn virtual_server(checks: &[&str]) -> String {
    let real_server = |(index, check): (usize, &&str)| {
        format!("real_server 10.0.1.{} 80 {{\n{check}\nconnect_ip 127.0.0.1\nretry 0\n}}\n}}\n", index + 1)
    };
    format!(
        "virtual_server 10.0.0.200 80 {{\nlb_algo rr\nlb_kind NAT\nprotocol TCP\nalpha\ndelay_loop 1\n\
         connect_timeout 600\n{}}}\n",
        checks.iter().enumerate().map(real_server).collect::<String>()
    )
}

#[test]
fn a_failing_client_for_probes_is_replaced_and_reported_and_exits_with_the_checker() {
    let lab = Lab::new(1);
    let mut server = Server::start(&lab);
    let configuration = |probe: &str| {
        // The missing namespace makes IPVS unavailable on any kernel, which does not affect probes.
        let script = format!("vrrp_script web {{\nprobe {probe}\ninterval 0.2\ntimeout 600\n}}\n");
        let instance = Protocol::V3.configuration(1, HIGH, &["track_script {\nweb\n}"]);
        format!("net_namespace_ipvs missing\n{script}{instance}{}", virtual_server(&["TCP_CHECK {"]))
    };
    let node = lab.host(1).start(Program::Subject, &configuration("http://127.0.0.1/"));
    server.respond_until(&lab, 200, "the node holds the VIP", || node.has_address(VIP));

    lab.wait(LIMIT, "the crashes are a health problem", || {
        server.interrupt_client(&lab, &node, Signal::SIGKILL);
        run_command(&node, &["status"]).1.contains("The check client for probes keeps failing")
    });
    node.assert_logged("The check client for probes has failed", 1);

    let client = server.wait_for_client(&lab, &node);
    assert_eq!(status(client, "CapPrm").unwrap(), NO_CAPABILITIES);
    kill(client, Signal::SIGSTOP).unwrap();
    kill(node.checker().unwrap(), Signal::SIGKILL).unwrap();
    lab.wait(LIMIT, "the stopped client has exited", || has_exited(client));

    let client = server.wait_for_client(&lab, &node);
    assert_eq!((node.count_log("VRRP_Script(web) failed"), node.host().count_removals(VIP)), (0, 0));
    reload(&node, &configuration("tcp 127.0.0.1:80"));
    lab.wait(LIMIT, "no client is left", || has_exited(client) && client_of(&node).is_none());
}

mod in_guest {
    use super::*;

    /// A TLS server on port 443 of node 1. It requires a client certificate, whose key only root can read.
    struct TlsServer {
        process: Child,
        directory: TempDir,
    }

    impl TlsServer {
        fn start(lab: &Lab) -> Self {
            let directory = TempDir::new().unwrap();
            let openssl = |arguments: &str| {
                let mut command = Command::new("openssl");
                command.args(arguments.split(' ')).current_dir(&directory);
                command.stdout(Stdio::null()).stderr(Stdio::null());
                lab.host(1).namespace().inside(|| command.spawn()).expect("openssl is installed")
            };
            for arguments in [
                "req -x509 -newkey ed25519 -nodes -keyout key -out cert -subj /CN=a.example",
                "genpkey -algorithm ed25519 -out other",
            ] {
                assert!(openssl(arguments).wait().unwrap().success());
            }
            fs::set_permissions(directory.path().join("key"), fs::Permissions::from_mode(0o600)).unwrap();
            let process = openssl("s_server -accept 127.0.0.1:443 -www -cert cert -key key -Verify 1");
            Self { process, directory }
        }
    }

    impl Drop for TlsServer {
        fn drop(&mut self) {
            let _status = self.process.kill().and_then(|()| self.process.wait());
        }
    }

    /// Returns the UID that owns the other end of `stream`.
    fn owner_of_peer(lab: &Lab, stream: &TcpStream) -> Option<String> {
        let table =
            lab.host(1).namespace().inside(|| fs::read_to_string("/proc/thread-self/net/tcp")).unwrap();
        let port = format!(":{:04X}", stream.peer_addr().ok()?.port());
        let mut sockets = table.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
        sockets.find(|columns| columns[1].ends_with(&port)).map(|columns| columns[7].to_owned())
    }

    #[test]
    fn real_servers_are_checked_without_root_and_keep_their_state_when_the_client_fails() {
        if !guest::is_inside() {
            return guest::rerun_in_uml();
        }
        const HTTP: &str = "HTTP_GET {\nurl {\npath /\n}";
        let lab = Lab::new(1);
        let (mut server, tls) = (Server::start(&lab), TlsServer::start(&lab));
        let node = lab.host(1).start(Program::Subject, &virtual_server(&[HTTP]));
        let pool_size = || lab.host(1).output("ipvsadm -Ln").matches("10.0.1.").count();
        server.respond_until(&lab, 200, "the real server gets traffic", || pool_size() == 1);

        let client = server.wait_for_client(&lab, &node);
        let user = status(client, "Uid").unwrap();
        assert_ne!(user, "0");
        assert_eq!(status(client, "CapPrm").unwrap(), NO_CAPABILITIES);
        lab.wait(LIMIT, "the connection belongs to the client's user", || {
            server.request().and_then(|stream| owner_of_peer(&lab, stream)).as_ref() == Some(&user)
        });
        server.interrupt_client(&lab, &node, Signal::SIGKILL);
        server.interrupt_client(&lab, &node, Signal::SIGSTOP);
        node.wait_for_log("The check client for real servers has failed (a hang)");

        // The new checks need capabilities, and a key that is corrected only after the reload.
        let [certificate, right_key, key] =
            ["cert", "key", "other"].map(|name| tls.directory.path().join(name));
        let ssl = format!("SSL {{\ncertificate {}\nkey {}\n}}\n", certificate.display(), key.display());
        let https = "SSL_GET {\nurl {\npath /\n}\nconnect_port 443\nfwmark 7\nbind_port 900\nbind_if lo";
        reload(&node, &(ssl + &virtual_server(&[HTTP, https, "PING_CHECK {"])));
        node.wait_for_log(key.to_str().unwrap());
        fs::copy(right_key, key).unwrap();
        server.respond_until(&lab, 200, "all real servers get traffic", || pool_size() == 3);
        assert_eq!(node.count_log("Removing service [10.0.1.1]"), 0);

        server.respond_until(&lab, 503, "the failed server is removed", || {
            node.count_log("Removing service [10.0.1.1]") == 1
        });
        let client = client_of(&node).unwrap();
        assert!(node.stop(LIMIT).success() && has_exited(client));
    }
}
