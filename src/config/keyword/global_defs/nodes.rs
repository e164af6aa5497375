//! The `nodes` keyword, a vrrpd extension that lists the metrics listeners of all nodes of a cluster.

use std::net::{IpAddr, SocketAddr};

use vrrpd_model::config::GlobalDefs;

use crate::draft::GlobalDraft;
use crate::keyword::line::{Line, LineResult, Rejected};
use crate::problem_kind::ProblemKind;
use crate::text::Word;

/// The port that is suggested if no `metrics` line precedes `nodes`.
const USUAL_PORT: u16 = 9165;

/// Parses `nodes <address>:<port> ...`. An invalid line is ignored as a whole, because a partial list would report a
/// VIP that is on an omitted node as being on none.
pub(super) fn nodes(draft: &mut GlobalDraft, line: &mut Line<'_, '_>) -> LineResult {
    line.first()?;
    let port = draft.model.metrics.addresses.first().map_or(USUAL_PORT, SocketAddr::port);
    let (mut nodes, mut listed) = (draft.model.nodes.clone(), Vec::new());
    for word in line.arguments() {
        let address = node_address(word, port)?;
        if listed.contains(&address) {
            line.reject(Rejected::listed_twice("node", word));
            continue;
        }
        listed.push(address);
        if !nodes.contains(&address) {
            nodes.push(address);
        }
        if nodes.len() > GlobalDefs::MAX_NODES {
            let what = format!("lists more than {} nodes; the line is ignored", GlobalDefs::MAX_NODES);
            return Err(line.ignored(word.position, what));
        }
    }
    draft.model.nodes = nodes;
    Ok(())
}

fn node_address(word: &Word, port: u16) -> Result<SocketAddr, Rejected> {
    let (want, suggestion) = match word.parse::<SocketAddr>() {
        Ok(address) if !is_reachable(address.ip().to_canonical()) => (
            "an address at which the other nodes reach this one, such as 192.0.2.1:9165, and not a wildcard, multicast \
             or IPv6 link-local address",
            None,
        ),
        Ok(address) if address.port() != 0 => return Ok((address.ip().to_canonical(), address.port()).into()),
        _ => (
            "a numeric address with a port, such as 192.0.2.1:9165 or [2001:db8::1]:9165",
            correct(word, port),
        ),
    };
    let problem = ProblemKind::NodeAddress { want, found: word.to_string(), suggestion };
    Err(Rejected { position: word.position, problem })
}

/// Whether an address can identify the same host on every node.
fn is_reachable(address: IpAddr) -> bool {
    let is_link_scoped = match address {
        IpAddr::V4(address) => address.is_broadcast(),
        IpAddr::V6(address) => address.is_unicast_link_local(),
    };
    !address.is_unspecified() && !address.is_multicast() && !is_link_scoped
}

/// Guesses what was meant by a URL, a list with commas, an IPv6 address without brackets, or an address without a valid port.
fn correct(word: &str, usual_port: u16) -> Option<String> {
    let mut corrected = Vec::new();
    for part in word.split([',', ';']).filter(|part| !part.is_empty()) {
        let address = guess_address(without_scheme_and_path(part), usual_port)?;
        if !is_reachable(address.ip()) {
            return None;
        }
        corrected.push(address.to_string());
    }

    if corrected.is_empty() { None } else { Some(corrected.join(" ")) }
}

fn without_scheme_and_path(url: &str) -> &str {
    let rest = url.split_once("://").map_or(url, |(_scheme, rest)| rest);
    rest.split_once('/').map_or(rest, |(authority, _path)| authority)
}

/// Parses `ADDRESS` or `ADDRESS:PORT`, where the brackets around an IPv6 address are optional.
fn guess_address(text: &str, usual_port: u16) -> Option<SocketAddr> {
    let with_port = parse_with_port(text, usual_port);
    // `2001:db8::1:9165` is also a valid address without a port.
    if let Some(address) = with_port
        && address.port() == usual_port
    {
        return Some(address);
    }

    match parse_ip(text) {
        Some(ip) => Some(SocketAddr::new(ip, usual_port)),
        None => with_port,
    }
}

/// Parses `ADDRESS:PORT`, replacing an invalid port with `usual_port`.
fn parse_with_port(text: &str, usual_port: u16) -> Option<SocketAddr> {
    let (ip, port) = text.rsplit_once(':')?;
    let port = match port.parse() {
        Ok(0) | Err(_) => usual_port,
        Ok(port) => port,
    };
    Some(SocketAddr::new(parse_ip(ip)?, port))
}

fn parse_ip(text: &str) -> Option<IpAddr> {
    text.trim_matches(['[', ']']).parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Request, read};

    /// Returns the addresses and the messages for `global_defs` with these lines.
    fn parse(lines: &str) -> (Vec<String>, Vec<String>) {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("keepalived.conf");
        std::fs::write(&file, format!("global_defs {{\n{lines}\n}}\n")).unwrap();
        let reading = read(&Request::offline(&file));
        let messages = reading.problems.iter().map(ToString::to_string).collect();
        (reading.model.unwrap().global.nodes.iter().map(ToString::to_string).collect(), messages)
    }

    #[test]
    fn lines_add_up_and_a_node_is_listed_once() {
        let (nodes, messages) =
            parse("@vrrpd nodes 10.0.0.1:1 [2001:db8::1]:2\nnodes [::ffff:10.0.0.1]:1 10.0.0.1:3");
        assert_eq!(nodes, ["10.0.0.1:1", "[2001:db8::1]:2", "10.0.0.1:3"]);
        assert!(messages.is_empty(), "{messages:?}");
        let (nodes, messages) = parse("nodes 10.0.0.1:1 10.0.0.1:1 10.0.0.2:1");
        assert_eq!((nodes.len(), messages.len()), (2, 1));
    }

    #[test]
    fn an_invalid_line_is_ignored_as_a_whole() {
        let list = |count| (1..=count).map(|host| format!("10.0.0.{host}:1")).collect::<Vec<_>>().join(" ");
        assert_eq!(parse(&format!("nodes {}", list(16))).0.len(), 16);
        for (arguments, expected) in [
            (list(17).as_str(), "more than 16 nodes"),
            ("10.0.0.1:1 10.0.0.2", "10.0.0.2:9165"),
            ("10.0.0.1:1 lb2:9165", "a numeric address"),
            ("10.0.0.1:1 0.0.0.0:9165", "wildcard"),
            ("10.0.0.1:1 [fe80::1%2]:9165", "link-local"),
        ] {
            let (nodes, messages) = parse(&format!("nodes {arguments}"));
            assert!(nodes.is_empty() && messages.concat().contains(expected), "{arguments}: {messages:?}");
        }
    }

    #[test]
    fn common_mistakes_get_a_suggestion() {
        for (word, expected) in [
            ("10.0.0.1:0", Some("10.0.0.1:9165")),
            ("10.0.0.1:99999", Some("10.0.0.1:9165")),
            ("10.0.0.1/24", Some("10.0.0.1:9165")),
            ("http://10.0.0.1:80/metrics", Some("10.0.0.1:80")),
            ("10.0.0.1:80,10.0.0.2:80,", Some("10.0.0.1:80 10.0.0.2:80")),
            ("2001:db8::1:9165", Some("[2001:db8::1]:9165")),
            ("2001:db8::1:2", Some("[2001:db8::1:2]:9165")),
            ("[2001:db8::1]", Some("[2001:db8::1]:9165")),
            ("0.0.0.0", None),
            (",", None),
        ] {
            assert_eq!(correct(word, 9165).as_deref(), expected, "{word}");
        }
    }
}
