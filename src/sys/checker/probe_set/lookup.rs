//! `probe dns`: sends one query, and notices a response that comes from the wrong address.
//!
//! A server that is bound to all addresses answers a query for a VIP from the host's own address. Clients discard that
//! response, as a connected socket would, so this probe uses an unconnected one to name the cause.

use std::net::SocketAddr;

use tokio::net::UdpSocket;
use vrrpd_host::random_u64;
use vrrpd_model::config::DnsProbe;
use vrrpd_proto::balancer::Target;
use vrrpd_proto::track::FlowProtocol;

use super::addresses::on_endpoint;
use super::failure::Cause;
use super::trace::Trace;
use crate::checker::datagram::{Received, receive_from, unconnected_socket};
use crate::checker::deadline::Deadline;
use crate::checker::dns;
use crate::checker::error::{ProbeError, describe, unreachable};

pub(super) async fn query(probe: &DnsProbe, deadline: Deadline, trace: &Trace) -> Result<(), Cause> {
    on_endpoint(&probe.endpoint, deadline, |target| attempt(probe, target, deadline, trace)).await
}

async fn attempt(probe: &DnsProbe, target: Target, deadline: Deadline, trace: &Trace) -> Result<(), Cause> {
    let mut exchange = Exchange::open(&target)?;
    trace.record_flow(FlowProtocol::Udp, exchange.socket.local_addr().ok(), &target);

    let result = deadline.limit(exchange.run(probe)).await;
    match (result, exchange.wrong_source) {
        (Some(result), _) => Ok(result?),
        (None, Some(source)) => Err(Cause::WrongSource(source)),
        (None, None) => Err(Cause::timeout("answer", deadline)),
    }
}

/// One query to one address.
struct Exchange {
    socket: UdpSocket,
    server: SocketAddr,
    /// The sender of a response to the query that is not `server`. The server's own response may still follow.
    wrong_source: Option<SocketAddr>,
}

impl Exchange {
    fn open(target: &Target) -> Result<Self, ProbeError> {
        // Connecting a socket looks up the route, which selects the source address.
        let routed = dns::open(target)?;
        let unknown = |error| ProbeError::host("cannot read the addresses of the socket", &error);
        let source = routed.local_addr().map_err(unknown)?.ip();
        let server = routed.peer_addr().map_err(unknown)?;
        drop(routed);

        let socket = unconnected_socket(&Target { source: Some(source), ..target.clone() })?;
        Ok(Self { socket, server, wrong_source: None })
    }

    /// Sends the query and waits for the server's response, without a time limit.
    async fn run(&mut self, probe: &DnsProbe) -> Result<(), ProbeError> {
        let id = random_u64() as u16;
        let query = dns::query(id, probe.kind, probe.name.as_deref().unwrap_or_default())?;
        self.socket.send_to(&query, self.server).await.map_err(|error| unreachable(&error))?;

        loop {
            // Any error here comes from an ICMP message, and so from the network.
            let Received { payload, source } =
                receive_from(&self.socket).await.map_err(|error| ProbeError::Server(describe(&error)))?;
            let Some(result) = dns::evaluate(id, &payload) else { continue };
            if source.is_some_and(|source| self.is_server(source)) {
                return result;
            }
            self.wrong_source = source;
        }
    }

    /// Ignores the IPv6 flow label and scope, which may differ in a response.
    fn is_server(&self, source: SocketAddr) -> bool {
        source.ip() == self.server.ip() && source.port() == self.server.port()
    }
}
