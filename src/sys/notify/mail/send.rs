//! One attempt to deliver a mail to the SMTP server.

use std::io;
use std::time::Duration;

use tokio::io::{
    AsyncBufRead, AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader,
};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tracing::{debug, warn};
use vrrpd_host::resources::blocking;
use vrrpd_model::config::MailServer;
use vrrpd_model::units::any_bytes::bytes_of;

use super::dialogue::{Dialogue, Next, UnexpectedReply};
use super::envelope::Mail;
use super::relay::{Relay, Timeouts};

/// Maximum length of a reply line. RFC 5321 §4.5.3.1.5 allows 512.
const MAX_LINE: u64 = 4096;
/// Maximum number of lines in one SMTP reply.
const MAX_LINES: usize = 128;

/// Why a mail was not accepted.
#[derive(Debug, thiserror::Error)]
pub(super) enum SendError {
    /// The SMTP server is unreachable, or the connection failed.
    #[error("{0}")]
    Io(#[from] io::Error),
    /// Connecting to the SMTP server, sending a command or reading a reply timed out.
    #[error("no response within {} s", .0.as_secs())]
    Timeout(Duration),
    /// The server has the whole mail and may deliver it, but has not replied.
    #[error("the mail was sent, but not confirmed within {} s", .0.as_secs())]
    Unconfirmed(Duration),
    #[error("{0}")]
    Rejected(#[from] UnexpectedReply),
}

impl SendError {
    /// Whether another attempt to send the mail may succeed.
    pub(super) fn is_temporary(&self) -> bool {
        match self {
            Self::Io(_) | Self::Timeout(_) | Self::Unconfirmed(_) => true,
            Self::Rejected(rejection) => rejection.is_temporary(),
        }
    }
}

#[expect(clippy::disallowed_methods, reason = "connecting to an address needs no lookup")]
async fn connect(server: &MailServer) -> io::Result<TcpStream> {
    let addresses = blocking::resolve(&server.host, server.port).await?;
    TcpStream::connect(addresses.as_slice()).await
}

/// Resolves the server, connects and sends the mail. Removes from `mail` the recipients that the server has accepted,
/// may have accepted, or has rejected permanently. Calls `on_progress` after each reply that lets the session continue.
///
/// # Errors
/// The mail was not delivered to every recipient that the server might still accept.
pub(super) async fn send(
    Relay { server, timeouts }: &Relay,
    mail: &mut Mail,
    on_progress: impl Fn(),
) -> Result<(), SendError> {
    let stream = within(timeouts.step, connect(server)).await?;
    debug!("Remote SMTP server [{}]:{} connected.", server.host, server.port);
    transact(stream, *timeouts, mail, on_progress).await
}

/// Runs the SMTP transaction of [`send`] on an open connection.
pub(super) async fn transact(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    Timeouts { step: step_timeout, confirmation }: Timeouts,
    mail: &mut Mail,
    on_progress: impl Fn(),
) -> Result<(), SendError> {
    let mut stream = BufReader::new(stream);
    let mut dialogue = Dialogue::new(mail);
    let mut taken = false;
    let outcome = loop {
        let code = if !dialogue.awaits_confirmation() {
            within(step_timeout, reply(&mut stream)).await?
        } else if let Ok(code) = timeout(confirmation, reply(&mut stream)).await {
            code?
        } else {
            // Another attempt would probably deliver a duplicate.
            mail.recipients = dialogue.left_over(true);
            return Err(SendError::Unconfirmed(confirmation));
        };

        let line = match dialogue.reply(code) {
            Next::Write(line) => line,
            Next::Without(line, rejection) => {
                warn!("The mail server rejected a recipient of an SMTP alert: {rejection}");
                line
            }
            Next::Done => {
                taken = true;
                break dialogue.deferral().map_or(Ok(()), |rejection| Err(rejection.into()));
            }
            Next::Failed(rejection) => break Err(rejection.into()),
        };
        on_progress();
        within(step_timeout, stream.write_all(&bytes_of(&line))).await?;
    };
    mail.recipients = dialogue.left_over(taken);
    // The result is decided, so errors during `QUIT` are ignored.
    if within(step_timeout, stream.write_all(b"QUIT\r\n")).await.is_ok() {
        drop(within(step_timeout, reply(&mut stream)).await);
    }
    outcome
}

async fn within<T>(limit: Duration, step: impl Future<Output = io::Result<T>>) -> Result<T, SendError> {
    Ok(timeout(limit, step).await.map_err(|_| SendError::Timeout(limit))??)
}

/// Reads a reply of one or more lines and returns its code (RFC 5321 §4.2).
async fn reply(stream: &mut (impl AsyncBufRead + Unpin)) -> io::Result<u16> {
    for _ in 0..MAX_LINES {
        let mut line = Vec::new();
        if (&mut *stream).take(MAX_LINE).read_until(b'\n', &mut line).await? == 0 {
            return Err(io::Error::new(
                io::ErrorKind::UnexpectedEof,
                "the mail server closed the connection",
            ));
        }
        let code = line.get(..3).and_then(|code| std::str::from_utf8(code).ok()?.parse().ok());
        let code = code.ok_or_else(no_reply)?;
        if line.get(3) != Some(&b'-') {
            return Ok(code);
        }
    }
    Err(no_reply())
}

fn no_reply() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "the response is not SMTP")
}
