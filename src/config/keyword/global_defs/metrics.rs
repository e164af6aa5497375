//! The `metrics` keywords. They are vrrpd extensions, which the `@vrrpd` condition hides from keepalived.

use std::net::SocketAddr;

use vrrpd_model::config::{MetricNames, Metrics};

use crate::draft::GlobalDraft;
use crate::keyword::line::{Line, LineResult, expected};

/// Parses `metrics <address>:<port> ...`.
pub(super) fn metrics(draft: &mut GlobalDraft, line: &mut Line<'_, '_>) -> LineResult {
    line.first()?;
    let addresses = &mut draft.model.metrics.addresses;
    for word in line.arguments() {
        let address = word.parse().ok().filter(|address: &SocketAddr| address.port() != 0);
        let address = address
            .ok_or_else(|| expected(word, "an address with a port, such as 127.0.0.1:9165 or [::1]:9165"))?;
        if addresses.contains(&address) {
            continue;
        }
        if addresses.len() == Metrics::MOST {
            return Err(line.surplus(word));
        }
        addresses.push(address);
    }
    Ok(())
}

/// Parses `metrics_names vrrpd|mehdy|gen2brain ...`.
pub(super) fn metrics_names(draft: &mut GlobalDraft, line: &mut Line<'_, '_>) -> LineResult {
    line.first()?;
    let mut names = Vec::new();
    for word in line.arguments() {
        let named = MetricNames::named(word).ok_or_else(|| expected(word, "vrrpd, mehdy or gen2brain"))?;
        if !names.contains(&named) {
            names.push(named);
        }
    }
    draft.model.metrics.names = names;
    Ok(())
}
