//! Connects to the system bus and relays messages between it and the unprivileged control process.
//!
//! Only root may own keepalived's bus name, and a root connection may call any method of any service. The
//! supervisor therefore keeps the connection. It forwards incoming bytes without parsing them, and lets only
//! replies and keepalived's signals out.

use std::io;
use std::pin::pin;
use std::time::Duration;

use nix::unistd::geteuid;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt, BufReader, copy};
use tokio::net::UnixStream;
use tokio::time::timeout;

use super::dispatch::{DAEMON, INSTANCE};
use super::message::{self, HEADER_LEN, Kind, MAX_DECODED_LEN, Message};

/// Address of the system bus if `DBUS_SYSTEM_BUS_ADDRESS` is not set.
const DEFAULT_ADDRESS: &str = "unix:path=/run/dbus/system_bus_socket";
/// Time limit for forwarding to D-Bus the remaining messages of a control process that has exited.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);
/// The last D-Bus message serial used while connecting to the bus. The control process continues from this
/// number.
pub(super) const LAST_SETUP_SERIAL: u32 = 2;

/// Connects to the system bus and requests the bus name `name`. Returns the connection and whether the name
/// was granted. If another program owns the name, the request stays queued.
///
/// # Errors
/// The bus is unreachable, or it rejects the connection or the name.
pub async fn connect(name: &str) -> io::Result<(UnixStream, bool)> {
    let address = std::env::var("DBUS_SYSTEM_BUS_ADDRESS").unwrap_or_else(|_| DEFAULT_ADDRESS.to_owned());
    let mut last_error = io::Error::new(
        io::ErrorKind::Unsupported,
        format!("D-Bus address {address} is not a local Unix socket"),
    );
    for path in address.split(';').filter_map(socket_path) {
        match UnixStream::connect(path).await {
            Ok(stream) => return handshake(stream, name).await,
            Err(error) => last_error = error,
        }
    }
    Err(last_error)
}

/// Extracts the Unix socket path from a D-Bus address. An abstract socket's path starts with a zero byte.
fn socket_path(address: &str) -> Option<String> {
    let parts = address.strip_prefix("unix:")?.split(',');
    parts.filter_map(|part| part.split_once('=')).find_map(|(key, value)| match key {
        "path" => Some(value.to_owned()),
        "abstract" => Some(format!("\0{value}")),
        _ => None,
    })
}

async fn handshake(mut stream: UnixStream, name: &str) -> io::Result<(UnixStream, bool)> {
    let id: String = geteuid().to_string().bytes().map(|byte| format!("{byte:02x}")).collect();
    stream.write_all(format!("\0AUTH EXTERNAL {id}\r\n").as_bytes()).await?;
    let mut line = Vec::new();
    // The bus sends nothing after this line until it receives BEGIN.
    while !line.ends_with(b"\n") {
        if stream.read_buf(&mut line).await? == 0 || line.len() > MAX_DECODED_LEN {
            return Err(io::ErrorKind::ConnectionAborted.into());
        }
    }
    if !line.starts_with(b"OK ") {
        return Err(io::Error::new(
            io::ErrorKind::PermissionDenied,
            "the D-Bus daemon rejected the authentication",
        ));
    }
    stream.write_all(b"BEGIN\r\n").await?;
    call_bus(&mut stream, Message { serial: 1, ..Message::to_bus("Hello") }).await?;
    let request = Message::to_bus("RequestName").with_body("su", |body| body.string(name).number(0));
    let reply = call_bus(&mut stream, Message { serial: LAST_SETUP_SERIAL, ..request }).await?;
    // 2 is `DBUS_REQUEST_NAME_REPLY_IN_QUEUE`.
    Ok((stream, reply.body_reader().number() != Some(2)))
}

async fn call_bus(stream: &mut UnixStream, call: Message) -> io::Result<Message> {
    stream.write_all(&call.encode()).await?;
    loop {
        // Skip signals such as `NameAcquired` while waiting for the reply.
        if let Some(reply) = read_message(stream).await?.filter(|reply| reply.reply_serial == call.serial) {
            if reply.kind == Kind::Error {
                return Err(io::Error::other(reply.body_reader().string().unwrap_or(&reply.error)));
            }
            return Ok(reply);
        }
    }
}

/// Reads one D-Bus message from `stream`. Returns `None` if the message is too long or cannot be decoded.
pub(super) async fn read_message(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Option<Message>> {
    let mut head = [0; HEADER_LEN];
    stream.read_exact(&mut head).await?;
    let length = message::length(&head).ok_or(io::ErrorKind::InvalidData)?;
    if length > MAX_DECODED_LEN {
        copy(&mut stream.take((length - HEADER_LEN) as u64), &mut tokio::io::sink()).await?;
        return Ok(None);
    }
    let mut bytes = head.to_vec();
    bytes.resize(length, 0);
    stream.read_exact(&mut bytes[HEADER_LEN..]).await?;
    Ok(Message::decode(&bytes))
}

/// Relays D-Bus messages between `bus` and the control process's socket `service`, until either side closes.
pub async fn relay(mut bus: UnixStream, mut service: UnixStream) {
    let (mut from_bus, mut to_bus) = bus.split();
    let (from_service, mut to_service) = service.split();
    let forward = async {
        let mut from_service = BufReader::new(from_service);
        while let Ok(message) = read_message(&mut from_service).await {
            if let Some(outgoing) = message.filter(is_allowed) {
                // Re-encode the message, so that the bus cannot parse it differently than the filter did.
                to_bus.write_all(&outgoing.encode()).await?;
            }
        }
        io::Result::Ok(())
    };
    let mut forward = pin!(forward);
    // However the relay ends, the control process sees EOF and requests a new connection.
    tokio::select! {
        copied = copy(&mut from_bus, &mut to_service) => if copied.is_err() {
            // The control process has exited. Its last signals must still reach the bus.
            let _ = timeout(DRAIN_TIMEOUT, forward).await;
        },
        _ = &mut forward => {}
    }
}

/// Whether the control process may send this D-Bus message. Replies and keepalived's signals are allowed, and
/// method calls are not.
fn is_allowed(message: &Message) -> bool {
    match message.kind {
        Kind::Return | Kind::Error => true,
        Kind::Signal => message.destination.is_empty() && [DAEMON, INSTANCE].contains(&&*message.interface),
        Kind::Call => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_compromised_control_process_cannot_call_other_services() {
        let ours = Message::signal("/a", DAEMON, "VrrpStarted");
        let call = Message::to_bus("GetConnectionUnixUser");
        let systemd = "org.freedesktop.systemd1";
        for (message, allowed) in [
            (ours.clone(), true),
            (call.clone(), false),
            (Message::reply(&call), true),
            (Message::signal("/a", "org.freedesktop.systemd1.Manager", "Reloading"), false),
            (Message { destination: systemd.to_owned(), ..ours }, false),
            (Message { destination: systemd.to_owned(), ..call.clone() }, false),
            (Message { interface: systemd.to_owned(), ..call }, false),
            (Message::to_bus("RequestName"), false),
            (Message::to_bus("BecomeMonitor"), false),
        ] {
            assert_eq!(is_allowed(&message), allowed, "{message:?}");
        }
    }

    #[test]
    fn an_address_may_have_several_sockets() {
        let address = "tcp:host=a;unix:guid=1,path=/run/a;unix:abstract=b";
        let found: Vec<_> = address.split(';').filter_map(socket_path).collect();
        assert_eq!(found, ["/run/a", "\0b"]);
    }

    #[tokio::test(flavor = "current_thread")]
    async fn oversized_messages_are_skipped() {
        let (mut ours, mut theirs) = UnixStream::pair().unwrap();
        let long =
            Message::signal("/a", DAEMON, "A").with_body("s", |body| body.string(&"x".repeat(100_000)));
        let short = Message::signal("/a", DAEMON, "B");
        let sent = [long.encode(), short.encode()].concat();
        let write = async { theirs.write_all(&sent).await.unwrap() };
        let read = async { [read_message(&mut ours).await.unwrap(), read_message(&mut ours).await.unwrap()] };
        assert_eq!(tokio::join!(write, read).1, [None, Some(short)]);
    }
}
