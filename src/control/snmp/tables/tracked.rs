//! The KEEPALIVED-MIB tables of track scripts, files and processes, and of the instances and sync groups that
//! track them.

use vrrpd_model::config::{
    Model, ParameterMatch, SyncGroup, Test, TrackFile, TrackInterface, TrackProcess, TrackScript, Tracked,
    VrrpInstance, VrrpScript,
};

use super::columns::{command, counted, groups, vrrp};
use crate::snmp::objects::{Fact, Table};
use crate::snmp::value::Value;

/// The objects that an instance tracks itself, excluding those inherited from its sync group.
//=> OwnTrackers
pub(super) struct Own<'m> {
    pub(super) interfaces: Vec<&'m TrackInterface>,
    scripts: Vec<&'m TrackScript>,
    files: Vec<&'m Tracked>,
    processes: Vec<&'m Tracked>,
}

/// Returns the entries of `all` that are not in `groups`. An instance's lists include what its sync group
/// tracks.
//=> not_inherited
fn beside<'m, T, N: PartialEq>(all: &'m [T], groups: &[T], name: impl Fn(&T) -> &N) -> Vec<&'m T> {
    all.iter().filter(|one| !groups.iter().any(|other| name(one) == name(other))).collect()
}

impl<'m> Own<'m> {
    pub(super) fn of(instance: &'m VrrpInstance, group: Option<&SyncGroup>) -> Self {
        let interfaces = group.map_or(&[][..], |group| &group.track_interfaces);
        let scripts = group.map_or(&[][..], |group| &group.track_scripts);
        let files = group.map_or(&[][..], |group| &group.track_files);
        let processes = group.map_or(&[][..], |group| &group.track_processes);
        Self {
            interfaces: beside(&instance.track_interfaces, interfaces, |one| &one.name),
            scripts: beside(&instance.track_scripts, scripts, |one| &one.name),
            files: beside(&instance.track_files, files, |one| &one.name),
            processes: beside(&instance.track_processes, processes, |one| &one.name),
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
    for (index, (name, weight, reverse)) in counted(lines) {
        table.row(&[owner, index]).text(first, name).word(first + 1, weight.into()).truth(first + 2, reverse);
    }
}

pub(super) fn tables(model: &Model) -> Vec<Table> {
    let [mut interfaces, mut scripts, mut files, mut processes] = [4, 5, 12, 20].map(vrrp);
    let groups = groups(model);
    for (index, instance) in counted(&model.instances) {
        let own = Own::of(instance, groups.get(instance.name.as_str()).copied());
        write(&mut interfaces, index, 1, own.interfaces.into_iter().map(interface));
        write(&mut scripts, index, 2, own.scripts.into_iter().map(script));
        write(&mut files, index, 2, own.files.into_iter().map(other));
        write(&mut processes, index, 2, own.processes.into_iter().map(other));
    }
    let mut tables = vec![interfaces, scripts, files, processes];
    let [mut interfaces, mut scripts, mut files, mut processes] = [14, 15, 16, 22].map(vrrp);
    for (index, group) in counted(&model.sync_groups) {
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
    for (index, script) in counted(scripts) {
        let (command_line, program) = match &script.test {
            Test::Run(run) => (command(run), run.argv.first().map_or("", String::as_str)),
            Test::Readable(path) => (format!("'<{path}'").as_str().into(), path.as_str()),
        };
        table
            .row(&[index])
            .text(2, &script.name)
            .is(3, command_line)
            .word(4, i32::try_from(script.interval.as_secs()).unwrap_or(i32::MAX))
            .word(5, script.weight.get().into())
            .asked(6, Fact::Script(index - 1))
            .number(7, script.rise.get())
            .number(8, script.fall.get())
            .truth(9, script.reverse)
            .text(10, program)
            .number(11, script.interval.as_micros())
            .number(12, script.timeout.unwrap_or_default().as_micros());
    }
    table
}

fn all_files(files: &[TrackFile]) -> Table {
    let mut table = vrrp(13);
    for (index, file) in counted(files) {
        table
            .row(&[index])
            .text(2, &file.name)
            .text(3, &file.path)
            .asked(4, Fact::File(index - 1))
            .word(5, file.weight.get().into())
            .truth(6, file.reverse);
    }
    table
}

fn all_processes(processes: &[TrackProcess]) -> Table {
    let mut table = vrrp(21);
    for (index, process) in counted(processes) {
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
            .is(4, process.parameters.join(" ").as_str().into())
            .word(5, matched)
            .word(6, process.weight.get().into())
            .truth(7, process.reverse)
            .is(8, Value::Gauge(process.quorum))
            .word(9, maximum)
            .number(10, process.fork_delay.as_micros())
            .number(11, process.terminate_delay.as_micros())
            .truth(12, process.full_command)
            .asked(13, Fact::Processes(index - 1))
            .asked(14, Fact::Quorum(index - 1));
    }
    table
}
