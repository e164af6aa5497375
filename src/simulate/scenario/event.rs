//! Parses the events of a scenario from their command-line form: `a@5s`, `a-b@10s+4s`, `chk=fail@b@20s`.

use std::net::SocketAddr;

use vrrpd_model::text::nearest;

use super::error::ArgumentError;
use super::time::Time;

/// The command-line option that specifies an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// `--kill`: a node loses power.
    Kill,
    /// `--crash`: all daemon processes of a node are killed, and its addresses stay.
    Crash,
    /// `--stop`: the daemon of a node stops in an orderly way.
    Stop,
    /// `--freeze`: a node is suspended.
    Freeze,
    /// `--cut`: two nodes cannot reach each other.
    Cut,
    /// `--script`: the result of a track script changes.
    Script,
    /// `--bfd`: the path of a BFD session fails or recovers.
    Bfd,
    /// `--server`: a real server stops or starts responding.
    Server,
}

impl Kind {
    /// Returns the option's name, such as `--kill`.
    pub(super) fn option(self) -> &'static str {
        match self {
            Self::Kill => "--kill",
            Self::Crash => "--crash",
            Self::Stop => "--stop",
            Self::Freeze => "--freeze",
            Self::Cut => "--cut",
            Self::Script => "--script",
            Self::Bfd => "--bfd",
            Self::Server => "--server",
        }
    }

    /// Returns the argument syntax of this `--simulate` event option, such as `NODE@TIME[+TIME]`, for error messages.
    fn syntax(self) -> &'static str {
        match self {
            Self::Kill | Self::Crash | Self::Stop | Self::Freeze => "NODE@TIME[+TIME]",
            Self::Cut => "NODE-NODE@TIME[+TIME]",
            Self::Script => "CHECK=fail|ok@NODE@TIME[+TIME]",
            Self::Bfd => "NAME=down|up@NODE@TIME[+TIME]",
            Self::Server => "ADDRESS:PORT=fail|ok[@NODE]@TIME[+TIME]",
        }
    }
}

/// The effect of a scenario event. Nodes are identified by their index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Effect {
    Kill(usize),
    Crash(usize),
    Stop(usize),
    Freeze(usize),
    Cut(usize, usize),
    Script {
        node: usize,
        name: String,
        passes: bool,
    },
    Session {
        node: usize,
        name: String,
        up: bool,
    },
    /// A real server starts or stops responding, to one node or to all nodes.
    Server {
        node: Option<usize>,
        real: SocketAddr,
        passes: bool,
    },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Event {
    pub(super) effect: Effect,
    pub(super) at: Time,
    /// When a simulated fault ends: the node starts again, the link is restored, or the script's result reverts.
    pub(super) until: Option<Time>,
}

impl Event {
    /// Parses the argument of an event option. `nodes` lists the valid node names.
    pub(super) fn parse(kind: Kind, argument: &str, nodes: &[String]) -> Result<Self, ArgumentError> {
        let malformed = || ArgumentError::syntax(kind.syntax());
        let (target, when) = argument.rsplit_once('@').ok_or_else(malformed)?;
        let (at, duration) = when.split_once('+').map_or((when, None), |(at, span)| (at, Some(span)));
        let at = Time::parse(at)?;
        let duration = duration.map(Time::parse).transpose()?;
        let node = |name: &str| number_of(name, nodes);
        let effect = match kind {
            Kind::Kill => Effect::Kill(node(target)?),
            Kind::Crash => Effect::Crash(node(target)?),
            Kind::Stop => Effect::Stop(node(target)?),
            Kind::Freeze => Effect::Freeze(node(target)?),
            Kind::Cut => {
                let (one, other) = parse_pair(target, nodes)?;
                Effect::Cut(one, other)
            }
            Kind::Script | Kind::Bfd => {
                let (assignment, node_name) = target.rsplit_once('@').ok_or_else(malformed)?;
                let (name, result) = assignment.rsplit_once('=').ok_or_else(malformed)?;
                let (node, name) = (node(node_name)?, name.to_owned());
                match kind {
                    Kind::Bfd => Effect::Session { node, name, up: is_up(result)? },
                    _ => Effect::Script { node, name, passes: passes(result)? },
                }
            }
            Kind::Server => {
                let (real, rest) = target.split_once('=').ok_or_else(malformed)?;
                let (result, node_name) =
                    rest.split_once('@').map_or((rest, None), |(result, name)| (result, Some(name)));
                let real = real.parse().map_err(|_| ArgumentError::NotSocketAddress(real.to_owned()))?;
                let node = node_name.map(node).transpose()?;
                Effect::Server { node, real, passes: passes(result)? }
            }
        };
        Ok(Self { effect, at, until: duration.map(|span| Time(at.0 + span.0)) })
    }
}

fn passes(result: &str) -> Result<bool, ArgumentError> {
    match result {
        "ok" => Ok(true),
        "fail" => Ok(false),
        other => Err(ArgumentError::NotOkOrFail(other.to_owned())),
    }
}

fn is_up(state: &str) -> Result<bool, ArgumentError> {
    match state {
        "up" => Ok(true),
        "down" => Ok(false),
        other => Err(ArgumentError::NotUpOrDown(other.to_owned())),
    }
}

/// Returns the number of the node with this name. The error suggests a similar name.
pub(super) fn number_of(name: &str, nodes: &[String]) -> Result<usize, ArgumentError> {
    nodes.iter().position(|node| node == name).ok_or_else(|| {
        let name = name.to_owned();
        match nearest(&name, nodes.iter().map(String::as_str)).map(str::to_owned) {
            Some(suggestion) => ArgumentError::MisspeltNode { name, suggestion },
            None => ArgumentError::UnknownNode { name, nodes: nodes.to_vec() },
        }
    })
}

/// Parses `NODE-NODE`, where the node names may contain hyphens themselves.
fn parse_pair(argument: &str, nodes: &[String]) -> Result<(usize, usize), ArgumentError> {
    let is_node = |name: &str| nodes.iter().any(|node| node == name);
    let mut splits = argument.match_indices('-').map(|(at, _)| (&argument[..at], &argument[at + 1..]));
    // If no split yields two nodes, the error is about the first split.
    let split = splits.clone().find(|(one, other)| is_node(one) && is_node(other)).or_else(|| splits.next());
    let (one, other) = split.ok_or_else(|| ArgumentError::syntax("two nodes with a hyphen between them"))?;
    let (one, other) = (number_of(one, nodes)?, number_of(other, nodes)?);
    if one == other { Err(ArgumentError::SameNode) } else { Ok((one, other)) }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn names() -> Vec<String> {
        ["a", "lb-1", "lb-2"].map(str::to_owned).to_vec()
    }

    fn seconds(seconds: u64) -> Time {
        Time(Duration::from_secs(seconds))
    }

    #[test]
    fn events_name_nodes_and_times() {
        let cases = [
            (Kind::Kill, "a@5s", Effect::Kill(0), 5, None),
            (Kind::Freeze, "lb-1@30s+4s", Effect::Freeze(1), 30, Some(34)),
            (Kind::Cut, "a-lb-1@10s", Effect::Cut(0, 1), 10, None),
            (Kind::Cut, "lb-1-lb-2@10s+1m", Effect::Cut(1, 2), 10, Some(70)),
            (
                Kind::Server,
                "10.0.0.5:80=fail@20s+5s",
                Effect::Server { node: None, real: "10.0.0.5:80".parse().unwrap(), passes: false },
                20,
                Some(25),
            ),
            (
                Kind::Server,
                "[fd00::5]:80=fail@lb-1@20s",
                Effect::Server { node: Some(1), real: "[fd00::5]:80".parse().unwrap(), passes: false },
                20,
                None,
            ),
            (
                Kind::Bfd,
                "wan=down@lb-1@20s",
                Effect::Session { node: 1, name: "wan".to_owned(), up: false },
                20,
                None,
            ),
            (
                Kind::Script,
                "chk=fail@a@20s",
                Effect::Script { node: 0, name: "chk".to_owned(), passes: false },
                20,
                None,
            ),
        ];
        for (kind, argument, what, at, until) in cases {
            let event = Event { effect: what, at: seconds(at), until: until.map(seconds) };
            assert_eq!(Event::parse(kind, argument, &names()), Ok(event), "{argument}");
        }
    }

    #[test]
    fn errors_name_the_option_and_its_argument() {
        let cases = [
            (Kind::Kill, "a", "--kill a: expected NODE@TIME[+TIME]"),
            (Kind::Kill, "lb-3@5s", "--kill lb-3@5s: no node `lb-3`; did you mean `lb-1`?"),
            (Kind::Kill, "a@soon", "--kill a@soon: `soon` is not a duration such as 5s, 300ms or 1m30s"),
            (Kind::Cut, "a-a@5s", "--cut a-a@5s: expected two different nodes"),
            (Kind::Cut, "a@5s", "--cut a@5s: expected two nodes with a hyphen between them"),
            (Kind::Script, "chk@a@5s", "--script chk@a@5s: expected CHECK=fail|ok@NODE@TIME[+TIME]"),
            (Kind::Server, "web=fail@5s", "--server web=fail@5s: expected ADDRESS:PORT, found `web`"),
            (Kind::Bfd, "wan=fail@a@5s", "--bfd wan=fail@a@5s: expected `up` or `down`, found `fail`"),
            (Kind::Script, "chk=bad@a@5s", "--script chk=bad@a@5s: expected `ok` or `fail`, found `bad`"),
        ];
        for (kind, argument, message) in cases {
            let error = Event::parse(kind, argument, &names()).unwrap_err();
            assert_eq!(error.in_option(kind.option(), argument).to_string(), message);
        }
    }
}
