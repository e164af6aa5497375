//! What the targets share: splitting an input, connections, and assertions about output.

use std::fmt::Debug;
use std::future::pending;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;
use tokio::runtime::{Builder, Runtime};
use tracing::field::Field;
use tracing::{Event, Subscriber};
use tracing_subscriber::layer::{Context, Layer, SubscriberExt};
use vrrpd_model::text::visible;

/// Splits an input into messages at each line `--`. Yields the first byte of each, which selects its kind, and the rest.
pub(super) fn messages(mut input: &[u8]) -> impl Iterator<Item = (u8, &[u8])> {
    const SEPARATOR: &[u8] = b"\n--\n";
    std::iter::from_fn(move || {
        let (kind, rest) = input.split_first()?;
        let end = rest.windows(SEPARATOR.len()).position(|window| window == SEPARATOR).unwrap_or(rest.len());
        input = rest.get(end + SEPARATOR.len()..).unwrap_or_default();
        Some((*kind, &rest[..end]))
    })
}

pub(super) fn block_on<T>(future: impl Future<Output = T>) -> T {
    thread_local! {
        static RUNTIME: Runtime = Builder::new_current_thread().enable_all().build().unwrap();
    }
    RUNTIME.with(|runtime| runtime.block_on(future))
}

/// Sends `input` and the end of the stream to `server`. Returns what `server` writes until it closes the connection.
pub(super) async fn exchange(input: &[u8], server: impl AsyncFnOnce(UnixStream)) -> Vec<u8> {
    let (client, stream) = UnixStream::pair().unwrap();
    let (mut reader, mut writer) = client.into_split();
    let mut output = Vec::new();
    // A server may close the connection without reading all of the input, so neither direction must succeed.
    let client = async {
        let send = async move { drop(writer.write_all(input).await) };
        drop(tokio::join!(send, reader.read_to_end(&mut output)));
    };
    let server = async {
        server(stream).await;
        pending().await
    };
    tokio::select! {
        biased;
        () = server => {}
        () = client => {}
    }
    output
}

/// Returns the status and the body of a response from vrrpd, after checking its framing.
pub(super) fn split_response(response: &[u8]) -> (u16, &str) {
    let (head, body) = str::from_utf8(response).unwrap().split_once("\r\n\r\n").unwrap();
    let length = head.lines().find_map(|line| line.strip_prefix("Content-Length: "));
    // The response to HEAD has no body.
    assert!(body.is_empty() || length.is_none_or(|length| length == body.len().to_string()), "{head}");
    if head.contains("application/json") && !body.is_empty() {
        serde_json::from_str::<serde_json::Value>(body).unwrap();
    }
    (head.strip_prefix("HTTP/1.1 ").unwrap()[..3].parse().unwrap(), body)
}

/// Asserts that `text` has only printable characters and line feeds, so that it cannot control a terminal.
#[track_caller]
pub(super) fn assert_printable(text: &str) {
    for line in text.split('\n') {
        assert_eq!(line, visible(line));
    }
}

/// Asserts that an error message, which may quote the input, is one short line.
#[track_caller]
pub(super) fn assert_short_line(text: &str) {
    assert!(text.len() <= 1200 && !text.contains(char::is_control), "{text:?}");
}

/// Makes this process format its log messages and discard them. Without a subscriber, that code would not run.
pub(crate) fn format_log_messages() {
    struct Format;
    impl<S: Subscriber> Layer<S> for Format {
        fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
            event.record(&mut |_: &Field, value: &dyn Debug| drop(format!("{value:?}")));
        }
    }
    tracing::subscriber::set_global_default(tracing_subscriber::registry().with(Format)).unwrap();
}
