//! Estimates how an edit of tracked objects changes the priority and the faults of an instance.

use vrrpd_model::config::{BfdInstance, Test, TrackProcess, Transport, VrrpInstance};
use vrrpd_model::units::{IfName, Weight};
use vrrpd_model::weights::{Adjustment, Effect, FileAssumption, effect_of_check};
use vrrpd_proto::health::Failure;

use super::edit::{Edit, Indexed};
use super::facts::ProbeResults;

/// The effect of an edit on one instance. Only changed probes are tried, so the effect of other objects is a range.
#[derive(Debug, Default)]
pub(super) struct Estimate {
    /// The lowest and the highest possible change of the effective priority.
    pub(super) min: i64,
    pub(super) max: i64,
    /// A check whose probe result puts the instance into FAULT.
    pub(super) fault: Option<Failure>,
    /// The objects that have not been tried, and could put the instance into FAULT.
    pub(super) untried: Vec<Failure>,
    /// Whether an object that could have caused a FAULT is changed or no longer tracked.
    pub(super) may_recover: bool,
}

/// A tracked object with its effect on one instance.
#[derive(PartialEq)]
struct Track<'a> {
    name: &'a str,
    object: Object<'a>,
    weight: Weight,
    reverse: bool,
}

/// The settings that decide the state of a tracked object.
#[derive(PartialEq)]
enum Object<'a> {
    Interface,
    Check(Option<&'a Test>),
    File(Option<&'a str>),
    Process(Option<&'a TrackProcess>),
    Session(Option<&'a BfdInstance>),
}

impl Estimate {
    pub(super) fn of<'a>(
        edit: &Edit<'a>,
        old: Option<&'a VrrpInstance>,
        new: &'a VrrpInstance,
        probes: &ProbeResults,
    ) -> Self {
        let before = old.map(|old| tracks(&edit.old, old)).unwrap_or_default();
        let after = tracks(&edit.new, new);
        let base = old.map_or(0, |old| i64::from(new.priority.get()) - i64::from(old.priority.get()));
        let mut estimate = Self { min: base, max: base, ..Self::default() };

        for removed in before.iter().filter(|one| !one.is_kept(&after, edit)) {
            estimate.remove(removed);
        }
        for added in after.iter().filter(|one| !one.is_kept(&before, edit)) {
            match added.probed_effect(probes) {
                Some(effect) => estimate.add_probed(added, effect),
                None => estimate.add_untried(added),
            }
        }

        if old.is_some_and(|old| advert_path(old) != advert_path(new)) {
            estimate.untried.push(Failure::Other("the path of its adverts".to_owned()));
            estimate.may_recover = true;
        }
        estimate
    }

    fn remove(&mut self, track: &Track<'_>) {
        let adjustment = track.adjustment();
        self.min -= adjustment.max();
        self.max -= adjustment.min();
        self.may_recover |= track.can_fault();
    }

    fn add_probed(&mut self, track: &Track<'_>, effect: Effect) {
        match effect {
            Effect::Fault => self.fault = Some(track.failure()),
            Effect::Adds(amount) => {
                self.min += amount;
                self.max += amount;
            }
        }
    }

    fn add_untried(&mut self, track: &Track<'_>) {
        let adjustment = track.adjustment();
        self.min += adjustment.min();
        self.max += adjustment.max();
        if track.can_fault() {
            self.untried.push(track.failure());
        }
    }
}

/// Returns the names of the checks that an instance tracks differently after the edit, or whose test has changed.
pub(super) fn changed_checks<'a>(
    edit: &Edit<'a>,
    old: Option<&'a VrrpInstance>,
    new: &'a VrrpInstance,
) -> Vec<&'a str> {
    let before: Vec<_> = old.into_iter().flat_map(|old| checks(&edit.old, old)).collect();
    checks(&edit.new, new).filter(|one| !one.is_kept(&before, edit)).map(|one| one.name).collect()
}

/// Whether an unchanged test gets less time or another user.
fn runs_differently(check: &str, edit: &Edit<'_>) -> bool {
    let Some((old, new)) = edit.old.script(check).zip(edit.new.script(check)) else { return false };
    let has_default_user = matches!(&new.test, Test::Run(command) if command.account.is_none());
    new.timeout.unwrap_or(new.interval) < old.timeout.unwrap_or(old.interval)
        || has_default_user && edit.old.model.global.script_user != edit.new.model.global.script_user
}

/// The settings without which an instance cannot send adverts, and is therefore in FAULT.
fn advert_path(one: &VrrpInstance) -> impl PartialEq + use<> {
    let lacks_peers = matches!(&one.transport, Transport::Unicast(unicast) if unicast.peers.is_empty());
    (one.source, one.track_source, one.dont_track_primary, one.authentication_unusable, lacks_peers)
}

fn checks<'a>(config: &Indexed<'a>, instance: &'a VrrpInstance) -> impl Iterator<Item = Track<'a>> {
    instance.track_scripts.iter().map(|one| {
        let test = config.script(&one.name).map(|script| &script.test);
        Track::new(&one.name, Object::Check(test), one.weight, one.reverse)
    })
}

fn tracks<'a>(config: &Indexed<'a>, instance: &'a VrrpInstance) -> Vec<Track<'a>> {
    let model = config.model;
    let mut tracks = Vec::from_iter(checks(config, instance));

    for tracked in &instance.track_interfaces {
        tracks.push(Track::new(tracked.name.as_str(), Object::Interface, tracked.weight, tracked.reverse));
    }
    for name in implicitly_tracked_interfaces(instance) {
        tracks.push(Track::new(name.as_str(), Object::Interface, Weight::FAULT, false));
    }

    for tracked in &instance.track_files {
        let file = model.track_files.iter().find(|file| file.name == tracked.name);
        let path = file.map(|file| &*file.path);
        tracks.push(Track::new(&tracked.name, Object::File(path), tracked.weight, tracked.reverse));
    }
    for tracked in &instance.track_processes {
        let process = model.track_processes.iter().find(|process| process.name == tracked.name);
        tracks.push(Track::new(&tracked.name, Object::Process(process), tracked.weight, tracked.reverse));
    }
    for tracked in &instance.track_bfds {
        let session = model.bfd_instances.iter().find(|session| session.name == tracked.name);
        tracks.push(Track::new(&tracked.name, Object::Session(session), tracked.weight, tracked.reverse));
    }
    tracks
}

/// Returns the interfaces of an instance's VIPs and routes, except the instance's own `interface`.
fn implicitly_tracked_interfaces(instance: &VrrpInstance) -> impl Iterator<Item = &IfName> {
    let of_vips = instance.all_addresses().flat_map(|vip| &vip.dev);
    let of_routes = instance.routes.iter().flat_map(|route| &route.dev);
    of_vips.chain(of_routes).filter(|name| Some(*name) != instance.interface.as_ref())
}

impl<'a> Track<'a> {
    fn new(name: &'a str, object: Object<'a>, weight: Weight, reverse: bool) -> Self {
        Self { name, object, weight, reverse }
    }

    /// Whether the `others`, from the other configuration, include this object with the same result.
    fn is_kept(&self, others: &[Self], edit: &Edit<'_>) -> bool {
        others.iter().any(|other| self.is_same(other))
            && !(matches!(self.object, Object::Check(_)) && runs_differently(self.name, edit))
    }

    fn is_same(&self, other: &Self) -> bool {
        match self.object {
            // The weight of a `probe` line only reflects the priority, whose change is counted separately.
            Object::Check(Some(Test::Ranking(_))) => self.name == other.name && self.object == other.object,
            _ => self == other,
        }
    }

    fn can_fault(&self) -> bool {
        self.weight.is_fault() || matches!(self.object, Object::File(_))
    }

    /// Returns the amounts that the object can add to the priority.
    fn adjustment(&self) -> Adjustment {
        if matches!(self.object, Object::File(_)) {
            Adjustment::of_file(self.weight, self.reverse, FileAssumption::AnyNumber)
        } else {
            Adjustment::of_check(self.weight, self.reverse)
        }
    }

    /// Returns the effect of a check whose probe has been tried.
    fn probed_effect(&self, probes: &ProbeResults) -> Option<Effect> {
        let Object::Check(_) = self.object else { return None };
        let result = probes.get(self.name)?;
        Some(effect_of_check(result.is_ok(), self.weight, self.reverse))
    }

    /// Returns how a node reports that this object is failing.
    fn failure(&self) -> Failure {
        let name = self.name.to_owned();
        match self.object {
            Object::Interface => Failure::Interface(name),
            Object::Check(_) => Failure::Check(name),
            Object::File(_) => Failure::TrackedFile(name),
            Object::Process(_) => Failure::TrackedProcess(name),
            Object::Session(_) => Failure::BfdSession(name),
        }
    }
}
