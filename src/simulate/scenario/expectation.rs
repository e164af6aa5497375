//! Parses and evaluates the `--expect` options of a scenario: `one-owner`, `unserved<5s`, `master=b@30.5s`,
//! `traffic=10.0.0.5:80@30s`, `no-server<5s`.

use std::net::SocketAddr;

use vrrpd_model::config::Model;
use vrrpd_model::text::nearest;

use super::balance::real_servers;
use super::error::ArgumentError;
use super::event::number_of;
use super::report::{Change, ExpectationResult, Report, Traffic, VirtualServer};
use super::time::Time;

/// How long two nodes may hold a VIP at once without failing `--expect one-owner`. In a handover both hold it
/// until the old master receives the new master's advert, and slightly longer on a busy machine.
const HANDOVER: Time = Time(std::time::Duration::from_millis(10));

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
                let twice = spans().filter(|(_, span)| span.owners.len() > 1 && span.length() > HANDOVER);
                match twice.max_by_key(|(_, span)| span.length()) {
                    Some((address, span)) => {
                        let (owners, length) = (span.owners.join(" and "), span.length());
                        (false, format!("{owners} had {} for {length} from {}", address.address, span.from))
                    }
                    None => (true, "never two at once".to_owned()),
                }
            }
            Expected::Unserved(limit) => match selected()
                .map(|one| (one.longest_gap(), one))
                .max_by_key(|(gap, _)| *gap)
            {
                Some((None, address)) => (false, format!("nobody ever had {}", address.address)),
                Some((Some(gap), address)) => (gap < *limit, format!("at most {gap} ({})", address.address)),
                None => (false, "there is no address".to_owned()),
            },
            Expected::Traffic { real, at } => {
                let real = real.to_string();
                let now = |server: &VirtualServer| {
                    let span = server.spans.iter().rfind(|span| span.from <= *at);
                    span.is_some_and(|span| !span.directors.is_empty() && span.real_servers.contains(&real))
                };
                match servers.iter().find(|server| now(server)) {
                    Some(server) => (true, format!("it gets some of {}", server.name)),
                    None => (false, "it gets none".to_owned()),
                }
            }
            Expected::NoServer(limit) => {
                let is_lost = |span: &&Traffic| !span.directors.is_empty() && span.real_servers.is_empty();
                let lost = servers.iter().flat_map(|server| {
                    server.spans.iter().filter(is_lost).map(move |span| (span.to.0 - span.from.0, server))
                });
                match lost.max_by_key(|(length, _)| *length) {
                    Some((length, server)) => {
                        (length < limit.0, format!("at most {} ({})", Time(length), server.name))
                    }
                    None => (true, "there always was one".to_owned()),
                }
            }
            Expected::State { state, node, at } => {
                let before = |change: &&Change| {
                    change.node_number == *node && is_selected(&change.instance) && change.at <= *at
                };
                let found = changes.iter().rev().find(before).map_or("off", |change| change.state);
                (found == state, format!("it is {found}"))
            }
        };
        ExpectationResult { expected: self.text.clone(), met, found }
    }
}
