//! Runs keepalived and vrrpd through the same virtual server scenarios, with real server failures and
//! reloads. Their IPVS tables, notify scripts, FIFO lines, mails and logs must match.
//!
//! `cases/` has the scenarios and `case.rs` describes their format. The host's kernel may lack IPVS, so this
//! test runs itself in a guest, where all daemons run concurrently in their own network namespaces.
//! `CASE=part-of-a-name` selects scenarios.

mod case;
mod cases;
mod mails;
mod node;
mod semaphore;
mod servers;
mod table;

use std::env;
use std::path::Path;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use case::{Case, Step};
use node::{Node, Program, Timeout};
use semaphore::Semaphore;
use vrrpd_test_support::command::find;
use vrrpd_test_support::guest::Machine;
use vrrpd_test_support::keepalived;

use crate::harness::{guest, summary};

/// Limits the number of test cases whose daemons start concurrently.
static STARTS: Semaphore = Semaphore::new(4);
/// Timeout for one step of a test scenario, long enough for an emulated CPU on a busy machine.
const STEP_TIMEOUT: Duration = Duration::from_secs(180);
/// Timeout for the notifications, mails and log lines of a scenario step, once the IPVS table is correct.
const REPORT_TIMEOUT: Duration = Duration::from_secs(45);
/// The cases that CI runs, because no other test there has their features.
const SAMPLE: [&str; 4] = ["fwmark", "ipv6", "mails", "tunnels"];

#[test]
fn a_sample_of_virtual_servers_behaves_as_in_keepalived() {
    compare(Machine::UserModeLinux, |case| SAMPLE.contains(&case.name));
}

/// So many daemons would take longer on the single CPU of user-mode Linux.
#[test]
fn the_other_virtual_servers_behave_as_in_keepalived() {
    compare(Machine::Qemu, |case| !SAMPLE.contains(&case.name));
}

fn compare(machine: Machine, is_selected: fn(&Case) -> bool) {
    let part = env::var("CASE").unwrap_or_default();
    let mut cases: Vec<Case> = cases::all().into_iter().filter(|case| case.name.contains(&part)).collect();
    assert!(!cases.is_empty(), "no case matches {part}");
    cases.retain(is_selected);
    if cases.is_empty() {
        return summary::list_test_under("Checked nothing, because CASE selects only cases of another test");
    }
    if guest::is_inside() {
        return run_cases(&cases);
    }

    assert_eq!(cases::unlisted(), [""; 0], "add these files to cases.rs");
    let (keepalived, openssl) = (keepalived::path().unwrap(), find("openssl").expect("openssl is installed"));
    let vrrpd = Path::new(env!("CARGO_BIN_EXE_vrrpd"));
    let programs = [("vrrpd", vrrpd), ("keepalived", &keepalived), ("openssl", &openssl)];
    guest::rerun_in_scenario(machine, "virtual_servers.sh", &programs, &format!("CASE={part}"));
}

fn run_cases(cases: &[Case]) {
    let (next, failed) = (AtomicUsize::new(0), Mutex::new(0));
    thread::scope(|scope| {
        for _ in cases {
            scope.spawn(|| {
                while let Some(case) = cases.get(next.fetch_add(1, Ordering::Relaxed)) {
                    let began = Instant::now();
                    let (errors, times) = run_case(case);
                    let seconds = format!("{} s: {}", began.elapsed().as_secs(), times.join(" "));
                    // The lock also keeps the output of concurrent cases apart.
                    let mut failed = failed.lock().unwrap();
                    if errors.is_empty() {
                        println!("virtual_servers: ok: {} ({seconds})", case.name);
                    } else {
                        *failed += 1;
                        println!("virtual_servers: FAILED: {} ({seconds})\n{}", case.name, errors.join("\n"));
                    }
                }
            });
        }
    });
    assert_eq!(failed.into_inner().unwrap(), 0, "failed cases");
}

/// Runs a test case in keepalived and vrrpd. Returns the errors and the duration of each of its steps in seconds.
fn run_case(case: &Case) -> (Vec<String>, Vec<String>) {
    let (mut errors, mut times) = (Vec::new(), Vec::new());
    // Startup is CPU-bound, while later steps mostly wait.
    let mut permit = Some(STARTS.acquire());
    let mut nodes = [Program::Keepalived, Program::Vrrpd].map(|program| Node::new(program, case));
    for step in &case.steps {
        let began = Instant::now();
        nodes.iter_mut().for_each(|node| node.perform(&step.action));
        let before = errors.len();
        for node in &mut nodes {
            let expected = step.table_of(node.program);
            if let Err(Timeout { state }) = node.wait_for(&expected, &step.until, STEP_TIMEOUT) {
                errors.push(format!(
                    "  after `{}` {:?} has\n{state}\n  and not\n{}",
                    step.name,
                    node.program,
                    table::indented(&expected)
                ));
            }
        }
        let has_wrong_table = errors.len() > before;
        errors.extend(differences(case, step, &mut nodes));
        drop(permit.take());
        times.push(began.elapsed().as_secs().to_string());
        // Continue after different reports, but not after a wrong table, which makes later steps meaningless.
        if has_wrong_table {
            break;
        }
    }
    if !errors.is_empty() {
        errors.extend(nodes.iter().map(Node::last_lines));
    }
    (errors, times)
}

/// Returns the notifications, mails and log lines that only one of keepalived and vrrpd has produced in this step.
///
/// Their order is ignored, because several real servers can change at once.
fn differences(case: &Case, step: &Step, nodes: &mut [Node; 2]) -> Vec<String> {
    let end = Instant::now() + REPORT_TIMEOUT;
    loop {
        let [mut keepalived, mut vrrpd] = nodes.each_ref().map(|node| case.comparable(node.reports()));
        keepalived.sort_unstable();
        vrrpd.sort_unstable();
        if keepalived == vrrpd || Instant::now() > end {
            nodes.iter_mut().for_each(Node::clear_reports);
            let only = |one: &[String], other: &[String], daemon: &str| {
                let mut left = other.to_vec();
                let mut only = Vec::new();
                for line in one {
                    match left.iter().position(|known| known == line) {
                        Some(index) => drop(left.remove(index)),
                        None => only.push(format!("  after `{}` only {daemon} has  {line}", step.name)),
                    }
                }
                only
            };
            let mut lines = only(&keepalived, &vrrpd, "keepalived");
            lines.extend(only(&vrrpd, &keepalived, "vrrpd"));
            return lines;
        }
        nodes.iter_mut().for_each(Node::wait_for_more);
    }
}
