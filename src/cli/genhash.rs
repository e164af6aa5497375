//! Parses the options that follow `-T` or `--genhash`, which are those of keepalived's `genhash`.

use std::ffi::{OsStr, OsString};
use std::net::IpAddr;
use std::str::FromStr;
use std::time::Duration;

use clap::{CommandFactory, Parser};
use vrrpd_model::config::virtual_server::{HttpProtocol, Url};
use vrrpd_model::text::visible;
use vrrpd_model::units::parse_duration;
use vrrpd_proto::balancer::{Target, UrlProbe};

use super::outcome::visible_lines;
use super::stream::Stream;
use super::{Outcome, getopt, help};
use crate::exit::Exit;

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(60);

/// The parsed arguments of `--genhash`: the page whose digest is to be printed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Genhash {
    pub target: Target,
    pub probe: UrlProbe,
    /// Also print the server's response.
    pub verbose: bool,
}

impl Genhash {
    /// Fetches the web page and returns its MD5 digest as the text to print. `drop_privileges` is called before the
    /// response is read.
    pub fn run(&self, drop_privileges: fn()) -> Outcome {
        let (out, err) =
            vrrpd_sys::checker::genhash(&self.target, &self.probe, self.verbose, drop_privileges);
        // The header comes from the server. Its line endings stay, because keepalived prints them too.
        let escape = |line: &str| match line.strip_suffix('\r') {
            Some(line) => format!("{}\r", visible(line)),
            None => visible(line).into_owned(),
        };
        let out = out.split('\n').map(escape).collect::<Vec<_>>().join("\n");
        Outcome { out, err: visible_lines(&err), status: Exit::Success }
    }
}

// A doc comment here would become the first line of the help.
#[derive(Debug, Parser)]
#[command(about = "Print the MD5 digest of a web page, for the `digest` keyword of HTTP_GET and SSL_GET")]
#[command(name = "genhash", no_binary_name = true, args_override_self = true)]
#[command(disable_help_flag = true, disable_version_flag = true)]
#[command(override_usage = "vrrpd --genhash [-S] -s ADDRESS -p PORT -u URL [OPTION...]")]
#[command(after_help = "Example:\n  vrrpd --genhash -s 10.0.1.5 -p 80 -u /health")]
struct Flags {
    /// Connect with TLS
    #[arg(short = 'S', long)]
    use_ssl: bool,
    /// Send the virtual host as the TLS server name (SNI)
    #[arg(short = 'I', long)]
    use_sni: bool,
    /// IP address of the server
    #[arg(short = 's', long, value_name = "ADDRESS")]
    server: Option<OsString>,
    /// TCP port of the server
    #[arg(short = 'p', long, value_name = "PORT")]
    port: Option<OsString>,
    /// Path of the page
    #[arg(short = 'u', long, value_name = "URL")]
    url: Option<OsString>,
    /// Host header of the request [default: address and port]
    #[arg(short = 'V', long, value_name = "NAME")]
    use_virtualhost: Option<OsString>,
    /// Also print the server's response
    #[arg(short = 'v', long)]
    verbose: bool,
    /// Print this help
    #[arg(short = 'h', long)]
    help: bool,
    /// Firewall mark of the packets
    #[arg(short = 'm', long, value_name = "MARK")]
    fwmark: Option<OsString>,
    /// HTTP version: 1.0, 1.0c (with `Connection: close`) or 1.1 [default: 1.0]
    #[arg(short = 'P', long, value_name = "VERSION")]
    protocol: Option<OsString>,
    /// Give up after this time, such as 10s or 500ms [default: 60s]
    #[arg(short = 't', long, value_name = "DURATION")]
    timeout: Option<OsString>,
    #[arg(hide = true)]
    operands: Vec<OsString>,
}

/// Parses the arguments after `-T`.
///
/// # Errors
/// The error message followed by the help, with status 1. `-h` exits with status 1 too, as in keepalived.
pub(super) fn parse(args: impl IntoIterator<Item = OsString>) -> Result<Genhash, Outcome> {
    read(args).map_err(|message| {
        let terminal = Stream::Stderr.terminal();
        let usage = Flags::command().term_width(terminal.text_width()).render_help();
        let err = visible_lines(&message) + &help::render(&usage, terminal);
        Outcome { err, status: Exit::Failure, ..Outcome::default() }
    })
}

fn read(args: impl IntoIterator<Item = OsString>) -> Result<Genhash, String> {
    let flags: Flags = getopt::parse(args).map_err(|error| error.to_string())?;
    if !flags.operands.is_empty() {
        return Err(format!("Unexpected argument(s): {}", flags.operands.join(OsStr::new(" ")).display()));
    }
    // An empty message prints only the help.
    if flags.help {
        return Err(String::new());
    }
    let (Some(server), Some(port), Some(url)) = (flags.server, flags.port, flags.url) else {
        return Err(String::new());
    };

    let address = parse_address(&server)?;
    let port = parse_port(&port)?;
    let protocol = match flags.protocol {
        Some(arg) => parse_protocol(&arg)?,
        None => HttpProtocol::V1_0,
    };
    let fwmark = match flags.fwmark {
        Some(arg) => parse_fwmark(&arg)?,
        None => 0,
    };
    let timeout = match flags.timeout {
        Some(arg) => parse_timeout(&arg)?,
        None => DEFAULT_TIMEOUT,
    };

    let target = Target { address, port, source: None, source_port: 0, interface: None, fwmark, timeout };
    let virtualhost = flags.use_virtualhost.map(|name| name.to_string_lossy().into_owned());
    let probe = UrlProbe {
        tls: flags.use_ssl,
        sni: if flags.use_sni { virtualhost.clone() } else { None },
        virtualhost,
        protocol,
        tls_compliant: false,
        url: Url { path: url.to_string_lossy().into_owned(), ..Url::default() },
    };
    Ok(Genhash { target, probe, verbose: flags.verbose })
}

fn parse_address(arg: &OsStr) -> Result<IpAddr, String> {
    parse_value(arg).ok_or_else(|| format!("server should be an IP, not {}", arg.display()))
}

fn parse_port(arg: &OsStr) -> Result<u16, String> {
    match parse_value(arg) {
        None => Err(format!("invalid port number '{}'", arg.display())),
        Some(0) => Err("invalid port number '0'".to_owned()),
        Some(port) => Ok(port),
    }
}

fn parse_protocol(arg: &OsStr) -> Result<HttpProtocol, String> {
    match arg.to_string_lossy().as_ref() {
        "1.0" => Ok(HttpProtocol::V1_0),
        "1.0c" | "1.0C" => Ok(HttpProtocol::V1_0Close),
        "1.1" => Ok(HttpProtocol::V1_1),
        other => Err(format!("invalid HTTP protocol version '{other}'")),
    }
}

fn parse_fwmark(arg: &OsStr) -> Result<u32, String> {
    parse_value(arg).ok_or_else(|| format!("invalid fwmark '{}'", arg.display()))
}

fn parse_timeout(arg: &OsStr) -> Result<Duration, String> {
    // keepalived accepts a plus sign, and at most `u32::MAX` seconds.
    let timeout = arg.to_str().and_then(|arg| parse_duration(arg.strip_prefix('+').unwrap_or(arg)));
    let timeout = timeout.filter(|timeout| u32::try_from(timeout.as_secs()).is_ok());
    timeout.ok_or_else(|| format!("invalid timeout '{}'", arg.display()))
}

fn parse_value<T: FromStr>(arg: &OsStr) -> Option<T> {
    arg.to_str()?.parse().ok()
}
