//! The service behind the VIPs. Its UDP and TCP replies identify the node that received the request.

use std::io;
use std::net::{IpAddr, Ipv6Addr};
use std::thread;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::sync::oneshot;
use vrrpd_test_support::namespace::write_sysctl;

use crate::pair::Node;
use crate::pair::lab::Lab;

pub(super) const PORT: u16 = 80;

/// A UDP request or reply: one byte that the service sets to its node, and a sequence number.
pub(super) type Datagram = [u8; 1 + size_of::<usize>()];

/// Dropping the service closes its ports and connections, as a crash would.
pub(super) struct Service {
    _stop: oneshot::Sender<()>,
}

impl Service {
    pub(super) fn start(lab: &Lab, node: Node) -> io::Result<Self> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
        lab.server(node).inside(|| runtime.block_on(listen(lab.vips(), node)))?;
        let (stop, stopped) = oneshot::channel();
        thread::spawn(move || runtime.block_on(stopped));
        Ok(Self { _stop: stop })
    }
}

async fn listen(vips: &[IpAddr], node: Node) -> io::Result<()> {
    // A UDP socket must be bound to the VIP to reply from it, and the node does not hold the VIP yet.
    write_sysctl("net/ipv4/ip_nonlocal_bind", "1");
    write_sysctl("net/ipv6/ip_nonlocal_bind", "1");
    for &vip in vips {
        tokio::spawn(serve_udp(UdpSocket::bind((vip, PORT)).await?, node));
    }
    tokio::spawn(serve_tcp(TcpListener::bind((Ipv6Addr::UNSPECIFIED, PORT)).await?, node));
    Ok(())
}

async fn serve_udp(socket: UdpSocket, node: Node) -> io::Result<()> {
    let mut datagram = Datagram::default();
    loop {
        let (_length, client) = socket.recv_from(&mut datagram).await?;
        datagram[0] = node as u8;
        let _vip_was_removed = socket.send_to(&datagram, client).await;
    }
}

async fn serve_tcp(listener: TcpListener, node: Node) -> io::Result<()> {
    loop {
        let (connection, _client) = listener.accept().await?;
        tokio::spawn(serve_connection(connection, node));
    }
}

async fn serve_connection(mut connection: TcpStream, node: Node) -> io::Result<()> {
    loop {
        connection.read_u8().await?;
        connection.write_u8(node as u8).await?;
    }
}
