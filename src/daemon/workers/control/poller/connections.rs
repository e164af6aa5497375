//! Fetches the other nodes' lists of connections, and reports those of a node that has fallen silent.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::task::{AbortHandle, spawn_local};
use tokio::time::{MissedTickBehavior, interval, timeout};
use tracing::warn;
use vrrpd_control::{ControlService, connection_list};
use vrrpd_proto::tickle::{ConnectionList, InvalidList, NodeWatch};
use vrrpd_sys::checker::parse_http_response;

use super::request::{connect, exchange};
use crate::daemon::ipc::control::FromControl;

/// Less than [`NodeWatch::POLL_INTERVAL`], so that a dead node fails one poll in each interval.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(800);
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(5);

/// What a node has answered.
#[derive(Debug)]
pub(crate) enum Reply {
    List(ConnectionList),
    /// The last list still applies, or the node is busy.
    Unchanged,
    /// The node lacks `reset_connections`, or runs 2.0.0.
    NoList,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Rejection {
    #[error(transparent)]
    Invalid(#[from] InvalidList),
    #[error("its `nodes` line lacks the address from which this node polls it")]
    NotListed,
    #[error("it names an address that is no VIP with `reset_connections` here; its other VIPs are accepted")]
    ForeignVip,
}

/// Keeps one task for each other node, while any VIP has its connections listed.
pub(super) async fn run(service: Rc<ControlService>, messages: mpsc::Sender<FromControl>) {
    let mut tasks: BTreeMap<SocketAddr, AbortHandle> = BTreeMap::new();
    loop {
        let is_enabled = !service.listed_vips().is_empty();
        let nodes = if is_enabled { service.update(|cache| cache.nodes.others()) } else { Vec::new() };
        tasks.retain(|node, task| {
            let is_kept = nodes.contains(node);
            if !is_kept {
                task.abort();
            }
            is_kept
        });
        for node in nodes {
            let spawn = || spawn_local(watch(service.clone(), node, messages.clone())).abort_handle();
            tasks.entry(node).or_insert_with(spawn);
        }
        service.reconfigured().await;
    }
}

async fn watch(service: Rc<ControlService>, node: SocketAddr, messages: mpsc::Sender<FromControl>) {
    let mut watch = NodeWatch::default();
    let mut logged = None;
    let mut ticks = interval(NodeWatch::POLL_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        // The regular polls find out which entry is this node's.
        if service.update(|cache| cache.nodes.lacks_own_address() || !cache.nodes.others().contains(&node)) {
            continue;
        }
        if let Some(silent) = watch.take_change() {
            // This fails only when the process exits.
            drop(messages.send(FromControl::SilentNode(node, silent)).await);
        }

        let reply = fetch(&service, node, watch.list_id()).await;
        if !reply.is_empty()
            && let Err(rejection) = apply(&reply, &mut watch, &service)
            && logged.replace(rejection) != Some(rejection)
        {
            warn!("rejecting the list of TCP connections of {}: {rejection}", node.ip());
        }
        watch.record_poll(!reply.is_empty());
    }
}

/// Returns as much of the reply as has arrived.
async fn fetch(service: &ControlService, node: SocketAddr, known: Option<u64>) -> Vec<u8> {
    let source = service.update(|cache| cache.nodes.listed_source_for(node));
    let query = known.map_or(String::new(), |id| format!("?except={id}"));
    let mut reply = Vec::new();
    if let Ok(Ok(stream)) = timeout(CONNECT_TIMEOUT, connect(node, source)).await {
        let target = format!("/v1/connections{query}");
        // The parser rejects an incomplete reply.
        drop(timeout(TRANSFER_TIMEOUT, exchange(stream, &target, ConnectionList::MAX_LEN, &mut reply)).await);
    }
    reply
}

fn apply(reply: &[u8], watch: &mut NodeWatch, service: &ControlService) -> Result<(), Rejection> {
    match parse(reply)? {
        Reply::List(list) => {
            if watch.set_list(list, &service.listed_vips().iter().copied().collect()) > 0 {
                return Err(Rejection::ForeignVip);
            }
        }
        Reply::Unchanged => {}
        Reply::NoList => watch.clear(),
    }
    Ok(())
}

pub(crate) fn parse(reply: &[u8]) -> Result<Reply, Rejection> {
    if reply.len() > ConnectionList::MAX_LEN {
        return Err(InvalidList::TooLarge.into());
    }
    match parse_http_response(reply).ok_or(InvalidList::Malformed)? {
        (200, body) => Ok(Reply::List(connection_list::decode(body)?)),
        (403, _) => Err(Rejection::NotListed),
        (404, _) => Ok(Reply::NoList),
        _ => Ok(Reply::Unchanged),
    }
}
