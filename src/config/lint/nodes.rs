//! The lint for a node that polls the others but cannot be polled itself.

use std::net::SocketAddr;

use vrrpd_model::config::Model;

use super::Finding;

pub(super) fn lint(model: &Model, found: &mut Vec<Finding>) {
    let (nodes, listeners) = (&model.global.nodes, &model.global.metrics.addresses);
    let accepts = |listener: &SocketAddr, node: &SocketAddr| {
        let is_wildcard = listener.ip().is_unspecified() && listener.is_ipv4() == node.is_ipv4();
        listener.port() == node.port() && (is_wildcard || listener.ip() == node.ip())
    };
    let is_listed = listeners.iter().any(|listener| nodes.iter().any(|node| accepts(listener, node)));
    let advice = match listeners.first() {
        _ if nodes.is_empty() => return,
        _ if !model.global.control => "`control off` closes its metrics listeners; remove that line",
        None => "it has no `metrics` listener; add `metrics` with this node's address from `nodes`",
        Some(_) if !is_listed => {
            "`nodes` lists none of its `metrics` addresses; use the same address and port in both"
        }
        Some(_) => return,
    };
    found.push(Finding {
        code: "nodes-without-metrics",
        block: "global_defs",
        name: String::new(),
        keyword: "nodes",
        text: format!("the other nodes cannot poll this node, because {advice}"),
    });
}
