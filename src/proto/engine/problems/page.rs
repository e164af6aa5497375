//! Collects the engine's health problems in pages, so that thousands of failed instances delay no advert.

use std::time::Duration;

use vrrpd_model::config::Preemption;
use vrrpd_model::text::{Redacted, name_argument};
use vrrpd_model::units::Instant;

use super::services::{ServiceView, unmonitored};
use super::tracked::TrackedView;
use super::{mismatch, unicast};
use crate::engine::assess::lacks_unicast_source;
use crate::engine::commands::CommandInfo;
use crate::engine::impairments::Impairment;
use crate::engine::takeover_status::TakeoverStatus;
use crate::engine::view::EngineView;
use crate::health::{Code, ObjectKind, Problem, merge};
use crate::takeover::coordinator::{TakeoverEntry, lease_problems};
use crate::vrrp::{AdminState, AdvertStatus, Instance, Slot};

/// A page ends once it has this many problems and names of affected instances.
const PAGE_SIZE: usize = 512;
/// The search for failures to mention in a `maintenance` warning ends at this number, which fills its cause.
const MAX_FAILURES: usize = 32;

/// A read-only view of the engine, from which health problems are derived.
pub(in crate::engine) struct ProblemView<'a> {
    pub(in crate::engine) now: Instant,
    pub(in crate::engine) engine: EngineView<'a>,
}

impl ProblemView<'_> {
    /// Returns the page that starts at the cursor `first`, and the cursor of the next page. A cursor is an index into
    /// the instances, followed by the `vrrp_takeover` blocks, the track scripts and the omitted track scripts.
    pub(in crate::engine) fn page(&self, first: usize) -> (Vec<Problem>, Option<usize>) {
        let takeovers = self.engine.instances.len();
        let checks = takeovers + self.engine.takeovers.entries().len();
        let omitted = checks + self.engine.model.scripts.len();
        let (mut problems, mut size) = (Vec::new(), 0);
        for cursor in first..omitted + self.engine.tracking.omitted_checks().len() {
            if size >= PAGE_SIZE {
                return (merge(problems), Some(cursor));
            }
            let before = problems.len();
            if cursor < takeovers {
                let slot = Slot::new(cursor);
                if !self.is_in_maintenance(slot) {
                    self.add_impairments(slot, &mut problems);
                    self.add_conflicts(slot, &mut problems);
                    problems.extend(self.rejected_vips(slot));
                    problems.extend(self.foreign_source(slot));
                    problems.extend(unicast::missing_peer(self.engine, slot));
                    problems.extend(unicast::brief_takeover(self.now, self.engine, slot));
                }
                problems.extend(self.admin_state(slot));
            } else if cursor < checks {
                let entry = &self.engine.takeovers.entries()[cursor - takeovers];
                let is_in_service = !entry.members().iter().any(|slot| self.is_in_maintenance(*slot));
                problems.extend(self.takeover(entry).filter(|one| is_in_service || endangers_master(one)));
            } else if cursor < omitted {
                problems.extend(self.disabled_check(cursor - checks));
            } else {
                let (since, script) = &self.engine.tracking.omitted_checks()[cursor - omitted];
                // A leftover script that nothing tracks would have no effect even if it could run.
                if !script.instances.is_empty() {
                    let problem = check_disabled(&script.name, *since, &script.reason.as_str().into());
                    problems.push(problem.affecting(&script.instances));
                }
            }
            size += problems[before..].iter().map(|problem| 1 + problem.affects().len()).sum::<usize>();
        }
        (merge(problems), None)
    }

    fn name(&self, slot: Slot) -> &str {
        &self.engine.model.instances[slot].name
    }

    fn names(&self, slots: &[Slot]) -> impl Iterator<Item = &str> {
        slots.iter().map(|slot| self.name(*slot))
    }

    fn add_impairments(&self, slot: Slot, out: &mut Vec<Problem>) {
        let impairments = self.engine.impairments.of(self.engine.instances.id(slot));
        for impairment in impairments {
            let (tracking, interfaces) = (self.engine.tracking, self.engine.host.interfaces());
            let (settings, tracks) = (&*self.engine.model.instances[slot], tracking.tracks(slot));
            let hears_master =
                matches!(self.engine.instances[slot].adverts(self.now), AdvertStatus::From(..));
            let view = TrackedView { settings, impairments, tracks, tracking, interfaces, hears_master };
            let is_master = self.engine.instances[slot].is_master();
            if view.shows_other_role(impairment, &self.engine.model.role_checks, is_master) {
                continue;
            }
            let Some(problem) = view.problem(self.now, impairment) else { continue };
            let group = self.group_in_fault(slot, impairment);
            out.push(problem.affecting([self.name(slot)]).affecting(self.names(group)));
        }
    }

    /// Returns the members of the sync group that an instance's fault puts into FAULT. Of several members with the same
    /// fault only the first lists the group, which would otherwise take quadratic time.
    fn group_in_fault(&self, slot: Slot, impairment: &Impairment) -> &[Slot] {
        let EngineView { instances, groups, impairments, .. } = self.engine;
        let members = groups.with_siblings(slot);
        let is_same_fault = |other: &Impairment| other.penalty.is_none() && other.source == impairment.source;
        let has_fault = |member: &&Slot| impairments.of(instances.id(**member)).iter().any(is_same_fault);
        if impairment.penalty.is_none() && members.iter().find(has_fault) == Some(&slot) {
            members
        } else {
            &[]
        }
    }

    fn add_conflicts(&self, slot: Slot, out: &mut Vec<Problem>) {
        let EngineView { instances, groups, .. } = self.engine;
        let instance = &instances[slot];
        for (since, conflict) in instance.conflicts() {
            // The members of a sync group that have the same conflict share one problem.
            let has_conflict =
                |member: &&Slot| instances[**member].conflicts().any(|(_, other)| other == conflict);
            let first = *groups.with_siblings(slot).iter().find(has_conflict).unwrap_or(&slot);
            for &code in conflict.problem_codes(instance.is_master()) {
                let mut problem =
                    Problem::new(code, ObjectKind::Instance, self.name(first), since, conflict.cause(code))
                        .with_severity(conflict.severity(code))
                        .affecting([self.name(slot)]);
                if code == Code::ConfigMismatch
                    && let Some(remedy) = mismatch::remedy(conflict)
                {
                    problem = problem.with_remedy(remedy);
                }
                out.push(problem);
            }
        }
    }

    /// Returns the problem of an instance that takes part in the election although its `unicast_src_ip` is on no interface.
    fn foreign_source(&self, slot: Slot) -> Option<Problem> {
        let EngineView { model, instances, host, .. } = self.engine;
        let settings = &model.instances[slot];
        let source = settings.source.filter(|_| lacks_unicast_source(settings, host.interfaces()))?;
        if instances[slot].election().source().is_none() || host.reconfiguration().keeps_source(source) {
            return None;
        }

        let name = self.name(slot);
        let cause = format!(
            "`unicast_src_ip {source}` of {name} is not an address of this host, so adverts sent to it do not arrive here"
        );
        let problem =
            Problem::new(Code::ConfigError, ObjectKind::Instance, name, instances.since(slot), cause);
        let remedy = "Add the address to this host, or set `unicast_src_ip` to this node's own address and run `vrrpd reload`.";
        Some(problem.with_remedy(remedy).affecting([name]))
    }

    /// Returns the problem of an instance that takes part in the election although it has lost all its VIPs.
    fn rejected_vips(&self, slot: Slot) -> Option<Problem> {
        let name = self.engine.model.instances_with_rejected_vips.get(self.name(slot))?;
        let cause = format!("Instance {name} has no VIP, because every line that lists one is invalid");
        let problem = Problem::new(
            Code::VipMissing,
            ObjectKind::Instance,
            name,
            self.engine.instances.since(slot),
            cause,
        );
        Some(problem.with_remedy(Code::ConfigError.remedy()).affecting([name]))
    }

    fn is_in_maintenance(&self, slot: Slot) -> bool {
        self.engine.operator.admin().state(self.engine.instances.id(slot)) == AdminState::Maintenance
    }

    /// Returns the warning for a maintenance, a pause or a switchover hold. The first member of a sync group reports it for all.
    fn admin_state(&self, slot: Slot) -> Option<Problem> {
        let EngineView { instances, groups, operator, .. } = self.engine;
        let (members, subject) = match groups.with_siblings(slot) {
            _ if operator.admin().is_empty() => return None,
            [] | [_] => (std::slice::from_ref(&slot), self.name(slot).to_owned()),
            members if members[0] == slot => (members, format!("Sync group {}", groups.name(slot)?)),
            _ => return None,
        };
        let entries = members.iter().filter_map(|member| operator.admin().get(instances.id(*member)));
        let entry = entries.max_by_key(|entry| entry.state)?;
        if entry.is_unserving() {
            return Some(self.unserving(slot, members, &subject, &entry.info));
        }
        let author = author(&entry.info);
        let (code, summary, failures) = match entry.state {
            AdminState::Maintenance => {
                (Code::Maintenance, format!("{subject} is in maintenance"), self.failures(members))
            }
            AdminState::Hold if entry.is_pause() => (
                Code::MovesPaused,
                format!("{subject} has paused its automatic moves on this node"),
                Vec::new(),
            ),
            AdminState::Hold if members.iter().all(|member| would_preempt(&instances[*member])) => {
                (Code::SwitchoverHold, format!("{subject} does not preempt after a switchover"), Vec::new())
            }
            AdminState::Hold | AdminState::Ordinary | AdminState::Yielding => return None,
        };

        let mut sentences = vec![format!("{summary} ({author})").into()];
        let mut anonymous_sentences = vec![summary.into()];
        for failure in &failures {
            sentences.push(failure.description().clone());
            anonymous_sentences.push(failure.anonymous_cause().clone());
        }

        let (since, cause) = (self.time_of(&entry.info), Redacted::join(&sentences, ". "));
        let problem = Problem::with_secrets(code, ObjectKind::Instance, self.name(slot), since, &cause)
            .with_anonymous_cause(&Redacted::join(&anonymous_sentences, ". "))
            .affecting(self.names(members));
        if code == Code::Maintenance && self.rejects_master(members) {
            return Some(problem.with_remedy(
                "Correct the mismatch with the master and run `vrrpd reload` before you end the maintenance. Otherwise \
                 both nodes become MASTER.",
            ));
        }
        Some(problem)
    }

    /// Returns the warning for the rank unserving. It has the code of the automatic hold of 2.0.0.
    fn unserving(&self, slot: Slot, members: &[Slot], subject: &str, info: &CommandInfo) -> Problem {
        let mut cause = format!("{subject} is unserving on this node, because {}", info.reason);
        if let Some(master) = self.engine.instances[slot].election().conditions().reported_master {
            cause +=
                &format!(". The adverts of {master} do not arrive, so this node stays out of the election");
        }

        let name = self.name(slot);
        let argument = name_argument(name);
        let mut remedy = format!(
            "Repair the service or the firewall on this node, and then run `vrrpd switchover --back {argument}`."
        );
        if info.own_test_failed {
            remedy += " The rank also ends when this node's own test has passed for 30 s.";
        }
        if self.engine.instances[slot].settings().preemption == Preemption::Never {
            remedy += " With `nopreempt`, the VIP then stays where it is.";
        }
        Problem::new(Code::SwitchoverHold, ObjectKind::Instance, name, self.time_of(info), cause)
            .with_remedy(&remedy)
            .affecting(self.names(members))
    }

    /// Whether an instance or sync group sees another master, but follows none.
    fn rejects_master(&self, members: &[Slot]) -> bool {
        let mut instances = members.iter().map(|slot| &self.engine.instances[*slot]);
        instances.clone().any(|instance| instance.conflicts().any(|(_, conflict)| conflict.shows_master()))
            && !instances.any(|instance| instance.election().backup().follows_a_master())
    }

    /// Returns the problems that an instance or sync group would have if it were not in maintenance.
    fn failures(&self, members: &[Slot]) -> Vec<Problem> {
        let takeover = members.iter().find_map(|slot| self.engine.takeovers.of_member(*slot));
        let mut problems: Vec<Problem> =
            takeover.into_iter().flat_map(|entry| self.takeover(entry)).collect();
        problems.retain(|problem| !endangers_master(problem));
        for slot in members {
            if problems.len() >= MAX_FAILURES {
                break;
            }
            self.add_impairments(*slot, &mut problems);
            self.add_conflicts(*slot, &mut problems);
            problems.extend(unicast::missing_peer(self.engine, *slot));
        }
        merge(problems)
    }

    /// Returns when an operator gave a command, or the boot time if that was earlier.
    fn time_of(&self, command: &CommandInfo) -> Instant {
        // Another process converts the result back, with its own reading of the clocks. Without the margin, a
        // difference of a microsecond would show the whole second `at` as the second before.
        const MARGIN: Duration = Duration::from_micros(500);

        Instant::ZERO
            + Duration::from_secs(command.at).saturating_add(MARGIN).saturating_sub(self.engine.unix_at_zero)
    }

    fn takeover(&self, entry: &TakeoverEntry) -> impl Iterator<Item = Problem> {
        let members = || entry.members().iter().map(|slot| &self.engine.instances[*slot]);
        let mut problems = lease_problems(self.now, entry, members);
        let takeover = entry.services();
        if let Some(status) =
            TakeoverStatus::of(takeover, members().any(Instance::is_master), self.engine.operator.services())
        {
            let view = ServiceView { takeover, status: &status };
            for (service, unmanaged) in &status.services {
                if let Some(failure) = view.failure(service) {
                    problems.push(failure);
                } else if entry.refuses_preemption() {
                    problems.extend(view.refusal(service));
                }
                if let Some(command) = unmanaged {
                    problems.push(view.unmanaged(&service.name, self.time_of(command), &author(command)));
                }
            }
            problems.extend(view.removed(self.now));
        }
        problems.extend(self.unmonitored_services(entry));
        problems.into_iter().map(move |problem| problem.affecting(self.names(entry.members())))
    }

    fn unmonitored_services(&self, entry: &TakeoverEntry) -> Vec<Problem> {
        let Some(first) = entry.members().first() else { return Vec::new() };
        let since = self.engine.instances.since(*first);

        let mut problems = Vec::new();
        for service in entry.services().settings().services() {
            if let Some(unit) = self.engine.model.unmonitored_units.get(&service.name) {
                problems.push(unmonitored(&service.name, *unit, since));
            }
        }
        problems
    }

    fn disabled_check(&self, index: usize) -> Option<Problem> {
        if self.engine.tracking.check_trackers(index).is_empty() {
            return None;
        }
        let check = self.engine.tracking.check(index);
        let (since, reason) = match check.disabled_reason() {
            Some(reason) => (check.since(), reason),
            None => (check.starved_since(self.now)?, STARVED.into()),
        };
        let problem = check_disabled(&check.settings().name, since, &reason);
        Some(problem.affecting(self.names(self.engine.tracking.check_trackers(index))))
    }
}

/// Whether a problem matters even in maintenance: a service that failed to stop may now run on two nodes.
fn endangers_master(problem: &Problem) -> bool {
    problem.code() == Code::ServiceStopFailed
}

/// Whether an instance would take over from its master if it were not on hold.
fn would_preempt(instance: &Instance) -> bool {
    let election = instance.election();
    instance.settings().preemption != Preemption::Never
        && election.backup().active_master().is_some_and(|master| master.priority < election.priority())
}

const STARVED: &str = "it cannot be started because the host is out of processes, memory or file descriptors";

fn check_disabled(name: &str, since: Instant, reason: &Redacted) -> Problem {
    let cause = Redacted::with_detail(format_args!("Health check {name} is not in effect"), reason);
    Problem::with_secrets(Code::CheckDisabled, ObjectKind::Check, name, since, &cause)
}

/// Formats the author and the reason of an operator command, as in "by alice: kernel update".
fn author(CommandInfo { by, reason, .. }: &CommandInfo) -> String {
    if reason.is_empty() { format!("by {by}") } else { format!("by {by}: {reason}") }
}
