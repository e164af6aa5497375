//! `balancing [ROUNDS]`: the cost of load balancing, measured in a QEMU guest whose kernel has IPVS.
//!
//! A round takes at least three minutes. The real servers are local addresses, so that a health check costs
//! only the daemon's own work.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::process::Command;
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use vrrpd::config::model::virtual_server::{Forwarding, Protocol};
use vrrpd::units::Family;
use vrrpd_proto::balancer::{
    Change, DestinationId, DestinationSettings, Selector, ServiceId, ServiceSettings,
};
use vrrpd_sys::kernel::Ipvs;
use vrrpd_test_support::lan::observer::Observer;
use vrrpd_test_support::lan::{Host, cpu_time, own_cpu_time, two_hosts};

use crate::contestant::{Contestant, contestants};
use crate::rounds::Rounds;
use crate::{guest, table};

/// Time limits for booting the guest and for one round.
const BOOT: Duration = Duration::from_secs(60);
const ROUND: Duration = Duration::from_secs(540);
/// Timeout for a single step.
const TIMEOUT: Duration = Duration::from_secs(120);

/// The load balancer configuration with which startup and reload times are measured.
const MANY: Pools = Pools { servers: 1_000, delay_loop: 60 };
/// The load balancer configuration with which the cost of health checks is measured.
const CHECKED: Pools = Pools { servers: 200, delay_loop: 5 };
/// Number of real servers per virtual server.
const REALS: u16 = 10;
/// Warm-up time before a measurement, long enough for every health check to run once.
const WARM_UP: Duration = Duration::from_secs(9);
const WINDOW: Duration = Duration::from_secs(20);
const ADVERT: Duration = Duration::from_millis(10);
/// Number of connections that the baseline loop opens.
const BASELINE_CONNECTIONS: u16 = 4_000;

pub(crate) fn run(rounds: u32) -> io::Result<()> {
    if guest::is_inside() {
        measure(rounds)
    } else {
        guest::run(&format!("balancing {rounds}"), BOOT + rounds * ROUND)
    }
}

/// The results of one round for one daemon.
#[derive(Clone, Copy)]
struct Figures {
    start: f64,
    reload: f64,
    check: f64,
    memory: f64,
    missed: f64,
    gap: f64,
}

type Column = fn(&Figures) -> f64;

/// The rows of the benchmark's result table: each row's label, measured value and target ratio to keepalived.
const ROWS: [(&str, Column, Option<f64>); 6] = [
    ("start until 1,000 x 10 are in the table, s", |it| it.start, Some(0.5)),
    ("reload until one of 10,000 has changed, s", |it| it.reload, Some(0.3)),
    ("a TCP check above a bare connection, CPU us", |it| it.check, Some(0.5)),
    ("2,000 checks: PSS of all processes, MB", |it| it.memory, None),
    ("2,000 checks: adverts of 10 ms not sent", |it| it.missed, None),
    ("2,000 checks: longest gap between adverts, ms", |it| it.gap, None),
];

fn measure(rounds: u32) -> io::Result<()> {
    prepare_kernel()?;
    let mut contestants = contestants()?;
    for contestant in &mut contestants {
        contestant.use_private_copies()?;
        real_servers(&contestant.hosts[1])?;
    }
    let results = Rounds::measure(&contestants, rounds as usize, measure_round)?;
    table::print_header()?;
    ROWS.iter().try_for_each(|(name, column, goal)| results.row(name, column).with_goal(*goal).print())?;
    table::finish()
}

fn measure_round(contestant: &Contestant) -> io::Result<Figures> {
    let (start, reload) = measure_start_and_reload(contestant)?;
    let host = &contestant.hosts[1];
    let mut daemon = contestant.start(&(instance() + &CHECKED.configuration(1)))?;
    sleep(WARM_UP);
    let observer = Observer::new(&contestant.hosts[0])?;
    observer.wait(TIMEOUT, |what| what.is_advert_of(host)).map_err(|error| daemon.with_log(&error))?;
    let checker = daemon.checker()?;
    let (before, began) = (cpu_time(checker), Instant::now());
    let adverts = adverts(&observer, host, began + WINDOW);
    let used = cpu_time(checker).saturating_sub(before).as_secs_f64();
    let checks = began.elapsed().as_secs_f64() * CHECKED.checks_a_second();
    let memory = host.memory("Pss:");
    // Measure the baseline now, because IPVS inspects every packet while virtual servers exist.
    let bare = host.inside(bare_connection)?;
    daemon.finish()?;
    let gaps = adverts.windows(2).map(|pair| (pair[1] - pair[0]).as_secs_f64() * 1000.0);
    Ok(Figures {
        start,
        reload,
        check: used / checks * 1e6 - bare,
        memory,
        // Counted from the gaps, because a timer that merely drifts also sends fewer adverts.
        missed: gaps.clone().map(|gap| ((gap / 1000.0 / ADVERT.as_secs_f64()).round() - 1.0).max(0.0)).sum(),
        gap: gaps.fold(0.0, f64::max),
    })
}

/// Returns the seconds until the IPVS table is complete after startup, and until it reflects a reload.
fn measure_start_and_reload(contestant: &Contestant) -> io::Result<(f64, f64)> {
    let host = &contestant.hosts[1];
    let mut ipvs = host.inside(|| Ipvs::open().map_err(io::Error::other))?;
    let mut daemon = contestant.start(&MANY.configuration(1))?;
    let mut until = |began: Instant, server: u16, done: &dyn Fn(&[u32]) -> bool| loop {
        let destinations = ipvs.destinations(&service(server))?;
        if done(&destinations.iter().map(|(_, settings)| settings.weight).collect::<Vec<_>>()) {
            return Ok(began.elapsed().as_secs_f64());
        }
        if began.elapsed() > TIMEOUT {
            return Err(daemon.with_log(&io::Error::other("the IPVS table did not reach the expected state")));
        }
        sleep(Duration::from_millis(5));
    };
    let start = until(daemon.began, MANY.servers - 1, &|weights| weights.len() == usize::from(REALS))?;
    // Both daemons read the whole table back after startup; let them finish.
    sleep(WARM_UP);
    daemon.configure(&MANY.configuration(2))?;
    // vrrpd delays a reload while the file may still be being written.
    sleep(Duration::from_secs(1));
    let began = Instant::now();
    daemon.reload()?;
    let reload = until(began, MANY.servers / 2, &|weights| weights.contains(&2))?;
    daemon.finish()?;
    Ok((start, reload))
}

/// Fills an IPVS table once in a scratch namespace.
///
/// The first use of a scheduler loads its module, and the first large table makes the kernel allocate memory
/// that it then keeps. That would add a sixth to the startup time of the daemon that is measured first.
fn prepare_kernel() -> io::Result<()> {
    let [_, host] = two_hosts()?;
    let settings = ServiceSettings {
        scheduler: "rr".to_owned(),
        scheduler_flags: [false; 3],
        one_packet: false,
        persistence: None,
        granularity: None,
        engine: None,
    };
    let real = |server, place| {
        let id = DestinationId { address: real_server(server, place), port: 80 };
        let settings = DestinationSettings {
            forwarding: Forwarding::Nat,
            weight: 1,
            upper_threshold: 0,
            lower_threshold: 0,
        };
        Change::AddDestination(service(server), id, settings)
    };
    let changes: Vec<Change> = (0..MANY.servers)
        .flat_map(|server| {
            let first = Change::AddService(service(server), settings.clone());
            std::iter::once(first).chain((0..REALS).map(move |place| real(server, place)))
        })
        .collect();
    let mut ipvs = host.inside(|| Ipvs::open().map_err(io::Error::other))?;
    ipvs.perform(&changes).into_iter().try_for_each(|done| done.map_err(io::Error::other))?;
    drop((ipvs, host));
    // The kernel frees the table asynchronously.
    sleep(WARM_UP);
    Ok(())
}

/// Collects the times at which `host` sends adverts, from now until `until`.
fn adverts(observer: &Observer, host: &Host, until: Instant) -> Vec<Duration> {
    let mut all = Vec::new();
    while Instant::now() < until {
        let seen = observer.next(until);
        all.extend(seen.filter(|seen| seen.event.is_advert_of(host)).map(|seen| seen.at));
    }
    all
}

/// Makes `host` accept connections for every real server.
fn real_servers(host: &Host) -> io::Result<()> {
    let listener = host.inside(|| {
        let status = Command::new("/usr/bin/ip")
            .args(["route", "add", "local", "10.200.0.0/13", "dev", "lo"])
            .status()?;
        if !status.success() {
            return Err(io::Error::other("no route to the real servers"));
        }
        TcpListener::bind((Ipv4Addr::UNSPECIFIED, 80))
    })?;
    thread::spawn(move || listener.incoming().for_each(drop));
    Ok(())
}

/// Returns the CPU microseconds needed to open and close one TCP connection.
fn bare_connection() -> io::Result<f64> {
    let before = own_cpu_time()?;
    for number in 0..BASELINE_CONNECTIONS {
        drop(TcpStream::connect(SocketAddr::new(real_server(number / REALS, number % REALS), 80))?);
    }
    Ok(own_cpu_time()?.saturating_sub(before).as_secs_f64() / f64::from(BASELINE_CONNECTIONS) * 1e6)
}

/// A set of virtual servers with ten real servers each.
struct Pools {
    servers: u16,
    /// Seconds between two health checks of a real server.
    delay_loop: u16,
}

impl Pools {
    fn checks_a_second(&self) -> f64 {
        f64::from(self.servers) * f64::from(REALS) / f64::from(self.delay_loop)
    }

    /// Returns a load balancer configuration in which one real server has `weight` and all others have weight 1.
    fn configuration(&self, weight: u16) -> String {
        let real = |server: u16, place: u16| {
            let weight = if (server, place) == (self.servers / 2, REALS / 2) { weight } else { 1 };
            format!(
                "    real_server {} 80 {{\n        weight {weight}\n        TCP_CHECK {{\n            connect_timeout 3\n        \
                 }}\n    }}\n",
                real_server(server, place)
            )
        };
        let server = |server: u16| {
            let reals: String = (0..REALS).map(|place| real(server, place)).collect();
            let delay_loop = self.delay_loop;
            format!(
                "virtual_server {} 80 {{\n    delay_loop {delay_loop}\n    lb_algo rr\n    lb_kind NAT\n    protocol TCP\n\
                 {reals}}}\n",
                virtual_server(server)
            )
        };
        (0..self.servers).map(server).collect()
    }
}

fn virtual_server(server: u16) -> IpAddr {
    let [high, low] = server.to_be_bytes();
    Ipv4Addr::new(10, 100, high, low).into()
}

fn real_server(server: u16, place: u16) -> IpAddr {
    let [high, low] = (server * REALS + place).to_be_bytes();
    Ipv4Addr::new(10, 200, high, low).into()
}

fn service(server: u16) -> ServiceId {
    let selector = Selector::Address { protocol: Protocol::Tcp, address: virtual_server(server), port: 80 };
    ServiceId { family: Family::V4, selector }
}

fn instance() -> String {
    format!(
        "vrrp_instance beside {{\n    interface eth0\n    version 3\n    virtual_router_id 51\n    priority 200\n    \
         advert_int {}\n    virtual_ipaddress {{\n        10.0.0.100/24\n    }}\n}}\n",
        ADVERT.as_secs_f64()
    )
}
