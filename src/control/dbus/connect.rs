//! A connection to the system bus, and what of it a process without privileges gets.
//!
//! The bus lets root alone own keepalived's name, and whoever holds a connection of root may order anything of every service
//! there. So the connection stays with the supervisor, which passes on what comes, unread, and of what the process says only
//! what belongs to this interface.

use std::io;
use std::pin::pin;
use std::time::Duration;

use nix::unistd::geteuid;
use tokio::io::{AsyncBufRead, AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWriteExt, BufReader, copy};
use tokio::net::UnixStream;
use tokio::time::timeout;

use super::answers::{DAEMON, INSTANCE};
use super::message::{self, HEAD, Kind, LONGEST, Message};

/// Where the bus is when `DBUS_SYSTEM_BUS_ADDRESS` does not say it.
const ADDRESS: &str = "unix:path=/run/dbus/system_bus_socket";
/// For what a process has said before it ended.
const LAST_WORDS: Duration = Duration::from_secs(1);
/// Serials that [`connect`] uses.
pub(super) const USED: u32 = 2;

/// Connects to the system bus and asks for a name; answers whether it is ours. It can belong to another program, after
/// which it is.
///
/// # Errors
/// There is no bus, or it refuses us or the name.
pub async fn connect(name: &str) -> io::Result<(UnixStream, bool)> {
    let address = std::env::var("DBUS_SYSTEM_BUS_ADDRESS").unwrap_or_else(|_| ADDRESS.to_owned());
    let mut failed = io::Error::new(io::ErrorKind::Unsupported, format!("no socket of this host: {address}"));
    for place in address.split(';').filter_map(socket) {
        match UnixStream::connect(place).await {
            Ok(stream) => return begin(stream, name).await,
            Err(error) => failed = error,
        }
    }
    Err(failed)
}

/// The path of a unix socket in an address; one in the abstract namespace begins with a zero byte.
fn socket(address: &str) -> Option<String> {
    let parts = address.strip_prefix("unix:")?.split(',');
    parts.filter_map(|part| part.split_once('=')).find_map(|(key, value)| match key {
        "path" => Some(value.to_owned()),
        "abstract" => Some(format!("\0{value}")),
        _ => None,
    })
}

async fn begin(mut stream: UnixStream, name: &str) -> io::Result<(UnixStream, bool)> {
    let id: String = geteuid().to_string().bytes().map(|byte| format!("{byte:02x}")).collect();
    stream.write_all(format!("\0AUTH EXTERNAL {id}\r\n").as_bytes()).await?;
    let mut answer = Vec::new();
    // It says no more before we do.
    while !answer.ends_with(b"\n") {
        if stream.read_buf(&mut answer).await? == 0 || answer.len() > LONGEST {
            return Err(io::ErrorKind::ConnectionAborted.into());
        }
    }
    if !answer.starts_with(b"OK ") {
        return Err(io::Error::new(io::ErrorKind::PermissionDenied, "it does not believe who we are"));
    }
    stream.write_all(b"BEGIN\r\n").await?;
    ask(&mut stream, Message { serial: 1, ..Message::to_bus("Hello") }).await?;
    let request = Message::to_bus("RequestName").with("su", |body| body.string(name).number(0));
    let owner = ask(&mut stream, Message { serial: USED, ..request }).await?.values().number();
    Ok((stream, owner != Some(2)))
}

async fn ask(stream: &mut UnixStream, call: Message) -> io::Result<Message> {
    stream.write_all(&call.encode()).await?;
    loop {
        // It tells other things meanwhile, which say no more than the answer.
        match next(stream).await? {
            Some(answer) if answer.answers != call.serial => {}
            Some(answer) if answer.kind == Kind::Error => {
                return Err(io::Error::other(answer.values().string().unwrap_or(&answer.error).to_owned()));
            }
            Some(answer) => return Ok(answer),
            None => {}
        }
    }
}

/// Reads one message and nothing of what follows; `None` when it is too long or not understood.
pub(super) async fn next(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Option<Message>> {
    let mut head = [0; HEAD];
    stream.read_exact(&mut head).await?;
    let length = message::length(&head).ok_or(io::ErrorKind::InvalidData)?;
    let mut rest = stream.take((length - HEAD) as u64);
    if length > LONGEST {
        copy(&mut rest, &mut tokio::io::sink()).await?;
        return Ok(None);
    }
    let mut bytes = head.to_vec();
    rest.read_to_end(&mut bytes).await?;
    if bytes.len() < length {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(Message::decode(&bytes))
}

/// Lets a process without privileges, at the other end of `service`, be on the bus, until either is gone.
pub async fn relay(mut bus: UnixStream, mut service: UnixStream) {
    let (mut from_bus, mut to_bus) = bus.split();
    let (from_service, mut to_service) = service.split();
    let admit = async {
        let mut from_service = BufReader::new(from_service);
        while has_more(&mut from_service).await {
            let Some(said) = next(&mut from_service).await? else { continue };
            if may_be_said(&said) {
                // Written anew, so that the bus understands it as we do.
                to_bus.write_all(&said.encode()).await?;
            }
        }
        io::Result::Ok(())
    };
    let mut admit = pin!(admit);
    // Whatever ends it, the process sees the end and asks for another one.
    tokio::select! {
        copied = copy(&mut from_bus, &mut to_service) => if copied.is_err() {
            // The process is gone; what it said last is still to be said.
            let _ = timeout(LAST_WORDS, admit).await;
        },
        _ = &mut admit => {}
    }
}

async fn has_more(from: &mut (impl AsyncBufRead + Unpin)) -> bool {
    from.fill_buf().await.is_ok_and(|bytes| !bytes.is_empty())
}

/// Whether the control process may send this message: replies and keepalived's signals, but no method calls.
fn may_be_said(message: &Message) -> bool {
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
    fn who_has_taken_over_the_process_can_order_nothing_of_others() {
        let ours = Message::signal("/a", DAEMON, "VrrpStarted");
        let asks = Message::to_bus("GetConnectionUnixUser");
        let systemd = "org.freedesktop.systemd1";
        for (message, may) in [
            (ours.clone(), true),
            (asks.clone(), false),
            (Message::reply(&asks), true),
            (Message::signal("/a", "org.freedesktop.systemd1.Manager", "Reloading"), false),
            (Message { destination: systemd.to_owned(), ..ours }, false),
            (Message { destination: systemd.to_owned(), ..asks.clone() }, false),
            (Message { interface: systemd.to_owned(), ..asks }, false),
            (Message::to_bus("RequestName"), false),
            (Message::to_bus("BecomeMonitor"), false),
        ] {
            assert_eq!(may_be_said(&message), may, "{message:?}");
        }
    }

    #[test]
    fn an_address_may_have_several_sockets() {
        let address = "tcp:host=a;unix:guid=1,path=/run/a;unix:abstract=b";
        let found: Vec<_> = address.split(';').filter_map(socket).collect();
        assert_eq!(found, ["/run/a", "\0b"]);
    }

    #[tokio::test(flavor = "current_thread")]
    async fn what_is_too_long_is_passed_over() {
        let (mut ours, mut theirs) = UnixStream::pair().unwrap();
        let long = Message::signal("/a", DAEMON, "A").with("s", |body| body.string(&"x".repeat(100_000)));
        let short = Message::signal("/a", DAEMON, "B");
        let sent = [long.encode(), short.encode()].concat();
        let write = async { theirs.write_all(&sent).await.unwrap() };
        let read = async { [next(&mut ours).await.unwrap(), next(&mut ours).await.unwrap()] };
        assert_eq!(tokio::join!(write, read).1, [None, Some(short)]);
    }
}
