//! The ways in which a `probe` line can be invalid.

use vrrpd_model::config::ClientProbeTiming;

/// Why a `probe` line is invalid. Each message also says what to write instead.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum InvalidProbe {
    /// The line ends before a mandatory argument.
    #[error("{0} is missing")]
    Missing(&'static str),
    /// A quote is not closed.
    #[error("a quote is not closed; write a literal `\"` as `\\x22` and a literal `'` as `\\'`")]
    OpenQuote,
    /// An argument has quotes that do not enclose all of it, and that would be removed from its value.
    #[error(
        "quotes inside an argument would be removed; put the whole argument in the other kind of quotes, as in \
         `'\"status\":\"up\"'`, or write a backslash before each inner quote"
    )]
    InnerQuotes,
    /// A `{` outside double quotes has opened a block.
    #[error("`{{` opens a block; put the value in double quotes, or define the `${{NAME}}` that it uses")]
    Brace,
    /// The first argument is neither a kind of probe nor a URL.
    #[error("expected `tcp`, `dns`, `ping`, or a URL that starts with `http://` or `https://`, found `{0}`")]
    UnknownKind(String),
    /// A host name stands where an address is required.
    #[error("`{0}` is a host name, and probes use no resolver; write its IP address, or `localhost`")]
    HostName(String),
    /// The host of a URL is a name.
    #[error(
        "`{0}` is a host name, and probes use no resolver; put its IP address in the URL and add `host {0}`"
    )]
    HostNameInUrl(String),
    /// An address is malformed.
    #[error("expected an IP address or `localhost`, found `{0}`")]
    Address(String),
    /// An address is unspecified, multicast or broadcast.
    #[error("`{0}` is not the address of a single host; write the address on which the host answers")]
    NotUnicast(String),
    /// An IPv6 address lacks the brackets that separate it from a port.
    #[error("the IPv6 address in `{0}` needs brackets, as in `[2001:db8::1]:80`")]
    NoBrackets(String),
    /// A link-local IPv6 address lacks its interface.
    #[error("the link-local address `{0}` needs an interface, as in `{0}%eth0`")]
    NoZone(String),
    /// An address that is not link-local has a `%INTERFACE`.
    #[error("`{0}` is not a link-local IPv6 address, so it takes no `%INTERFACE`")]
    NeedlessZone(String),
    /// The `%INTERFACE` of an address differs from `dev`.
    #[error("`{0}` names another interface than `dev`; remove one of them")]
    OtherInterface(String),
    /// An interface name is malformed.
    #[error("expected an interface name of 1 to 15 characters, found `{0}`")]
    Interface(String),
    /// A `tcp` probe has no port.
    #[error("`{0}` has no port; write ADDRESS:PORT")]
    NoPort(String),
    /// A port is malformed or out of range.
    #[error("expected a port from 1 to 65535, found `{0}`")]
    Port(String),
    /// A `ping` address has a port.
    #[error("`{0}` has a port, which `ping` does not use; remove it, or use `tcp`")]
    NeedlessPort(String),
    /// A URL contains `USER:PASSWORD@`, which the message must not repeat.
    #[error("a URL cannot contain a user or password; use a page without authentication, or `status 401`")]
    Credentials,
    /// The path of a URL contains a character that cannot be sent in a request line.
    #[error("the path contains a space, a control character or a non-ASCII character; percent-encode it")]
    Path,
    /// The value of `host` cannot be sent in a header.
    #[error("expected a host name such as `www.example.com` after `host`, found `{0}`")]
    HostHeader(String),
    /// The value of `status` is malformed or out of range.
    #[error("expected a status code from 100 to 599, or a range such as `200-399`, found `{0}`")]
    Status(String),
    /// An `http://` URL has a `ca_file`.
    #[error("`ca_file` requires an `https://` URL")]
    CaFileWithoutTls,
    /// The `ca_file` cannot be read or contains no certificate.
    #[error("`ca_file` names `{path}`, which {why}")]
    CaFile {
        /// The path of the file.
        path: String,
        /// Why the file is unusable.
        why: String,
    },
    /// The name that a `dns` probe queries is malformed.
    #[error("expected a domain name such as `example.com`, or `.` for the root, found `{0}`")]
    DnsName(String),
    /// The record type of a `dns` probe is unknown.
    #[error("expected A, NS, CNAME, SOA, MX, TXT, AAAA, RRSIG or DNSKEY as the record type, found `{0}`")]
    DnsType(String),
    /// A word after a URL is not an option.
    #[error(
        "unknown option `{0}`; the options are `status`, `host`, `contains` and `ca_file`, and a value with \
         spaces needs quotes"
    )]
    UnknownOption(String),
    /// A word after the text of `send` is not an option.
    #[error(
        "unexpected argument after the text of `send`; a text with spaces needs quotes, and the reply follows `expect`"
    )]
    AfterSend,
    /// An option has no value, or an empty one.
    #[error("`{0}` needs a value")]
    NoValue(String),
    /// An option occurs twice.
    #[error("`{0}` is given twice; write a second line instead")]
    Repeated(String),
    /// A word follows the last argument.
    #[error("unexpected argument `{0}`; `interval`, `timeout` and further probes each need their own line")]
    Surplus(String),
    /// A word in a `client_probe` line is neither an argument nor an option.
    #[error(
        "unexpected argument `{0}`; the options are `interval`, `timeout`, `fall` and `failover`, after `tcp` \
         also `send` and `expect`, and after a URL also `status`, `host`, `contains` and `ca_file`"
    )]
    UnknownClientOption(String),
    /// The `interval` or `timeout` of a `client_probe` is malformed or out of range.
    #[error(
        "expected {} to {} seconds after `{option}`, found {}",
        ClientProbeTiming::TIMES.start().as_secs_f64(),
        ClientProbeTiming::TIMES.end().as_secs_f64(),
        quoted(value)
    )]
    Seconds {
        /// The name of the option.
        option: String,
        /// The argument after it, which is empty at the end of the line.
        value: String,
    },
    /// The `fall` of a `client_probe` is malformed or out of range.
    #[error(
        "expected a whole number from {} to {} after `fall`, found {}",
        ClientProbeTiming::FALLS.start(),
        ClientProbeTiming::FALLS.end(),
        quoted(.0)
    )]
    Fall(String),
    /// `interval`, `timeout`, `fall` or `failover` occurs twice in a `client_probe` line.
    #[error("`{0}` is given twice; remove one of them")]
    RepeatedClientOption(String),
    /// The `probe` of a `vrrp_script` has `failover`.
    #[error(
        "`failover` is an option of `client_probe` only; a failed `vrrp_script` already acts on the instances that \
         track it, so remove the option"
    )]
    FailoverInScript,
}

fn quoted(value: &str) -> String {
    if value.is_empty() { "nothing".to_owned() } else { format!("`{value}`") }
}
