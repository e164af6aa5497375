//! Faults of tracked objects: links, health checks, files, processes and BFD sessions.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use nix::sys::signal::{Signal, kill};
use tempfile::TempDir;
use vrrpd_proto::health::Code;

use super::site::{Site, configuration, critical, warning};
use crate::harness::lab::Lab;
use crate::harness::node::Program;
use crate::harness::script::executable;

/// Starts a pair in which only node 1 has these `blocks` and instance `lines`.
fn start<'a>(lab: &'a Lab, blocks: &str, lines: &str) -> Site<'a> {
    Site::start_with(lab, |number| match number {
        1 => configuration(1, blocks, lines),
        _ => configuration(2, "", ""),
    })
}

/// Starts a pair in which node 1 tracks the check `haproxy`. The check runs the file `fault` if that exists.
fn start_with_check<'a>(lab: &'a Lab, directory: &Path, weight: i32) -> Site<'a> {
    let fault = directory.join("fault");
    let script = executable(directory, "check", &format!("[ ! -e {0} ] || . {0}", fault.display()));
    let block = format!("vrrp_script haproxy {{\nscript {}\nweight {weight}\n}}", script.display());
    start(lab, &block, "track_script {\nhaproxy\n}")
}

#[test]
fn lost_links_are_reported() {
    let lab = Lab::new(2).with_second_link();
    let mut site = start(&lab, "", "track_interface {\neth1 weight -10\n}");

    lab.host(1).unplug();
    site.assert_reports(1, critical(Code::InterfaceDown, "eth0", "eth0"));
    site.wait_for_holders([false, true]);
    site.assert_clean(2);
    lab.host(1).plug();
    site.assert_healthy();

    lab.host(1).unplug_second();
    site.assert_reports(1, warning(Code::InterfaceDown, "eth1", "eth1"));
    lab.host(1).plug_second();
    site.assert_healthy();
}

#[test]
fn a_missing_source_address_is_reported() {
    let lab = Lab::new(2);
    let mut site = start(&lab, "", "");
    lab.host(2).ip("address del 10.0.0.2/24 dev eth0");
    site.assert_reports(2, critical(Code::InstanceFault, "web", "address"));
    lab.host(2).ip("address add 10.0.0.2/24 dev eth0");
    site.assert_healthy();
}

#[test]
fn a_check_that_fails_or_hangs_is_reported() {
    let (lab, directory) = (Lab::new(2), TempDir::new().unwrap());
    let mut site = start_with_check(&lab, directory.path(), 0);
    let fault = directory.path().join("fault");
    for (commands, cause) in [("echo no backend >&2; exit 3", "no backend"), ("sleep 100", "timed out")] {
        fs::write(&fault, commands).unwrap();
        site.assert_reports(1, critical(Code::CheckFailed, "haproxy", cause));
        fs::remove_file(&fault).unwrap();
        site.assert_healthy();
    }
}

#[test]
fn a_failing_weighted_check_is_reported_for_either_sign() {
    for weight in [-60, 20] {
        let (lab, directory) = (Lab::new(2), TempDir::new().unwrap());
        let mut site = start_with_check(&lab, directory.path(), weight);
        let fault = directory.path().join("fault");
        fs::write(&fault, "exit 7").unwrap();
        site.assert_reports(1, warning(Code::CheckFailed, "haproxy", "7"));
        fs::remove_file(&fault).unwrap();
        site.assert_healthy();
    }
}

#[test]
fn a_check_that_cannot_run_is_reported() {
    let (lab, directory) = (Lab::new(2), TempDir::new().unwrap());
    let mut site = start_with_check(&lab, directory.path(), 0);

    site.reload_with(1, "/check\n", "/missing\n");
    site.assert_reports(1, warning(Code::CheckDisabled, "haproxy", "/missing"));
    site.restore(1);
    site.assert_healthy();

    let other = executable(directory.path(), "other", "true");
    fs::set_permissions(other, fs::Permissions::from_mode(0o644)).unwrap();
    site.reload_with(1, "/check\n", "/other\n");
    site.assert_reports(1, warning(Code::CheckDisabled, "haproxy", "executable"));
    site.restore(1);
    site.assert_healthy();
}

#[test]
fn a_missing_script_that_nothing_tracks_is_no_problem() {
    let lab = Lab::new(2);
    start(&lab, "vrrp_script old {\nscript /missing\n}", "").assert_healthy();
}

#[test]
fn a_tracked_file_is_reported() {
    let (lab, directory) = (Lab::new(2), TempDir::new().unwrap());
    let path = directory.path().join("load");
    let block = format!("track_file load {{\nfile {}\ninit_file 0\n}}", path.display());
    let mut site = start(&lab, &block, "track_file {\nload\n}");
    for (value, expected) in [("-20", warning as fn(_, _, _) -> _), ("-254", critical)] {
        fs::write(&path, value).unwrap();
        site.assert_reports(1, expected(Code::TrackFileFailed, "load", value));
        fs::write(&path, "0").unwrap();
        site.assert_healthy();
    }
}

#[test]
fn a_tracked_process_that_exits_is_reported() {
    let (lab, directory) = (Lab::new(2), TempDir::new().unwrap());
    let name = format!("proxy{}", std::process::id());
    let program = directory.path().join(&name);
    assert!(Command::new("cp").arg("/bin/sleep").arg(&program).status().unwrap().success());
    // It runs in the node's namespace, so that it is killed with the node.
    let spawn = || lab.host(1).namespace().inside(|| Command::new(&program).arg("300").spawn()).unwrap();
    let mut process = spawn();
    let block = format!("vrrp_track_process proxy {{\nprocess {name}\nweight 0\n}}");
    let mut site = start(&lab, &block, "track_process {\nproxy\n}");

    process.kill().and_then(|()| process.wait()).unwrap();
    site.assert_reports(1, critical(Code::TrackProcessFailed, "proxy", "proxy"));
    let mut process = spawn();
    site.assert_healthy();
    process.kill().and_then(|()| process.wait()).unwrap();
}

#[test]
fn a_lost_bfd_session_is_reported() {
    let lab = Lab::new(3);
    let session = |neighbor: u8| {
        format!("bfd_instance uplink {{\nneighbor_ip 10.0.0.{neighbor}\nmin_rx 300\nmin_tx 300\n}}\n")
    };
    let router = lab.host(3).start(Program::Peer, &session(1));
    let mut site = start(&lab, &session(3), "track_bfd {\nuplink\n}");
    let signal_router = |signal: Signal| {
        for process in router.host().namespace().processes() {
            let _already_exited = kill(process, signal);
        }
    };

    signal_router(Signal::SIGSTOP);
    site.assert_reports(1, critical(Code::BfdDown, "uplink", "uplink"));
    signal_router(Signal::SIGCONT);
    site.assert_healthy();
}
