//! Finds the hosts that a health check contacts.

use std::net::{IpAddr, Ipv4Addr};

use vrrpd_host::script::{commands, file_name};
use vrrpd_model::config::{HttpProbe, Probe, Test};

use super::command_line::{CommandLine, shell_words};

/// Programs that contact an address among their arguments.
const CLIENTS: &[&str] = &[
    "curl",
    "wget",
    "nc",
    "ncat",
    "netcat",
    "socat",
    "telnet",
    "openssl",
    "dig",
    "drill",
    "kdig",
    "host",
    "nslookup",
    "mysql",
    "mysqladmin",
    "mariadb",
    "mariadb-admin",
    "psql",
    "pg_isready",
    "redis-cli",
    "valkey-cli",
    "ldapsearch",
    "check_http",
    "check_tcp",
    "tcping",
    "nmap",
];
const PINGS: &[&str] = &["ping", "ping4", "ping6", "fping", "fping6"];
/// Programs that only look an address up on this host, as in `ip addr | grep ADDRESS`.
const INSPECTORS: &[&str] =
    &["ip", "grep", "egrep", "fgrep", "awk", "ss", "netstat", "lsof", "ipvsadm", "test"];
/// Options whose value is a destination for any program.
const HOST_OPTIONS: &[&str] = &["-h", "-H", "--host", "--hostname", "--server"];
/// Options of clients whose value is not the destination.
const OTHER_OPTIONS: &[&str] =
    &["--interface", "--bind-address", "--source", "--noproxy", "--referer", "-servername"];
/// Options with which a client does not connect to the host in its URL.
const DIVERTING_OPTIONS: &[&str] = &["--connect-to", "--unix-socket", "--proxy"];

/// A host that a health check contacts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Destination {
    pub(super) address: IpAddr,
    pub(super) port: Option<u16>,
    pub(super) request: Request,
    /// Whether the program is unknown, so that it may use the address only under some condition.
    pub(super) is_guess: bool,
}

/// What a health check sends to a [`Destination`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Request {
    Ping,
    /// An HTTP request. The path has no query.
    Http {
        tls: bool,
        path: String,
    },
    Other,
}

impl Destination {
    fn new(address: IpAddr, port: Option<u16>, request: Request) -> Self {
        Self { address, port, request, is_guess: false }
    }

    /// Returns the destinations that decide the result of `test`, as far as the configuration shows them.
    pub(super) fn all_of(test: &Test) -> Vec<Self> {
        match test {
            Test::Probes(probes) | Test::Ranking(probes) => probes.iter().flat_map(of_probe).collect(),
            Test::Readable(path) => of_device(path).into_iter().collect(),
            Test::Run(command) => of_command_line(CommandLine::new(&command.argv)),
        }
    }

    pub(super) fn is_ping(&self) -> bool {
        self.request == Request::Ping
    }
}

fn of_probe(probe: &Probe) -> Vec<Destination> {
    let request = match probe {
        Probe::Ping(_) => Request::Ping,
        Probe::Http(http) => http_request(http.tls, &http.path),
        Probe::Tcp(_) | Probe::Exchange(_) | Probe::Dns(_) => Request::Other,
    };
    let port = probe.endpoint().map(|endpoint| endpoint.port);
    let addresses = probe.hosts().iter().filter_map(|host| host.addresses().first());
    addresses.map(|address| Destination::new(*address, port, request.clone())).collect()
}

fn http_request(tls: bool, target: &str) -> Request {
    let path = target.split('?').next().unwrap_or_default();
    Request::Http { tls, path: path.trim_start_matches('/').to_owned() }
}

fn of_command_line(line: CommandLine<'_>) -> Vec<Destination> {
    let text = line.shell_text().unwrap_or_default();
    let mut found: Vec<Destination> = shell_words(text).filter_map(of_device).collect();
    for words in commands(line.words()) {
        let is_inspector = words.iter().any(|word| INSPECTORS.contains(&file_name(word)));
        if !is_inspector {
            found.extend(of_command(&words));
        } else if words.iter().any(|word| word.contains(['.', ':']) && parse(word.trim()).is_some()) {
            // The check probably contacts the address only while this node has it.
            return Vec::new();
        }
    }

    let has_alternative =
        text.contains("||") && found.windows(2).any(|pair| pair[0].address != pair[1].address);
    let is_negated = shell_words(text).any(|word| word == "!") || text.contains("&& exit 1");
    if has_alternative || is_negated { Vec::new() } else { found }
}

fn of_command(words: &[String]) -> Vec<Destination> {
    if words.iter().any(|word| DIVERTING_OPTIONS.contains(&word.as_str())) {
        return Vec::new();
    }

    // A wrapper such as `timeout` or `sudo` may come first.
    let client =
        words.iter().map(|word| file_name(word)).find(|name| CLIENTS.contains(name) || PINGS.contains(name));
    let mut found = Vec::new();
    for pair in words.windows(2) {
        let [previous, word] = pair else { continue };
        let destination = match client {
            Some(client) => client_argument(client, previous, word),
            None => unknown_argument(previous, word),
        };
        if previous == "--resolve" {
            return destination.into_iter().collect();
        }
        found.extend(destination);
    }

    // Beside a loopback address, another one is a header or a name to look up.
    if found.iter().any(|destination| destination.address.is_loopback()) {
        found.retain(|destination| destination.address.is_loopback());
    }
    found
}

fn client_argument(client: &str, previous: &str, word: &str) -> Option<Destination> {
    if PINGS.contains(&client) {
        let address = parse_host(word).filter(|_| !matches!(previous, "-I" | "-S"))?;
        return Some(Destination::new(address, None, Request::Ping));
    }

    let word = match (client, previous) {
        (_, option) if OTHER_OPTIONS.contains(&option) => return None,
        ("nc" | "ncat" | "netcat", "-s") => return None,
        ("dig" | "drill" | "kdig", _) => word.strip_prefix('@')?,
        // The first argument is the name to look up.
        ("host" | "nslookup", _) if file_name(previous) == client => return None,
        ("curl", "--resolve") => word.splitn(3, ':').nth(2)?,
        ("socat", _) if word.starts_with(['T', 't', 'U', 'u', 'O', 'o']) => word.split_once(':')?.1,
        _ => attached_host(word).unwrap_or(word),
    };
    parse(word)
}

/// An unknown program may get the VIP to find out whether it runs on the master, so a bare address is no destination.
fn unknown_argument(previous: &str, word: &str) -> Option<Destination> {
    let attached = attached_host(word);
    let destination = parse(attached.or(word.strip_prefix("--url=")).unwrap_or(word))?;
    let is_named = attached.is_some() || HOST_OPTIONS.contains(&previous);
    (is_named || destination.port.is_some()).then_some(Destination { is_guess: true, ..destination })
}

/// Returns the value in a word such as `--host=ADDRESS` or `-hADDRESS`.
fn attached_host(word: &str) -> Option<&str> {
    match word.split_once('=') {
        Some((option, value)) if option == "host" || HOST_OPTIONS.contains(&option) => Some(value),
        _ => word.strip_prefix("-h").filter(|value| !value.is_empty()),
    }
}

/// Parses bash's `/dev/tcp/HOST/PORT`.
fn of_device(path: &str) -> Option<Destination> {
    let (host, port) = path.strip_prefix("/dev/tcp/")?.split_once('/')?;
    Some(Destination::new(parse_host(host)?, port.parse().ok(), Request::Other))
}

/// Parses `[SCHEME://][USER@]HOST[:PORT][/PATH]`.
fn parse(word: &str) -> Option<Destination> {
    let (scheme, rest) = word.split_once("://").unwrap_or(("", word));
    if !scheme.chars().all(|c| c.is_ascii_alphanumeric()) {
        return None;
    }
    let (authority, target) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    let endpoint = authority.rsplit('@').next()?;

    let (address, port) = match parse_host(endpoint) {
        Some(address) => (address, None),
        None => {
            let (host, port) = endpoint.rsplit_once(':')?;
            (parse_host(host)?, Some(port.split(',').next()?.parse().ok()?))
        }
    };
    if !matches!(scheme, "http" | "https") {
        return Some(Destination::new(address, port, Request::Other));
    }
    let tls = scheme == "https";
    Some(Destination::new(address, port.or(Some(HttpProbe::default_port(tls))), http_request(tls, target)))
}

fn parse_host(host: &str) -> Option<IpAddr> {
    if host == "localhost" {
        return Some(Ipv4Addr::LOCALHOST.into());
    }
    let host = host.strip_prefix('[').map_or(Some(host), |host| host.strip_suffix(']'))?;
    host.split('%').next()?.parse().ok()
}
