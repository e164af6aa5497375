//! Shows a failover as a client sees it: the service on the master fails, its health check lowers the priority, and the
//! virtual IP (VIP) moves to the other node and later back. Then the daemon on the master restarts. Finally, a
//! download survives a switchover.
//!
//! Run it with `examples/failover.sh`, or with `cargo run --release --example failover`. It needs root or unprivileged
//! user namespaces, and does not change the network of the host. The download needs root, because recent kernels refuse
//! the nftables rules of `drain_connections` in a user namespace.

use std::io::{self, Read as _, Write as _};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::process::ExitCode;
use std::thread;
use std::time::{Duration, Instant};

use vrrpd_sys::os::is_in_user_namespace;
use vrrpd_test_support::command::{exit_code, print_line};
use vrrpd_test_support::lan::switch::hosts_on_a_switch;
use vrrpd_test_support::lan::{self, Daemon, Host};
use vrrpd_test_support::service::{self, Service};

const VIP: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 100);
const REQUEST_INTERVAL: Duration = Duration::from_millis(10);
const REQUEST_TIMEOUT: Duration = Duration::from_millis(100);
/// Timeout for each step of the demonstration.
const TIMEOUT: Duration = Duration::from_secs(30);
const DOWNLOAD_PORT: u16 = 8080;
/// The size of the download, in bytes.
const DOWNLOAD_SIZE: usize = 2_000_000;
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
            interval 0.2
            fall 2
            weight -60
        }}
        vrrp_instance web {{
            interface eth0
            virtual_router_id 51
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
    let ([host1, host2, client], _switch) = hosts_on_a_switch()?;
    let directory = tempfile::tempdir()?;
    let keywords =
        if is_in_user_namespace() { "fast_handover" } else { "fast_handover and drain_connections" };
    print_line(&format!(
        "lb1 (priority 150) and lb2 (priority 100) share the VIP {VIP}, with {keywords}.\n\
         Each checks its own service on port 80 every 200ms. A client connects to the VIP every {REQUEST_INTERVAL:?}.\n"
    ))?;

    print_line("1. Both nodes start.")?;
    let service1 = host1.inside(|| Service::start("lb1"))?;
    let _service2 = host2.inside(|| Service::start("lb2"))?;
    let mut lb1 = Daemon::start_embedded(&host1, directory.path(), &configuration("lb1", 150))?;
    request_until(&client, "lb1").map_err(|error| lb1.with_log(&error))?;
    let mut lb2 = Daemon::start_embedded(&host2, directory.path(), &configuration("lb2", 100))?;
    wait_until_verified(&lb2)?;
    print_line("   lb1 holds the VIP and answers the client. lb2 verifies that with its client probe.")?;
    print_status("lb2", &lb2)?;

    print_line("2. The service on lb1 stops, so its health check fails.")?;
    drop(service1);
    let outage = request_until(&client, "lb2").map_err(|error| lb2.with_log(&error))?;
    print_move("lb2", outage)?;
    wait_until_verified(&lb1)?;
    print_status("lb1", &lb1)?;
    print_status("lb2", &lb2)?;

    print_line("3. The service on lb1 starts again.")?;
    let _service1 = host1.inside(|| Service::start("lb1"))?;
    let outage = request_until(&client, "lb1").map_err(|error| lb1.with_log(&error))?;
    print_move("lb1", outage)?;

    print_line("\n4. vrrpd on lb1 restarts.")?;
    let mut lb1 = thread::scope(|scope| -> io::Result<_> {
        let requests = scope.spawn(|| {
            print_move("lb2", request_until(&client, "lb2")?)?;
            print_move("lb1", request_until(&client, "lb1")?)
        });
        lb1.stop()?;
        // This kills every process on the host, so it must precede the start.
        drop(lb1);
        let lb1 = Daemon::start_embedded(&host1, directory.path(), &configuration("lb1", 150))?;
        requests.join().expect("the client does not panic").map_err(|error| lb1.with_log(&error))?;
        Ok(lb1)
    })?;

    if is_in_user_namespace() {
        print_line(
            "\nWith sudo, a further step shows the drain, in which a download survives a switchover:\n\
             sudo env \"PATH=$PATH\" \"HOME=$HOME\" examples/failover.sh",
        )?;
    } else {
        print_line("\n5. The client starts a download from lb1, and lb1 runs `vrrpd switchover web`.")?;
        switch_over_during_download(&host1, &lb1, &client)
            .map_err(|error| lb2.with_log(&lb1.with_log(&error)))?;
    }
    lb1.stop()?;
    lb2.stop()
}

fn switch_over_during_download(host1: &Host, lb1: &Daemon<'_>, client: &Host) -> io::Result<()> {
    if run(lb1, &["status", "--json"])?.contains("drain_unavailable") {
        return print_line(
            "   Skipped: this kernel lacks the nftables features that drain_connections needs.",
        );
    }

    let listener = host1.inside(|| TcpListener::bind((Ipv4Addr::UNSPECIFIED, DOWNLOAD_PORT)))?;
    let mut download = client.inside(|| TcpStream::connect((VIP, DOWNLOAD_PORT)))?;
    download.set_read_timeout(Some(TIMEOUT))?;
    let (mut server, _client_address) = listener.accept()?;
    server.set_nodelay(true)?;
    transfer(&mut server, &mut download, DOWNLOAD_SIZE / 2)?;

    run(lb1, &["switchover", "web"])?;
    request_until(client, "lb2")?;
    print_line("   The VIP moved to lb2, which answers new connections. Half of the download remains.")?;
    print_status("lb1", lb1)?;

    transfer(&mut server, &mut download, DOWNLOAD_SIZE / 2)
        .map_err(|error| io::Error::other(format!("the download broke in the switchover: {error}")))?;
    print_line(&format!("   The download is complete: {DOWNLOAD_SIZE} bytes from lb1, on one connection."))
}

/// Sends `size` bytes from one end of a connection to the other.
fn transfer(server: &mut TcpStream, download: &mut TcpStream, size: usize) -> io::Result<()> {
    let mut chunk = [0; CHUNK_SIZE];
    for _ in 0..size / CHUNK_SIZE {
        server.write_all(&chunk)?;
        download.read_exact(&mut chunk)?;
    }
    Ok(())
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
