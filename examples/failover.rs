//! Runs two daemons in network namespaces, kills the MASTER and prints a timeline of the failover.
//!
//! Run it with `cargo run --release --example failover`. It needs root or unprivileged user namespaces, and does not
//! change the network of the host.

use std::io;
use std::net::Ipv4Addr;
use std::process::ExitCode;
use std::time::Duration;

use vrrpd_test_support::command::{exit_code, print_line};
use vrrpd_test_support::lan::observer::{NetworkEvent, Observation, Observer};
use vrrpd_test_support::lan::{self, Daemon, Host};

/// The virtual IP that moves from node A to node B.
const VIP: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 100);
const ADVERT_INTERVAL: Duration = Duration::from_secs(1);
const PRIORITY_A: u8 = 200;
const PRIORITY_B: u8 = 100;
/// Timeout for each step of the demonstration.
const TIMEOUT: Duration = Duration::from_secs(10);

fn main() -> ExitCode {
    // `cargo run --example` does not build the vrrpd binary, so this program also runs as the daemon.
    match lan::daemon_arguments() {
        Some(arguments) => vrrpd::main(arguments),
        None => exit_code("failover", demonstrate()),
    }
}

fn configuration(priority: u8) -> String {
    let interval = ADVERT_INTERVAL.as_secs_f64();
    format!(
        "vrrp_instance demo {{
            interface eth0
            version 3
            virtual_router_id 51
            priority {priority}
            advert_int {interval}
            virtual_ipaddress {{
                {VIP}/24
            }}
        }}\n"
    )
}

fn demonstrate() -> io::Result<()> {
    let [host_a, host_b] = lan::two_hosts()?;
    let directory = tempfile::tempdir()?;
    let observer = Observer::new(&host_b)?;
    let wait_for_advert_of_a = || observer.wait(TIMEOUT, |event| event.is_advert_of(&host_a));

    print_line(&format!(
        "A ({}) and B ({}) share {VIP}; A has priority {PRIORITY_A}, B {PRIORITY_B}.",
        host_a.address(),
        host_b.address()
    ))?;
    let mut a = Daemon::start_embedded(&host_a, directory.path(), &configuration(PRIORITY_A))?;
    wait_for_advert_of_a().map_err(|error| a.with_log(&error))?;

    let b = Daemon::start_embedded(&host_b, directory.path(), &configuration(PRIORITY_B))?;
    print_line("A serves, B is started and listens ...")?;
    wait_for_advert_of_a()?;
    wait_for_advert_of_a()?;
    let mut events = vec![wait_for_advert_of_a()?];

    print_line("kill -9 of A.\n")?;
    let killed = a.kill();
    let takeover = observer.collect(TIMEOUT, |event| *event == NetworkEvent::GratuitousArp(VIP));
    events.extend(takeover.map_err(|error| b.with_log(&error))?);
    print_timeline(killed, &events, &host_a, &host_b)
}

/// Prints the steps of the failover in chronological order, relative to the time at which A was killed.
fn print_timeline(killed: Duration, events: &[Observation], a: &Host, b: &Host) -> io::Result<()> {
    let first =
        |wanted: &dyn Fn(&NetworkEvent) -> bool| events.iter().find(|it| wanted(&it.event)).map(|it| it.at);
    let last_advert_of_a = events.iter().rfind(|it| it.event.is_advert_of(a)).map(|it| it.at);
    // RFC 9568 §6.1.
    let master_down_interval = ADVERT_INTERVAL * 3 + ADVERT_INTERVAL * (256 - u32::from(PRIORITY_B)) / 256;
    let mut steps = vec![
        (Some(killed), "A is killed"),
        (last_advert_of_a, "last advert of A"),
        (
            last_advert_of_a.map(|last| last + master_down_interval),
            "B's down time for A ends: 3 intervals and (256 - priority)/256 after the last advert",
        ),
        (first(&|event| event.is_advert_of(b)), "first advert of B"),
        (first(&|event| *event == NetworkEvent::AddressAdded(VIP)), "the address is on B"),
        (
            first(&|event| *event == NetworkEvent::GratuitousArp(VIP)),
            "first gratuitous ARP of B: the network knows",
        ),
    ];
    steps.sort_by_key(|(at, _)| *at);
    print_line("     ms since the kill")?;
    for (at, step) in steps {
        let at = at.ok_or_else(|| io::Error::other(format!("not observed: {step}")))?;
        print_line(&format!("{:>14.3}  {step}", (at.as_secs_f64() - killed.as_secs_f64()) * 1000.0))?;
    }
    Ok(())
}
