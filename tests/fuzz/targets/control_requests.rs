//! Requests on the command socket.
//!
//! If the first byte is `c`, the rest is `COMMAND BODY` and gets a valid HTTP header. Otherwise the input is the request.

use vrrpd_control::{ControlCommand, Outcome, read_command, write_outcome};

use super::support::{assert_printable, block_on, exchange, split_response};

pub(super) fn run(input: &[u8]) {
    let request = match input.strip_prefix(b"c").map(|rest| rest.splitn(2, |byte| *byte == b' ')) {
        Some(mut parts) => {
            let (name, body) = (parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
            let head = format!(" HTTP/1.1\r\nContent-Length: {}\r\n\r\n", body.len());
            [b"POST /v1/", name, head.as_bytes(), body].concat()
        }
        None => input.to_vec(),
    };
    let mut accepted = None;
    let response = block_on(exchange(&request, async |mut stream| {
        let result = read_command(&mut stream).await;
        accepted = result.clone().ok();
        write_outcome(&mut stream, result.err().unwrap_or(Outcome::Done(String::new()))).await;
    }));
    assert_eq!(split_response(&response).0 == 200, accepted.is_some());
    if let Some(command) = accepted {
        assert_printable(&command.progress().unwrap_or_default());
        let (path, body) = command.to_request();
        assert_eq!(ControlCommand::from_request(&path["/v1/".len()..], body.as_bytes()), Ok(command));
    }
}
