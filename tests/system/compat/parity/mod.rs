//! Compares the exit status of `vrrpd -t` with keepalived's, on thousands of small configurations (probes)
//! and on keepalived's samples.
//!
//! Needs root, `ip` and keepalived (`KEEPALIVED` or in `PATH`); fails if one is missing. The reference is
//! 2.4.3. `probes/known_differences.rs` lists where 2.2.7 differs.

mod coverage;
mod lab;
mod probes;

use lab::Lab;
use probes::Probe;
use vrrpd_test_support::namespace::Namespace;

/// The sample has one of this many probes. A prime, because the probes repeat a few values for each keyword.
const SAMPLE_STEP: usize = 7;

#[test]
fn probes_exit_with_keepalived_s_status() {
    compare(&probes::all());
}

#[test]
fn a_sample_of_probes_exits_with_keepalived_s_status() {
    let sample: Vec<_> = probes::all().into_iter().step_by(SAMPLE_STEP).collect();
    compare(&sample);
}

/// `vrrpd -t` and `keepalived -t` must exit with the same status, unless the test configuration declares an
/// intended difference.
fn compare(probes: &[Probe]) {
    let lab = Lab::new();
    let mut errors = Vec::new();
    let build_options = lab.build_options();
    for probe in probes {
        let directory = lab.write_files(probe);
        let main = directory.path().join(probe.main);
        let theirs = lab.keepalived(&main, probe.strict);
        let reading = lab.ours(&main, probe.strict);
        let ours = i32::from(reading.keepalived_status());
        // If keepalived crashes, any failure of vrrpd agrees with it.
        let agree = if theirs < 0 { ours != 0 } else { theirs == ours };
        if !lab.expects(&probe.name, theirs, agree, probe.must_differ(&build_options)) {
            let problems: Vec<String> = reading.problems.iter().map(ToString::to_string).collect();
            errors.push(format!(
                "{}: keepalived {theirs}, ours {ours}\n    {}",
                probe.name,
                problems.join("\n    ")
            ));
        }
    }
    assert!(errors.is_empty(), "{} of {} probes\n{}", errors.len(), probes.len(), errors.join("\n"));
}

/// Both programs must accept or both must reject each of keepalived's samples.
#[test]
fn samples_pass_where_keepalived_passes_them() {
    let lab = Lab::new();
    let directory = std::path::Path::new("/usr/share/doc/keepalived/samples");
    let mut files: Vec<_> = std::fs::read_dir(directory)
        .unwrap_or_else(|error| {
            panic!("keepalived's samples are missing in {}: {error}", directory.display())
        })
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.file_name().unwrap().to_string_lossy().starts_with("keepalived.conf"))
        .collect();
    files.sort();
    let mut errors = Vec::new();
    for file in &files {
        let (theirs, reading) = (lab.keepalived(file, false), lab.ours(file, false));
        let name = file.file_name().unwrap().to_string_lossy();
        let agree = (theirs == 0) == (reading.keepalived_status() == 0);
        if !lab.expects(&name, theirs, agree, false) {
            let problems: Vec<String> = reading.problems.iter().map(ToString::to_string).collect();
            errors.push(format!("{name}: keepalived {theirs}\n    {}", problems.join("\n    ")));
        }
    }
    assert!(
        !files.is_empty() && errors.is_empty(),
        "{} of {}\n{}",
        errors.len(),
        files.len(),
        errors.join("\n")
    );
}

/// Checks that every listed difference from keepalived still names an existing test configuration.
#[test]
fn every_known_difference_names_one_probe_or_sample() {
    let probes: Vec<String> = probes::all().into_iter().map(|probe| probe.name).collect();
    let errors: Vec<_> = probes::known_differences::listed()
        .filter(|(name, _)| {
            let count = probes.iter().filter(|probe| probe == name).count();
            count != usize::from(!name.starts_with("keepalived.conf"))
        })
        .collect();
    assert!(errors.is_empty(), "{errors:?}");
}

#[test]
fn interfaces_are_those_of_the_namespace_that_the_file_names() {
    let named = Namespace::named("parity");
    named.ip("link add inside0 type bridge");
    let lab = Lab::new();
    for (interface, want) in [("inside0", 0), ("eth0", 5)] {
        let text = format!(
            "vrrp_instance V {{\ninterface {interface}\nvirtual_router_id 1\nvirtual_ipaddress {{\n192.0.2.1\n}}\n}}\n\
             net_namespace {}\n",
            named.name()
        );
        let directory = lab.write_files(&probes::file("named", &text));
        let main = directory.path().join("k.conf");
        let (theirs, ours) = (lab.keepalived(&main, false), lab.ours(&main, false).keepalived_status());
        assert_eq!((theirs, i32::from(ours)), (want, want), "{interface}");
    }
}
