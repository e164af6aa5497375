//! Keeps the last reply of `/v1/nodes`, so that frequent requests do not repeat the assessment of large reports.

use std::cell::RefCell;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use chrono::SubsecRound;

use super::overview::overview;
use super::report::NodeReport;
use super::view::{Contact, NodeView};
use crate::api::{ClusterStatus, Timestamp};

/// The last overview of the cluster, and the inputs from which it was built.
#[derive(Debug, Default)]
pub(crate) struct OverviewCache(RefCell<Option<Entry>>);

#[derive(Debug)]
struct Entry {
    inputs: Vec<Input>,
    status: Arc<ClusterStatus>,
}

/// What identifies the state of one node.
#[derive(Debug, PartialEq, Eq)]
enum Input {
    /// Another node's reply, by its time of arrival.
    Reply(SocketAddr, Timestamp),
    /// An unknown node, or this node without the times in its report, which differ slightly for each request.
    View(NodeView),
}

impl OverviewCache {
    /// Returns the overview of `views`, which is built again only after a poll or a change on this node. Returns `None`
    /// if there are no views, as without a `nodes` line.
    pub(crate) fn get(&self, views: &[NodeView]) -> Option<Arc<ClusterStatus>> {
        let last = self.0.take();
        if views.is_empty() {
            return None;
        }

        let inputs: Vec<Input> = views.iter().map(Input::of).collect();
        let status = match last.filter(|last| last.inputs == inputs) {
            Some(last) => last.status,
            None => Arc::new(overview(views)),
        };
        self.0.replace(Some(Entry { inputs, status: Arc::clone(&status) }));
        Some(status)
    }
}

impl Input {
    fn of(view: &NodeView) -> Self {
        let mut view = view.clone();
        match &mut view.contact {
            Contact::Seen { at, .. } => return Self::Reply(view.address, *at),
            Contact::Local(report) => {
                let report = Arc::make_mut(report);
                let epoch = Timestamp::from_unix(Duration::ZERO);
                report.at = if has_unresolved_outage(report) {
                    Timestamp(report.at.0.trunc_subsecs(0))
                } else {
                    epoch
                };
                for instance in &mut report.instances {
                    instance.since = epoch;
                }
            }
            Contact::Unknown { .. } => {}
        }
        Self::View(view)
    }
}

/// Whether the verdict can change with time alone, even if no other node answers.
fn has_unresolved_outage(report: &NodeReport) -> bool {
    report
        .instances
        .iter()
        .filter_map(|instance| instance.probe_outage.as_ref())
        .any(|outage| outage.unresolved)
}
