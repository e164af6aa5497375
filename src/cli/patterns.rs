//! `regex` of `HTTP_GET` that nothing can match: what only the library says that is to search for them.

use vrrpd_config::lint::{Finding, name_of_service};
use vrrpd_model::config::Model;
use vrrpd_model::config::virtual_server::Checker;
use vrrpd_sys::checker::fault_of_pattern;

/// Each of them, where this host has the library.
pub(super) fn findings(model: &Model) -> Vec<Finding> {
    let mut found = Vec::new();
    for server in &model.virtual_servers {
        for real in &server.real_servers {
            let checks = real.checkers.iter().filter_map(|checker| match checker {
                Checker::Http(check) => Some(check),
                _ => None,
            });
            for why in checks.flat_map(|check| &check.urls).filter_map(fault_of_pattern) {
                found.push(Finding {
                    code: "unusable-regex",
                    block: "virtual_server",
                    name: name_of_service(&server.service),
                    keyword: "real_server",
                    text: format!("{why}: this page says nothing of {} {}", real.address, real.port),
                });
            }
        }
    }
    found
}
