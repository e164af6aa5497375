//! HTTP requests for status and metrics, through routing to the response. The metrics port uses the same parser.

use super::node::{SERVICE, request};
use super::support::{block_on, split_response};

pub(super) fn run(input: &[u8]) {
    let response = block_on(request(&SERVICE.with(Clone::clone), input));
    // A client that disconnects during `/v1/wait` gets no response.
    if !response.is_empty() {
        let (status, body) = split_response(&response);
        assert!([200, 400, 404, 405, 408, 431].contains(&status), "{status}: {body}");
        assert!(body.len() < 128 * 1024 && !body.contains("shared key"), "{body}");
    }
}
