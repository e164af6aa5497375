//! `SMTP_CHECK`: reads the greeting, then sends `HELO` and `QUIT` (RFC 5321).

use vrrpd_model::units::any_bytes::bytes_of;
use vrrpd_proto::balancer::{SmtpFault, Target};

use super::deadline::Deadline;
use super::dialogue::{Dialogue, Step, run_dialogue};
use super::error::{ProbeError, quoted};

/// The `HELO` name used when `helo_name` is not configured.
const HELO_NAME: &str = "smtpchecker.keepalived.org";
/// Maximum length of a reply line in bytes. RFC 5321 §4.5.3.1.5 allows 512.
const MAX_LINE: usize = 4096;

pub(super) async fn check(target: &Target, helo_name: Option<&str>) -> Result<(), ProbeError> {
    run_dialogue(target, &mut Smtp::new(helo_name)).await
}

/// The SMTP reply that the health check is waiting for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Greeting,
    Helo,
    Quit,
}

#[derive(Debug)]
pub(super) struct Smtp<'p> {
    helo_name: &'p str,
    step: Stage,
    /// The part of the current SMTP reply line that has been received so far.
    line: Vec<u8>,
}

impl<'p> Smtp<'p> {
    pub(super) fn new(helo_name: Option<&'p str>) -> Self {
        Self { helo_name: helo_name.unwrap_or(HELO_NAME), step: Stage::Greeting, line: Vec::new() }
    }

    /// Handles the last line of an SMTP reply.
    fn handle_reply(&mut self, last: &[u8]) -> Result<Step, ProbeError> {
        let (request, expected, next, command) = match self.step {
            Stage::Greeting => {
                let helo = [b"HELO ", &*bytes_of(self.helo_name), b"\r\n"].concat();
                ("the connection", "220", Stage::Helo, helo)
            }
            Stage::Helo => ("HELO", "250", Stage::Quit, b"QUIT\r\n".to_vec()),
            Stage::Quit => return Ok(Step::Done(Vec::new())),
        };
        if code_of(last) != Some(expected.as_bytes()) {
            let reply = quoted(last);
            let fault = if self.step == Stage::Greeting {
                SmtpFault::BadGreeting
            } else {
                SmtpFault::BadHeloResponse
            };
            return Err(ProbeError::Smtp(format!("{reply} after {request}, expected {expected}"), fault));
        }
        self.step = next;
        Ok(Step::Send(command))
    }
}

/// The three-digit code of a reply's last line, which a space or the end of the line must follow.
fn code_of(line: &[u8]) -> Option<&[u8]> {
    line.split_at_checked(3)
        .filter(|(_, rest)| rest.first().is_none_or(|next| *next == b' '))
        .map(|(code, _)| code)
}

/// Whether more lines of the same SMTP reply follow.
fn is_continued(line: &[u8]) -> bool {
    matches!(line, [a, b, c, b'-', ..] if [a, b, c].iter().all(|digit| digit.is_ascii_digit()))
}

impl Dialogue for Smtp<'_> {
    fn begin(&mut self) -> Result<Vec<u8>, ProbeError> {
        Ok(Vec::new())
    }

    async fn receive(&mut self, bytes: &[u8]) -> Result<Step, ProbeError> {
        self.line.extend(bytes);
        let mut output = Vec::new();
        while let Some(end) = self.line.iter().position(|byte| *byte == b'\n') {
            let line: Vec<u8> = self.line.drain(..=end).collect();
            let line = line.trim_ascii_end();
            // Any line is accepted after QUIT.
            if is_continued(line) && self.step != Stage::Quit {
                continue;
            }
            match self.handle_reply(line) {
                Ok(Step::Send(command)) => output.extend(command),
                // keepalived ignores whatever follows a reply in the same read.
                Err(_) if !output.is_empty() => {}
                result => return result,
            }
        }
        if !output.is_empty() {
            self.line.clear();
        }
        if self.line.len() > MAX_LINE {
            return Err(ProbeError::Server(format!("a reply line is too long: {}", quoted(&self.line))));
        }
        Ok(if output.is_empty() { Step::Read } else { Step::Send(output) })
    }

    async fn closed(&mut self) -> Result<(), ProbeError> {
        Err(ProbeError::Smtp(format!("closed the connection without {}", self.missing()), SmtpFault::Closed))
    }

    fn missing(&self) -> &'static str {
        match self.step {
            Stage::Greeting => "greeting",
            Stage::Helo => "answer to HELO",
            Stage::Quit => "answer to QUIT",
        }
    }

    fn timeout_error(&self, deadline: Deadline) -> ProbeError {
        ProbeError::Smtp(deadline.timeout_error(self.missing()).to_string(), SmtpFault::ReadTimeout)
    }
}

#[cfg(test)]
mod tests;
