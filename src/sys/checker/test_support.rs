//! Test helpers: servers on the loopback interface, and functions that probe them.

use std::net::SocketAddr;
use std::process::{Command as Program, Stdio};
use std::time::Duration;

use rtnetlink::LinkUnspec;
use socket2::{Domain, Socket, Type};
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::process::{Child, Command};
use tokio::task::JoinHandle;
use vrrpd_host::netlink::RouteNetlinkMessage;
use vrrpd_model::config::TlsClient;
use vrrpd_proto::balancer::{Outcome, ProbeKind, ServerProbe, Target};

use super::{ProbeContext, run_probe};
use crate::kernel::netlink::Requests;
use crate::script::ScriptPermissions;

/// The probe timeout for tests in which the server answers.
pub(super) const LONG: Duration = Duration::from_secs(20);
/// The probe timeout for tests in which the server does not answer.
pub(super) const SHORT: Duration = Duration::from_secs(1);

pub(super) const PASSED: Outcome = Outcome::Passed { weight: None };

/// Runs the test `name`, which needs raw sockets, in a process that is root of new user and network namespaces. Returns
/// `true` in that process, and `false` in the original one once the test has passed.
pub(super) fn enter_private_network(name: &str) -> bool {
    const MARKER: &str = "VRRPD_TEST_PRIVATE_NETWORK";

    if std::env::var_os(MARKER).is_some() {
        let lo = LinkUnspec::new_with_name("lo").up().build();
        Requests::new().unwrap().perform_one(RouteNetlinkMessage::SetLink(lo), 0).unwrap();
        return true;
    }

    let mut unshare = Program::new("unshare");
    if !nix::unistd::geteuid().is_root() {
        unshare.arg("--map-root-user");
    }
    unshare.arg("--net").arg(std::env::current_exe().unwrap()).arg(name).env(MARKER, "1");
    let output = unshare.output().expect("unshare is installed");
    let stdout = String::from_utf8_lossy(&output.stdout);
    assert!(
        output.status.success() && stdout.contains(" 1 passed;"),
        "this test needs root or unprivileged user namespaces:\n{stdout}{}",
        String::from_utf8_lossy(&output.stderr)
    );
    false
}

pub(super) fn failed(reason: &str) -> Outcome {
    Outcome::Failed(reason.into())
}

pub(super) fn target(address: SocketAddr) -> Target {
    Target {
        address: address.ip(),
        port: address.port(),
        source: None,
        source_port: 0,
        interface: None,
        fwmark: 0,
        timeout: LONG,
    }
}

pub(super) async fn run_probe_kind(target: &Target, kind: ProbeKind) -> Outcome {
    run_probe_with_tls(TlsClient::default(), target, kind).await
}

/// Runs a probe with a TLS client certificate.
pub(super) async fn run_probe_with_tls(tls: TlsClient, target: &Target, kind: ProbeKind) -> Outcome {
    let context = ProbeContext::new(ScriptPermissions::default(), tls);
    run_probe(&ServerProbe { target: target.clone(), kind }, &context).await
}

/// Starts a server that handles its first connection with `serve`. The task ends when that returns.
pub(super) async fn server<S: Future<Output = ()> + Send>(
    serve: impl FnOnce(TcpStream) -> S + Send + 'static,
) -> (Target, JoinHandle<()>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let target = target(listener.local_addr().unwrap());
    let task = tokio::spawn(async move { serve(listener.accept().await.unwrap().0).await });
    (target, task)
}

/// Reserves a port without listening on it, for as long as the socket lives. A TCP port can still be used as
/// a source port.
pub(super) fn unused_port(kind: Type) -> (Target, Socket) {
    let socket = Socket::new(Domain::IPV4, kind, None).unwrap();
    socket.set_reuse_address(kind == Type::STREAM).unwrap();
    socket.bind(&"127.0.0.1:0".parse::<SocketAddr>().unwrap().into()).unwrap();
    (target(socket.local_addr().unwrap().as_socket().unwrap()), socket)
}

/// Connects a datagram socket to itself, so that the kernel rejects datagrams from any other source.
pub(super) fn refuse(socket: &Socket) {
    socket.connect(&socket.local_addr().unwrap()).unwrap();
}

/// An `openssl s_server` whose page describes the TLS connection. Dropping it kills the process.
pub(super) struct TlsServer {
    pub(super) target: Target,
    _process: Child,
    /// Contains `key` and `cert`, a self-signed certificate for `a.example`.
    pub(super) directory: TempDir,
}

impl TlsServer {
    pub(super) async fn start(options: &[&str]) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let make = "req -x509 -newkey rsa:2048 -nodes -keyout key -out cert -subj /CN=a.example";
        let mut openssl = Program::new("openssl");
        let made = openssl.args(make.split(' ')).current_dir(&directory).stderr(Stdio::null()).status();
        assert!(made.expect("openssl is installed").success());
        Self::serve(directory, options).await
    }

    /// Starts a server with the files `key` and `cert` in `directory`.
    pub(super) async fn serve(directory: TempDir, options: &[&str]) -> Self {
        let serve = "s_server -accept 127.0.0.1:0 -www -cert cert -key key -cert2 cert -key2 key";
        let mut command = Command::new("openssl");
        command.args(serve.split(' ')).args(options).current_dir(&directory).kill_on_drop(true);
        let mut process = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
        let mut lines = BufReader::new(process.stdout.take().unwrap()).lines();
        let address: SocketAddr = loop {
            let line = lines.next_line().await.unwrap().expect("it says where it listens");
            if let Some(address) = line.strip_prefix("ACCEPT ") {
                break address.parse().unwrap();
            }
        };
        // Keep draining the server's output.
        tokio::spawn(async move { while let Ok(Some(_)) = lines.next_line().await {} });
        Self { target: target(address), _process: process, directory }
    }
}
