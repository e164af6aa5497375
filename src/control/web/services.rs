//! The services on the status page: state, failure count and last exit reason.

use vrrpd_proto::takeover::services::ServiceState;

use super::html::Html;
use crate::api::{Instance, Service, Takeover, takeovers};
use crate::text::services;

/// Writes a table of all services, or nothing if there are none.
pub(super) fn services(out: &mut Html, instances: &[Instance]) {
    if takeovers(instances).all(|takeover| takeover.services.is_empty()) {
        return;
    }
    out.markup(
        "<h2>Services</h2>\n<table class=\"instances\">\n<thead><tr><th>Service<th>State<th>Failures<th>Details</tr></thead>\n\
         <tbody>\n",
    );
    for takeover in takeovers(instances) {
        for service in &takeover.services {
            row(out, takeover, service);
        }
    }
    out.markup("</tbody>\n</table>\n");
}

fn row(out: &mut Html, takeover: &Takeover, service: &Service) {
    out.element("<tr><th scope=\"row\">", &service.name, "");
    out.element("<small>", &takeover.name, "</small></th>");
    let begin = if service.failed {
        "<td><span class=\"state fault\">"
    } else if service.is(ServiceState::Running) && service.unmanaged.is_none() {
        "<td><span class=\"state master\">"
    } else {
        "<td><span class=\"state init\">"
    };
    out.element(begin, service.state.to_ascii_uppercase(), "</span></td>");
    out.element(
        "<td class=\"brief\" data-label=\"Failures\">",
        service.failure_count.to_string(),
        "</td><td>",
    );
    for detail in services::details(service) {
        out.element("<span class=\"check odd\">", detail, "</span>");
    }
    out.markup("</td></tr>\n");
}
