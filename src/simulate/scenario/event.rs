//! Parses the events of a scenario from their command-line form: `a@5s`, `a-b@10s+4s`, `chk=fail@b@20s`.

use std::net::SocketAddr;

use vrrpd_model::text::nearest;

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
}

/// The effect of an event. Nodes are given by their numbers.
#[derive(Clone, Debug, PartialEq, Eq)]
//=> Effect
pub(super) enum What {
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
    /// A real server responds or not, as seen from one node or from all.
    Server {
        node: Option<usize>,
        real: SocketAddr,
        passes: bool,
    },
}

/// A parsed scenario event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Event {
    //=> effect
    pub(super) what: What,
    pub(super) at: Time,
    /// When the event is undone: the node starts again, the link is restored, or the script returns its
    /// earlier result.
    pub(super) until: Option<Time>,
}

impl Event {
    /// Parses the argument of an event option. `nodes` lists the valid node names.
    //=> parse
    pub(super) fn read(kind: Kind, argument: &str, nodes: &[String]) -> Result<Self, String> {
        let wrong = |why: String| format!("{} {argument}: {why}", kind.option());
        let form = match kind {
            Kind::Cut => "NODE-NODE@TIME[+TIME]",
            Kind::Script => "CHECK=fail|ok@NODE@TIME[+TIME]",
            Kind::Bfd => "NAME=down|up@NODE@TIME[+TIME]",
            Kind::Server => "ADDRESS:PORT=fail|ok[@NODE]@TIME[+TIME]",
            _ => "NODE@TIME[+TIME]",
        };
        let (target, when) = argument.rsplit_once('@').ok_or_else(|| wrong(format!("expected {form}")))?;
        let (at, lasting) = when.split_once('+').map_or((when, None), |(at, span)| (at, Some(span)));
        let at = Time::read(at).map_err(wrong)?;
        let lasting = lasting.map(Time::read).transpose().map_err(wrong)?;
        let node = |name: &str| number_of(name, nodes).map_err(wrong);
        let what = match kind {
            Kind::Kill => What::Kill(node(target)?),
            Kind::Crash => What::Crash(node(target)?),
            Kind::Stop => What::Stop(node(target)?),
            Kind::Freeze => What::Freeze(node(target)?),
            Kind::Cut => {
                let (one, other) = pair(target, nodes).map_err(wrong)?;
                What::Cut(one, other)
            }
            Kind::Script | Kind::Bfd => {
                let parts =
                    target.rsplit_once('@').and_then(|(check, of)| Some((check.rsplit_once('=')?, of)));
                let ((name, result), of) = parts.ok_or_else(|| wrong(format!("expected {form}")))?;
                let (node, name) = (node(of)?, name.to_owned());
                match kind {
                    Kind::Bfd => What::Session { node, name, up: is_up(result).map_err(wrong)? },
                    _ => What::Script { node, name, passes: passes(result).map_err(wrong)? },
                }
            }
            Kind::Server => {
                let (real, rest) = target.split_once('=').ok_or_else(|| wrong(format!("expected {form}")))?;
                let (result, of) =
                    rest.split_once('@').map_or((rest, None), |(result, of)| (result, Some(of)));
                let real = real.parse().map_err(|_| wrong(format!("`{real}` is no ADDRESS:PORT")))?;
                let node = of.map(node).transpose()?;
                What::Server { node, real, passes: passes(result).map_err(wrong)? }
            }
        };
        Ok(Self { what, at, until: lasting.map(|span| Time(at.0 + span.0)) })
    }
}

fn passes(result: &str) -> Result<bool, String> {
    match result {
        "ok" => Ok(true),
        "fail" => Ok(false),
        other => Err(format!("`{other}` is neither ok nor fail")),
    }
}

fn is_up(state: &str) -> Result<bool, String> {
    match state {
        "up" => Ok(true),
        "down" => Ok(false),
        other => Err(format!("`{other}` is neither up nor down")),
    }
}

/// Returns the number of the node with this name. The error suggests a similar name.
pub(super) fn number_of(name: &str, nodes: &[String]) -> Result<usize, String> {
    nodes.iter().position(|node| node == name).ok_or_else(|| {
        let meant = nearest(name, nodes.iter().map(String::as_str));
        let rest = meant.map_or_else(
            || format!("there are {}", nodes.join(", ")),
            |meant| format!("did you mean `{meant}`?"),
        );
        format!("no node `{name}`; {rest}")
    })
}

/// Parses `NODE-NODE`, where the node names may contain hyphens themselves.
//=> parse_pair
fn pair(argument: &str, nodes: &[String]) -> Result<(usize, usize), String> {
    let known = |name: &str| nodes.iter().position(|node| node == name);
    let splits = argument.match_indices('-').map(|(at, _)| (&argument[..at], &argument[at + 1..]));
    match splits.clone().find_map(|(one, other)| Some((known(one)?, known(other)?))) {
        Some((one, other)) if one == other => Err("a node hears itself".to_owned()),
        Some(pair) => Ok(pair),
        None => match splits.clone().next() {
            Some((one, other)) => {
                number_of(one, nodes).and_then(|_| number_of(other, nodes)).map(|one| (one, one))
            }
            None => Err("expected two nodes with a hyphen between them".to_owned()),
        },
    }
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
            (Kind::Kill, "a@5s", What::Kill(0), 5, None),
            (Kind::Freeze, "lb-1@30s+4s", What::Freeze(1), 30, Some(34)),
            (Kind::Cut, "a-lb-1@10s", What::Cut(0, 1), 10, None),
            (Kind::Cut, "lb-1-lb-2@10s+1m", What::Cut(1, 2), 10, Some(70)),
            (
                Kind::Server,
                "10.0.0.5:80=fail@20s+5s",
                What::Server { node: None, real: "10.0.0.5:80".parse().unwrap(), passes: false },
                20,
                Some(25),
            ),
            (
                Kind::Server,
                "[fd00::5]:80=fail@lb-1@20s",
                What::Server { node: Some(1), real: "[fd00::5]:80".parse().unwrap(), passes: false },
                20,
                None,
            ),
            (
                Kind::Bfd,
                "wan=down@lb-1@20s",
                What::Session { node: 1, name: "wan".to_owned(), up: false },
                20,
                None,
            ),
            (
                Kind::Script,
                "chk=fail@a@20s",
                What::Script { node: 0, name: "chk".to_owned(), passes: false },
                20,
                None,
            ),
        ];
        for (kind, argument, what, at, until) in cases {
            let event = Event { what, at: seconds(at), until: until.map(seconds) };
            assert_eq!(Event::read(kind, argument, &names()), Ok(event), "{argument}");
        }
    }

    #[test]
    //=> errors_name_the_option_and_its_argument
    fn what_cannot_be_is_named_with_its_option() {
        let cases = [
            (Kind::Kill, "a", "--kill a: expected NODE@TIME[+TIME]"),
            (Kind::Kill, "lb-3@5s", "--kill lb-3@5s: no node `lb-3`; did you mean `lb-1`?"),
            (Kind::Kill, "a@soon", "--kill a@soon: `soon` is no time; write 5s, 300ms or 1m30s"),
            (Kind::Cut, "a-a@5s", "--cut a-a@5s: a node hears itself"),
            (Kind::Cut, "a@5s", "--cut a@5s: expected two nodes with a hyphen between them"),
            (Kind::Script, "chk@a@5s", "--script chk@a@5s: expected CHECK=fail|ok@NODE@TIME[+TIME]"),
            (Kind::Server, "web=fail@5s", "--server web=fail@5s: `web` is no ADDRESS:PORT"),
            (Kind::Bfd, "wan=fail@a@5s", "--bfd wan=fail@a@5s: `fail` is neither up nor down"),
            (Kind::Script, "chk=bad@a@5s", "--script chk=bad@a@5s: `bad` is neither ok nor fail"),
        ];
        for (kind, argument, message) in cases {
            assert_eq!(Event::read(kind, argument, &names()).unwrap_err(), message);
        }
    }
}
