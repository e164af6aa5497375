//! One virtual router on all nodes, and which of them could take it over.

use vrrpd_proto::vrrp::State;

use super::report::InstanceReport;

/// Limit on the failures or VIPs that a sentence names for one node.
const MAX_ITEMS_SHOWN: usize = 3;

/// The instances of all nodes that have the same VRID and VIPs.
#[derive(Clone, Debug)]
pub struct VirtualRouter<'a> {
    /// This node's name for the instance, or else that of the first node that has it.
    pub name: &'a str,
    /// The instance of each node, in the order of the views. `None` if the node is unknown or does not have it.
    pub instances: Vec<Option<&'a InstanceReport>>,
}

impl<'a> VirtualRouter<'a> {
    /// Iterates over the instances, each with the index of its node.
    pub fn members(&self) -> impl Iterator<Item = (usize, &'a InstanceReport)> {
        self.instances.iter().enumerate().filter_map(|(node, instance)| Some((node, (*instance)?)))
    }

    /// Iterates over the instances that are MASTER.
    pub fn masters(&self) -> impl Iterator<Item = (usize, &'a InstanceReport)> {
        self.members().filter(|(_, instance)| instance.is(State::Master))
    }

    /// Counts the nodes that could take over from the master.
    pub fn standbys(&self) -> usize {
        let master = self.masters().next().map(|(_, instance)| instance);
        self.members().filter(|(_, instance)| Obstacle::of(instance, master).is_none()).count()
    }
}

/// Why an instance is not a standby.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Obstacle<'a> {
    Maintenance,
    /// The instance is not BACKUP.
    State(&'a InstanceReport),
    Abstains(&'a InstanceReport),
    /// The instance is cut off from the master, and stays BACKUP only because of its sync group.
    NoAdverts(&'a InstanceReport),
    /// The instance has these failures, and the master does not.
    Failing(Vec<&'a str>),
}

impl<'a> Obstacle<'a> {
    /// Returns why `instance` could not take over from `master`, or `None` if it could.
    pub(super) fn of(instance: &'a InstanceReport, master: Option<&InstanceReport>) -> Option<Self> {
        if instance.maintenance {
            return Some(Self::Maintenance);
        }
        if !instance.is(State::Backup) {
            return Some(Self::State(instance));
        }
        if instance.abstains {
            return Some(Self::Abstains(instance));
        }
        Self::impairment(instance, master)
    }

    /// Returns what `instance` would lack as MASTER compared with `master`, whether or not it may take over.
    pub(super) fn impairment(instance: &'a InstanceReport, master: Option<&InstanceReport>) -> Option<Self> {
        let shared = master.map_or(&[][..], |master| &master.failing);
        let failing = instance.failing.iter();
        let own: Vec<&str> = failing.filter(|one| !shared.contains(one)).map(String::as_str).collect();
        if !own.is_empty() {
            return Some(Self::Failing(own));
        }
        (instance.no_master && instance.waits_for.is_none()).then_some(Self::NoAdverts(instance))
    }

    /// Describes the obstacle in a clause, such as `lb2 is in FAULT (check haproxy)`.
    pub(super) fn describe(&self, node: &str) -> String {
        let cause = |instance: &InstanceReport| match &instance.failing[..] {
            [] => String::new(),
            failing => format!(" ({})", shorten(failing)),
        };
        match self {
            Self::Maintenance => format!("{node} is in maintenance"),
            Self::State(instance) => {
                format!("{node} is in {}{}", instance.state.to_ascii_uppercase(), cause(instance))
            }
            Self::Abstains(instance) => format!("{node} stays out of the election{}", cause(instance)),
            Self::NoAdverts(instance) => format!(
                "{node} receives no adverts for {}, so its link or that of the master may be broken",
                instance.name
            ),
            Self::Failing(failing) => {
                let verb = if failing.len() == 1 { "is" } else { "are" };
                format!("{} {verb} failing on {node}", shorten(failing))
            }
        }
    }
}

/// Lists the first few of `items`, and counts the others.
pub(super) fn shorten(items: &[impl AsRef<str>]) -> String {
    let shown: Vec<&str> = items.iter().take(MAX_ITEMS_SHOWN).map(AsRef::as_ref).collect();
    match items.len() - shown.len() {
        0 => shown.join(", "),
        more => format!("{} and {more} more", shown.join(", ")),
    }
}
