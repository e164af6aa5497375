//! Decides when the nodes are polled: periodically, after a reload, and on request.

use std::cell::RefCell;
use std::convert::Infallible;
use std::future::pending;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::mpsc;
use tokio::task::spawn_local;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};
use vrrpd_control::{ControlService, MAX_REPORT_AGE, Needs};
use vrrpd_host::OwnAddresses;

use super::connections;
use super::request::request_report;
use crate::daemon::ipc::control::FromControl;

const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// Pause after each poll, so that local clients cannot flood the other nodes.
const PAUSE: Duration = Duration::from_millis(50);

/// The task that polls the other nodes. It also reports the verdicts periodically if the configuration monitors them,
/// and otherwise has no timer.
pub(crate) struct Poller {
    messages: mpsc::Receiver<FromControl>,
}

impl Poller {
    /// Starts the task. Must be called within a `LocalSet`.
    pub(crate) fn spawn(service: Rc<ControlService>) -> Self {
        let (sender, messages) = mpsc::channel(1);
        spawn_local(connections::run(service.clone(), sender.clone()));
        spawn_local(run(service, sender));
        Self { messages }
    }

    /// Waits for the next result for the supervisor. Cancel-safe.
    pub(crate) async fn next(&mut self) -> FromControl {
        match self.messages.recv().await {
            Some(message) => message,
            None => pending().await,
        }
    }
}

async fn run(service: Rc<ControlService>, messages: mpsc::Sender<FromControl>) {
    let mut ticks = interval(POLL_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    loop {
        tokio::select! {
            biased;
            _ = ticks.tick(), if service.update(|cache| cache.monitors_verdicts()) => {
                let own_report = service.refresh(Needs::Report, MAX_REPORT_AGE);
                let ((), is_fresh) = tokio::join!(poll(&service), own_report);
                if is_fresh {
                    // This fails only when the process exits.
                    drop(messages.send(FromControl::NodesPolled(service.poll_round())).await);
                }
            }
            () = service.polls().nodes.requested() => poll(&service).await,
        }
        sleep(PAUSE).await;
    }
}

/// Polls all other nodes in parallel.
async fn poll(service: &ControlService) {
    let started = Instant::now();
    // Reading the host's addresses is expensive with thousands of interfaces.
    if service.update(|cache| cache.nodes.lacks_own_address())
        && let Ok(own) = OwnAddresses::read()
    {
        service.update(|cache| cache.nodes.find_own_addresses(|address| own.contains(address)));
    }
    let others = service.update(|cache| cache.nodes.others());
    let finished = RefCell::new(Vec::new());
    let all = join_all(others.into_iter().map(async |address| {
        poll_node(service, address).await;
        finished.borrow_mut().push(address);
    }));
    tokio::select! {
        _ = all => service.polls().nodes.complete(started),
        never = repeat_on_request(service, &finished) => match never {},
    }
}

/// Polls the `finished` nodes again on each request, for the clients that do not wait for a silent node. Those that do
/// repeat their request when the current poll is complete.
async fn repeat_on_request(service: &ControlService, finished: &RefCell<Vec<SocketAddr>>) -> Infallible {
    loop {
        sleep(PAUSE).await;
        service.polls().nodes.requested().await;
        let nodes = finished.borrow().clone();
        join_all(nodes.into_iter().map(|address| poll_node(service, address))).await;
    }
}

async fn poll_node(service: &ControlService, address: SocketAddr) {
    let has_changed = service.update(|cache| cache.nodes.take_announcement(address));
    let source = service.update(|cache| cache.nodes.source_for(address));
    let result = request_report(address, source, has_changed).await.map_err(|error| error.to_string());
    service.update(|cache| cache.record_poll(address, result));
}
