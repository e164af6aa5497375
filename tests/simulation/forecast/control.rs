//! The control process of a simulated node, which builds its report and stores those of the other nodes.

use std::time::UNIX_EPOCH;

use vrrpd_control::nodes::{NodeReport, NodeView};
use vrrpd_control::{ControlService, Description};
use vrrpd_model::config::Model;
use vrrpd_model::units::Instant;
use vrrpd_proto::balancer::StatusCursor;
use vrrpd_proto::engine::Engine;
use vrrpd_proto::health::merge;

use super::config::{listener, node_address, node_name};
use crate::balance::harness::Harness;

/// More than any generated node has of instances, or of virtual and real servers and their state changes.
const PAGE_SIZE: usize = 100;

pub(super) struct Control(ControlService);

impl Control {
    pub(super) fn new(node: usize, model: &Model) -> Self {
        let service = ControlService::default();
        service.set_description(Description::of(model, &node_name(node)));
        service.update(|cache| cache.nodes.find_own_addresses(|address| address == node_address(node)));
        Self(service)
    }

    /// Polls the node's VRRP process and checker process.
    pub(super) fn refresh(&self, now: Instant, engine: &Engine, checker: Option<&mut Harness>) {
        let mut statuses = engine.view().statuses(0, PAGE_SIZE);
        for (instance, (_, status, _)) in engine.instances().zip(&mut statuses) {
            status.adverts = instance.adverts(now);
        }

        let mut problems = Vec::new();
        let mut cursor = Some(0);
        while let Some(first) = cursor {
            let (page, next) = engine.view().problems(now, first);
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
            // The report takes the age of a problem from the real clock.
            cache.set_clock(UNIX_EPOCH.elapsed().unwrap() - now.since(Instant::ZERO));
            cache.set_statuses(statuses);
            cache.set_problems(merge(problems));
        });
    }

    /// Returns the node's report as another node receives it.
    pub(super) fn report(&self) -> NodeReport {
        let own = self.views().into_iter().find(NodeView::is_local).unwrap();
        NodeReport::parse(&serde_json::to_vec(own.report().unwrap()).unwrap()).unwrap()
    }

    pub(super) fn record(&self, peer: usize, reply: Result<NodeReport, String>) {
        self.0.update(|cache| cache.nodes.record(listener(peer), reply));
    }

    pub(super) fn views(&self) -> Vec<NodeView> {
        self.0.update(|cache| cache.node_views())
    }
}
