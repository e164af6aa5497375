//! Describes the faults and priority penalties of one instance as health problems of their root causes.

use vrrpd_model::config::{RoleChecks, VrrpInstance};
use vrrpd_model::text::Redacted;
use vrrpd_model::units::{Family, IfName, Instant};

use crate::engine::assess::Tracked;
use crate::engine::impairments::{Impairment, Source};
use crate::engine::tracking::{TrackedObjects, Tracking};
use crate::health::{Code, ObjectKind, Problem, STARTUP_GRACE, Severity};
use crate::track::{Interfaces, RunEnd, ScriptMonitor, ScriptState};
use crate::vrrp::Fault;

/// Explains why a healthy tracked object causes a problem.
const REVERSED: &str = "it is tracked with `reverse`";

const REVERSED_REMEDY: &str = "With `reverse`, this state counts as a failure. If that is not intended, remove `reverse` \
    from the line that tracks the object, and run `vrrpd reload`.";
const PROBES_NOT_RUN: &str = "Check the log for a crash or hang of vrrpd's checker process, and the host for overload. \
    The check recovers by itself when its probes run again.";
const SCRIPT_NOT_STARTED: &str = "Restore the script, or correct its permissions or first line. The check recovers by \
    itself when the script runs again.";
const REPAIR_PROBED_SERVICE: &str =
    "Repair the service that the probe connects to, or correct the `probe` line and run `vrrpd reload`.";

/// One instance, with the state of the objects that it tracks.
pub(super) struct TrackedView<'a> {
    pub(super) settings: &'a VrrpInstance,
    pub(super) impairments: &'a [Impairment],
    pub(super) tracks: &'a TrackedObjects,
    pub(super) tracking: &'a Tracking,
    pub(super) interfaces: &'a Interfaces,
    /// Whether the instance receives the adverts of another master.
    pub(super) hears_master: bool,
}

/// The state of a tracked object in words.
struct Description {
    code: Code,
    kind: ObjectKind,
    /// A sentence that names the object and its state.
    summary: String,
    detail: Option<Detail>,
}

/// Why the state of a tracked object is a problem.
enum Detail {
    /// The object is healthy, but tracked with `reverse`.
    Reversed,
    Failure(Redacted),
}

impl TrackedView<'_> {
    /// Returns the problem for an impairment, unless it follows from another one or is normal during startup.
    pub(super) fn problem(&self, now: Instant, impairment: &Impairment) -> Option<Problem> {
        let Impairment { source, penalty, since, is_initial } = impairment;
        let is_starting = *is_initial && now < *since + STARTUP_GRACE && self.needs_time_to_start(source);
        if is_starting || self.follows_from_interface(source) {
            return None;
        }
        let tracked = match source {
            Source::Tracked(tracked) => tracked,
            Source::Instance(fault) => return Some(self.instance_fault(fault, *since)),
        };
        let (name, description) = match tracked {
            Tracked::Interface(name) => (name, self.interface(name)),
            Tracked::Script(name) => (name, describe_check(name, self.check(name)?)),
            Tracked::File(name) => (name, self.file(name)?),
            Tracked::Process(name) => (name, self.process(name)?),
            Tracked::Bfd(name) => (name, self.session(name)),
        };
        let Description { code, kind, mut summary, detail } = description;
        // Weights do not change the priority of an address owner.
        if let Some(rank) = self.check(name).and_then(ScriptMonitor::rank) {
            summary += &format!(", which ranks this node as {rank}");
        } else if let Some(penalty) = penalty.filter(|_| !self.settings.priority.is_owner()) {
            summary += &format!(", which lowers the priority by {penalty}");
        }
        let cause = match &detail {
            Some(Detail::Reversed) => Redacted::with_detail(summary, &REVERSED.into()),
            Some(Detail::Failure(failure)) => Redacted::with_detail(summary, failure),
            None => summary.into(),
        };
        let severity = if penalty.is_some() { Severity::Warning } else { Severity::Critical };
        let mut problem = Problem::with_secrets(code, kind, name, *since, &cause).with_severity(severity);
        if let Some(Detail::Reversed) = detail {
            problem = problem.with_remedy(REVERSED_REMEDY);
        } else if code == Code::CheckFailed
            && let Some(check) = self.check(name)
        {
            problem = problem.with_remedy(&self.check_remedy(check));
        }
        // Only the BFD process knows why a session is down.
        Some(if code == Code::BfdDown { problem.with_provisional_cause() } else { problem })
    }

    fn check_remedy(&self, check: &ScriptMonitor) -> String {
        match check.last_failure().map(|failure| failure.end) {
            Some(RunEnd::NotRun) if check.has_probes() => return PROBES_NOT_RUN.to_owned(),
            Some(RunEnd::NotStarted) => return SCRIPT_NOT_STARTED.to_owned(),
            _ => {}
        }

        let repair = if check.has_probes() { REPAIR_PROBED_SERVICE } else { Code::CheckFailed.remedy() };
        // A check for a role fails from the start on the nodes without that role, while another node is MASTER.
        if self.hears_master && !check.has_ever_passed() {
            format!("{repair} If the check should pass on only one node, add `selects_role` to it.")
        } else {
            repair.to_owned()
        }
    }

    /// Whether `impairment` is the normal failure of a check with `selects_role`. It is not normal for all of them to
    /// fail on the master, which then has none of the roles.
    pub(super) fn shows_other_role(
        &self,
        impairment: &Impairment,
        roles: &RoleChecks,
        is_master: bool,
    ) -> bool {
        if !impairment.is_role_check(roles) {
            return false;
        }
        let scripts = self.tracks.scripts.iter().filter(|track| roles.scripts.contains(&track.name));
        let files = self.tracks.files.iter().filter(|track| roles.files.contains(&track.name));
        let failing = self.impairments.iter().filter(|other| other.is_role_check(roles));
        !is_master || failing.count() < scripts.count() + files.count()
    }

    /// Whether a healthy instance has this impairment for a moment after it starts.
    fn needs_time_to_start(&self, source: &Source) -> bool {
        match source {
            Source::Tracked(Tracked::Bfd(_)) => true,
            // A weighted script with `init_fail` counts as failed until its first result.
            Source::Tracked(Tracked::Script(name)) => self.check(name).is_some_and(|one| !one.has_result()),
            Source::Tracked(Tracked::Interface(name)) => self.is_own_interface(name),
            // A link-local address is unusable during duplicate address detection.
            Source::Instance(Fault::NoSource) => self.settings.family == Family::V6,
            Source::Tracked(Tracked::File(_) | Tracked::Process(_)) | Source::Instance(_) => false,
        }
    }

    /// Whether an impairment is only a consequence of the instance's `interface` being down or missing.
    fn follows_from_interface(&self, source: &Source) -> bool {
        let depends = match source {
            Source::Tracked(Tracked::Interface(name)) => self.is_own_interface(name),
            Source::Instance(fault) => matches!(fault, Fault::NoSource | Fault::SocketFailed),
            Source::Tracked(_) => false,
        };
        let is_base = |name: &str| self.settings.interface.as_ref().is_some_and(|base| base.as_str() == name);
        let is_base_fault = |other: &Impairment| {
            matches!(&other.source, Source::Tracked(Tracked::Interface(name)) if is_base(name))
                && other.penalty.is_none()
                && other.source != *source
        };
        depends && self.impairments.iter().any(is_base_fault)
    }

    /// Whether `name` is a VMAC or ipvlan interface that vrrpd creates for the instance.
    fn is_own_interface(&self, name: &str) -> bool {
        self.settings.own_interfaces().any(|own| own.name.as_str() == name)
    }

    fn instance_fault(&self, fault: &Fault, since: Instant) -> Problem {
        let code =
            if matches!(fault, Fault::CannotBalance(_)) { Code::IpvsRejected } else { Code::InstanceFault };
        let name = &self.settings.name;
        Problem::new(code, ObjectKind::Instance, name, since, format_args!("{name} is in FAULT: {fault}"))
            .with_severity(Severity::Critical)
    }

    fn interface(&self, name: &str) -> Description {
        let link = IfName::new(name).and_then(|name| self.interfaces.by_name(&name));
        let (state, detail) = match link {
            None => ("does not exist", None),
            Some(link) if link.up => ("is up", Some(Detail::Reversed)),
            Some(_) => ("is down", None),
        };
        let summary = format!("Interface {name} {state}");
        Description { code: Code::InterfaceDown, kind: ObjectKind::Interface, summary, detail }
    }

    fn check(&self, name: &str) -> Option<&ScriptMonitor> {
        let track = self.tracks.scripts.iter().find(|track| track.name == name)?;
        Some(self.tracking.check(track.key))
    }

    fn file(&self, name: &str) -> Option<Description> {
        let path = &self.tracks.files.iter().find(|track| track.name == name)?.key;
        let summary =
            format!("Tracked file {name} ({path}) has the value {}", self.tracking.file_value(path));
        Some(Description { code: Code::TrackFileFailed, kind: ObjectKind::TrackFile, summary, detail: None })
    }

    fn process(&self, name: &str) -> Option<Description> {
        let track = self.tracks.processes.iter().find(|track| track.name == name)?;
        let quorum = self.tracking.quorums().get(track.key)?;
        let (count, settings) = (quorum.processes(), quorum.settings());
        let (state, detail) = if quorum.is_met() {
            ("is running", Some(Detail::Reversed))
        } else if count == 0 {
            ("is not running", None)
        } else {
            let max = settings.quorum_max.map_or_else(String::new, |max| format!(", `quorum_max` is {max}"));
            let counts = format!("{count} running, `quorum` is {}{max}", settings.quorum);
            ("has no quorum", Some(Detail::Failure(counts.into())))
        };
        let summary = format!("Tracked process {name} {state}");
        Some(Description { code: Code::TrackProcessFailed, kind: ObjectKind::TrackProcess, summary, detail })
    }

    fn session(&self, name: &str) -> Description {
        let is_up = self.tracking.is_session_up(name);
        let summary = format!("BFD session {name} is {}", if is_up { "up" } else { "down" });
        let detail = is_up.then_some(Detail::Reversed);
        Description { code: Code::BfdDown, kind: ObjectKind::BfdSession, summary, detail }
    }
}

fn describe_check(name: &str, check: &ScriptMonitor) -> Description {
    let (state, detail) = match check.last_failure() {
        _ if check.state() == ScriptState::Up => ("passes", Detail::Reversed),
        Some(failure) => ("failed", Detail::Failure(failure.describe())),
        None => ("counts as failed", Detail::Failure("its first run has not finished".into())),
    };
    let summary = format!("Health check {name} {state}");
    Description { code: Code::CheckFailed, kind: ObjectKind::Check, summary, detail: Some(detail) }
}
