//! The lints for a node that the others cannot poll.

use std::net::SocketAddr;

use vrrpd_model::config::Model;

use super::{Finding, Member};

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
        Some(_) if !is_listed => {
            "`nodes` lists none of its `metrics` addresses; use the same address and port in both"
        }
        _ => return,
    };
    found.push(Finding {
        code: "nodes-without-metrics",
        block: "global_defs",
        name: String::new(),
        keyword: "nodes",
        text: format!("the other nodes cannot poll this node, because {advice}"),
    });
}

/// Reports each node that has the `metrics` addresses of an earlier one, unless there are enough addresses for all.
pub(super) fn compare_listeners(nodes: &[Member<'_>], found: &mut Vec<(usize, Finding)>) {
    let addresses: Vec<_> = nodes.iter().map(|node| node.model.metrics_node_addresses()).collect();
    for (index, own) in addresses.iter().enumerate() {
        let Some(first) = addresses[..index].iter().position(|other| other == own) else { continue };
        let sharing = addresses.iter().filter(|other| *other == own).count();
        let Some(address) = own.first().filter(|_| own.len() < sharing) else { continue };

        let text = format!(
            "{} and {} both have the `metrics` address {address}, so one of them cannot be polled; give each node its \
             own address",
            nodes[first].name, nodes[index].name
        );
        let code = "metrics-address-copied";
        found.push((
            index,
            Finding { code, block: "global_defs", name: String::new(), keyword: "metrics", text },
        ));
    }
}
