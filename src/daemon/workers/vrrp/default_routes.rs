//! Records the default routes that this host has had, for the health problem `default_route_lost`.

use std::future::pending;

use tracing::warn;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::{DefaultRoute, DefaultRouteMemory, Engine};
use vrrpd_proto::health::Problem;
use vrrpd_proto::vrrp::State;
use vrrpd_sys::kernel::{self, DefaultRouteWatch};

use super::executor::Executor;

pub(super) struct DefaultRouteMonitor {
    /// `None` after an error. The routes that are known by then are still checked.
    watch: Option<DefaultRouteWatch>,
    known: DefaultRouteMemory,
    has_initial_routes: bool,
}

impl DefaultRouteMonitor {
    pub(super) fn start() -> Self {
        let watch = DefaultRouteWatch::open().inspect_err(log_failure).ok();
        Self { watch, known: DefaultRouteMemory::default(), has_initial_routes: false }
    }

    /// Records the routes that existed at the start, once the first notify scripts have ended. Such a script may delete
    /// a route that another has added while the previous daemon was MASTER.
    pub(super) fn record_initial_routes(&mut self, engine: &Engine, executor: &Executor) {
        if self.has_initial_routes {
            return;
        }

        let is_electing = engine.instances().any(|instance| instance.state() == State::Init);
        if !is_electing && !engine.ids().any(|id| executor.has_notify_scripts(id)) {
            self.has_initial_routes = true;
            self.record(engine, kernel::default_routes());
        }
    }

    /// Waits for routes to pass to [`Self::record`]. Cancel-safe.
    pub(super) async fn next(&mut self) -> Vec<DefaultRoute> {
        let Some(watch) = &mut self.watch else { return pending().await };
        watch.next().await.unwrap_or_else(|error| {
            log_failure(&error);
            self.watch = None;
            Vec::new()
        })
    }

    pub(super) fn record(&mut self, engine: &Engine, routes: Vec<DefaultRoute>) {
        for route in routes {
            self.known.record(engine.view(), route);
        }
    }

    pub(super) fn problems(&mut self, now: Instant, engine: &Engine) -> Vec<Problem> {
        self.known.problems(engine.view(), now, kernel::lacks_default_route)
    }
}

fn log_failure(error: &std::io::Error) {
    warn!("cannot watch for new default routes, so the loss of one may not be reported: {error}");
}
