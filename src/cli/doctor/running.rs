//! Extracts what `vrrpd doctor` needs from the status of the running daemon.

use std::collections::{BTreeMap, HashMap};
use std::time::{Duration, SystemTime};

use vrrpd_control::api::{InstanceState, Node, Problem, Verdict, VipStatus, VipVerdict};
use vrrpd_doctor::{Availability, CauseAndRemedy, DaemonProblem, DaemonVerdict, DaemonView, Severity};
use vrrpd_model::config::Model;
use vrrpd_proto::health::{self, Code};

/// Time in MASTER after which the daemon has reported `advert_send_failed`, in addition to one advert interval.
const SEND_FAILURE_DELAY: Duration = Duration::from_secs(2);
/// Time after a state change in which a daemon may still have the VIPs. A stopping master waits that long for a
/// successor.
const TRANSITION_TIME: Duration = Duration::from_secs(2);

/// Returns a view of each instance of `model` that the daemon runs. The daemon may have another configuration.
pub(super) fn views(model: &Model, status: Node) -> BTreeMap<String, DaemonView> {
    let running: HashMap<_, _> =
        status.instances.iter().map(|instance| ((&instance.name, instance.vrid), instance)).collect();
    let mut views = BTreeMap::new();
    for settings in &model.instances {
        let Some(instance) = running.get(&(&settings.name, settings.vrid.get())) else { continue };
        let age = SystemTime::from(instance.since.0).elapsed().unwrap_or_default();
        let is_master = instance.state == InstanceState::Master;
        let has_sent = is_master && age > SEND_FAILURE_DELAY + settings.advert_interval.duration();
        let view = DaemonView {
            can_send: has_sent.then_some(true),
            is_master,
            is_in_transition: age < TRANSITION_TIME,
            has_drain: instance.drain.is_some(),
            ..DaemonView::default()
        };
        views.insert(settings.name.clone(), view);
    }

    for vip in status.vips {
        if let Some(view) = views.get_mut(&vip.name) {
            let availability = availability(&vip);
            let holder = vip.holder.as_deref().map(|holder| vip.holder_phrase(holder));
            view.verdict =
                Some(DaemonVerdict { availability, holder, message: vip.message, remedy: vip.remedy });
        }
    }
    for problem in status.health.problems {
        add_problem(&mut views, problem);
    }
    views
}

fn availability(vip: &VipStatus) -> Availability {
    match vip.verdict {
        VipVerdict::SplitBrain => Availability::SplitBrain,
        VipVerdict::NoMaster => Availability::NoMaster,
        // This includes a critical verdict that only a newer daemon knows.
        _ if vip.severity == Verdict::Critical => Availability::MasterFailing,
        VipVerdict::MasterFailing => Availability::Degraded,
        VipVerdict::NoStandby => Availability::NoStandby,
        VipVerdict::Served | VipVerdict::StandbyUnknown => Availability::Held,
        VipVerdict::Unknown => Availability::Unknown,
    }
}

/// Adds a problem to the views of the instances that it affects.
fn add_problem(views: &mut BTreeMap<String, DaemonView>, problem: Problem) {
    let Some(code) = problem.code.known() else { return };
    let severity = match problem.severity {
        health::Severity::Warning => Severity::Warning,
        health::Severity::Critical => Severity::Error,
    };
    let cause = CauseAndRemedy { message: problem.cause, remedy: problem.remedy };
    // These two become findings, and therefore count only for the instance that has them.
    let instances = match code {
        Code::AdvertSendFailed | Code::SysctlFailed => vec![problem.object.name],
        _ => problem.affects,
    };

    for name in instances {
        let Some(view) = views.get_mut(&name) else { continue };
        if code == Code::AdvertSendFailed {
            view.can_send = Some(false);
        }
        view.problems.push(DaemonProblem { code, severity, cause: cause.clone() });
    }
}
