//! Parses and evaluates the `--expect` options of a scenario: `one-owner`, `unserved<5s`, `master=b@30.5s`,
//! `traffic=10.0.0.5:80@30s`, `no-server<5s`.

use std::net::SocketAddr;

use vrrpd_model::config::Model;
use vrrpd_model::text::nearest;

use super::balance::real_servers;
use super::error::ArgumentError;
use super::event::number_of;
use super::report::{Change, ExpectationResult, Report, VirtualServer};
use super::time::Time;

/// The VRRP states that `--expect` accepts.
const STATES: [&str; 3] = ["master", "backup", "fault"];

/// The accepted forms of `--expect`, for error messages.
const FORMS: &str = "one-owner, unserved<TIME, master=NODE@TIME, traffic=ADDRESS:PORT@TIME or no-server<TIME";

/// A parsed `--expect` option.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Expectation {
    text: String,
    /// The instance that the expectation is about, or `None` for all instances.
    instance: Option<String>,
    what: Expected,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Expected {
    OneOwner,
    Unserved(Time),
    State {
        state: String,
        node: usize,
        at: Time,
    },
    /// `traffic=ADDRESS:PORT@TIME`: the real server gets traffic at this time.
    Traffic {
        real: SocketAddr,
        at: Time,
    },
    /// `no-server<TIME`: a reachable virtual server never lacks real servers for this long.
    NoServer(Time),
}

impl Expectation {
    /// Parses an expectation for a scenario with these node names, configurations and length.
    pub(super) fn parse<'m>(
        argument: &str,
        nodes: &[String],
        models: impl Iterator<Item = &'m Model> + Clone,
        length: Time,
    ) -> Result<Self, ArgumentError> {
        let reals = real_servers(models.clone());
        let mut names: Vec<&str> =
            models.flat_map(|model| &model.instances).map(|instance| instance.name.as_str()).collect();
        names.sort_unstable();
        names.dedup();
        // Instance names may contain dots, so the longest match wins.
        let named = names
            .iter()
            .filter(|name| argument.starts_with(&format!("{name}.")))
            .max_by_key(|name| name.len());
        let rest = named.map_or(argument, |name| &argument[name.len() + 1..]);
        let within_length =
            |at: Time| if at > length { Err(ArgumentError::AfterEnd(length)) } else { Ok(at) };
        let what = match (rest, rest.split_once('<'), rest.split_once('=')) {
            ("one-owner", ..) => Expected::OneOwner,
            (_, Some(("unserved", span)), _) => Expected::Unserved(Time::parse(span)?),
            (_, Some(("no-server", _)), _) if reals.is_empty() => return Err(ArgumentError::NoVirtualServer),
            (_, Some(("no-server", span)), _) => Expected::NoServer(Time::parse(span)?),
            (_, _, Some(("traffic", value))) => {
                let malformed = || ArgumentError::syntax("traffic=ADDRESS:PORT@TIME");
                let (real, at) = value.rsplit_once('@').ok_or_else(malformed)?;
                let real = real.parse().map_err(|_| malformed())?;
                let at = within_length(Time::parse(at)?)?;
                if !reals.contains(&real) {
                    return Err(ArgumentError::unknown_real_server(real, &reals));
                }
                Expected::Traffic { real, at }
            }
            (_, _, Some((state, value))) if STATES.contains(&state) => {
                let (node, at) = value
                    .rsplit_once('@')
                    .ok_or_else(|| ArgumentError::Syntax(format!("{state}=NODE@TIME")))?;
                let node = number_of(node, nodes)?;
                let at = within_length(Time::parse(at)?)?;
                if named.is_none() && names.len() > 1 {
                    let example = format!("{}.{rest}", names[0]);
                    return Err(ArgumentError::AmbiguousInstance { count: names.len(), example });
                }
                Expected::State { state: state.to_owned(), node, at }
            }
            _ => {
                let suggestion =
                    rest.split_once('.').and_then(|(name, _)| nearest(name, names.iter().copied()));
                return Err(match suggestion {
                    Some(suggestion) => ArgumentError::MisspeltInstance(suggestion.to_owned()),
                    None => ArgumentError::syntax(FORMS),
                });
            }
        };
        Ok(Self { text: argument.to_owned(), instance: named.map(|name| (*name).to_owned()), what })
    }

    /// Evaluates the expectation against the results of a scenario.
    pub(super) fn evaluate(&self, report: &Report) -> ExpectationResult {
        let Report { changes, addresses, virtual_servers: servers, .. } = report;
        let is_selected = |name: &str| self.instance.as_deref().is_none_or(|selected| selected == name);
        let selected = || addresses.iter().filter(|address| is_selected(&address.instance));
        let (met, found) = match &self.what {
            Expected::OneOwner => {
                let spans = || selected().flat_map(|one| one.spans.iter().map(move |span| (one, span)));
                let twice = spans().filter(|(_, span)| span.is_split_brain());
                match twice.max_by_key(|(_, span)| span.length()) {
                    Some((address, span)) => {
                        let (owners, length) = (span.owners.join(" and "), span.length());
                        (
                            false,
                            format!(
                                "split brain: {owners} held {} for {length}, starting at {}",
                                address.address, span.from
                            ),
                        )
                    }
                    None => (true, "no split brain".to_owned()),
                }
            }
            Expected::Unserved(limit) => {
                match selected()
                    .map(|one| (one.longest_gap(), one))
                    .max_by_key(|(gap, _)| (gap.is_none(), *gap))
                {
                    Some((None, address)) => (false, format!("no node ever held {}", address.address)),
                    Some((Some(gap), address)) => {
                        (gap < *limit, format!("the longest outage was {gap} ({})", address.address))
                    }
                    None => (false, "no VIP is configured".to_owned()),
                }
            }
            Expected::Traffic { real, at } => {
                let real = real.to_string();
                let now = |server: &VirtualServer| {
                    let spans =
                        server.map_spans(|span, servers| (span.from, servers.contains(real.as_str())));
                    spans.iter().rfind(|(from, _)| from <= at).is_some_and(|(_, gets_traffic)| *gets_traffic)
                };
                match servers.iter().find(|server| now(server)) {
                    Some(server) => (true, format!("{real} gets traffic from {}", server.name)),
                    None => (false, format!("{real} gets no traffic")),
                }
            }
            Expected::NoServer(limit) => {
                let lost = servers.iter().flat_map(|server| {
                    let spans = server.map_spans(|span, servers| {
                        (!span.directors.is_empty() && servers.is_empty()).then(|| (span.length(), server))
                    });
                    spans.into_iter().flatten()
                });
                match lost.max_by_key(|(length, _)| *length) {
                    Some((length, server)) => {
                        (length < *limit, format!("{} had no real server for {length}", server.name))
                    }
                    None => (true, "a real server was always available".to_owned()),
                }
            }
            Expected::State { state, node, at } => {
                let before = |change: &&Change| {
                    change.node_number == *node && is_selected(&change.instance) && change.at <= *at
                };
                let found = changes.iter().rev().find(before).map_or("off", |change| change.state);
                (found == state, format!("{} is {}", report.nodes[*node], found.to_uppercase()))
            }
        };
        ExpectationResult { expected: self.text.clone(), met, found }
    }
}
