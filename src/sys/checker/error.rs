//! Why a health check probe did not pass, and helpers that format the reason.

use std::io;

use nix::errno::Errno;
use vrrpd_host::resources::shortage;
use vrrpd_proto::balancer::{CheckFailure, Outcome, ScriptEnd, SmtpFault};

use super::tls::TlsError;

/// Why a health check probe did not pass, with a message for the log.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub(super) enum ProbeError {
    /// The real server, or the path to it, has failed.
    Server(String),
    /// A DNS server has responded with an error code.
    DnsResponse(String),
    /// An SMTP server has accepted the connection, but has not sent the expected reply.
    Smtp(String, SmtpFault),
    /// A `MISC_CHECK` script has failed.
    Script(ScriptEnd),
    /// A local error, which reveals nothing about the real server.
    Host(String),
    /// A local error that is likely to be temporary: the host is out of file descriptors, memory or threads.
    Shortage(String),
    /// The health check's source address (`bindto`) is not on this host. This counts as a failed check unless the
    /// address is a VIP, which a backup node normally lacks.
    NoSource(String),
}

impl ProbeError {
    pub(super) fn server(message: impl Into<String>) -> Self {
        Self::Server(message.into())
    }

    /// A local error during the operation `context`.
    pub(super) fn host(context: &str, error: &io::Error) -> Self {
        Self::local(format!("{context}: {}", describe(error)), error)
    }

    /// The host could not create a thread or a process for the check.
    pub(super) fn not_started(error: &io::Error) -> Self {
        let cause = shortage::cause(error).map_or_else(|| describe(error), str::to_owned);
        Self::local(format!("cannot be started: {cause}"), error)
    }

    fn local(message: String, error: &io::Error) -> Self {
        if shortage::is_shortage(error) { Self::Shortage(message) } else { Self::Host(message) }
    }
}

impl From<ProbeError> for Outcome {
    fn from(failure: ProbeError) -> Self {
        match failure {
            ProbeError::Server(message)
            | ProbeError::DnsResponse(message)
            | ProbeError::NoSource(message) => Self::Failed(message.as_str().into()),
            ProbeError::Smtp(message, fault) => {
                Self::Failed(CheckFailure::Network { reason: message.into(), smtp: Some(fault) })
            }
            ProbeError::Script(end) => Self::Failed(end.into()),
            ProbeError::Host(message) | ProbeError::Shortage(message) => Self::Unknown(message),
        }
    }
}

impl From<TlsError> for ProbeError {
    fn from(error: TlsError) -> Self {
        match error {
            TlsError::Protocol(_)
            | TlsError::Certificate(_)
            | TlsError::Defect(_)
            | TlsError::ClosedInHandshake
            | TlsError::Transport(_) => Self::Server(error.to_string()),
            TlsError::Setup(_) | TlsError::Nul | TlsError::File { .. } | TlsError::ServerName(_) => {
                Self::Host(error.to_string())
            }
        }
    }
}

/// Describes an I/O error without its number, such as "connection refused".
pub(super) fn describe(error: &io::Error) -> String {
    let number = error.raw_os_error().map(Errno::from_raw);
    number.map_or_else(|| error.to_string(), |number| number.desc().to_lowercase())
}

/// Quotes the start of a server's output on one line, with control characters escaped.
pub(super) fn quoted(bytes: &[u8]) -> String {
    const SHOWN: usize = 60;
    let begin = String::from_utf8_lossy(bytes.get(..4 * SHOWN).unwrap_or(bytes));
    let mut line = String::from("`");
    for character in begin.chars().take(SHOWN) {
        if character.is_control() { line.extend(character.escape_default()) } else { line.push(character) }
    }
    line + if begin.chars().nth(SHOWN).is_some() { "...`" } else { "`" }
}

/// Classifies an error from `connect` or `send`. Only a shortage of local resources is not a failure of the path to the
/// real server.
pub(super) fn unreachable(error: &io::Error) -> ProbeError {
    match error.raw_os_error().map(Errno::from_raw) {
        Some(
            Errno::ENOMEM
            | Errno::ENOBUFS
            | Errno::EAGAIN
            | Errno::EMFILE
            | Errno::ENFILE
            | Errno::EADDRINUSE
            | Errno::EINTR,
        )
        | None => ProbeError::host("cannot connect", error),
        // The kernel's error messages for these two route types do not mention routing.
        Some(Errno::EINVAL) => ProbeError::server("invalid argument (blackhole route?)"),
        Some(Errno::EACCES) => ProbeError::server("permission denied (prohibit route?)"),
        Some(_) => ProbeError::Server(describe(error)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn network_errors_fail_the_server_and_local_shortages_do_not() {
        let cases = [
            (libc::ECONNREFUSED, ProbeError::server("connection refused")),
            (libc::EHOSTUNREACH, ProbeError::server("no route to host")),
            (libc::ENETUNREACH, ProbeError::server("network is unreachable")),
            (libc::EMFILE, ProbeError::Shortage("cannot connect: too many open files".to_owned())),
            (libc::ENOBUFS, ProbeError::Host("cannot connect: no buffer space available".to_owned())),
            (libc::EINVAL, ProbeError::server("invalid argument (blackhole route?)")),
            (libc::EACCES, ProbeError::server("permission denied (prohibit route?)")),
            (libc::EPERM, ProbeError::server("operation not permitted")),
        ];
        for (number, want) in cases {
            assert_eq!(unreachable(&io::Error::from_raw_os_error(number)), want);
        }
    }

    #[test]
    fn quoted_output_is_truncated_and_escaped() {
        assert_eq!(quoted(b"220 hello\r\x1b[2J"), "`220 hello\\r\\u{1b}[2J`");
        assert_eq!(quoted(b"gr\xfcn"), "`gr\u{fffd}n`");
        assert_eq!(quoted(&[b'x'; 5000]), format!("`{}...`", "x".repeat(60)));
    }
}
