//! Errors in the command-line arguments of a scenario.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use vrrpd_model::text::nearest;

use super::time::{ParseTimeError, Time};
use crate::lan;

/// Why a scenario cannot run.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The argument of an event option or of `--expect` is invalid.
    #[error("{option} {argument}: {reason}")]
    Argument { option: &'static str, argument: String, reason: ArgumentError },
    /// The argument of `--for` is invalid.
    #[error("--for {0}")]
    Length(ParseTimeError),
    /// The configurations cannot be turned into simulated hosts.
    #[error(transparent)]
    Lan(#[from] lan::Error),
}

/// What is wrong with the argument of an event option or of `--expect`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ArgumentError {
    /// The argument does not match the expected syntax, which the string describes.
    #[error("expected {0}")]
    Syntax(String),
    #[error(transparent)]
    Time(#[from] ParseTimeError),
    /// An event or expectation is scheduled after the end of the simulation, whose duration is given.
    #[error("the simulation ends at {0}; use an earlier time or a longer --for")]
    AfterEnd(Time),
    #[error("expected ADDRESS:PORT, found `{0}`")]
    NotSocketAddress(String),
    #[error("expected `ok` or `fail`, found `{0}`")]
    NotOkOrFail(String),
    #[error("expected `up` or `down`, found `{0}`")]
    NotUpOrDown(String),
    /// No node has this name, and none has a similar one.
    #[error("no node `{name}`; the nodes are {}", .nodes.join(", "))]
    UnknownNode { name: String, nodes: Vec<String> },
    #[error("no node `{name}`; did you mean `{suggestion}`?")]
    MisspeltNode { name: String, suggestion: String },
    /// `--cut` names the same node twice.
    #[error("expected two different nodes")]
    SameNode,
    /// `--cut` names two nodes that share no network segment.
    #[error("the two nodes are not on a common network")]
    NoSharedNetwork,
    #[error("no such instance; did you mean `{0}`?")]
    MisspeltInstance(String),
    /// An `--expect` option for a VRRP state names no instance, although there are several.
    #[error("there are {count} instances; name one, as in {example}")]
    AmbiguousInstance { count: usize, example: String },
    #[error("no node has a virtual server")]
    NoVirtualServer,
    #[error("no real server {0}")]
    UnknownRealServer(SocketAddr),
    #[error("no real server {address}; did you mean {suggestion}?")]
    MisspeltRealServer { address: SocketAddr, suggestion: String },
    #[error("the node has no vrrp_script `{0}`")]
    UnknownScript(String),
    #[error("the node has no bfd_instance `{0}`")]
    UnknownSession(String),
    #[error(transparent)]
    Lan(lan::Error),
}

impl ArgumentError {
    pub(super) fn syntax(form: &str) -> Self {
        Self::Syntax(form.to_owned())
    }

    /// Returns the error for a real server that is not among `reals`, with a suggestion if one is similar.
    pub(super) fn unknown_real_server(address: SocketAddr, reals: &BTreeSet<SocketAddr>) -> Self {
        let names: Vec<String> = reals.iter().map(ToString::to_string).collect();
        match nearest(&address.to_string(), names.iter().map(String::as_str)) {
            Some(suggestion) => Self::MisspeltRealServer { address, suggestion: suggestion.to_owned() },
            None => Self::UnknownRealServer(address),
        }
    }

    /// Adds the option and the argument in which this error was found.
    pub(super) fn in_option(self, option: &'static str, argument: &str) -> Error {
        Error::Argument { option, argument: argument.to_owned(), reason: self }
    }
}
