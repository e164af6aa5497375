//! Runs the same configurations in vrrpd and keepalived, and compares their kernel state, packets and dumps.
//!
//! Intended differences are listed in [`KNOWN`].

mod cases;
mod traffic;

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use cases::{Case, Then};
use nix::sys::signal::Signal;
use serde_json::Value;

use crate::daemon::monitoring::dumps::JSON;
use crate::harness::forged::Forged;
use crate::harness::lab::Lab;
use crate::harness::lateness::stall_explains;
use crate::harness::node::{Host, Node, Program};
use crate::harness::protocol::Protocol;
use crate::harness::stall::{StallProbe, report_discarded, unix_time};
use crate::harness::tap::Tap;
use crate::harness::wire::Wire;

/// Number of daemon pairs that run concurrently. They mostly wait.
const PAIRS: usize = 16;
/// How long each test case is observed after the first advert. This includes the second burst of announcements, 5 s
/// after the start or the injected event. The extra half second keeps the end away from any burst.
const OBSERVATION: Duration = Duration::from_millis(6_500);
/// Shortest stall of the test machine that can change a test's result. A stall of 40 ms can make announcements that are
/// 100 ms apart look like one burst.
const HARMFUL_STALL: Duration = Duration::from_millis(25);
const LIMIT: Duration = Duration::from_secs(10);

/// Substrings of output lines that may differ between vrrpd and keepalived, with the reason. Most are
/// described in docs/differences.md or docs/reference/differences.md.
const KNOWN: &[(&str, &str)] = &[
    ("/arp_announce", "keepalived lets the parent of a VMAC send ARP requests from the VIP"),
    ("left: net/ipv4/conf/eth0/arp_", "keepalived does not restore the settings of a parent"),
    ("left: net/ipv4/conf/eth1/arp_", "the same for the second link"),
    ("left: eth0 inet 10.0.0.105 peer", "keepalived leaves an address with a peer behind"),
    ("left: 10.0.0.200 dev eth0", "the route to that peer"),
    ("left: local 10.0.0.105 dev eth0", "the same"),
    ("left: 192.168.200.0/24 via 10.0.0.254", "keepalived forgets static routes by a gateway"),
];

#[test]
fn configurations_do_what_they_do_in_keepalived() {
    let cases = cases::all();
    let probe = StallProbe::start(HARMFUL_STALL);
    // A case runs again only if its announcements were delayed, by no more than two stalls of the machine. The second
    // run has less concurrency, and its result is final.
    let (mut wrong, mut disturbed) = (Vec::new(), Vec::new());
    for mismatch in mismatches(&cases, PAIRS) {
        if let Some(delay) = mismatch.delay
            && let Some(stall) = probe.longest(mismatch.period)
            && stall_explains(stall, delay)
        {
            report_discarded(stall, &mismatch.report);
            disturbed.push(mismatch.case);
        } else {
            wrong.push(mismatch.report);
        }
    }
    wrong.extend(mismatches(&disturbed, 2).into_iter().map(|mismatch| mismatch.report));
    assert!(wrong.is_empty(), "{} of {} differ\n{}", wrong.len(), cases.len(), wrong.join("\n"));
}

/// A test case in which vrrpd and keepalived behaved differently.
struct Mismatch {
    case: Case,
    /// A description of the test case, followed by the output lines that only vrrpd or only keepalived produced.
    report: String,
    /// When the test case ran, in Unix time.
    period: Range<Duration>,
    /// The longest delay between the daemons' corresponding announcements, if nothing else differs.
    delay: Option<Duration>,
}

/// What one daemon did in a test case.
struct Observation {
    /// The kernel state, the dumps, and the packets with their counts.
    content: BTreeSet<String>,
    bursts: BTreeSet<String>,
    announcement_times: Vec<Duration>,
}

/// Runs each test case in vrrpd and keepalived, `pairs` cases at a time, and returns those whose results differ.
fn mismatches(cases: &[Case], pairs: usize) -> Vec<Mismatch> {
    let (next, found) = (AtomicUsize::new(0), Mutex::new(Vec::new()));
    thread::scope(|scope| {
        for _ in 0..pairs {
            scope.spawn(|| {
                while let Some(case) = cases.get(next.fetch_add(1, Ordering::Relaxed)) {
                    if let Some(mismatch) = compare(case) {
                        found.lock().unwrap().push(mismatch);
                    }
                }
            });
        }
    });
    found.into_inner().unwrap()
}

fn compare(case: &Case) -> Option<Mismatch> {
    let started = unix_time();
    let [ours, theirs] = thread::scope(|scope| {
        [Program::Subject, Program::Peer]
            .map(|program| scope.spawn(move || observe(program, case)))
            .map(|run| run.join().unwrap())
    });

    let mut lines = differences(&ours.content, &theirs.content);
    let delay = if lines.is_empty() { longest_delay(&ours, &theirs) } else { None };
    lines.extend(differences(&ours.bursts, &theirs.bursts));
    if lines.is_empty() {
        return None;
    }
    let report = format!("{case}:\n{}", lines.join("\n"));
    Some(Mismatch { case: case.clone(), report, period: started..unix_time(), delay })
}

fn longest_delay(ours: &Observation, theirs: &Observation) -> Option<Duration> {
    let pairs = ours.announcement_times.iter().zip(&theirs.announcement_times);
    pairs.map(|(our_time, their_time)| our_time.abs_diff(*their_time)).max()
}

fn differences(ours: &BTreeSet<String>, theirs: &BTreeSet<String>) -> Vec<String> {
    let only = |who: &str, one: &BTreeSet<String>, other: &BTreeSet<String>| {
        let unexplained =
            one.difference(other).filter(|line| !KNOWN.iter().any(|(part, _)| line.contains(part)));
        unexplained.map(|line| format!("only the {who}: {line}")).collect::<Vec<_>>()
    };
    [only("subject", ours, theirs), only("peer", theirs, ours)].concat()
}

/// Runs one test case with vrrpd or keepalived.
fn observe(program: Program, case: &Case) -> Observation {
    let lab = Lab::new(1).with_second_link();
    // The IPv6 unicast peer. Without it, no advert to it would be sent.
    lab.add_ipv6_client();
    let host = lab.host(1);
    host.ip("link set eth0 group 5");
    let tap = Tap::new(&lab);
    let node = host.start(program, &case.configuration);
    let _silent = lab.notifier.wait(LIMIT, || traffic::adverts(&tap) >= 2);
    match case.then {
        Then::Nothing => {}
        Then::Advert(priority) => {
            let other = Forged::new(Protocol::V2, "10.0.0.2".parse().unwrap(), priority);
            Wire::new(&lab.bridge, "br0").send(&other.frame());
        }
        Then::Ip(arguments) => host.ip(arguments),
        Then::Reload(ref configuration) => {
            node.write_configuration(configuration);
            node.signal(Signal::SIGHUP);
        }
    }
    let end = traffic::first_advert(&tap).unwrap_or_else(unix_time) + OBSERVATION;
    thread::sleep(end.saturating_sub(unix_time()));
    let mut seen = BTreeSet::new();
    seen.extend(state(&host).into_iter().map(|line| format!("now: {line}")));
    for instance in json_dump(&node) {
        let fields = instance["data"].as_object().unwrap().iter();
        let fields = fields.filter(|(key, _)| *key != "last_transition");
        seen.extend(fields.map(|(key, value)| format!("dump: {} {key} {value}", instance["data"]["iname"])));
    }
    node.stop(LIMIT);
    seen.extend(state(&host).into_iter().map(|line| format!("left: {line}")));
    seen.extend(traffic::content(&tap, end));
    Observation {
        content: seen,
        bursts: traffic::bursts(&tap, end),
        announcement_times: traffic::announcement_times(&tap, end),
    }
}

fn json_dump(node: &Node) -> Vec<Value> {
    serde_json::from_str(&node.dumps(JSON, "keepalived.json")).unwrap()
}

/// Returns the links, addresses, routes, rules and sysctl settings, without values that change from run to
/// run.
fn state(host: &Host) -> BTreeSet<String> {
    let mut all = host.settings();
    for command in [
        "ip -o -d link",
        "ip -o address",
        "ip route show table all",
        "ip -6 route show table all",
        "ip rule",
        "ip -6 rule",
    ] {
        all.extend(host.output(command).lines().map(normalize));
    }
    all
}

fn normalize(line: &str) -> String {
    let mut text: Vec<&str> = line.split_whitespace().collect();
    // The name of the bridge's namespace is unique to each lab.
    if let Some(index) = text.iter().position(|word| *word == "link-netns") {
        text.truncate(index);
    }
    // An interface index depends on the order of creation.
    text.retain(|word| word.strip_suffix(':').is_none_or(|number| number.parse::<u32>().is_err()));
    text.join(" ")
}
