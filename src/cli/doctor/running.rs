//! Extracts what `vrrpd doctor` needs from the status of the running daemon.

use std::collections::{BTreeMap, HashMap};
use std::time::{Duration, SystemTime};

use vrrpd_control::api::{Node, Verdict};
use vrrpd_model::config::Model;
use vrrpd_proto::doctor::{DaemonView, Severity};
use vrrpd_proto::health::{self, Code};

/// Time in MASTER after which the daemon has reported `advert_send_failed`, in addition to one advert interval.
const SEND_FAILURE_DELAY: Duration = Duration::from_secs(2);

/// Returns a view of each instance of `model` that the daemon runs. The daemon may have another configuration.
pub(super) fn views(model: &Model, status: Node) -> BTreeMap<String, DaemonView> {
    let running: HashMap<_, _> = status.instances.iter().map(|one| ((&one.name, one.vrid), one)).collect();
    let mut views = BTreeMap::new();
    for settings in &model.instances {
        let Some(instance) = running.get(&(&settings.name, settings.vrid.get())) else { continue };
        let age = SystemTime::from(instance.since.0).elapsed().unwrap_or_default();
        let has_sent =
            instance.state == "master" && age > SEND_FAILURE_DELAY + settings.advert_interval.duration();
        let can_send = (has_sent && status.health.is_some()).then_some(true);
        views.insert(settings.name.clone(), DaemonView { can_send, ..DaemonView::default() });
    }
    for vip in status.vips.into_iter().filter(|vip| vip.severity == Verdict::Critical) {
        views.entry(vip.name).and_modify(|view| view.outage = Some((vip.message, vip.remedy)));
    }
    for problem in status.health.unwrap_or_default().problems {
        let Some(view) = views.get_mut(&problem.object.name) else { continue };
        let severity = match problem.severity {
            health::Severity::Warning => Severity::Warning,
            health::Severity::Critical => Severity::Error,
        };
        match Code::from_name(&problem.code) {
            Some(Code::AdvertSendFailed) => view.can_send = Some(false),
            Some(Code::SysctlFailed) => view.failed_sysctl = Some((severity, problem.cause)),
            _ => {}
        }
    }
    views
}
