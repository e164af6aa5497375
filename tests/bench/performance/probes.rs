//! `probes [SECONDS]`: the CPU time of an HTTP probe against keepalived running the same check through curl, and the
//! largest gap between adverts under 1,000 probes a second. Each measurement takes `SECONDS`.
//!
//! The CPU time is that of all the daemon's processes and their children. The server is a thread of this program.

use std::io::{self, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread::{self, sleep};
use std::time::Duration;

use vrrpd_test_support::command::{find, print_line};
use vrrpd_test_support::lan::observer::Tap;

use crate::contestant::{Contestant, contestants};
use crate::steady::advert_gaps;
use crate::table;

const SERVER: &str = "127.0.0.1:8080";
/// The target for the ratio of vrrpd's CPU time per check to keepalived's.
const BOUND: f64 = 0.05;
/// Delay before a measurement. It outlasts the election and a new master's two gratuitous ARP bursts.
const SETTLE_TIME: Duration = Duration::from_secs(10);

/// One VRRP instance and the checks that it tracks. Intervals are in seconds.
#[derive(Clone, Copy)]
struct Load {
    checks: u32,
    interval: f64,
    advert_interval: f64,
}

/// What a daemon did during one measurement.
struct Sample {
    cpu_time: Duration,
    requests: u32,
    largest_gap: Duration,
}

/// A daemon, and the number of requests that the HTTP server on its host has answered.
struct Site {
    contestant: Contestant,
    requests: Arc<AtomicU32>,
}

pub(crate) fn run(window: Duration) -> io::Result<()> {
    let curl = find("curl").ok_or_else(|| io::Error::other("curl is not installed"))?;
    let [ours, theirs] = contestants()?;
    let (ours, theirs) = (Site::new(ours)?, Site::new(theirs)?);
    let both = |load: Load| -> io::Result<[Sample; 2]> {
        Ok([ours.measure(load, &curl, window)?, theirs.measure(load, &curl, window)?])
    };

    table::print_header()?;
    let idle = both(Load { checks: 0, interval: 1.0, advert_interval: 1.0 })?;
    for checks in [1, 20] {
        let samples = both(Load { checks, interval: 1.0, advert_interval: 1.0 })?;
        let added = [0, 1].map(|index| samples[index].micros_per_request(idle[index].cpu_time));
        table::compare(&format!("CPU µs per check, {checks} a second"), added, Some(BOUND))?;
        let whole = samples.map(|sample| sample.micros_per_request(Duration::ZERO));
        table::compare("  including the daemon's cost without checks", whole, None)?;
    }

    print_line("\nvrrpd at advert_int 0.1")?;
    print_line("checks  interval  probes a second  largest advert gap, ms")?;
    for (checks, interval) in [(0, 1.0), (100, 0.1), (1_000, 1.0)] {
        let sample = ours.measure(Load { checks, interval, advert_interval: 0.1 }, &curl, window)?;
        let rate = f64::from(sample.requests) / window.as_secs_f64();
        let gap = sample.largest_gap.as_secs_f64() * 1e3;
        print_line(&format!("{checks:>6}{interval:>10}{rate:>17.0}{gap:>24.2}"))?;
    }
    table::finish()
}

impl Load {
    /// Returns a configuration in which vrrpd runs probes and keepalived runs `curl`.
    fn configuration(self, curl: &Path) -> String {
        let Self { checks, interval, advert_interval } = self;
        let (curl, url) = (curl.display(), format!("http://{SERVER}/health"));
        let mut text = String::from("global_defs {\nscript_user root\n}\n");
        let mut tracked = String::new();
        for number in 0..checks {
            text += &format!(
                "vrrp_script check{number} {{\nscript \"{curl} -fs --noproxy 127.0.0.1 {url}\"\n\
                 @vrrpd probe {url}\ninterval {interval}\nfall 3\n}}\n"
            );
            tracked += &format!("check{number}\n");
        }
        if checks > 0 {
            tracked = format!("track_script {{\n{tracked}}}\n");
        }
        text + &format!(
            "vrrp_instance web {{\nversion 3\ninterface eth0\nvirtual_router_id 51\npriority 200\n\
             advert_int {advert_interval}\n{tracked}virtual_ipaddress {{\n10.0.0.100/24\n}}\n}}\n"
        )
    }
}

impl Sample {
    /// Returns the CPU microseconds per request, not counting `idle`.
    fn micros_per_request(&self, idle: Duration) -> f64 {
        self.cpu_time.saturating_sub(idle).as_secs_f64() * 1e6 / f64::from(self.requests)
    }
}

impl Site {
    /// Starts the HTTP server on the daemon's host.
    fn new(contestant: Contestant) -> io::Result<Self> {
        let listener = contestant.hosts[1].inside(|| TcpListener::bind(SERVER))?;
        // The default backlog of 128 would drop connections when many checks are due at once.
        socket2::SockRef::from(&listener).listen(4096)?;
        let requests = Arc::new(AtomicU32::new(0));
        let counter = Arc::clone(&requests);
        thread::spawn(move || {
            for stream in listener.incoming() {
                counter.fetch_add(stream.and_then(answer).is_ok().into(), Ordering::Relaxed);
            }
        });
        Ok(Self { contestant, requests })
    }

    fn measure(&self, load: Load, curl: &Path, window: Duration) -> io::Result<Sample> {
        let host = &self.contestant.hosts[1];
        let mut daemon = self.contestant.start(&load.configuration(curl))?;
        let tap = Tap::on(&self.contestant.hosts[0], "eth0")?;
        sleep(SETTLE_TIME);
        tap.drain();
        let (cpu_time, requests) = (host.cpu_time_with_children(), self.requests.load(Ordering::Relaxed));
        sleep(window);
        let requests = self.requests.load(Ordering::Relaxed) - requests;
        let cpu_time = host.cpu_time_with_children().saturating_sub(cpu_time);
        let gaps: Vec<Duration> = advert_gaps(&tap.drain()).collect();
        // A daemon that skips checks or stops advertising would look better than it is.
        let is_enough = |count: f64, interval: f64| count + 1.0 >= 0.9 * window.as_secs_f64() / interval;
        if !is_enough(gaps.len() as f64, load.advert_interval)
            || !is_enough(requests.into(), load.interval / f64::from(load.checks))
        {
            let error = format!("only {requests} requests and {} adverts in {window:?}", gaps.len());
            return Err(daemon.with_log(&io::Error::other(error)));
        }
        daemon.finish()?;
        Ok(Sample { cpu_time, requests, largest_gap: gaps.into_iter().max().unwrap_or_default() })
    }
}

fn answer(mut stream: TcpStream) -> io::Result<()> {
    if stream.read(&mut [0; 1024])? == 0 {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 3\r\nConnection: close\r\n\r\nok\n")
}
