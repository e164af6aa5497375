//! A reason why VIPs cannot move to a node, and its wording.

use std::fmt::Display;
use std::net::IpAddr;

use vrrpd_proto::health::Failure;

use super::report::InstanceReport;

/// Limit on the failures or VIPs that a sentence names for one node.
const MAX_ITEMS_SHOWN: usize = 3;

/// Why a node would not take over, or would serve clients worse than the node that has the VIPs.
#[derive(Clone, Debug)]
pub(super) enum Obstacle<'a> {
    NoReport,
    /// The node takes no part in the election of the virtual router with this name.
    NoInstance(&'a str),

    Maintenance,
    AlreadyMaster,
    /// The instance is in INIT.
    Starting,
    Fault(&'a InstanceReport),
    /// The instance is in FAULT only because of checks with `selects_role`.
    RoleFault(&'a InstanceReport),
    /// A failed or unmanaged service keeps the instance out of the election.
    Abstains(&'a InstanceReport),

    /// The report has these entries, which this version does not understand.
    HealthUnknown(Vec<&'a Failure>),
    /// The node has these failures, and the node that has the VIPs does not.
    Failing(Vec<&'a Failure>),
    /// These checks of the node pass again, but have not reached `rise`.
    Rising(Vec<&'a Failure>),
    Unserving,
    /// Both nodes have these failures.
    SharedFailures(Vec<&'a Failure>),
    /// These checks with `selects_role` lower the node's priority.
    OtherRole(Vec<&'a Failure>),

    /// With the described difference in the configuration, the nodes hold separate elections.
    Incompatible(&'a str),
    RejectsAdverts(&'a InstanceReport),
    /// No adverts arrive, and only a sync group or maintenance keeps the instance from becoming MASTER.
    NoAdverts(&'a InstanceReport),
    /// No advert has arrived, but the instance has just started or is waiting for something else.
    AdvertsUnconfirmed(&'a InstanceReport),

    MissingVips(Vec<IpAddr>),
    /// The node lacks a member of the sync group, whose VIPs would be on no node.
    MissingMember {
        name: &'a str,
        vips: Vec<IpAddr>,
    },
    MissingServers(Vec<&'a str>),
    MissingServices(Vec<&'a str>),
    /// Only one of the two nodes has an etcd lease. `has_lease` is set if that is the node that would take over.
    DifferentLease {
        has_lease: bool,
    },
}

impl Obstacle<'_> {
    /// Whether the node's configuration lacks a VIP or a virtual server.
    pub(super) fn is_omission(&self) -> bool {
        matches!(self, Self::MissingVips(_) | Self::MissingMember { .. } | Self::MissingServers(_))
    }

    /// Whether the remedy is to correct a configuration.
    pub(super) fn is_difference(&self) -> bool {
        self.is_omission()
            || matches!(self, Self::Incompatible(_) | Self::MissingServices(_) | Self::DifferentLease { .. })
    }

    /// Whether `selects_role` declares the obstacle to be normal.
    pub(super) fn is_role(&self) -> bool {
        matches!(self, Self::RoleFault(_) | Self::OtherRole(_))
    }

    /// Describes the obstacle in a clause, such as `lb2 is in FAULT (check haproxy)`.
    pub(super) fn describe(&self, node: &str) -> String {
        match self {
            Self::NoReport => format!("{node} does not answer"),
            Self::NoInstance(name) => format!("{node} has no instance with the VRID and VIPs of {name}"),
            Self::Maintenance => format!("{node} is in maintenance"),
            Self::AlreadyMaster => format!("{node} is also MASTER"),
            Self::Starting => format!("{node} is starting or stopping"),
            Self::Fault(instance) => format!("{node} is in FAULT{}", cause(instance)),
            Self::RoleFault(instance) => format!("{node} does not have the role{}", cause(instance)),
            Self::Abstains(instance) => format!("{node} stays out of the election{}", cause(instance)),
            Self::HealthUnknown(entries) => {
                format!("the health of {node} is unknown (unexpected in its report: {})", shorten(entries))
            }
            Self::Failing(failures) | Self::Rising(failures) | Self::SharedFailures(failures) => {
                let verb = if failures.len() == 1 { "is" } else { "are" };
                format!("{} {verb} failing on {node}", shorten(failures))
            }
            Self::Unserving => format!("{node} is unserving, because it has failed a client probe"),
            Self::OtherRole(checks) => format!("{node} does not have the role ({})", shorten(checks)),
            Self::Incompatible(difference) => (*difference).to_owned(),
            Self::RejectsAdverts(instance) => format!("{node} rejects the adverts for {}", instance.name),
            Self::NoAdverts(instance) => format!(
                "{node} receives no adverts for {}, so its link or that of the master may be broken",
                instance.name
            ),
            Self::AdvertsUnconfirmed(instance) => {
                format!("{node} has received no advert for {}", instance.name)
            }
            Self::MissingVips(vips) => format!("the configuration of {node} lacks {}", shorten(vips)),
            Self::MissingMember { name, vips } => {
                format!("the configuration of {node} lacks {name} ({})", shorten(vips))
            }
            Self::MissingServices(names) => {
                format!("the configuration of {node} lacks service {}", shorten(names))
            }
            Self::DifferentLease { has_lease: true } => {
                format!("{node} has a `lease` and the master has none")
            }
            Self::DifferentLease { has_lease: false } => {
                format!("the configuration of {node} lacks the `lease`")
            }
            Self::MissingServers(names) => {
                format!("the configuration of {node} lacks virtual server {}", shorten(names))
            }
        }
    }
}

fn cause(instance: &InstanceReport) -> String {
    if instance.failing.is_empty() { String::new() } else { format!(" ({})", shorten(&instance.failing)) }
}

/// Lists the first few of `items`, and counts the others.
pub(crate) fn shorten(items: &[impl Display]) -> String {
    let shown: Vec<String> = items.iter().take(MAX_ITEMS_SHOWN).map(ToString::to_string).collect();
    match items.len() - shown.len() {
        0 => shown.join(", "),
        more => format!("{} and {more} more", shown.join(", ")),
    }
}
