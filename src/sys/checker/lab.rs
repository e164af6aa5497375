//! For tests: servers on loopback, and how to ask them.

use std::net::SocketAddr;
use std::time::Duration;

use socket2::{Domain, Socket, Type};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;
use vrrpd_model::config::TlsClient;
use vrrpd_proto::balancer::{Outcome, Probe, ProbeKind, Target};

use super::{Means, look};
use crate::script::ScriptPermissions;

/// For tests in which the server answers.
pub(super) const PATIENCE: Duration = Duration::from_secs(20);
/// For tests in which it does not.
pub(super) const SHORT: Duration = Duration::from_secs(1);

pub(super) const PASSED: Outcome = Outcome::Passed { weight: None };

pub(super) fn failed(words: &str) -> Outcome {
    Outcome::Failed(words.to_owned())
}

pub(super) fn target(address: SocketAddr) -> Target {
    Target {
        address: address.ip(),
        port: address.port(),
        source: None,
        source_port: 0,
        interface: None,
        fwmark: 0,
        timeout: PATIENCE,
    }
}

pub(super) async fn look_at(target: &Target, kind: ProbeKind) -> Outcome {
    look_showing(TlsClient::default(), target, kind).await
}

/// The same for a server that wants to see something.
pub(super) async fn look_showing(tls: TlsClient, target: &Target, kind: ProbeKind) -> Outcome {
    let means = Means::new(ScriptPermissions::default(), tls);
    look(&Probe { target: target.clone(), kind }, &means).await
}

/// A server that does this with its first connection. The task ends when that is done.
pub(super) async fn server<S: Future<Output = ()> + Send>(
    serve: impl FnOnce(TcpStream) -> S + Send + 'static,
) -> (Target, JoinHandle<()>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let target = target(listener.local_addr().unwrap());
    let task = tokio::spawn(async move { serve(listener.accept().await.unwrap().0).await });
    (target, task)
}

/// A port that is taken, where nobody listens, for as long as the socket lives. Others may come from it.
pub(super) fn deaf(kind: Type) -> (Target, Socket) {
    let socket = Socket::new(Domain::IPV4, kind, None).unwrap();
    socket.set_reuse_address(kind == Type::STREAM).unwrap();
    socket.bind(&"127.0.0.1:0".parse::<SocketAddr>().unwrap().into()).unwrap();
    (target(socket.local_addr().unwrap().as_socket().unwrap()), socket)
}

/// From now on a socket for datagrams hears nobody but itself, so the kernel refuses those of others.
pub(super) fn refuse(socket: &Socket) {
    socket.connect(&socket.local_addr().unwrap()).unwrap();
}
