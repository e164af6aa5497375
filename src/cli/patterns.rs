//! Reports `regex` patterns of `HTTP_GET` that do not compile. This needs the regex library, so it is
//! separate from the other lints.

use vrrpd_config::lint::{Finding, name_of_service};
use vrrpd_model::config::Model;
use vrrpd_model::config::virtual_server::Checker;
use vrrpd_sys::checker::pattern_error;

/// Returns a finding for each invalid pattern. Finds nothing if this host lacks the regex library.
pub(super) fn findings(model: &Model) -> Vec<Finding> {
    let mut found = Vec::new();
    for server in &model.virtual_servers {
        for real in &server.real_servers {
            let checks = real.checkers.iter().filter_map(|checker| match checker {
                Checker::Http(check) => Some(check),
                _ => None,
            });
            for reason in checks.flat_map(|check| &check.urls).filter_map(pattern_error) {
                found.push(Finding {
                    code: "unusable-regex",
                    block: "virtual_server",
                    name: name_of_service(&server.service),
                    keyword: "real_server",
                    text: format!("{reason}: this page says nothing of {} {}", real.address, real.port),
                });
            }
        }
    }
    found
}
