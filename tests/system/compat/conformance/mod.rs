//! The published list of 22 VRRP operation tests, run on a real link and printed as a table.
//!
//! Each test runs for VRRPv2, VRRPv3 and VRRPv3 over IPv6, in its own lab. The router under test runs with
//! `use_vmac`, because it has no virtual MAC address otherwise. Its peers are forged packets, or real daemons
//! in the interoperation tests.

mod operation;
mod parameters;
mod validation;

use std::any::Any;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::Write as _;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;
use std::thread;
use std::time::Duration;

use crate::harness::lateness::Lateness;
use crate::harness::node::Program;
use crate::harness::protocol::Protocol;
use crate::harness::stall::{StallProbe, report_discarded};

type Test = fn(Protocol);

/// The VRRP conformance tests, as (number, title, function). A function panics if the router fails its test.
const TESTS: &[(&str, &str, Test)] = &[
    ("1.1", "basic interoperation", operation::two_routers),
    ("1.2", "with three routers", operation::three_routers),
    ("2.1", "Initialize", operation::initialize),
    ("2.2", "packets in Backup", operation::packets_in_backup),
    ("2.3", "master down", operation::master_down),
    ("2.4", "adverts in Backup", operation::adverts_in_backup),
    ("2.5", "packets in Master", operation::packets_in_master),
    ("2.6", "shutdown in Master", operation::shutdown_in_master),
    ("2.7", "adverts in Master", operation::adverts_in_master),
    ("3.1", "Advertisement_Interval", parameters::advertisement_interval),
    ("3.2", "Skew_Time", parameters::skew_time),
    ("3.3", "Master_Down_Interval", parameters::master_down_interval),
    ("3.4", "Preempt_Mode", parameters::preempt_mode),
    ("4.1", "bad TTL", validation::ttl),
    ("4.2", "bad version", validation::version),
    ("4.3", "bad length", validation::length),
    ("4.4", "bad checksum", validation::checksum),
    ("4.5", "bad VRID", validation::vrid),
    ("4.6", "bad authentication type", validation::authentication_type),
    ("4.7", "bad interval", validation::interval),
    ("4.8", "unknown type", validation::unknown_type),
    ("4.9", "correct transmission", validation::correct_transmission),
];

const COLUMNS: &[(&str, Protocol)] =
    &[("v2 IPv4", Protocol::V2), ("v3 IPv4", Protocol::V3), ("v3 IPv6", Protocol::V3Ipv6)];

/// Conformance tests to skip, as (test number, protocol). VRRPv3 has no authentication type to test.
const NOT_APPLICABLE: &[(&str, Protocol)] = &[("4.6", Protocol::V3), ("4.6", Protocol::V3Ipv6)];

/// A known violation of a conformance rule, and the test failure that it causes.
struct Violation {
    number: &'static str,
    protocols: &'static [Protocol],
    /// Text that the conformance test's panic message must contain. Any other message counts as a new failure.
    fails_with: &'static str,
    why: &'static str,
}

const ALL: &[Protocol] = &[Protocol::V2, Protocol::V3, Protocol::V3Ipv6];

/// Conformance rules that keepalived 2.4.3 violates, and that vrrpd violates too for compatibility.
const SHARED_VIOLATIONS: &[Violation] = &[Violation {
    number: "2.2",
    protocols: ALL,
    fails_with: operation::FORWARDS,
    why: "the VMAC of a backup is up, because it receives adverts there, and the kernel forwards what comes in",
}];

/// Conformance rules that only keepalived 2.4.3 violates.
const KEEPALIVED_VIOLATIONS: &[Violation] = &[
    Violation {
        number: "2.5",
        protocols: &[Protocol::V2, Protocol::V3],
        fails_with: operation::PUBLISHES_PARENT_MAC,
        why: "the parent sends ARP requests from the VIP, with its own MAC address",
    },
    Violation {
        number: "4.7",
        protocols: &[Protocol::V3, Protocol::V3Ipv6],
        fails_with: "too early",
        why: "it accepts an interval of 0, which makes its master down interval 0",
    },
];

/// Number of concurrent tests. They mostly wait, so this exceeds the number of CPUs.
const CONCURRENCY: usize = 20;

/// Shortest stall of the machine that can make a conformance test fail. The tightest tolerance is 175 ms, and
/// several stalls can add up.
const HARMFUL_STALL: Duration = Duration::from_millis(80);

/// The result of one conformance test for one protocol variant, with the panic message on failure.
type TestResult = Result<(), String>;

#[test]
fn the_published_conformance_tests_pass() {
    let cells = TESTS.iter().flat_map(|title| COLUMNS.iter().map(move |column| (title, column.1)));
    let is_applicable = |number, protocol| !NOT_APPLICABLE.contains(&(number, protocol));
    // `TITLE=2.7` runs one row.
    let only = std::env::var("TITLE").ok();
    let is_wanted = |number| only.as_ref().is_none_or(|one| number == one);
    let waiting =
        cells.filter(|((number, ..), protocol)| is_applicable(*number, *protocol) && is_wanted(*number));
    let waiting = Mutex::new(waiting);
    let probe = StallProbe::start(HARMFUL_STALL);
    let first_runs = Mutex::new(Vec::new());
    thread::scope(|scope| {
        for _ in 0..CONCURRENCY {
            scope.spawn(|| {
                loop {
                    let next = waiting.lock().unwrap().next();
                    let Some((&(number, _, test), protocol)) = next else { break };
                    let result = run_test(test, protocol);
                    first_runs.lock().unwrap().push(Run { number, test, protocol, result });
                }
            });
        }
    });

    let mut results = BTreeMap::new();
    for run in first_runs.into_inner().unwrap() {
        results.insert((run.number, column_of(run.protocol)), run.final_result(&probe));
    }
    assert!(!results.is_empty(), "there is no such title");

    // Bypass libtest's output capture, so that the table is also printed on success.
    std::io::stdout().write_all(table(&results).as_bytes()).unwrap();
    let failures =
        results.iter().filter_map(|((number, column), result)| unexpected_result(number, column, result));
    let failures: Vec<String> = failures.collect();
    assert!(failures.is_empty(), "\n{}", failures.join("\n"));
}

/// The first run of one conformance test for one protocol variant.
struct Run {
    number: &'static str,
    test: Test,
    protocol: Protocol,
    result: thread::Result<()>,
}

impl Run {
    /// Returns the result of this run. Only if a stall of the machine made an advert late, the test runs once more.
    fn final_result(self, probe: &StallProbe) -> TestResult {
        if let Err(panic) = &self.result
            && let Some(lateness) = panic.downcast_ref::<Lateness>()
            && let Some(stall) = probe.longest(lateness.overdue())
            && lateness.is_explained_by(stall)
        {
            report_discarded(
                stall,
                &format!("{}, {}: {}", self.number, column_of(self.protocol), lateness.message()),
            );
            return run_test(self.test, self.protocol).map_err(panic_message);
        }
        self.result.map_err(panic_message)
    }
}

/// Compares a conformance test's result with the list of known violations, and describes a mismatch, if any.
fn unexpected_result(number: &str, column: &str, result: &TestResult) -> Option<String> {
    match (known_violations().find(|violation| violation.applies_to(number, column)), result) {
        (None, Ok(())) => None,
        (None, Err(message)) => Some(format!("{number}, {column}: {message}")),
        (Some(violation), Ok(())) => {
            Some(format!("{number}, {column} passes now, although {}", violation.why))
        }
        (Some(violation), Err(message)) if message.contains(violation.fails_with) => None,
        (Some(_), Err(message)) => Some(format!("{number}, {column} fails differently: {message}")),
    }
}

fn run_test(test: Test, protocol: Protocol) -> thread::Result<()> {
    catch_unwind(AssertUnwindSafe(|| test(protocol)))
}

impl Violation {
    fn applies_to(&self, number: &str, column: &str) -> bool {
        self.number == number && self.protocols.iter().any(|protocol| column_of(*protocol) == column)
    }
}

/// Returns the message of a caught panic.
pub(crate) fn panic_message(panic: Box<dyn Any + Send>) -> String {
    if let Some(lateness) = panic.downcast_ref::<Lateness>() {
        return lateness.message().to_owned();
    }
    let text = panic.downcast_ref::<String>().cloned();
    text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned())).unwrap_or_default()
}

fn column_of(protocol: Protocol) -> &'static str {
    COLUMNS.iter().find(|column| column.1 == protocol).expect("a column").0
}

fn known_violations() -> impl Iterator<Item = &'static Violation> {
    let keepalived = KEEPALIVED_VIOLATIONS.iter().filter(|_| Program::is_keepalived_under_test());
    SHARED_VIOLATIONS.iter().chain(keepalived)
}

fn table(results: &BTreeMap<(&str, &str), TestResult>) -> String {
    let subject = if Program::is_keepalived_under_test() { "keepalived" } else { "vrrpd" };
    let mut text = format!("\n{subject:<30}");
    for (column, _) in COLUMNS {
        let _infallible = write!(text, "{column:>9}");
    }
    for (number, title, _) in TESTS {
        let _infallible = write!(text, "\n{number} {title:<26}");
        for (column, _) in COLUMNS {
            let word = match results.get(&(*number, *column)) {
                Some(Ok(())) => "kept",
                Some(Err(_)) => "MISSED",
                None => "-",
            };
            let _infallible = write!(text, "{word:>9}");
        }
    }
    text.push('\n');
    for violation in known_violations() {
        let _infallible = writeln!(text, "{}: {}", violation.number, violation.why);
    }
    text
}
