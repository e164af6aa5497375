//! The verbs of the command line: `vrrpd status`, `why`, `watch`, `wait`; those that order something stand in `order`.

use std::ffi::OsString;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use chrono::Utc;
use vrrpd_model::text::nearest;

use super::client::{self, Unanswered};
use super::give::give;
use super::http::encoded;
use super::order::Order;
use super::order_words;
use super::pages::Awaited;
use super::pool_view::Explained;
use super::text;
use super::textfile::{self, Written};
use super::view::{Change, Node};
use super::{pool_text, pools};

/// It was done, or is so.
pub(super) const DONE: u8 = 0;
/// It was not achieved.
pub(super) const NOT_DONE: u8 = 1;
/// The words mean nothing; nothing was changed.
pub(super) const WRONG: u8 = 2;
/// No daemon answers.
pub(super) const NOBODY: u8 = 3;
/// This user may not.
pub(super) const NOT_PERMITTED: u8 = 4;
/// How long [`Verb::Wait`] takes unless said otherwise.
const USUAL: Duration = Duration::from_secs(30);
/// Before a daemon that is gone is looked for again.
const PAUSE: Duration = Duration::from_secs(1);

/// Something to ask of a running daemon.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verb {
    /// How instances are.
    Status {
        /// Instances, sync groups or virtual servers; all without any.
        names: Vec<String>,
        /// As JSON.
        json: bool,
        /// For a monitoring system.
        check: bool,
        /// `--expect NAME=STATE`.
        expected: Vec<(String, String)>,
    },
    /// Why an instance is in its state.
    Why {
        /// Which.
        name: String,
        /// As JSON.
        json: bool,
    },
    /// Each change as it happens.
    Watch {
        /// Instances; all without any.
        names: Vec<String>,
        /// As JSON.
        json: bool,
    },
    /// Ends when something is so.
    Wait {
        /// An instance or sync group.
        name: String,
        /// What is to be so.
        what: String,
        /// For how long at most.
        patience: Duration,
        /// Shows the state in the end as JSON.
        json: bool,
    },
    /// What Prometheus reads.
    Metrics {
        /// Replaces this file with it.
        output: Option<PathBuf>,
    },
    /// Orders something.
    Order {
        /// What.
        order: Order,
        /// Shows what came of it as JSON.
        json: bool,
    },
}

/// The verbs that ask something, with what follows them.
const VERBS: [(&str, &str); 5] = [
    ("status", "[NAME...] [--json | --check [--expect NAME=STATE]...]"),
    ("why", "NAME [--json]"),
    ("watch", "[NAME...] [--json]"),
    ("wait", "NAME master|backup|fault|served|settled [--timeout SECONDS] [--json]"),
    ("metrics", "[--output FILE]"),
];

/// Whether this word asks a running daemon something, or orders it.
pub fn is_verb(word: &str) -> bool {
    VERBS.iter().chain(&order_words::VERBS).any(|(verb, _)| *verb == word)
}

/// The [verb](is_verb) that may have been meant by this word.
pub fn verb_like(word: &str) -> Option<&'static str> {
    nearest(word, VERBS.iter().chain(&order_words::VERBS).map(|(verb, _)| *verb))
}

/// Understands a [verb](is_verb) with its words.
///
/// # Errors
/// What is wrong with the words.
pub fn parse(verb: &str, words: &[OsString]) -> Result<Verb, String> {
    let usage = |verbs: &[(&str, &'static str)]| {
        verbs.iter().find(|(known, _)| *known == verb).map(|(_, usage)| *usage)
    };
    let asks_for_help = words.iter().any(|word| word == "--help" || word == "-h");
    let refused = |what: String, usage: &str| {
        if asks_for_help { format!("vrrpd {verb} {usage}") } else { format!("{what}; vrrpd {verb} {usage}") }
    };
    if let Some(usage) = usage(&order_words::VERBS) {
        let understood = order_words::parse(verb, words).map_err(|what| refused(what, usage));
        return understood.map(|(order, json)| Verb::Order { order, json });
    }
    let understood = Words::read(words).and_then(|words| words.verb(verb));
    understood.map_err(|what| refused(what, usage(&VERBS).unwrap_or_default()))
}

#[derive(Default)]
struct Words {
    names: Vec<String>,
    json: bool,
    check: bool,
    expected: Vec<(String, String)>,
    timeout: Option<Duration>,
    output: Option<PathBuf>,
}

impl Words {
    fn read(words: &[OsString]) -> Result<Self, String> {
        const OPTIONS: [&str; 5] = ["--json", "--check", "--expect", "--timeout", "--output"];
        let mut read = Self::default();
        let mut words = words.iter().map(|word| word.to_string_lossy().into_owned());
        while let Some(word) = words.next() {
            let (option, mut value) = match word.split_once('=') {
                Some((option, value)) if option.starts_with("--") => (option, Some(value.to_owned())),
                _ => (word.as_str(), None),
            };
            let mut value = || value.take().or_else(|| words.next()).ok_or(format!("{option} needs a value"));
            match option {
                "--json" => read.json = true,
                "--output" => read.output = Some(value()?.into()),
                "--check" => read.check = true,
                "--expect" => {
                    let pair = value()?;
                    let Some((name, state)) = pair.split_once('=') else {
                        return Err(format!("--expect takes NAME=STATE, not `{pair}`"));
                    };
                    read.expected.push((name.to_owned(), state.to_ascii_lowercase()));
                }
                "--timeout" => {
                    let given = value()?;
                    let seconds =
                        given.parse().ok().filter(|seconds: &f64| (0.0..=86_400.0).contains(seconds));
                    let wrong = format!("--timeout takes seconds, not `{given}`");
                    read.timeout = Some(Duration::from_secs_f64(seconds.ok_or(wrong)?));
                }
                unknown if unknown.starts_with('-') => {
                    let meant = nearest(unknown, OPTIONS);
                    let meant = meant.map_or(String::new(), |meant| format!(", did you mean {meant}?"));
                    return Err(format!("there is no {unknown}{meant}"));
                }
                _ => read.names.push(word),
            }
        }
        Ok(read)
    }

    fn verb(self, verb: &str) -> Result<Verb, String> {
        let Self { mut names, json, check, expected, timeout, output } = self;
        match verb {
            "metrics" if names.is_empty() => Ok(Verb::Metrics { output }),
            "metrics" => Err("no name is to be given".to_owned()),
            "status" => Ok(Verb::Status { names, json, check, expected }),
            "watch" => Ok(Verb::Watch { names, json }),
            "why" => match names.pop() {
                Some(name) if names.is_empty() => Ok(Verb::Why { name, json }),
                _ => Err("one instance is to be named".to_owned()),
            },
            _ => {
                let [name, what] = names.try_into().map_err(|_| "an instance and a state are to be named")?;
                let what = what.to_ascii_lowercase();
                if !Awaited::WORDS.contains(&what.as_str()) {
                    return Err(format!("there is no state `{what}`"));
                }
                Ok(Verb::Wait { name, what, patience: timeout.unwrap_or(USUAL), json })
            }
        }
    }
}

/// Name of the socket for orders, beside the one for questions.
pub const STEERING: &str = "steer.sock";

/// Asks the daemon behind `socket` and writes what it says; answers the exit status.
pub fn run(verb: &Verb, socket: &Path) -> u8 {
    let mut out = io::stdout().lock();
    let done = match verb {
        Verb::Status { names, json, check, expected } => status(socket, names).map(|(text, node)| {
            if *check {
                text::check(&node, expected)
            } else if *json {
                (text, DONE)
            } else {
                (text::table(&node, Utc::now()), DONE)
            }
        }),
        Verb::Why { name, json } => {
            let path = format!("/v1/why/{}", encoded(name));
            client::get(socket, &path, Duration::ZERO).and_then(|answer| answer.read::<Explained>()).map(
                |(_, text, why)| (if *json { text } else { pool_text::explained(&why, Utc::now()) }, DONE),
            )
        }
        Verb::Wait { name, what, patience, json } => {
            let path = format!("/v1/wait/{}/{what}?timeout={}", encoded(name), patience.as_secs_f64());
            client::get(socket, &path, *patience).and_then(|answer| answer.read::<Node>()).map(
                |(status, text, node)| {
                    let text = if *json { text } else { text::table(&node, Utc::now()) };
                    (text, if status == 200 { DONE } else { NOT_DONE })
                },
            )
        }
        Verb::Watch { names, json } => return watch(socket, names, *json, &mut out),
        Verb::Metrics { output } => return metrics(socket, output.as_deref(), &mut out),
        Verb::Order { order, json } => return give(order, *json, &socket.with_file_name(STEERING)),
    };
    match done {
        Ok((text, status)) => {
            // A reader who left is nobody's fault.
            drop(out.write_all(text.as_bytes()));
            status
        }
        Err(why) => refused(&why, socket, matches!(verb, Verb::Status { check: true, .. }), &mut out),
    }
}

/// A file that says that no daemon runs is what was asked for.
fn metrics(socket: &Path, output: Option<&Path>, out: &mut dyn Write) -> u8 {
    match textfile::write(socket, output, out) {
        Written::Done => DONE,
        Written::NoDaemon if output.is_some() => DONE,
        Written::NoDaemon => NOBODY,
        Written::Not(error) => {
            // Nobody may read it.
            drop(writeln!(io::stderr(), "cannot write what Prometheus reads: {error}"));
            NOT_DONE
        }
    }
}

/// The whole node, or the parts that are named.
fn status(socket: &Path, names: &[String]) -> Result<(String, Node), Unanswered> {
    let ask = |path: &str| client::get(socket, path, Duration::ZERO)?.read::<Node>();
    let [first, more @ ..] = names else {
        return ask("/v1/status").map(|(_, text, node)| (text, node));
    };
    let one = |name: &String| ask(&format!("/v1/status/{}", encoded(name)));
    let (_, mut text, mut node) = one(first)?;
    for name in more {
        let more = one(name)?.2;
        node.instances.extend(more.instances);
        node.virtual_servers.extend(more.virtual_servers);
        text = super::pages::line(&node);
    }
    Ok((text, node))
}

fn refused(why: &Unanswered, socket: &Path, is_check: bool, out: &mut dyn Write) -> u8 {
    let (text, status) = match why {
        Unanswered::Nobody(error) => {
            let hint = "one does that runs without `control off` in `global_defs`";
            (format!("no daemon answers at {}: {error}; {hint}", socket.display()), NOBODY)
        }
        Unanswered::Refused(404, fault) => {
            let meant = fault.did_you_mean.as_ref();
            let meant =
                meant.map_or(String::new(), |meant| format!("; did you mean \"{}\"?", text::plain(meant)));
            (text::plain(&fault.message) + &meant, WRONG)
        }
        Unanswered::Refused(_, fault) => (text::plain(&fault.message), NOBODY),
    };
    if is_check {
        // Whoever asks so reads only this line.
        drop(writeln!(out, "UNKNOWN - {text}"));
        return NOBODY;
    }
    // Nobody may read it.
    drop(writeln!(io::stderr(), "{text}"));
    status
}

/// Outlives the daemon; ends when nobody reads any more.
fn watch(socket: &Path, names: &[String], json: bool, out: &mut dyn Write) -> u8 {
    // Nothing would ever be said of a name that is wrong.
    if let Err(why @ Unanswered::Refused(404, _)) = status(socket, names) {
        return refused(&why, socket, false, out);
    }
    let mut is_first = true;
    loop {
        match client::get(socket, "/v1/events", Duration::ZERO) {
            Err(why) if is_first => return refused(&why, socket, false, out),
            Err(_) => {}
            Ok(answer) if !answer.is_good() => match answer.read::<Node>() {
                Err(why) if is_first => return refused(&why, socket, false, out),
                _ => {}
            },
            Ok(mut answer) => {
                drop(answer.wait_for_ever());
                while let Ok(Some(line)) = answer.line() {
                    let shown = shown(&line, names, json);
                    if shown.is_some_and(|text| {
                        out.write_all(text.as_bytes()).and_then(|()| out.flush()).is_err()
                    }) {
                        return DONE;
                    }
                }
            }
        }
        is_first = false;
        std::thread::sleep(PAUSE);
    }
}

/// A line of the events, for people unless `json`; `None` when it is about others.
fn shown(line: &str, names: &[String], json: bool) -> Option<String> {
    let is_wanted = |name: &String| names.is_empty() || names.iter().any(|one| pools::is_called(name, one));
    if let Ok(change) = serde_json::from_str::<Change>(line) {
        let text = || if json { line.to_owned() } else { text::change(&change) + "\n" };
        return is_wanted(&change.name).then(text);
    }
    let Ok(mut node) = serde_json::from_str::<Node>(line) else { return json.then(|| line.to_owned()) };
    node.instances.retain(|instance| {
        is_wanted(&instance.name) || instance.group.as_ref().is_some_and(|group| names.contains(group))
    });
    node.virtual_servers.retain(|server| is_wanted(&server.name));
    Some(if json { super::pages::line(&node) } else { text::table(&node, Utc::now()) })
}
