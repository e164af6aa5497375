//! D-Bus messages: from the bus to the service, and from the control process to the relay in the main process.

use tokio::io::AsyncReadExt;
use tokio::net::UnixStream;
use tokio::sync::mpsc;
use vrrpd_control::{relay_bus, serve_bus};

use super::node::SERVICE;
use super::support::{block_on, exchange};

const METHOD_CALL: u8 = 1;

pub(super) fn run(input: &[u8]) {
    block_on(async {
        let output = serve(input).await;
        let allowed = relay(&output).await;
        // The relay skips messages above 16 KiB.
        assert!(allowed == output || output.len() > 16 * 1024, "the relay changes what the service sends");
        let allowed = relay(input).await;
        assert!(!message_types(&allowed).contains(&METHOD_CALL), "the relay has passed a method call");
    });
}

/// Returns what the service sends to a bus that sends `input`.
async fn serve(input: &[u8]) -> Vec<u8> {
    let (requests, _unread) = mpsc::channel(input.len() + 2);
    let (connect, connections) = mpsc::channel(1);
    exchange(input, async |stream| {
        connect.send(Ok(stream)).await.unwrap();
        serve_bus(SERVICE.with(Clone::clone), requests, connections).await;
    })
    .await
}

/// Returns what reaches the bus if the control process sends `input`.
async fn relay(input: &[u8]) -> Vec<u8> {
    let (to_bus, mut bus) = UnixStream::pair().unwrap();
    let mut output = Vec::new();
    let send = exchange(input, async |stream| relay_bus(to_bus, stream).await);
    tokio::join!(send, bus.read_to_end(&mut output)).1.unwrap();
    output
}

/// Splits a stream of little-endian messages by their declared lengths, as the bus does.
fn message_types(mut stream: &[u8]) -> Vec<u8> {
    let mut types = Vec::new();
    while let [b'l', kind, ..] = *stream {
        let number = |at: usize| u32::from_le_bytes(*stream[at..].first_chunk().unwrap()) as usize;
        types.push(kind);
        stream = &stream[(16 + number(12)).next_multiple_of(8) + number(4)..];
    }
    assert!(stream.is_empty(), "{stream:?} is not a message");
    types
}
