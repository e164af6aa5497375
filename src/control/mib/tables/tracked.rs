//! The KEEPALIVED-MIB tables of track scripts, files and processes, and of the instances and sync groups that
//! track them.

use vrrpd_model::config::{
    Model, ParameterMatch, Probe, SyncGroup, Test, TrackFile, TrackInterface, TrackProcess, TrackScript,
    Tracked, VrrpInstance, VrrpScript,
};

use super::columns::{command, groups, numbered, vrrp};
use crate::mib::objects::Table;
use crate::mib::variable::Variable;
use crate::privacy::{Audience, Client, OutputPolicy};

/// The interfaces, scripts, files and processes that an instance or sync group tracks. Each entry has a name, a
/// weight, and whether the weight is reversed.
type Trackers<'m> = [Vec<(&'m str, i16, bool)>; 4];

fn trackers<'m>(
    interfaces: &'m [TrackInterface],
    scripts: &'m [TrackScript],
    files: &'m [Tracked],
    processes: &'m [Tracked],
) -> Trackers<'m> {
    [
        interfaces.iter().map(|one| (one.name.as_str(), one.weight.get(), one.reverse)).collect(),
        scripts.iter().map(|one| (one.name.as_str(), one.weight.get(), one.reverse)).collect(),
        files.iter().map(|one| (one.name.as_str(), one.weight.get(), one.reverse)).collect(),
        processes.iter().map(|one| (one.name.as_str(), one.weight.get(), one.reverse)).collect(),
    ]
}

fn of_group(group: &SyncGroup) -> Trackers<'_> {
    trackers(&group.track_interfaces, &group.track_scripts, &group.track_files, &group.track_processes)
}

/// Adds one SNMP table row for each object that is tracked by the instance or sync group with row index `owner`.
fn write(tables: &mut [Table; 4], owner: u32, trackers: Trackers<'_>) {
    // The name is in column 1 of the interface table, and in column 2 of the others.
    for ((table, entries), column) in tables.iter_mut().zip(trackers).zip([1, 2, 2, 2]) {
        for (index, (name, weight, reverse)) in numbered(entries) {
            let row = table.row(&[owner, index]);
            row.text(column, name).integer(column + 1, weight).truth(column + 2, reverse);
        }
    }
}

pub(super) fn tables(model: &Model) -> impl Iterator<Item = Table> {
    let (mut of_instances, mut of_groups) = ([4, 5, 12, 20].map(vrrp), [14, 15, 16, 22].map(vrrp));
    let groups = groups(model);
    for (index, instance) in numbered(&model.instances) {
        let VrrpInstance { track_interfaces, track_scripts, track_files, track_processes, .. } = &**instance;
        let mut own = trackers(track_interfaces, track_scripts, track_files, track_processes);
        // What an instance inherits from its sync group is listed only for the group.
        let inherited = groups.get(instance.name.as_str()).map(|group| of_group(group)).unwrap_or_default();
        for (own, inherited) in own.iter_mut().zip(inherited) {
            own.retain(|(name, ..)| inherited.iter().all(|(other, ..)| name != other));
        }
        write(&mut of_instances, index, own);
    }
    for (index, group) in numbered(&model.sync_groups) {
        write(&mut of_groups, index, of_group(group));
    }
    let audience = OutputPolicy::of(&model.global).audience(&Client::Anonymous);
    let all = [
        all_scripts(&model.scripts, audience),
        all_files(&model.track_files),
        all_processes(&model.track_processes),
    ];
    of_instances.into_iter().chain(of_groups).chain(all)
}

fn all_scripts(scripts: &[VrrpScript], audience: Audience) -> Table {
    let mut table = vrrp(9);
    for (index, script) in numbered(scripts) {
        let (command_line, program) = match &script.test {
            Test::Run(run) => (command(run), run.argv.first().map_or("", String::as_str)),
            Test::Readable(path) => (format!("'<{path}'").as_str().into(), path.as_str()),
            Test::Probes(probes) | Test::Ranking(probes) => {
                (audience.text(&Probe::redacted_summary(probes)).into(), "")
            }
        };
        table
            .row(&[index])
            .text(2, &script.name)
            .value(3, command_line)
            .integer(4, script.interval.as_secs())
            .integer(5, script.weight.get())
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
            .integer(5, file.weight.get())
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
        table
            .row(&[index])
            .text(2, &process.name)
            .text(3, &process.process)
            .text(4, &process.parameters.join(" "))
            .integer(5, matched)
            .integer(6, process.weight.get())
            .truth(7, process.reverse)
            .gauge(8, process.quorum)
            .integer(9, process.quorum_max.map_or(-1, i64::from))
            .gauge(10, process.fork_delay.as_micros())
            .gauge(11, process.terminate_delay.as_micros())
            .truth(12, process.full_command)
            .dynamic(13, Variable::Processes(index - 1))
            .dynamic(14, Variable::Quorum(index - 1));
    }
    table
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroU32;
    use std::time::Duration;

    use vrrpd_model::config::{HttpProbe, ProbeEndpoint, ProbeHost};
    use vrrpd_model::units::Weight;

    use super::*;
    use crate::mib::objects::Objects;

    #[test]
    fn probes_are_shown_as_the_command_of_their_check() {
        let endpoint = ProbeEndpoint { host: ProbeHost::Localhost, port: 80 };
        let http = HttpProbe {
            tls: false,
            endpoint: endpoint.clone(),
            path: "/up?key=secret".to_owned(),
            status: HttpProbe::DEFAULT_STATUS,
            host: None,
            contains: None,
            ca_file: None,
        };
        let check = VrrpScript {
            name: "chk".to_owned(),
            test: Test::Probes(vec![Probe::Tcp(endpoint), Probe::Http(http)]),
            interval: Duration::from_secs(1),
            timeout: None,
            weight: Weight::default(),
            reverse: false,
            rise: NonZeroU32::MIN,
            fall: NonZeroU32::MIN,
            init_fail: false,
            unproven: false,
        };
        let objects = Objects::new(vec![all_scripts(&[check], Audience::Public)]);
        let (name_column, _) = objects.next(&[], false, &|_| None).unwrap();
        let (_, command) = objects.next(&name_column, false, &|_| None).unwrap();
        assert_eq!(command, "probe tcp localhost:80; probe http://localhost/up".into());
    }
}
