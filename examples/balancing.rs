//! What load balancing costs: vrrpd beside keepalived, in turns, in a guest whose kernel has IPVS.
//!
//! `KEEPALIVED=PATH VRRPD=PATH cargo run --release --example balancing [ROUNDS]`. Without `VRRPD` this program is the daemon
//! too. One round takes three minutes and more. Needs qemu and what else `tests/guest/run.sh` asks for.
//!
//! Real servers are addresses of the host itself, so that a check costs what the daemon does and nothing else.

mod lan;

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::process::{Command, ExitCode};
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use lan::contest::{Contestant, contestants, median};
use lan::observer::Observer;
use lan::{Daemon, Host, guest, own_time, processor_time, table, two_hosts};
use vrrpd::config::model::virtual_server::{Forwarding, Protocol};
use vrrpd::units::Family;
use vrrpd_proto::balancer::{
    Change, DestinationId, DestinationSettings, Selector, ServiceId, ServiceSettings,
};
use vrrpd_sys::kernel::Ipvs;

/// Time for the guest itself, and for one round.
const BOOT: Duration = Duration::from_secs(60);
const ROUND: Duration = Duration::from_secs(540);
/// Time for one thing to happen.
const LIMIT: Duration = Duration::from_secs(120);

/// Virtual servers that a start is measured with, and a reload.
const MANY: Pools = Pools { servers: 1_000, delay_loop: 60 };
/// Those whose checks are.
const CHECKED: Pools = Pools { servers: 200, delay_loop: 5 };
/// Real servers of each.
const REALS: u16 = 10;
/// Until every check has run.
const WARM_UP: Duration = Duration::from_secs(9);
const WINDOW: Duration = Duration::from_secs(20);
const ADVERT: Duration = Duration::from_millis(10);
/// Connections of the loop that does nothing else.
const BARE: u16 = 4_000;

fn main() -> ExitCode {
    lan::daemon_or("balancing", |first| match first.as_deref() {
        Some(guest::INSIDE) => {
            measure(std::env::args().nth(2).and_then(|rounds| rounds.parse().ok()).unwrap_or(1))
        }
        rounds => {
            let rounds = rounds.and_then(|rounds| rounds.parse().ok()).unwrap_or(1);
            guest::run(&rounds.to_string(), BOOT + rounds * ROUND)
        }
    })
}

/// What is measured of one daemon, once.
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

/// Each row: its name, where it stands, and what our share of keepalived's should be at most.
const ROWS: [(&str, Column, Option<f64>); 6] = [
    ("start until 1,000 x 10 are in the table, s", |it| it.start, Some(0.5)),
    ("reload until one of 10,000 has changed, s", |it| it.reload, Some(0.2)),
    ("a TCP check above a bare connection, CPU us", |it| it.check, Some(0.5)),
    ("2,000 checks: PSS of all processes, MB", |it| it.memory, Some(1.0)),
    ("2,000 checks: adverts of 10 ms not sent", |it| it.missed, None),
    ("2,000 checks: longest time without, ms", |it| it.gap, None),
];

fn measure(rounds: usize) -> io::Result<()> {
    prepare_kernel()?;
    let mut contestants = contestants()?;
    for contestant in &mut contestants {
        contestant.keep_to_itself()?;
        real_servers(&contestant.hosts[1])?;
    }
    let mut figures = [Vec::new(), Vec::new()];
    for _ in 0..rounds {
        for (contestant, figures) in contestants.iter().zip(&mut figures) {
            figures.push(judge(contestant)?);
        }
    }
    table::head()?;
    ROWS.iter().try_for_each(|(name, column, bound)| {
        let medians = figures.each_ref().map(|figures| median(figures.iter().map(column)));
        table::compare(name, medians, *bound)
    })?;
    table::end()
}

fn judge(contestant: &Contestant) -> io::Result<Figures> {
    let (start, reload) = tables(contestant)?;
    let host = &contestant.hosts[1];
    let mut daemon = contestant.start(&(instance() + &CHECKED.configuration(1)))?;
    sleep(WARM_UP);
    let observer = Observer::new(&contestant.hosts[0])?;
    observer.wait(LIMIT, |what| what.is_advert_of(host)).map_err(|error| with_log(&error, &daemon))?;
    let checker = daemon.checker()?;
    let (before, began) = (processor_time(checker), Instant::now());
    let adverts = adverts(&observer, host, began + WINDOW);
    let used = processor_time(checker).saturating_sub(before).as_secs_f64();
    let checks = began.elapsed().as_secs_f64() * CHECKED.checks_a_second();
    let memory = host.memory("Pss:");
    // The kernel looks at each packet while there are virtual servers.
    let bare = host.inside(bare_connection)?;
    daemon.stop()?;
    let gaps = adverts.windows(2).map(|pair| (pair[1] - pair[0]).as_secs_f64() * 1000.0);
    Ok(Figures {
        start,
        reload,
        check: used / checks * 1e6 - bare,
        memory,
        missed: (WINDOW.as_secs_f64() / ADVERT.as_secs_f64() - adverts.len() as f64).max(0.0),
        gap: gaps.fold(0.0, f64::max),
    })
}

/// Seconds until the table of a start is complete, and until it shows what a reload changed.
fn tables(contestant: &Contestant) -> io::Result<(f64, f64)> {
    let host = &contestant.hosts[1];
    let mut ipvs = host.inside(|| Ipvs::open().map_err(io::Error::other))?;
    let mut daemon = contestant.start(&MANY.configuration(1))?;
    let mut until = |began: Instant, server: u16, done: &dyn Fn(&[u32]) -> bool| loop {
        let there = ipvs.destinations(&service(server))?;
        if done(&there.iter().map(|(_, got)| got.weight).collect::<Vec<_>>()) {
            return Ok(began.elapsed().as_secs_f64());
        }
        if began.elapsed() > LIMIT {
            return Err(with_log(&io::Error::other("the table is not as it should be"), &daemon));
        }
        sleep(Duration::from_millis(5));
    };
    let start = until(daemon.began, MANY.servers - 1, &|weights| weights.len() == usize::from(REALS))?;
    // Both look at the whole table afterwards, and are left alone with that.
    sleep(WARM_UP);
    daemon.configure(&MANY.configuration(2))?;
    // vrrpd looks whether somebody still writes to the file.
    sleep(Duration::from_secs(1));
    let began = Instant::now();
    daemon.reload()?;
    let reload = until(began, MANY.servers / 2, &|weights| weights.contains(&2))?;
    daemon.stop()?;
    Ok((start, reload))
}

/// The first who uses a scheduler has the kernel look for its module, and the first who fills a table has it make room that
/// it keeps: that would cost whoever is measured first a sixth of his start. So it is done before, where nobody else is.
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
    // The kernel takes the table away when it finds time.
    sleep(WARM_UP);
    Ok(())
}

/// All adverts of a host until then.
fn adverts(observer: &Observer, host: &Host, until: Instant) -> Vec<Duration> {
    let mut all = Vec::new();
    while Instant::now() < until {
        let seen = observer.next(until);
        all.extend(seen.filter(|seen| seen.what.is_advert_of(host)).map(|seen| seen.at));
    }
    all
}

/// Lets a host answer for every real server.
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

/// Microseconds of a connection that is opened and closed, and nothing else.
fn bare_connection() -> io::Result<f64> {
    let before = own_time()?;
    for number in 0..BARE {
        drop(TcpStream::connect(SocketAddr::new(real_server(number / REALS, number % REALS), 80))?);
    }
    Ok(own_time()?.saturating_sub(before).as_secs_f64() / f64::from(BARE) * 1e6)
}

/// Virtual servers with ten real servers each.
struct Pools {
    servers: u16,
    /// Seconds between two checks of a real server.
    delay_loop: u16,
}

impl Pools {
    fn checks_a_second(&self) -> f64 {
        f64::from(self.servers) * f64::from(REALS) / f64::from(self.delay_loop)
    }

    /// One real server in the middle has this weight, the others 1.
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

fn with_log(error: &io::Error, daemon: &Daemon<'_>) -> io::Error {
    io::Error::other(format!("{error}\nlog of the daemon:\n{}", daemon.log()))
}
