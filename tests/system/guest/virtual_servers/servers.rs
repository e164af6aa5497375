//! Real servers that pass every health check: SMTP on port 25, TLS on port 443 and HTTP on other TCP ports.
//! UDP datagrams are echoed with the DNS response bit set.

use std::io::{BufRead, BufReader, Write};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::process::{Child, Command, Stdio};
use std::thread;

use socket2::{Domain, Protocol, Socket, Type};

const SMTP: u16 = 25;
const TLS: u16 = 443;
/// The datagram that stops a server's UDP thread.
const STOP: &[u8] = b"end";

/// A real server that answers until it is dropped.
pub(crate) struct Server {
    sockets: [Socket; 2],
    tls: Option<Child>,
}

impl Server {
    /// Starts a server in the calling thread's namespace.
    pub(crate) fn start(address: SocketAddr) -> Self {
        let socket = |kind, protocol| {
            let socket = Socket::new(Domain::for_address(address), kind, Some(protocol)).unwrap();
            socket.set_reuse_address(true).unwrap();
            socket
        };
        let (tcp, udp) = (socket(Type::STREAM, Protocol::TCP), socket(Type::DGRAM, Protocol::UDP));
        udp.bind(&address.into()).unwrap();
        let datagrams: std::net::UdpSocket = udp.try_clone().unwrap().into();
        thread::spawn(move || {
            let mut bytes = [0; 1500];
            while let Ok((length, peer)) = datagrams.recv_from(&mut bytes)
                && bytes[..length] != *STOP
            {
                bytes[2] |= 0x80;
                let _ = datagrams.send_to(&bytes[..length], peer);
            }
        });
        let mut tls = None;
        if address.port() == TLS {
            let at = address.to_string();
            let options = ["s_server", "-accept", &at, "-cert", "/work/tls.pem", "-www", "-quiet"];
            let mut command = Command::new("openssl");
            command.args(options).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
            tls = Some(command.spawn().unwrap());
        } else {
            tcp.bind(&address.into()).unwrap();
            tcp.listen(64).unwrap();
            let listener: std::net::TcpListener = tcp.try_clone().unwrap().into();
            thread::spawn(move || {
                while let Ok((stream, _)) = listener.accept() {
                    thread::spawn(move || answer(stream, address.port()));
                }
            });
        }
        Self { sockets: [tcp, udp], tls }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // Wake the two server threads, so that they close their sockets.
        let [tcp, udp] = &self.sockets;
        let _ = tcp.shutdown(Shutdown::Both);
        udp.send_to(STOP, &udp.local_addr().unwrap()).unwrap();
        if let Some(child) = &mut self.tls {
            child.kill().unwrap();
            child.wait().unwrap();
        }
    }
}

/// Serves one TCP connection, ignoring errors.
fn answer(mut stream: TcpStream, port: u16) {
    let Ok(other) = stream.try_clone() else { return };
    let lines = BufReader::new(other).lines().map_while(Result::ok);
    if port == SMTP {
        let _ = stream.write_all(b"220 here\r\n");
        for line in lines {
            let quits = line.starts_with("QUIT");
            if stream.write_all(if quits { b"221 bye\r\n" } else { b"250 well\r\n" }).is_err() || quits {
                return;
            }
        }
    } else if lines.into_iter().any(|line| line.is_empty()) {
        let _ = stream.write_all(b"HTTP/1.0 200 OK\r\nContent-Length: 3\r\n\r\nup\n");
    }
}
