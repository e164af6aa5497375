//! Shows fast failovers as a client sees them: the master's cable is pulled, its service fails, and its daemon restarts.
//! Each time, the virtual IP (VIP) moves to the other node and later back. Finally, a download survives a hiccup of the
//! master and a switchover.
//!
//! Run it with `examples/failover.sh`, or with `cargo run --release --example failover`. It needs root or unprivileged
//! user namespaces, and does not change the network of the host. The download needs root, because recent kernels refuse
//! the nftables rules of `drain_connections` in a user namespace.

use std::io::{self, Read as _, Write as _};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::process::ExitCode;
use std::thread;
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use vrrpd_sys::os::is_in_user_namespace;
use vrrpd_test_support::command::{exit_code, print_line};
use vrrpd_test_support::lan::switch::hosts_on_a_switch;
use vrrpd_test_support::lan::{self, Daemon, Host};
use vrrpd_test_support::service::{self, Service};

const VIP: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 100);
const REQUEST_INTERVAL: Duration = Duration::from_millis(10);
const REQUEST_TIMEOUT: Duration = Duration::from_millis(100);
/// How long the daemon of the master is paused.
const HICCUP_TIME: Duration = Duration::from_secs(1);
/// Timeout for each step of the demonstration.
const TIMEOUT: Duration = Duration::from_secs(30);
const DOWNLOAD_PORT: u16 = 8080;
/// The download is transferred in parts of this many bytes, during and between the events.
const PART_SIZE: usize = 500_000;
/// A chunk fits into a socket's default buffer, so that one thread can drive both ends of the download.
const CHUNK_SIZE: usize = 10_000;

fn main() -> ExitCode {
    // `cargo run --example` does not build the vrrpd binary, so this program also runs as the daemon.
    match lan::daemon_arguments() {
        Some(arguments) => vrrpd::main(arguments),
        None => exit_code("failover", demonstrate()),
    }
}

fn configuration(name: &str, priority: u8) -> String {
    let drain = if is_in_user_namespace() { "" } else { "@vrrpd drain_connections 30" };
    format!(
        "global_defs {{
            router_id {name}
            @vrrpd fast_handover
            {drain}
        }}
        vrrp_script port80 {{
            probe tcp 127.0.0.1:80
            interval 0.15
            fall 2
            weight -60
        }}
        vrrp_instance web {{
            interface eth0
            virtual_router_id 51
            version 3
            advert_int 0.1
            priority {priority}
            @vrrpd client_probe tcp {VIP}:80
            virtual_ipaddress {{
                {VIP}/24
            }}
            track_script {{
                port80
            }}
        }}\n"
    )
}

fn demonstrate() -> io::Result<()> {
    let ([host1, host2, client], switch) = hosts_on_a_switch()?;
    let directory = tempfile::tempdir()?;
    let keywords =
        if is_in_user_namespace() { "fast_handover" } else { "fast_handover and drain_connections" };
    print_line(&format!(
        "lb1 (priority 250) and lb2 (priority 240) share the VIP {VIP}, with {keywords}.\n\
         The master advertises every 100ms, and each node checks its own service on port 80 every 150ms.\n\
         A client connects to the VIP every {REQUEST_INTERVAL:?}.\n"
    ))?;

    print_line("1. Both nodes start.")?;
    let service1 = host1.inside(|| Service::start("lb1"))?;
    let _service2 = host2.inside(|| Service::start("lb2"))?;
    let mut lb1 = Daemon::start_embedded(&host1, directory.path(), &configuration("lb1", 250))?;
    request_until(&client, "lb1").map_err(|error| lb1.with_log(&error))?;
    let mut lb2 = Daemon::start_embedded(&host2, directory.path(), &configuration("lb2", 240))?;
    wait_until_verified(&lb2)?;
    print_line("   lb1 holds the VIP and answers the client. lb2 verifies that with its client probe.")?;
    print_status("lb2", &lb2)?;

    print_line("2. The cable of lb1 is pulled, and then plugged in again.")?;
    switch.set_carrier(&host1, false)?;
    print_move("lb2", request_until(&client, "lb2").map_err(|error| lb2.with_log(&error))?)?;
    switch.set_carrier(&host1, true)?;
    print_move("lb1", request_until(&client, "lb1").map_err(|error| lb1.with_log(&error))?)?;

    print_line("\n3. The service on lb1 stops, so its health check fails.")?;
    drop(service1);
    let outage = request_until(&client, "lb2").map_err(|error| lb2.with_log(&error))?;
    print_move("lb2", outage)?;
    wait_until_verified(&lb1)?;
    print_status("lb1", &lb1)?;
    print_status("lb2", &lb2)?;

    print_line("4. The service on lb1 starts again.")?;
    let _service1 = host1.inside(|| Service::start("lb1"))?;
    let outage = request_until(&client, "lb1").map_err(|error| lb1.with_log(&error))?;
    print_move("lb1", outage)?;

    print_line("\n5. vrrpd on lb1 restarts.")?;
    let mut lb1 = thread::scope(|scope| -> io::Result<_> {
        let requests = scope.spawn(|| {
            print_move("lb2", request_until(&client, "lb2")?)?;
            print_move("lb1", request_until(&client, "lb1")?)
        });
        lb1.stop()?;
        // This kills every process on the host, so it must precede the start.
        drop(lb1);
        let lb1 = Daemon::start_embedded(&host1, directory.path(), &configuration("lb1", 250))?;
        requests.join().expect("the client does not panic").map_err(|error| lb1.with_log(&error))?;
        Ok(lb1)
    })?;

    if is_in_user_namespace() {
        print_line(
            "\nWith sudo, two further steps show a download that survives a hiccup and a switchover:\n\
             sudo env \"PATH=$PATH\" \"HOME=$HOME\" examples/failover.sh",
        )?;
    } else {
        demonstrate_drain(&host1, &lb1, &client).map_err(|error| lb2.with_log(&lb1.with_log(&error)))?;
    }
    lb1.stop()?;
    lb2.stop()
}

fn demonstrate_drain(host1: &Host, lb1: &Daemon<'_>, client: &Host) -> io::Result<()> {
    if run(lb1, &["status", "--json"])?.contains("drain_unavailable") {
        return print_line(
            "\nThis kernel lacks the nftables features that the steps with drain_connections need.",
        );
    }

    print_line(&format!(
        "\n6. The client starts a download from lb1, whose vrrpd then pauses for {HICCUP_TIME:?}."
    ))?;
    let mut download = Download::start(host1, client)?;
    download.transfer_part("before the hiccup")?;

    let hiccup_end = Instant::now() + HICCUP_TIME;
    signal_all(host1, Signal::SIGSTOP)?;
    print_move("lb2", request_until(client, "lb2")?)?;
    download.transfer_part("during the hiccup")?;
    thread::sleep(hiccup_end.saturating_duration_since(Instant::now()));
    signal_all(host1, Signal::SIGCONT)?;

    print_move("lb1", request_until(client, "lb1")?)?;
    download.transfer_part("after the hiccup")?;
    print_line("   The download has continued throughout: no connection broke.")?;

    print_line("\n7. During the same download, lb1 runs `vrrpd switchover web`.")?;
    run(lb1, &["wait", "web", "master"])?;
    run(lb1, &["switchover", "web"])?;
    request_until(client, "lb2")?;
    print_line("   The VIP moved to lb2, which answers new connections.")?;
    print_status("lb1", lb1)?;

    download.transfer_part("in the switchover")?;
    print_line(&format!(
        "   The download is complete: {} bytes from lb1, on one connection.",
        download.received
    ))
}

/// Sends a signal to all processes of the daemon on `host`.
fn signal_all(host: &Host, signal: Signal) -> io::Result<()> {
    for process in host.processes() {
        kill(process, signal)?;
    }
    Ok(())
}

/// Both ends of one TCP connection to the VIP.
struct Download {
    server: TcpStream,
    client: TcpStream,
    received: usize,
}

impl Download {
    fn start(master: &Host, client: &Host) -> io::Result<Self> {
        let listener = master.inside(|| TcpListener::bind((Ipv4Addr::UNSPECIFIED, DOWNLOAD_PORT)))?;
        let client = client.inside(|| TcpStream::connect((VIP, DOWNLOAD_PORT)))?;
        client.set_read_timeout(Some(TIMEOUT))?;
        let (server, _client_address) = listener.accept()?;
        server.set_nodelay(true)?;
        Ok(Self { server, client, received: 0 })
    }

    /// Sends the next part. `when` is for the error message.
    fn transfer_part(&mut self, when: &str) -> io::Result<()> {
        let broken = |error| io::Error::other(format!("the download broke {when}: {error}"));
        let mut chunk = [0; CHUNK_SIZE];
        for _ in 0..PART_SIZE / CHUNK_SIZE {
            self.server.write_all(&chunk).map_err(broken)?;
            self.client.read_exact(&mut chunk).map_err(broken)?;
            self.received += CHUNK_SIZE;
        }
        Ok(())
    }
}

fn wait_until_verified(daemon: &Daemon<'_>) -> io::Result<()> {
    let started = Instant::now();
    loop {
        match run(daemon, &["wait", "web", "verified"]) {
            // The control socket may not exist yet.
            Err(_) if started.elapsed() < TIMEOUT => thread::sleep(REQUEST_INTERVAL),
            result => return result.map(drop),
        }
    }
}

/// Sends requests to the VIP until `node` answers. Returns for how long requests failed meanwhile.
fn request_until(client: &Host, node: &str) -> io::Result<Duration> {
    client.inside(|| {
        let (started, mut outage) = (Instant::now(), Duration::ZERO);
        while started.elapsed() < TIMEOUT {
            let sent = Instant::now();
            let reply = service::request(VIP, REQUEST_TIMEOUT);
            if reply.as_deref() == Some(node) {
                return Ok(outage);
            }
            thread::sleep(REQUEST_INTERVAL);
            if reply.is_none() {
                outage += sent.elapsed();
            }
        }
        Err(io::Error::other(format!("{node} did not answer at the VIP within {TIMEOUT:?}")))
    })
}

fn print_move(node: &str, outage: Duration) -> io::Result<()> {
    let seconds = outage.as_secs_f64();
    print_line(&format!("   The VIP moved to {node}. The client was unanswered for {seconds:.2} s."))
}

fn print_status(name: &str, daemon: &Daemon<'_>) -> io::Result<()> {
    print_line(&format!("\n{name}$ vrrpd status\n{}", run(daemon, &["status"])?))
}

/// Runs a subcommand, which must succeed, and returns its output.
fn run(daemon: &Daemon<'_>, arguments: &[&str]) -> io::Result<String> {
    let output = daemon.subcommand(arguments)?;
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    if output.status.success() { Ok(text) } else { Err(daemon.with_log(&io::Error::other(text))) }
}
