//! The result of a scenario. Its serde form is the JSON output of `vrrpd --simulate`.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use serde::ser::SerializeStruct;
use serde::{Serialize, Serializer};

use super::client::ClientReport;
use super::time::Time;
use super::traffic::{ServerChange, set_member};

/// The result of a scenario. Within JSON schema 1, fields are only added. Times are seconds since the nodes
/// started.
#[derive(Clone, Debug, Serialize)]
pub struct Report {
    pub(super) schema: u8,
    pub(super) seconds: Time,
    pub(super) nodes: Vec<String>,
    pub(super) events: Vec<Event>,
    pub(super) changes: Vec<Change>,
    #[serde(rename = "hooks")]
    pub(super) notify_calls: Vec<NotifyCall>,
    pub(super) addresses: Vec<Address>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) virtual_servers: Vec<VirtualServer>,
    pub(super) expectations: Vec<ExpectationResult>,
    /// Number of state changes and notify scripts omitted from the simulation report because there were too many.
    #[serde(skip_serializing_if = "is_zero")]
    pub(super) left_out: usize,
    /// Always empty. Version 1 of the JSON schema lists here the features that the simulation ignores, and
    /// there are none.
    pub(super) notes: [String; 0],
}

/// An injected event, with its description.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Event {
    pub(super) at: Time,
    pub(super) what: String,
}

/// A state change of an instance on one node.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Change {
    pub(super) at: Time,
    pub(super) node: String,
    #[serde(skip)]
    pub(super) node_number: usize,
    pub(super) instance: String,
    pub(super) state: &'static str,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(super) reason: String,
}

/// A notify script that a real node would run at this point of the simulation.
#[derive(Clone, Debug, Serialize)]
pub(super) struct NotifyCall {
    pub(super) at: Time,
    pub(super) node: String,
    pub(super) command: Vec<String>,
}

/// A VIP, the timeline of the nodes that held it, and what its client saw.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Address {
    pub(super) address: IpAddr,
    pub(super) instance: String,
    pub(super) spans: Vec<Span>,
    pub(super) client: ClientReport,
}

/// A period during which the same nodes held a VIP.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Span {
    pub(super) from: Time,
    pub(super) to: Time,
    pub(super) owners: Vec<String>,
    /// For how long a master may keep the VIP on purpose after its successor has advertised (`fast_handover`).
    #[serde(skip)]
    pub(super) overlap: Duration,
}

/// A virtual server and the timeline of its traffic.
#[derive(Clone, Debug)]
pub(super) struct VirtualServer {
    pub(super) name: String,
    pub(super) spans: Vec<Traffic>,
}

/// A period during which clients reached the same nodes, and through them the same real servers.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Traffic {
    pub(super) from: Time,
    pub(super) to: Time,
    pub(super) directors: Vec<String>,
    /// The changes to the real servers since the previous period.
    #[serde(skip)]
    pub(super) changes: Vec<ServerChange>,
}

impl VirtualServer {
    /// Calls `describe` with each period and the real servers that get traffic in it, and collects the results.
    pub(super) fn map_spans<'s, T>(
        &'s self,
        describe: impl Fn(&'s Traffic, &BTreeSet<&'s str>) -> T,
    ) -> Vec<T> {
        let mut real_servers = BTreeSet::new();
        let mut results = Vec::with_capacity(self.spans.len());
        for span in &self.spans {
            for ServerChange { name, gets_traffic } in &span.changes {
                set_member(&mut real_servers, name, *gets_traffic);
            }
            results.push(describe(span, &real_servers));
        }
        results
    }

    /// Whether the real server `real` gets traffic from this virtual server at the time `at`.
    pub(super) fn sends_traffic_to(&self, real: &str, at: Time) -> bool {
        let mut gets_traffic = false;
        for span in self.spans.iter().take_while(|span| span.from <= at) {
            for change in &span.changes {
                if change.name == real {
                    gets_traffic = change.gets_traffic;
                }
            }
        }
        gets_traffic
    }

    /// Returns the length of the longest period in which clients reached a node but no real server, if there was one.
    pub(super) fn longest_outage(&self) -> Option<Time> {
        let outages = self.map_spans(|span, real_servers| {
            let is_outage = !span.directors.is_empty() && real_servers.is_empty();
            if is_outage { Some(span.length()) } else { None }
        });
        outages.into_iter().flatten().max()
    }
}

/// The JSON form lists all real servers in every period.
impl Serialize for VirtualServer {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        #[derive(Serialize)]
        struct Listed<'s> {
            #[serde(flatten)]
            span: &'s Traffic,
            real_servers: Vec<&'s str>,
        }
        let spans =
            self.map_spans(|span, servers| Listed { span, real_servers: servers.iter().copied().collect() });
        let mut object = serializer.serialize_struct("VirtualServer", 2)?;
        object.serialize_field("name", &self.name)?;
        object.serialize_field("spans", &spans)?;
        object.end()
    }
}

impl Traffic {
    pub(super) fn length(&self) -> Time {
        Time(self.to.0.saturating_sub(self.from.0))
    }
}

/// Maximum number of real servers that text and SVG reports list by address. For more, they give only the number.
const MAX_LISTED_SERVERS: usize = 8;

/// Describes the real servers that get traffic.
pub(super) fn describe_servers(servers: &BTreeSet<&str>) -> String {
    match servers.len() {
        0 => "no real server".to_owned(),
        count if count > MAX_LISTED_SERVERS => format!("{count} real servers"),
        _ => servers.iter().copied().collect::<Vec<_>>().join(", "),
    }
}

/// The result of one `--expect` option.
#[derive(Clone, Debug, Serialize)]
pub(super) struct ExpectationResult {
    pub(super) expected: String,
    pub(super) met: bool,
    pub(super) found: String,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde wants a reference")]
fn is_zero(number: &usize) -> bool {
    *number == 0
}

/// How long two nodes may hold a VIP at once without being in split brain. In a handover both hold it until the old
/// master receives the new master's advert.
const HANDOVER: Duration = Duration::from_millis(10);

impl Span {
    pub(super) fn is_split_brain(&self) -> bool {
        self.owners.len() > 1 && self.length().0 > HANDOVER + self.overlap
    }

    pub(super) fn length(&self) -> Time {
        Time(self.to.0.saturating_sub(self.from.0))
    }
}

impl Address {
    /// Returns the longest outage after the VIP was first held, or `None` if no node ever held it.
    pub(super) fn longest_gap(&self) -> Option<Time> {
        let first_held = self.spans.iter().position(|span| !span.owners.is_empty())?;
        let gaps = self.spans[first_held..].iter().filter(|span| span.owners.is_empty());
        Some(gaps.map(Span::length).max().unwrap_or_default())
    }
}

impl Report {
    /// Whether the simulation has met all `--expect` options.
    pub fn is_met(&self) -> bool {
        self.expectations.iter().all(|one| one.met)
    }

    /// Renders the report as one line of JSON.
    pub fn json(&self) -> String {
        // Serializing these types cannot fail.
        serde_json::to_string(self).unwrap_or_default() + "\n"
    }
}
