//! `sessions [SECONDS]`: 100 BFD sessions of 10 ms x 3 under the CPU load of four busy loops.
//!
//! Runs vrrpd at both ends, then keepalived, for SECONDS each (default 20). Needs root. Reports the lost
//! sessions, the CPU time per packet and how late a link failure is detected.

use std::io;
use std::thread::sleep;
use std::time::{Duration, Instant};

use vrrpd_test_support::command::print_line;
use vrrpd_test_support::lan::{Daemon, Host, cpu_time};

use crate::busy::Busy;
use crate::contestant::{Contestant, contestants, median};

const SESSIONS: u8 = 100;
const LOOPS: usize = 4;
/// Timeout for all BFD sessions to come up.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Delay before a measurement, long enough for every BFD session to switch to its configured interval.
const SETTLE_TIME: Duration = Duration::from_secs(3);

/// The results of the BFD benchmark for one daemon, vrrpd or keepalived.
struct Outcome {
    lost: usize,
    packets: f64,
    /// CPU microseconds per packet sent or received.
    cost: f64,
    /// Median and maximum time by which a BFD failure was noticed later than its detection time, in microseconds.
    late: (f64, f64),
}

pub(crate) fn run(time: Duration) -> io::Result<()> {
    let contestants = contestants()?;
    for host in contestants.iter().flat_map(|contestant| &contestant.hosts) {
        host.add_addresses(SESSIONS)?;
    }
    let busy = Busy::start(LOOPS)?;
    let outcomes =
        contestants.iter().map(|contestant| outcome(contestant, time)).collect::<io::Result<Vec<_>>>()?;
    busy.finish()?;
    print_line(&format!(
        "{SESSIONS} sessions of 10 ms x 3 for {} s beside {LOOPS} busy loops",
        time.as_secs()
    ))?;
    print_line(&format!("{:<36}{:>12}{:>12}", "", contestants[0].name, contestants[1].name))?;
    let row = |name: &str, value: fn(&Outcome) -> f64, places: usize| {
        let [ours, theirs] = [&outcomes[0], &outcomes[1]].map(value);
        print_line(&format!("{name:<36}{ours:>12.places$}{theirs:>12.places$}"))
    };
    row("sessions lost", |outcome| outcome.lost as f64, 0)?;
    row("packets, sent and received", |outcome| outcome.packets, 0)?;
    row("us of a processor a packet", |outcome| outcome.cost, 2)?;
    row("us after the detection time, median", |outcome| outcome.late.0, 0)?;
    row("us after the detection time, largest", |outcome| outcome.late.1, 0)?;
    print_line(&format!("cost of a packet, vrrpd to keepalived: {:.2}", outcomes[0].cost / outcomes[1].cost))
}

fn outcome(contestant: &Contestant, time: Duration) -> io::Result<Outcome> {
    let start = |end| contestant.start_at(end, &configuration(end));
    let mut ends = [start(0)?, start(1)?];
    let began = Instant::now();
    while ends.iter().any(|end| count_in_log(end, "Entering Up state") < SESSIONS.into()) {
        if began.elapsed() > TIMEOUT {
            return Err(io::Error::other(format!("not all sessions came up:\n{}", ends[0].log())));
        }
        sleep(Duration::from_millis(100));
    }
    sleep(SETTLE_TIME);
    let lost =
        |ends: &[Daemon<'_>]| ends.iter().map(|end| count_in_log(end, "Entering Down state")).sum::<usize>();
    let hosts = &contestant.hosts;
    let spent = || hosts.iter().map(Host::cpu_time).sum::<Duration>();
    let packets =
        || hosts.iter().map(|host| Ok(host.packets()?.iter().sum::<u64>() as f64)).sum::<io::Result<f64>>();
    let (lost_before, spent_before, packets_before) = (lost(&ends), spent(), packets()?);
    let processes: Vec<_> = hosts.iter().flat_map(Host::processes).collect();
    sleep(time);
    // The CPU time of a process cannot be read after it has exited.
    if processes.into_iter().any(|process| cpu_time(process).is_zero()) {
        let logs = ends[0].log() + &ends[1].log();
        return Err(io::Error::other(format!("a process of {} has exited:\n{logs}", contestant.name)));
    }
    let (lost, spent, packets) =
        (lost(&ends) - lost_before, spent() - spent_before, packets()? - packets_before);
    hosts[0].set_link("eth0", false)?;
    sleep(Duration::from_secs(1));
    let late: Vec<f64> = ends.iter().flat_map(|end| overdue(&end.log())).collect();
    let late = (median(late.iter().copied()), late.iter().copied().fold(0.0, f64::max));
    ends.iter_mut().try_for_each(Daemon::stop)?;
    Ok(Outcome { lost, packets, cost: spent.as_secs_f64() * 1e6 / packets, late })
}

fn count_in_log(daemon: &Daemon<'_>, text: &str) -> usize {
    daemon.log().matches(text).count()
}

/// Parses from a log how many microseconds late the last failure of each BFD session was detected.
fn overdue(log: &str) -> Vec<f64> {
    let late = |line: &str| line.split_once(" ms (")?.1.split_once(" usec overdue")?.0.parse().ok();
    let all: Vec<f64> = log.lines().filter_map(late).collect();
    all[all.len().saturating_sub(SESSIONS.into())..].to_vec()
}

fn configuration(end: u8) -> String {
    let (ours, theirs) = (end + 1, 2 - end);
    let session = |number: u8| {
        format!(
            "bfd_instance s{number} {{\n neighbor_ip 10.9.{number}.{theirs}\n source_ip 10.9.{number}.{ours}\n \
             min_rx 10\n min_tx 10\n multiplier 3\n}}\n"
        )
    };
    let sessions: String = (0..SESSIONS).map(session).collect();
    // With keepalived's default limit of 10 ms, the kernel can end its BFD process under this load.
    format!("global_defs {{\n bfd_rt_priority 50\n bfd_rlimit_rttime 1000000\n bfd_no_swap\n}}\n{sessions}")
}
