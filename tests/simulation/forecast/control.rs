//! The control process of a simulated node, which builds its report and stores those of the other nodes.

use std::time::Duration;

use vrrpd_control::moves::MoveStatus;
use vrrpd_control::nodes::{GroupObservation, NodeReport, NodeView};
use vrrpd_control::{ControlService, Description, InstanceTransition};
use vrrpd_model::config::Model;
use vrrpd_model::units::Instant;
use vrrpd_proto::balancer::StatusCursor;
use vrrpd_proto::engine::{Engine, InstanceStatus};
use vrrpd_proto::health::merge;

use super::config::{listener, node_address, node_name};
use crate::balance::harness::Harness;

/// More than any generated node has of instances, or of virtual and real servers and their state changes.
const PAGE_SIZE: usize = 100;
/// The Unix time at which the simulation's clock was zero.
const UNIX_TIME_AT_ZERO: Duration = Duration::from_secs(1_800_000_000);

pub(crate) struct Control(ControlService);

impl Control {
    pub(crate) fn new(node: usize, model: &Model) -> Self {
        let service = ControlService::default();
        service.set_description(Description::of(model, &node_name(node)));
        service.update(|cache| cache.nodes.find_own_addresses(|address| address == node_address(node)));
        service.update(|cache| cache.set_clock(UNIX_TIME_AT_ZERO));
        Self(service)
    }

    /// Polls the node's VRRP process and checker process.
    pub(crate) fn refresh(&self, now: Instant, engine: &Engine, checker: Option<&mut Harness>) {
        self.refresh_with(now, engine, checker, |_, _| {});
    }

    /// Like [`Self::refresh`]. `complete` adds what the engine does not know to the status of the instance at an index.
    pub(crate) fn refresh_with(
        &self,
        now: Instant,
        engine: &Engine,
        checker: Option<&mut Harness>,
        complete: impl Fn(usize, &mut InstanceStatus),
    ) {
        let mut statuses = engine.view().statuses(0, PAGE_SIZE);
        for (index, (instance, (_, status, _))) in engine.instances().zip(&mut statuses).enumerate() {
            status.adverts = instance.adverts(now);
            complete(index, status);
        }

        let mut problems = Vec::new();
        let mut cursor = Some(0);
        while let Some(first) = cursor {
            let (page, next) = engine.problems(now, first);
            problems.extend(page);
            cursor = next;
        }

        if let Some(checker) = checker {
            let (page, next) = checker.balancer.problems(checker.now, StatusCursor::default());
            assert!(next.is_none());
            problems.extend(page);
            let status = checker.balancer.status_page(StatusCursor::default(), PAGE_SIZE);
            assert!(self.0.update(|cache| cache.virtual_servers.add_page(status)).is_none());
        }

        self.0.update(|cache| {
            cache.simulate_time(now);
            cache.set_statuses(statuses);
            cache.set_problems(merge(problems));
        });
    }

    /// Returns the node's report as another node receives it.
    pub(crate) fn report(&self) -> NodeReport {
        NodeReport::parse(&serde_json::to_vec(&self.own_report()).unwrap()).unwrap()
    }

    /// Returns the node's report without the cost of its JSON form.
    pub(crate) fn own_report(&self) -> NodeReport {
        self.views().iter().find(|view| view.is_local()).and_then(NodeView::report).unwrap().clone()
    }

    pub(crate) fn record(&self, now: Instant, peer: usize, reply: Result<NodeReport, String>) {
        self.0.update(|cache| {
            cache.simulate_time(now);
            let now = cache.now();
            cache.nodes.record_at(listener(peer), reply, now);
        });
    }

    pub(crate) fn record_transition(&self, transition: &InstanceTransition) {
        self.0.update(|cache| cache.record_change(transition));
    }

    pub(crate) fn set_moves(&self, moves: Vec<MoveStatus>) {
        self.0.update(|cache| cache.set_moves(moves));
    }

    /// Evaluates the verdicts, as the control process does after each periodic poll.
    pub(crate) fn review_verdicts(&self) {
        self.0.poll_round();
    }

    pub(crate) fn observe(&self, names: &[String]) -> Vec<GroupObservation> {
        self.0.update(|cache| cache.observe_groups(names))
    }

    pub(crate) fn views(&self) -> Vec<NodeView> {
        self.0.update(|cache| cache.node_views())
    }
}
