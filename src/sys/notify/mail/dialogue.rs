//! The SMTP client state machine (RFC 5321), with keepalived's command sequence and without I/O.

use super::envelope::Mail;

/// The SMTP command whose reply is expected next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    Greeting,
    Helo,
    From,
    /// `RCPT TO` for the recipient with this index.
    Recipient(usize),
    Data,
    Body,
}

impl Step {
    /// keepalived's name of the SMTP command, for the log.
    fn name(self) -> &'static str {
        match self {
            Self::Greeting => "(E)SMTP",
            Self::Helo => "HELO",
            Self::From => "MAIL",
            Self::Recipient(_) => "RCPT",
            Self::Data => "DATA",
            Self::Body => "BODY",
        }
    }
}

/// What the SMTP client does after a reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Next {
    /// Send this text to the SMTP server and wait for its reply.
    Write(String),
    /// The SMTP server rejected one recipient permanently. Send the given command and continue without that recipient.
    Without(String, UnexpectedReply),
    /// The server has accepted the mail for the recipients that it did not reject. Send `QUIT`.
    Done,
    /// The server rejected the mail. Send `QUIT`.
    Failed(UnexpectedReply),
}

/// An unexpected SMTP reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("Error processing {} cmd. SMTP status code = {code}", step.name())]
pub(super) struct UnexpectedReply {
    pub(super) step: Step,
    pub(super) code: u16,
}

impl UnexpectedReply {
    /// Whether the server may accept the same mail later (RFC 5321 §4.2.1).
    pub(super) fn is_temporary(self) -> bool {
        !(500..600).contains(&self.code)
    }
}

/// The SMTP transaction for one mail.
#[derive(Debug)]
pub(super) struct Dialogue<'m> {
    mail: &'m Mail,
    step: Step,
    /// Number of recipients that the server has accepted.
    accepted: usize,
    /// Recipients that were rejected temporarily.
    deferred: Vec<String>,
    /// The SMTP server's first temporary rejection of a recipient of this mail.
    deferral: Option<UnexpectedReply>,
    /// Recipients that were rejected permanently.
    refused: Vec<String>,
}

impl<'m> Dialogue<'m> {
    pub(super) fn new(mail: &'m Mail) -> Self {
        let (deferred, refused) = (Vec::new(), Vec::new());
        Self { mail, step: Step::Greeting, accepted: 0, deferred, deferral: None, refused }
    }

    /// Handles the status code of an SMTP reply, and returns what the client must do next.
    pub(super) fn reply(&mut self, code: u16) -> Next {
        let rejection = UnexpectedReply { step: self.step, code };
        let ok = match self.step {
            Step::Greeting => code == 220,
            Step::Data => code == 354,
            Step::Helo | Step::From | Step::Recipient(_) | Step::Body => (250..=252).contains(&code),
        };
        match self.step {
            Step::Recipient(number) => self.recipient(number, ok, rejection),
            Step::Greeting | Step::Helo | Step::From | Step::Data | Step::Body if ok => self.advance(),
            Step::Greeting | Step::Helo | Step::From | Step::Data | Step::Body => Next::Failed(rejection),
        }
    }

    /// Whether the next reply is the one to the mail's text, which the server may deliver even if no reply arrives.
    pub(super) fn awaits_confirmation(&self) -> bool {
        self.step == Step::Body
    }

    /// The recipients for the next delivery attempt. `taken` is whether the SMTP server accepted the mail in
    /// this attempt.
    pub(super) fn left_over(self, taken: bool) -> Vec<String> {
        if taken {
            return self.deferred;
        }
        self.mail.recipients.iter().filter(|address| !self.refused.contains(address)).cloned().collect()
    }

    /// The first temporary rejection of a recipient, if any.
    pub(super) fn deferral(&self) -> Option<UnexpectedReply> {
        self.deferral
    }

    fn recipient(&mut self, number: usize, ok: bool, rejection: UnexpectedReply) -> Next {
        self.accepted += usize::from(ok);
        let address = self.mail.recipients.get(number).cloned();
        if !ok && rejection.is_temporary() {
            self.deferred.extend(address);
            self.deferral.get_or_insert(rejection);
        } else if !ok {
            self.refused.extend(address);
        }
        let last = number + 1 >= self.mail.recipients.len();
        if last && self.accepted == 0 {
            // Prefer a temporary rejection, so that the mail is retried.
            return Next::Failed(self.deferral.unwrap_or(rejection));
        }
        match self.advance() {
            Next::Write(line) if !ok && !rejection.is_temporary() => Next::Without(line, rejection),
            next => next,
        }
    }

    fn advance(&mut self) -> Next {
        let (step, line) = match self.step {
            Step::Greeting => (Step::Helo, format!("HELO {}\r\n", self.mail.helo)),
            Step::Helo => (Step::From, format!("MAIL FROM:<{}>\r\n", self.mail.sender)),
            Step::From => self.next_recipient(0),
            Step::Recipient(number) => self.next_recipient(number + 1),
            Step::Data => (Step::Body, self.mail.text.clone()),
            Step::Body => return Next::Done,
        };
        self.step = step;
        Next::Write(line)
    }

    fn next_recipient(&self, number: usize) -> (Step, String) {
        match self.mail.recipients.get(number) {
            Some(address) => (Step::Recipient(number), format!("RCPT TO:<{address}>\r\n")),
            None => (Step::Data, "DATA\r\n".to_owned()),
        }
    }
}
