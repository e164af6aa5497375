//! Runs a protocol dialogue (HTTP, TLS, SMTP) over a TCP connection.

use std::io;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use vrrpd_proto::balancer::Target;

use super::deadline::Deadline;
use super::error::{ProbeError, describe};
use super::socket::connect;

/// A whole HTTP, TLS or SMTP check may take this many times `connect_timeout`. keepalived limits only each
/// step, so its check never ends if a server trickles data.
const TOTAL_TIMEOUT_FACTOR: u32 = 10;

/// The client side of a protocol such as HTTP or SMTP, without the socket. Implementations buffer a bounded
/// amount of input.
pub(super) trait Dialogue {
    /// The first bytes to send to the server; empty if the server sends first.
    fn begin(&mut self) -> Result<Vec<u8>, ProbeError>;

    /// Processes bytes received from the server. `bytes` is never empty, and may be any part of a message.
    async fn receive(&mut self, bytes: &[u8]) -> Result<Step, ProbeError>;

    /// The result of the health check after the server has closed the connection.
    async fn closed(&mut self) -> Result<(), ProbeError>;

    /// The result of the health check after the connection has failed with `cause`, such as a reset.
    async fn aborted(&mut self, cause: ProbeError) -> Result<(), ProbeError> {
        Err(cause)
    }

    /// Names the input that a health check is waiting for, to complete the timeout message "no ... in 5 s".
    fn missing(&self) -> &'static str;

    /// The error of the health check after `deadline` has passed.
    fn timeout_error(&self, deadline: Deadline) -> ProbeError {
        deadline.timeout_error(self.missing())
    }
}

/// What a health check does next on its connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Step {
    Read,
    /// Send these bytes to the server, then keep reading.
    Send(Vec<u8>),
    /// The check has passed. Send these bytes, if any, and close the connection.
    Done(Vec<u8>),
}

/// Connects to the real server and runs the protocol exchange of a health check.
pub(super) async fn run_dialogue(target: &Target, dialogue: &mut impl Dialogue) -> Result<(), ProbeError> {
    run_dialogue_on(&mut connect(target).await?, target.timeout, dialogue).await
}

/// Runs the protocol exchange of a health check over an open connection. `timeout` applies to each write and
/// the read that follows it.
pub(super) async fn run_dialogue_on(
    stream: &mut TcpStream,
    timeout: Duration,
    dialogue: &mut impl Dialogue,
) -> Result<(), ProbeError> {
    let total = Deadline::after(timeout.saturating_mul(TOTAL_TIMEOUT_FACTOR));
    let result = total.limit(async {
        let mut output = dialogue.begin()?;
        let mut input = vec![0; 16 * 1024];
        loop {
            let step = Deadline::after(timeout);
            let length = match step.limit(exchange(stream, &output, &mut input)).await {
                None => return Err(dialogue.timeout_error(step)),
                Some(Err(error)) => return dialogue.aborted(ProbeError::Server(describe(&error))).await,
                Some(Ok(0)) => return dialogue.closed().await,
                Some(Ok(length)) => length,
            };
            output = match dialogue.receive(input.get(..length).unwrap_or_default()).await? {
                Step::Read => Vec::new(),
                Step::Send(bytes) => bytes,
                Step::Done(bytes) => {
                    // The check has passed, whether or not this reaches the server.
                    let _ = stream.write_all(&bytes).await;
                    return Ok(());
                }
            };
        }
    });
    result.await.unwrap_or_else(|| Err(dialogue.timeout_error(total)))
}

async fn exchange(stream: &mut TcpStream, output: &[u8], input: &mut [u8]) -> io::Result<usize> {
    stream.write_all(output).await?;
    stream.read(input).await
}
