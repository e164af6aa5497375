//! Runs a protocol dialogue (HTTP, TLS, SMTP) over a TCP connection.

use std::io;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use vrrpd_proto::balancer::Target;

use super::deadline::Deadline;
use super::error::{Fault, words_of};
use super::socket::connect;

/// A whole dialogue may take this many times `connect_timeout`. keepalived limits only each step, so a server that
/// trickles data never gets a result there.
const TOTAL_TIMEOUT_FACTOR: u32 = 10;

/// The client side of a protocol, without the socket. Implementations buffer a bounded amount of input.
pub(super) trait Dialogue {
    /// The first bytes to send; empty if the server sends first.
    fn begin(&mut self) -> Result<Vec<u8>, Fault>;

    /// Processes received bytes. They are never empty, and may be any part of a message.
    //=> receive
    async fn hear(&mut self, bytes: &[u8]) -> Result<Turn, Fault>;

    /// The result after the server has closed the connection.
    async fn closed(&mut self) -> Result<(), Fault>;

    /// The result after the connection has failed with `cause`, such as a reset.
    async fn aborted(&mut self, cause: Fault) -> Result<(), Fault> {
        Err(cause)
    }

    /// Names what the dialogue is waiting for, to complete the message "no ... in 5 s".
    fn missing(&self) -> &'static str;
}

/// The next step of a dialogue.
#[derive(Clone, Debug, PartialEq, Eq)]
//=> Step
pub(super) enum Turn {
    /// Keep reading.
    //=> Read
    Listen,
    /// Send these bytes, then keep reading.
    //=> Send
    Say(Vec<u8>),
    /// The check has passed. Send these bytes, if any, and close the connection.
    //=> Done
    Over(Vec<u8>),
}

/// Connects and runs the dialogue.
//=> converse
pub(super) async fn hold(target: &Target, dialogue: &mut impl Dialogue) -> Result<(), Fault> {
    hold_on(connect(target).await?, target.timeout, dialogue).await
}

/// Runs the dialogue over an open connection. `timeout` applies to each write and the read that follows it.
//=> converse_on
pub(super) async fn hold_on(
    stream: TcpStream,
    timeout: Duration,
    dialogue: &mut impl Dialogue,
) -> Result<(), Fault> {
    let total = Deadline::after(timeout.saturating_mul(TOTAL_TIMEOUT_FACTOR));
    let result = total.keep(run(stream, timeout, dialogue)).await;
    result.unwrap_or_else(|| Err(total.passed_without(dialogue.missing())))
}

async fn run(mut stream: TcpStream, timeout: Duration, dialogue: &mut impl Dialogue) -> Result<(), Fault> {
    let mut output = dialogue.begin()?;
    let mut input = vec![0; 16 * 1024];
    loop {
        let step = Deadline::after(timeout);
        let length = match step.keep(exchange(&mut stream, &output, &mut input)).await {
            None => return Err(step.passed_without(dialogue.missing())),
            Some(Err(error)) => return dialogue.aborted(Fault::Server(words_of(&error))).await,
            Some(Ok(0)) => return dialogue.closed().await,
            Some(Ok(length)) => length,
        };
        output = match dialogue.hear(input.get(..length).unwrap_or_default()).await? {
            Turn::Listen => Vec::new(),
            Turn::Say(bytes) => bytes,
            Turn::Over(bytes) => {
                // The check has passed, whether or not this reaches the server.
                let _ = stream.write_all(&bytes).await;
                return Ok(());
            }
        };
    }
}

async fn exchange(stream: &mut TcpStream, output: &[u8], input: &mut [u8]) -> io::Result<usize> {
    stream.write_all(output).await?;
    stream.read(input).await
}
