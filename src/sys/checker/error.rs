//! Why a health check probe did not pass, and helpers that format the reason.

use std::io;

use nix::errno::Errno;
use vrrpd_host::resources::shortage;
use vrrpd_proto::balancer::Outcome;

use super::libraries::TlsError;

/// Why a health check probe did not pass, with a message for the log.
#[derive(Clone, Debug, PartialEq, Eq)]
//=> ProbeError
pub(super) enum Fault {
    /// The real server, or the path to it, has failed.
    Server(String),
    /// A local error, which reveals nothing about the real server.
    Host(String),
    /// The `bindto` address is not on this host. That is normal for a VIP on a backup, and a path failure otherwise.
    NoSource(String),
}

impl Fault {
    pub(super) fn server(message: impl Into<String>) -> Self {
        Self::Server(message.into())
    }

    /// A local error during the operation `context`.
    pub(super) fn host(context: &str, error: &io::Error) -> Self {
        Self::Host(format!("{context}: {}", words_of(error)))
    }

    /// The host could not create a thread or a process for the check.
    pub(super) fn not_started(error: &io::Error) -> Self {
        let cause = shortage::cause(error).map_or_else(|| words_of(error), str::to_owned);
        Self::Host(format!("cannot be started: {cause}"))
    }
}

impl From<Fault> for Outcome {
    fn from(failure: Fault) -> Self {
        match failure {
            Fault::Server(message) | Fault::NoSource(message) => Self::Failed(message),
            Fault::Host(message) => Self::Unknown(message),
        }
    }
}

impl From<TlsError> for Fault {
    fn from(error: TlsError) -> Self {
        match error {
            TlsError::Protocol(_)
            | TlsError::Certificate(_)
            | TlsError::ClosedInHandshake
            | TlsError::Transport(_) => Self::Server(error.to_string()),
            TlsError::Library(_)
            | TlsError::Allocation
            | TlsError::Nul(_)
            | TlsError::File { .. }
            | TlsError::ServerName(_) => Self::Host(error.to_string()),
        }
    }
}

/// Describes an I/O error without its number, such as "connection refused".
//=> describe
pub(super) fn words_of(error: &io::Error) -> String {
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
pub(super) fn unreachable(error: &io::Error) -> Fault {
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
        | None => Fault::host("cannot connect", error),
        // The kernel's errors for these two route types do not suggest a route.
        Some(Errno::EINVAL) => Fault::server("invalid argument (blackhole route?)"),
        Some(Errno::EACCES) => Fault::server("permission denied (prohibit route?)"),
        Some(_) => Fault::Server(words_of(error)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    //=> network_errors_fail_the_server_and_local_shortages_do_not
    fn what_the_network_says_fails_the_server_and_what_this_host_says_does_not() {
        let cases = [
            (libc::ECONNREFUSED, Fault::server("connection refused")),
            (libc::EHOSTUNREACH, Fault::server("no route to host")),
            (libc::ENETUNREACH, Fault::server("network is unreachable")),
            (libc::EMFILE, Fault::Host("cannot connect: too many open files".to_owned())),
            (libc::ENOBUFS, Fault::Host("cannot connect: no buffer space available".to_owned())),
            (libc::EINVAL, Fault::server("invalid argument (blackhole route?)")),
            (libc::EACCES, Fault::server("permission denied (prohibit route?)")),
            (libc::EPERM, Fault::server("operation not permitted")),
        ];
        for (number, want) in cases {
            assert_eq!(unreachable(&io::Error::from_raw_os_error(number)), want);
        }
    }

    #[test]
    //=> quoted_output_is_truncated_and_escaped
    fn what_a_server_said_is_cut_and_steers_no_terminal() {
        assert_eq!(quoted(b"220 hello\r\x1b[2J"), "`220 hello\\r\\u{1b}[2J`");
        assert_eq!(quoted(b"gr\xfcn"), "`gr\u{fffd}n`");
        assert_eq!(quoted(&[b'x'; 5000]), format!("`{}...`", "x".repeat(60)));
    }
}
