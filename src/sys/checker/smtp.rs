//! `SMTP_CHECK`: reads the greeting, then sends `HELO` and `QUIT` (RFC 5321).

use vrrpd_model::units::any_bytes::bytes_of;
use vrrpd_proto::balancer::Target;

use super::conversation::{Dialogue, Turn, hold};
use super::error::{Fault, quoted};

/// The `HELO` name used when `helo_name` is not configured.
const HELO_NAME: &str = "smtpchecker.keepalived.org";
/// Maximum length of a reply line in bytes. RFC 5321 §4.5.3.1.5 allows 512.
//=> MAX_LINE
const LONGEST_LINE: usize = 4096;

//=> check
pub(super) async fn look(target: &Target, helo_name: Option<&str>) -> Result<(), Fault> {
    hold(target, &mut Smtp::new(helo_name)).await
}

/// The reply that the check is waiting for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
//=> Stage
enum Step {
    Greeting,
    Helo,
    Quit,
}

/// The state of one SMTP check.
#[derive(Debug)]
struct Smtp<'p> {
    helo_name: &'p str,
    step: Step,
    /// The received part of an incomplete line.
    line: Vec<u8>,
}

impl<'p> Smtp<'p> {
    fn new(helo_name: Option<&'p str>) -> Self {
        Self { helo_name: helo_name.unwrap_or(HELO_NAME), step: Step::Greeting, line: Vec::new() }
    }

    /// Handles the last line of a reply.
    fn replied(&mut self, last: &[u8]) -> Result<Turn, Fault> {
        let (answered, expected, next, command) = match self.step {
            Step::Greeting => {
                let helo = [b"HELO ", &*bytes_of(self.helo_name), b"\r\n"].concat();
                ("the connection", "220", Step::Helo, helo)
            }
            Step::Helo => ("HELO", "250", Step::Quit, b"QUIT\r\n".to_vec()),
            Step::Quit => return Ok(Turn::Over(Vec::new())),
        };
        if code_of(last) != Some(expected.as_bytes()) {
            return Err(Fault::Server(format!("{} after {answered}, expected {expected}", quoted(last))));
        }
        self.step = next;
        Ok(Turn::Say(command))
    }
}

/// The three-digit code of a reply's last line, which a space or the end of the line must follow.
fn code_of(line: &[u8]) -> Option<&[u8]> {
    line.split_at_checked(3)
        .filter(|(_, rest)| rest.first().is_none_or(|next| *next == b' '))
        .map(|(code, _)| code)
}

/// Whether more lines of the same reply follow.
fn is_continued(line: &[u8]) -> bool {
    matches!(line, [a, b, c, b'-', ..] if [a, b, c].iter().all(|digit| digit.is_ascii_digit()))
}

impl Dialogue for Smtp<'_> {
    fn begin(&mut self) -> Result<Vec<u8>, Fault> {
        Ok(Vec::new())
    }

    async fn hear(&mut self, bytes: &[u8]) -> Result<Turn, Fault> {
        self.line.extend(bytes);
        let mut output = Vec::new();
        while let Some(end) = self.line.iter().position(|byte| *byte == b'\n') {
            let line: Vec<u8> = self.line.drain(..=end).collect();
            let line = line.trim_ascii_end();
            // Any line is accepted after QUIT.
            if is_continued(line) && self.step != Step::Quit {
                continue;
            }
            match self.replied(line) {
                Ok(Turn::Say(command)) => output.extend(command),
                // keepalived ignores whatever follows a reply in the same read.
                Err(_) if !output.is_empty() => {}
                result => return result,
            }
        }
        if !output.is_empty() {
            self.line.clear();
        }
        if self.line.len() > LONGEST_LINE {
            return Err(Fault::Server(format!("a line without end: {}", quoted(&self.line))));
        }
        Ok(if output.is_empty() { Turn::Listen } else { Turn::Say(output) })
    }

    async fn closed(&mut self) -> Result<(), Fault> {
        Err(Fault::Server(format!("closed the connection without {}", self.missing())))
    }

    fn missing(&self) -> &'static str {
        match self.step {
            Step::Greeting => "greeting",
            Step::Helo => "answer to HELO",
            Step::Quit => "answer to QUIT",
        }
    }
}

#[cfg(test)]
#[path = "smtp_tests.rs"]
mod tests;
