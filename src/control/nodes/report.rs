//! The JSON of `GET /v1/node`. Nodes of different versions read each other's reports, so fields are only added and have a
//! default, and states are strings.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use vrrpd_model::cluster::NodeSettings;
use vrrpd_model::text::visible_within;
use vrrpd_proto::takeover::services::ServiceState;
use vrrpd_proto::vrrp::State;

use crate::api::{Timestamp, service_state_name, state_name};

/// Limit on a name or description in a report, in bytes.
const MAX_TEXT_LEN: usize = 200;
/// Limit on the failures of one instance. Comparing them with those of another takes quadratic time.
const MAX_FAILURES: usize = 64;
/// Precedes the name of a virtual server in [`InstanceReport::failing`].
const LOST_QUORUM_PREFIX: &str = "virtual server ";
const BROKEN_TABLE_PREFIX: &str = "IPVS service ";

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
    /// The settings that `vrrpd check --cluster` compares.
    pub settings: NodeSettings,
}

/// The state of one instance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstanceReport {
    pub name: String,
    /// The VRRP state: `init`, `backup`, `master` or `fault`.
    pub state: String,
    /// When the instance entered its state, by the reporting node's clock.
    pub since: Timestamp,
    /// The effective priority.
    pub priority: u8,
    /// Whether the instance is MASTER and the kernel has accepted its VIPs, routes and rules, except those with `no_track`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub holds_vip: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub maintenance: bool,
    /// Whether the instance stays out of the election because a service has failed or is unmanaged.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub abstains: bool,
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
    pub failing: Vec<String>,
    /// What the instance is waiting for in a takeover, such as `service db to start`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits_for: Option<String>,
    /// The services of the instance's `vrrp_takeover` block.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub services: Vec<ServiceReport>,
}

/// The state of a `vrrp_script`, as in [`Check`](crate::api::Check).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckReport {
    pub name: String,
    pub state: String,
}

/// The state of a `vrrp_service`, as in [`Service`](crate::api::Service).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceReport {
    pub name: String,
    pub state: String,
}

impl NodeReport {
    /// Parses another node's reply. All text in the result is bounded and escaped.
    ///
    /// # Errors
    /// The reply is not a report. The error may quote the reply, and is not escaped.
    pub fn parse(json: &[u8]) -> Result<Self, serde_json::Error> {
        serde_json::from_slice(json).map(Self::escaped)
    }

    /// Bounds and escapes all text.
    pub(crate) fn escaped(mut self) -> Self {
        for instance in &mut self.instances {
            instance.failing.truncate(MAX_FAILURES);
        }
        let own = [&mut self.node, &mut self.version, &mut self.daemon_id].into_iter();
        let instances = self.instances.iter_mut().flat_map(InstanceReport::texts_mut);
        let checks = self.checks.iter_mut().flat_map(|check| [&mut check.name, &mut check.state]);
        for text in own.chain(instances).chain(checks).chain(self.settings.texts_mut()) {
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
    /// Returns the entry in `failing` for a virtual server without quorum.
    pub(crate) fn lost_quorum(server: &str) -> String {
        format!("{LOST_QUORUM_PREFIX}{server}")
    }

    /// Returns the entry in `failing` for a virtual server that the kernel's table cannot serve.
    pub(crate) fn broken_table(server: &str) -> String {
        format!("{BROKEN_TABLE_PREFIX}{server}")
    }

    pub(super) fn has_broken_table(&self) -> bool {
        self.failing.iter().any(|failure| failure.starts_with(BROKEN_TABLE_PREFIX))
    }

    /// Whether anything is failing besides real servers, which all nodes share.
    pub(super) fn has_local_failure(&self) -> bool {
        self.failing.iter().any(|failure| !failure.starts_with(LOST_QUORUM_PREFIX))
    }

    pub fn is(&self, state: State) -> bool {
        self.state == state_name(state)
    }

    /// Whether the instance is a backup that has received no advert, but cannot yet conclude that there is no master.
    pub(crate) fn is_listening(&self) -> bool {
        self.is(State::Backup) && self.master.is_none() && !self.no_master
    }

    /// Whether the instance would take part in an election.
    pub(super) fn is_electable(&self) -> bool {
        self.is(State::Backup) && !self.maintenance && !self.abstains
    }

    fn texts_mut(&mut self) -> impl Iterator<Item = &mut String> {
        let services = self.services.iter_mut().flat_map(|service| [&mut service.name, &mut service.state]);
        [&mut self.name, &mut self.state]
            .into_iter()
            .chain(&mut self.failing)
            .chain(&mut self.waits_for)
            .chain(&mut self.second_holder)
            .chain(services)
    }
}

impl ServiceReport {
    pub fn is(&self, state: ServiceState) -> bool {
        self.state == service_state_name(state)
    }
}
