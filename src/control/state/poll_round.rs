//! Selects the findings about the cluster for which this node raises an alert if they last.

use std::collections::{HashMap, HashSet};

use vrrpd_proto::vrrp::{NodeAlert, State};

use super::cache::StateCache;
use super::identity::Identity;
use super::node_alerts::{NodeCondition, PollRound};
use crate::nodes::{Assessment, Finding, FindingKind};

/// Returns what the last replies of the other nodes show. This node's cached status must be up to date.
pub(crate) fn poll_round(cache: &StateCache) -> PollRound {
    let views = cache.node_views();
    let Some(own) = views.iter().find(|view| view.is_local()).and_then(|view| view.report()) else {
        return PollRound::default();
    };
    // Findings have the escaped names of the report.
    let names = own.instances.iter().map(|one| one.name.as_str());
    let identities: HashMap<&str, Identity> =
        names.zip(cache.instances().map(|(one, _)| one.identity)).collect();
    let first_instance = cache.instances().next().map(|(one, _)| one.identity);
    let first_peer = views.iter().find(|view| !view.is_local()).map(|view| view.address);
    let mut seen = HashSet::new();
    let condition = |finding: Finding| {
        let kind = alert_for(&finding)?;
        // Only instances have notify scripts, so the first one reports what concerns none.
        let instance = finding.instance.map_or(first_instance, |name| identities.get(&*name).copied())?;
        let peer = finding.peer.or(first_peer).map(|address| address.ip());
        seen.insert((instance, kind)).then_some(NodeCondition {
            instance,
            kind,
            peer,
            sentence: finding.text,
        })
    };
    let split_on_link = cache.instances().filter(|(_, status)| {
        status.state == State::Master && status.conflicts.iter().any(|(_, conflict)| conflict.shows_master())
    });
    PollRound {
        conditions: Assessment::of(&views).findings.into_iter().filter_map(condition).collect(),
        unknown: views.iter().filter(|view| view.report().is_none()).map(|view| view.address.ip()).collect(),
        split_on_link: split_on_link.map(|(one, _)| one.identity).collect(),
    }
}

fn alert_for(finding: &Finding) -> Option<NodeAlert> {
    match finding.kind {
        _ if !finding.alerts => None,
        FindingKind::SplitBrain => Some(NodeAlert::SplitBrain),
        FindingKind::NoStandby => Some(NodeAlert::NoStandby),
        FindingKind::ConfigDrift => Some(NodeAlert::ConfigDrift),
        FindingKind::NoMaster
        | FindingKind::ServiceDown
        | FindingKind::MasterFailing
        | FindingKind::UnknownNode
        | FindingKind::NodeDegraded
        | FindingKind::Maintenance => None,
    }
}
