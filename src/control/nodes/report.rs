//! The JSON of `GET /v1/node`. Nodes of different versions read each other's reports, so fields are only added and have a
//! default, and states are strings.

use std::collections::HashSet;
use std::iter::once;
use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::cluster::NodeSettings;
use vrrpd_model::text::visible_within;
use vrrpd_proto::health::Failure;
use vrrpd_proto::takeover::services::ServiceState;
use vrrpd_proto::track::{FailureKind, Flow, ProbePath};
use vrrpd_proto::vrrp::State;

use super::outage_record::SharedRecord;
use crate::api::{
    CheckState, ClientProbeState, InstanceState, OwnTestState, ReportedRank, ReportedServiceState, SCHEMA,
    Timestamp,
};

/// Limit on a name or description in a report, in bytes.
const MAX_TEXT_LEN: usize = 200;
/// Limit on the error of a client probe, which quotes its URL.
const MAX_ERROR_LEN: usize = 400;
/// Limit on the failures of one instance. Comparing them with those of another takes quadratic time.
const MAX_FAILURES: usize = 64;

/// What a node tells the other nodes about itself. It has no password, password digest or command line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeReport {
    /// Version of the JSON schema.
    pub schema: u8,
    /// The node name: `router_id`, or the host name if that is not set.
    pub node: String,
    pub version: String,
    /// Distinguishes daemons that have the same name, and identifies one that is listed under two addresses.
    #[serde(default)]
    pub daemon_id: String,
    /// When the report was made, by the reporting node's clock.
    pub at: Timestamp,
    pub instances: Vec<InstanceReport>,
    #[serde(default)]
    pub checks: Vec<CheckReport>,
    /// The real servers that `vrrpd server` has drained or given weight 0. Omitted if the node has no virtual servers, or
    /// their state is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drained_servers: Option<Vec<DrainedServer>>,
    /// The node's own recent observations of outages.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub outages: Vec<SharedRecord>,
    /// The settings that `vrrpd check --cluster` compares.
    pub settings: NodeSettings,
}

/// The state of one instance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstanceReport {
    pub name: String,
    /// The VRRP state.
    pub state: InstanceState,
    /// When the instance entered its state, by the reporting node's clock.
    pub since: Timestamp,
    /// The effective priority.
    pub priority: u8,
    /// Omitted for an instance without a `probe` line, unless the node is unserving.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rank: Option<ReportedRank>,
    /// Whether the instance is MASTER and the kernel has accepted its VIPs, routes and rules, except those with `no_track`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub holds_vip: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub maintenance: bool,
    /// Whether the instance stays out of the election because a service has failed or is unmanaged, or because of
    /// `awaits_adverts`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub abstains: bool,
    /// Whether only polls show the master to which the instance has switched over by itself.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub awaits_adverts: bool,
    /// Whether adverts for the instance reach the interface but are dropped by the host.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub adverts_blocked: bool,
    /// The source address of the instance's adverts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<IpAddr>,
    /// The source address of the other router whose adverts the instance receives.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub master: Option<IpAddr>,
    /// Whether the adverts of `master` list none of the instance's VIPs.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub master_lacks_vips: bool,
    /// Whether the instance's `unicast_peer` does not list `master`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub master_not_in_peers: bool,
    /// Whether the instance has a higher priority than `master`.
    #[serde(skip)]
    pub(crate) outranks_master: bool,
    /// Whether automatic moves are paused.
    #[serde(skip)]
    pub(crate) is_paused: bool,
    /// The VIPs of `master` that the instance did not have when the last advert arrived.
    #[serde(skip)]
    pub(crate) foreign_vips: Vec<IpAddr>,
    /// Whether the instance rejects the adverts of `master`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rejects_master: bool,
    /// Whether the instance can receive adverts, none arrive, and it does not hold the VIPs either.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub no_master: bool,
    /// The IP or MAC address of a host that has a VIP of this master too, as adverts, ARP or neighbor discovery show.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub second_holder: Option<String>,
    /// Whether a check, tracked process or service has been failing for longer than a failover takes, or a virtual
    /// server on a VIP of this master has no quorum or lacks IP forwarding.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub service_down: bool,
    /// What is failing, with or without a weight, such as `check haproxy` or `service db`. Nodes compare these strings.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failing: Vec<Failure>,
    /// The entries of `failing` that are normal, because their checks have `selects_role`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub role_checks: Vec<Failure>,
    /// The entries of `failing` whose checks pass again, but have not reached `rise`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rising_checks: Vec<Failure>,
    /// What the instance is waiting for in a takeover, such as `service db to start`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits_for: Option<String>,
    /// The services of the instance's `vrrp_takeover` block.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub services: Vec<ServiceReport>,
    /// The result of the instance's `client_probe` against `master`. Omitted while the probe is paused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_probe: Option<ClientProbeReport>,
    /// Set instead of `client_probe` while the probe is paused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paused_probe: Option<PausedProbe>,
    /// The last outage that the instance's `client_probe` has seen, once it has ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub probe_outage: Option<OutageReport>,
    /// The result of the request of the `client_probe` at the node's own address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub own_test: Option<OwnTestReport>,
    /// Whether the node has seen a `client_probe` with `failover` pass, its own or that of another node.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub probe_has_passed: bool,
    /// Set for 10 s after the node's verification of a move has shown that the new master serves no clients.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed_successor: Option<FailedSuccessor>,
    /// Whether a notify script, a FIFO or a service acts when the instance becomes MASTER.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub acts_on_master: bool,
    /// Whether notify scripts of the instance or its sync group are queued or running. Set only with `acts_on_master`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub notifies: bool,
    /// When those scripts had all ended, by the reporting node's clock. Set only with `acts_on_master`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub notified_at: Option<Timestamp>,
    /// Whether the node is verifying a move of the instance, which it may undo.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub verifies_move: bool,
    /// Whether the node postpones further trial moves, because its last one has not helped.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub failover_suspended: bool,
    /// Whether the instance keeps becoming MASTER, and this node knows that no command or restart is the cause.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub flapping: bool,
    /// Set if no adverts arrive for the instance, although they do for another member of its sync group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub silent_link: Option<SilentLink>,
}

/// The result of a `client_probe`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientProbeReport {
    pub state: ClientProbeState,
    /// The failure of the last run, without the query of its URL.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub error: String,
    /// How far the failed run has got: `local`, `silent`, `silent_dns`, `wrong_source`, `refused`, `slow` or `response`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<FailureKind>,
    /// When the last run began that `master` has answered, by the reporting node's clock.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answered_at: Option<Timestamp>,
    /// How long `fall` runs take at most, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fails_after_ms: Option<u32>,
    /// Whether the state `failing` dates from an earlier master, and `fall` runs have not failed against this one yet.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub inherited: bool,
    /// Whether the probe has run without a pause or restart since `master` replaced another node.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub follows_move: bool,
    /// The source and the destination of each line that has failed in the last run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failed_paths: Vec<ProbePath>,
}

/// The result of a node's own test.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnTestReport {
    pub state: OwnTestState,
    /// When the first run with that result began, by the reporting node's clock.
    pub since: Timestamp,
    /// The failure of the last run, without the query of its URL.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub error: String,
    /// Whether the result has lasted long enough to be compared with that of another node.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub confirmed: bool,
    /// Whether the node answers most other hosts at the addresses at which another node's probe fails.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub answers_clients: bool,
}

/// A node that has failed the verification of a move to it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedSuccessor {
    /// The node's name, as `vrrpd nodes` shows it.
    pub node: String,
    /// When the verification has failed, by the reporting node's clock.
    pub at: Timestamp,
    /// The failure of the client probe, without the query of its URL.
    pub error: String,
}

impl FailedSuccessor {
    /// For how long a report names the node, which polls the others for as long after each change of its state.
    pub(crate) const VALIDITY: Duration = Duration::from_secs(10);
}

impl ClientProbeReport {
    /// Returns how long `fall` runs take at most.
    pub(super) fn time_to_fail(&self) -> Duration {
        Duration::from_millis(self.fails_after_ms.unwrap_or_default().into())
    }
}

/// Why a `client_probe` does not run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PausedProbe {
    /// The reason, as `vrrpd status` shows it.
    pub reason: String,
    /// Whether the probe begins as soon as the node receives the adverts of another master.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub awaits_master: bool,
}

/// A time in which a `client_probe` was failing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutageReport {
    /// The source address of the master's adverts.
    pub master: IpAddr,
    /// When the first failed run began, by the reporting node's clock.
    pub since: Timestamp,
    /// When a run succeeded again, the master changed, or the probe paused.
    pub until: Timestamp,
    /// The last failure, without the query of its URL.
    pub error: String,
    /// Whether a change of master or a pause has ended the outage, and no probe is known to have succeeded since.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unresolved: bool,
}

/// The link of a sync group member on which the master of the group is not heard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SilentLink {
    /// The master from which another member of the group receives adverts.
    pub group_master: IpAddr,
    /// The interface of the instance.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub interface: Option<String>,
    /// Whether the instance has neither been MASTER nor followed one since it was started.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_new: bool,
}

/// A real server that gets no new connections because of `vrrpd server`.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct DrainedServer {
    /// The name of the virtual server, such as `10.0.0.100:80/tcp`.
    pub virtual_server: String,
    /// The address and port of the real server.
    pub real_server: String,
}

/// The state of a `vrrp_script`, as in [`Check`](crate::api::Check).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckReport {
    pub name: String,
    pub state: CheckState,
}

/// The state of a `vrrp_service`, as in [`Service`](crate::api::Service).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceReport {
    pub name: String,
    pub state: ReportedServiceState,
}

impl NodeReport {
    /// Parses another node's reply. All text in the result is bounded and escaped.
    ///
    /// # Errors
    /// The reply is not a report. The error may quote the reply, and is not escaped.
    pub fn parse(json: &[u8]) -> Result<Self, serde_json::Error> {
        let mut report: Self = serde_json::from_slice(json)?;
        report.record_invalid_values();
        Ok(report.escaped())
    }

    /// Records unknown and contradictory values as failures, so that no instance with one counts as healthy.
    fn record_invalid_values(&mut self) {
        let of_node = self.invalid_value().map(|value| escape(&value));
        for instance in &mut self.instances {
            if let Some(value) = instance.invalid_value().or(of_node.clone()) {
                instance.failing.insert(0, Failure::Other(value));
            }
        }
    }

    fn invalid_value(&self) -> Option<String> {
        if self.schema != SCHEMA {
            return Some(format!("schema {}", self.schema));
        }
        let mut names = HashSet::new();
        if let Some(repeated) = self.instances.iter().find(|instance| !names.insert(&instance.name)) {
            return Some(format!("a second instance {}", repeated.name));
        }
        let check = self.checks.iter().find(|check| !check.state.is_known())?;
        Some(format!("state \"{}\" of check {}", check.state, check.name))
    }

    /// Bounds and escapes all text.
    pub(crate) fn escaped(mut self) -> Self {
        for instance in &mut self.instances {
            instance.failing.truncate(MAX_FAILURES);
            instance.role_checks.truncate(MAX_FAILURES);
            instance.rising_checks.truncate(MAX_FAILURES);
            if let Some(probe) = &mut instance.client_probe {
                probe.error = visible_within(&probe.error, MAX_ERROR_LEN);
                probe.failed_paths.truncate(Flow::MAX_PER_RUN);
            }
            if let Some(test) = &mut instance.own_test {
                test.error = visible_within(&test.error, MAX_ERROR_LEN);
            }
            if let Some(successor) = &mut instance.failed_successor {
                successor.error = visible_within(&successor.error, MAX_ERROR_LEN);
            }
            if let Some(outage) = &mut instance.probe_outage {
                outage.error = visible_within(&outage.error, MAX_ERROR_LEN);
            }
        }

        let own = [&mut self.node, &mut self.version, &mut self.daemon_id].into_iter();
        let instances = self.instances.iter_mut().flat_map(InstanceReport::texts_mut);
        let checks =
            self.checks.iter_mut().flat_map(|check| once(&mut check.name).chain(check.state.text_mut()));
        let drained = self.drained_servers.iter_mut().flatten();
        let drained = drained.flat_map(|server| [&mut server.virtual_server, &mut server.real_server]);
        for text in own.chain(instances).chain(checks).chain(drained).chain(self.settings.texts_mut()) {
            *text = escape(text);
        }
        self
    }
}

/// Returns `text` as it appears in a report.
pub(crate) fn escape(text: &str) -> String {
    visible_within(text, MAX_TEXT_LEN)
}

impl InstanceReport {
    fn invalid_value(&self) -> Option<String> {
        if !self.state.is_known() {
            return Some(format!("state \"{}\"", self.state));
        }
        if self.priority == 0 {
            return Some("priority 0".to_owned());
        }
        if self.holds_vip && !self.is(State::Master) {
            return Some(format!("the VIP in state {}", self.state));
        }
        let is_check = |failure: &Failure| matches!(failure, Failure::Check(_) | Failure::TrackedFile(_));
        if !self.role_checks.iter().all(is_check) {
            return Some("an unknown kind of role check".to_owned());
        }
        let service = self.services.iter().find(|service| !service.state.is_known())?;
        Some(format!("state \"{}\" of service {}", service.state, service.name))
    }

    /// Returns the error of a failing client probe. Until a run against a new master has ended, that is the last
    /// outage's.
    pub(super) fn last_probe_error(&self) -> &str {
        match (&self.client_probe, &self.probe_outage) {
            (Some(probe), _) if !probe.error.is_empty() => &probe.error,
            (_, Some(outage)) => &outage.error,
            (_, None) => "",
        }
    }

    /// Iterates over the failures that `selects_role` does not declare to be normal.
    pub(super) fn unexpected_failures(&self) -> impl Iterator<Item = &Failure> {
        self.failing.iter().filter(|failure| !self.role_checks.contains(failure))
    }

    pub(super) fn fails_only_role_checks(&self) -> bool {
        !self.failing.is_empty() && self.unexpected_failures().next().is_none()
    }

    /// Whether the report has a failure that this version does not know, or an invalid value.
    pub(super) fn has_unknown_entry(&self) -> bool {
        self.failing.iter().any(|failure| matches!(failure, Failure::Other(_)))
    }

    pub(super) fn has_broken_table(&self) -> bool {
        self.failing.iter().any(|failure| matches!(failure, Failure::IpvsService(_)))
    }

    /// Whether anything is failing besides real servers, which all nodes share.
    pub(super) fn has_local_failure(&self) -> bool {
        self.unexpected_failures().any(|failure| !matches!(failure, Failure::Quorum(_)))
    }

    pub(super) fn known_state(&self) -> Option<State> {
        [State::Master, State::Backup, State::Fault, State::Init].into_iter().find(|state| self.is(*state))
    }

    pub fn is(&self, state: State) -> bool {
        self.state == state.into()
    }

    /// Whether the instance is a backup that has received no advert, but cannot yet conclude that there is no master.
    pub(crate) fn is_listening(&self) -> bool {
        self.is(State::Backup) && self.master.is_none() && !self.no_master
    }

    pub(super) fn is_unserving(&self) -> bool {
        self.rank == Some(ReportedRank::Unserving)
    }

    /// Returns the state of the own test, which is unknown on a node that reports none.
    pub(super) fn own_test_state(&self) -> &OwnTestState {
        self.own_test.as_ref().map_or(&OwnTestState::Unknown, |test| &test.state)
    }

    pub(super) fn fails_own_test(&self) -> bool {
        *self.own_test_state() == OwnTestState::Failing
    }

    /// Whether a master's own test passes, and it answers most other hosts although another node's probe fails.
    pub(super) fn serves_other_hosts(&self) -> bool {
        self.own_test.as_ref().is_some_and(|test| test.state == OwnTestState::Passing && test.answers_clients)
    }

    pub(super) fn has_client_probe(&self) -> bool {
        self.client_probe.is_some() || self.paused_probe.is_some()
    }

    /// Whether a failed or unmanaged service keeps the instance out of the election.
    pub(super) fn lacks_services(&self) -> bool {
        self.abstains && !self.awaits_adverts
    }

    /// Whether the instance would take part in an election.
    pub(super) fn is_electable(&self) -> bool {
        self.is(State::Backup) && !self.maintenance && !self.abstains
    }

    fn texts_mut(&mut self) -> impl Iterator<Item = &mut String> {
        let services = self
            .services
            .iter_mut()
            .flat_map(|service| once(&mut service.name).chain(service.state.text_mut()));
        once(&mut self.name)
            .chain(self.state.text_mut())
            .chain(self.failing.iter_mut().chain(&mut self.role_checks).filter_map(Failure::text_mut))
            .chain(self.rising_checks.iter_mut().filter_map(Failure::text_mut))
            .chain(self.rank.as_mut().and_then(ReportedRank::text_mut))
            .chain(self.own_test.as_mut().and_then(|test| test.state.text_mut()))
            .chain(self.failed_successor.as_mut().map(|successor| &mut successor.node))
            .chain(&mut self.waits_for)
            .chain(&mut self.second_holder)
            .chain(self.paused_probe.as_mut().map(|pause| &mut pause.reason))
            .chain(self.client_probe.as_mut().and_then(|probe| probe.state.text_mut()))
            .chain(self.silent_link.as_mut().and_then(|link| link.interface.as_mut()))
            .chain(services)
    }
}

impl CheckReport {
    pub(super) fn is_pending(&self) -> bool {
        self.state == CheckState::Pending
    }
}

impl ServiceReport {
    pub fn is(&self, state: ServiceState) -> bool {
        self.state == state.into()
    }
}
