//! The KEEPALIVED-MIB tables of track scripts, files and processes, and of the instances and sync groups that
//! track them.

use vrrpd_model::config::{
    Model, ParameterMatch, SyncGroup, Test, TrackFile, TrackInterface, TrackProcess, TrackScript, Tracked,
    VrrpInstance, VrrpScript,
};

use super::columns::{command, groups, numbered, vrrp};
use crate::snmp::objects::{Table, Variable};
use crate::snmp::value::Value;

/// The objects that an instance tracks itself, excluding those inherited from its sync group.
pub(super) struct OwnTrackers<'m> {
    pub(super) interfaces: Vec<&'m TrackInterface>,
    scripts: Vec<&'m TrackScript>,
    files: Vec<&'m Tracked>,
    processes: Vec<&'m Tracked>,
}

/// Returns the tracked objects in an instance's list `all` that it does not inherit from its sync group's
/// list `groups`.
fn not_inherited<'m, T, N: PartialEq>(all: &'m [T], groups: &[T], name: impl Fn(&T) -> &N) -> Vec<&'m T> {
    all.iter().filter(|one| !groups.iter().any(|other| name(one) == name(other))).collect()
}

impl<'m> OwnTrackers<'m> {
    pub(super) fn of(instance: &'m VrrpInstance, group: Option<&SyncGroup>) -> Self {
        let interfaces = group.map_or(&[][..], |group| &group.track_interfaces);
        let scripts = group.map_or(&[][..], |group| &group.track_scripts);
        let files = group.map_or(&[][..], |group| &group.track_files);
        let processes = group.map_or(&[][..], |group| &group.track_processes);
        Self {
            interfaces: not_inherited(&instance.track_interfaces, interfaces, |one| &one.name),
            scripts: not_inherited(&instance.track_scripts, scripts, |one| &one.name),
            files: not_inherited(&instance.track_files, files, |one| &one.name),
            processes: not_inherited(&instance.track_processes, processes, |one| &one.name),
        }
    }
}

/// A tracked object's name, its weight, and whether the weight is reversed.
type Line<'m> = (&'m str, i16, bool);

fn interface(one: &TrackInterface) -> Line<'_> {
    (one.name.as_str(), one.weight.get(), one.reverse)
}

fn script(one: &TrackScript) -> Line<'_> {
    (&one.name, one.weight.get(), one.reverse)
}

fn other(one: &Tracked) -> Line<'_> {
    (&one.name, one.weight.get(), one.reverse)
}

/// Adds one row for each object that the instance or group `owner` tracks. `first` is the column of the name.
fn write<'m>(table: &mut Table, owner: u32, first: u8, lines: impl Iterator<Item = Line<'m>>) {
    for (index, (name, weight, reverse)) in numbered(lines) {
        table
            .row(&[owner, index])
            .text(first, name)
            .integer(first + 1, weight.into())
            .truth(first + 2, reverse);
    }
}

pub(super) fn tables(model: &Model) -> Vec<Table> {
    let [mut interfaces, mut scripts, mut files, mut processes] = [4, 5, 12, 20].map(vrrp);
    let groups = groups(model);
    for (index, instance) in numbered(&model.instances) {
        let own = OwnTrackers::of(instance, groups.get(instance.name.as_str()).copied());
        write(&mut interfaces, index, 1, own.interfaces.into_iter().map(interface));
        write(&mut scripts, index, 2, own.scripts.into_iter().map(script));
        write(&mut files, index, 2, own.files.into_iter().map(other));
        write(&mut processes, index, 2, own.processes.into_iter().map(other));
    }
    let mut tables = vec![interfaces, scripts, files, processes];
    let [mut interfaces, mut scripts, mut files, mut processes] = [14, 15, 16, 22].map(vrrp);
    for (index, group) in numbered(&model.sync_groups) {
        write(&mut interfaces, index, 1, group.track_interfaces.iter().map(interface));
        write(&mut scripts, index, 2, group.track_scripts.iter().map(script));
        write(&mut files, index, 2, group.track_files.iter().map(other));
        write(&mut processes, index, 2, group.track_processes.iter().map(other));
    }
    tables.extend([interfaces, scripts, files, processes]);
    tables.extend([all_scripts(&model.scripts), all_files(&model.track_files)]);
    tables.push(all_processes(&model.track_processes));
    tables
}

fn all_scripts(scripts: &[VrrpScript]) -> Table {
    let mut table = vrrp(9);
    for (index, script) in numbered(scripts) {
        let (command_line, program) = match &script.test {
            Test::Run(run) => (command(run), run.argv.first().map_or("", String::as_str)),
            Test::Readable(path) => (format!("'<{path}'").as_str().into(), path.as_str()),
        };
        table
            .row(&[index])
            .text(2, &script.name)
            .value(3, command_line)
            .integer(4, i32::try_from(script.interval.as_secs()).unwrap_or(i32::MAX))
            .integer(5, script.weight.get().into())
            .dynamic(6, Variable::Script(index - 1))
            .gauge(7, script.rise.get())
            .gauge(8, script.fall.get())
            .truth(9, script.reverse)
            .text(10, program)
            .gauge(11, script.interval.as_micros())
            .gauge(12, script.timeout.unwrap_or_default().as_micros());
    }
    table
}

fn all_files(files: &[TrackFile]) -> Table {
    let mut table = vrrp(13);
    for (index, file) in numbered(files) {
        table
            .row(&[index])
            .text(2, &file.name)
            .text(3, &file.path)
            .dynamic(4, Variable::File(index - 1))
            .integer(5, file.weight.get().into())
            .truth(6, file.reverse);
    }
    table
}

fn all_processes(processes: &[TrackProcess]) -> Table {
    let mut table = vrrp(21);
    for (index, process) in numbered(processes) {
        let matched = match process.parameter_match {
            None => 0,
            Some(ParameterMatch::Exact) => 1,
            Some(ParameterMatch::Partial) => 2,
            Some(ParameterMatch::Initial) => 3,
        };
        let maximum = process.quorum_max.map_or(-1, |maximum| i32::try_from(maximum).unwrap_or(i32::MAX));
        table
            .row(&[index])
            .text(2, &process.name)
            .text(3, &process.process)
            .value(4, process.parameters.join(" ").as_str().into())
            .integer(5, matched)
            .integer(6, process.weight.get().into())
            .truth(7, process.reverse)
            .value(8, Value::Gauge(process.quorum))
            .integer(9, maximum)
            .gauge(10, process.fork_delay.as_micros())
            .gauge(11, process.terminate_delay.as_micros())
            .truth(12, process.full_command)
            .dynamic(13, Variable::Processes(index - 1))
            .dynamic(14, Variable::Quorum(index - 1));
    }
    table
}
