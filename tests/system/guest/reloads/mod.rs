//! Starts, reloads and stops of the real daemon with virtual servers: the kernel's table and the notify scripts.
//!
//! Each test runs itself in its own guest with `tests/guest/uml.sh`. `SEEDS=N` sets the number of random sequences.

mod daemon;
#[allow(dead_code, reason = "shared with tests/simulation/balance")]
#[path = "../../../simulation/balance/edits.rs"]
mod edits;
#[allow(dead_code, reason = "shared with tests/simulation/balance")]
#[path = "../../../simulation/balance/harness.rs"]
mod harness;
#[allow(dead_code, reason = "shared with tests/simulation/balance")]
#[path = "../../../simulation/balance/kernel.rs"]
mod kernel;
#[allow(dead_code, reason = "shared with tests/simulation/balance")]
#[path = "../../../simulation/balance/outcome.rs"]
mod outcome;

use std::env;
use std::fs::File;
use std::io::{Read, Write};
use std::net::TcpListener;
use std::os::unix::fs::OpenOptionsExt;

use daemon::{Daemon, SCRIPT, calls, eventually, kill_checker_process, log_text, wait_for};
use edits::{Config, HOSTS, health_address};
use kernel::Kernel;
use outcome::{Effects, Health, Outcome, Simulated};
use vrrpd_simulate::lan::Random;
use vrrpd_sys::kernel::Ipvs;

use crate::harness::guest::in_uml;

const SEEDS: u64 = 2;
const ROUNDS: usize = 8;

#[test]
fn random_reloads_of_the_daemon_end_like_a_fresh_start() {
    in_uml(|| {
        let seeds = env::var("SEEDS").ok().and_then(|seeds| seeds.parse().ok()).unwrap_or(SEEDS);
        (0..seeds).for_each(reload_randomly);
    });
}

fn reload_randomly(seed: u64) {
    let mut random = Random::new(seed);
    let mut config = Config::random(&mut random);
    let mut listeners: [Option<TcpListener>; HOSTS] = Default::default();
    let mut effects = Effects::default();
    let daemon = Daemon::start(&config.text(SCRIPT), &[]);
    for round in 0..=ROUNDS {
        let health: Health = std::array::from_fn(|_| random.chance(650));
        for (index, listener) in listeners.iter_mut().enumerate() {
            let bind = || TcpListener::bind(health_address(index + 1)).unwrap();
            *listener = health[index].then(|| listener.take().unwrap_or_else(bind));
        }
        if round > 0 {
            config = config.edited(&mut random);
            daemon.reload(&config.text(SCRIPT));
        }
        effects.configure(&config);
        let expected = Some(Simulated::fresh(&config, health).outcome());
        let mut actual = None;
        let has_converged = eventually(|| {
            // A full accept queue would fail the checks.
            for listener in listeners.iter().flatten() {
                listener.set_nonblocking(true).unwrap();
                while listener.accept().is_ok() {}
            }
            actual = outcome_if_idle(&mut effects);
            actual == expected
        });
        let context = format!("seed {seed}, round {round}\n{}\n{}", config.text(SCRIPT), log_text());
        assert!(has_converged, "{actual:?}\nexpected {expected:?}\n{context}");
    }
    daemon.stop();
    assert!(table().is_empty());
}

/// Returns the IPVS table and the servers that notify scripts reported as up, or `None` while a script is
/// running.
fn outcome_if_idle(effects: &mut Effects) -> Option<Outcome> {
    let calls = calls();
    let ended: Vec<_> = calls.iter().filter_map(|call| call.strip_prefix("end ")?.split_once(' ')).collect();
    ended.iter().for_each(|(state, name)| effects.record(state, name));
    (2 * ended.len() == calls.len()).then(|| Outcome { table: table(), up: effects.up() })
}

fn table() -> Kernel {
    Kernel::of(Ipvs::open().unwrap().table().unwrap())
}

/// Returns a `virtual_server` block whose notify scripts get the arguments `up` and `down`.
fn server(port: u16, options: &str, up: &str, down: &str) -> String {
    format!(
        "virtual_server 10.0.0.1 {port} {{\nlb_algo rr\nlb_kind NAT\nprotocol TCP\n{options}\n\
         quorum_up \"{SCRIPT} up {up}\"\nquorum_down \"{SCRIPT} down {down}\"\n\
         real_server 10.1.0.1 80 {{\n}}\n}}\n"
    )
}

fn wait_for_call(call: &str) {
    wait_for(call, || calls().iter().any(|known| known == call));
}

#[test]
fn a_restarted_daemon_reports_quorum_and_a_respawned_checker_process_does_not() {
    in_uml(|| {
        let first = server(80, "", "a", "a");
        let daemon = Daemon::start(&first, &["-I"]);
        wait_for_call("end up a");
        daemon.stop();
        assert!(!table().is_empty());

        let daemon = Daemon::start(&first, &[]);
        wait_for_call("end up a");
        kill_checker_process();
        daemon.reload(&(first + &server(81, "", "b", "b")));
        wait_for_call("end up b");
        daemon.stop();
        assert_eq!(calls(), ["start up a", "end up a", "start up b", "end up b"]);
    });
}

#[test]
fn a_reload_finishes_quorum_down_first_and_runs_it_for_the_last_virtual_server() {
    in_uml(|| {
        let daemon = Daemon::start(&server(80, "", "a", "a"), &["-I"]);
        wait_for_call("end up a");
        daemon.reload(&server(81, "", "b", "b"));
        wait_for_call("end up b");
        assert_eq!(calls()[2..], ["start down a", "end down a", "start up b", "end up b"]);
        daemon.reload("");
        wait_for_call("end down b");
        daemon.reload(&server(82, "", "c", "c"));
        wait_for_call("end up c");
        assert_eq!(calls()[6..], ["start down b", "end down b", "start up c", "end up c"]);
        daemon.stop();
    });
}

#[test]
fn at_shutdown_every_script_starts_and_gets_child_wait_time() {
    in_uml(|| {
        let config = [
            "child_wait_time 12\n".to_owned(),
            server(80, "omega", "queued 600", "queued"),
            server(81, "omega", "slow", "slow 6"),
            server(82, "omega", "endless", "endless 600"),
        ];
        let daemon = Daemon::start(&config.concat(), &[]);
        ["start up queued", "end up slow", "end up endless"].into_iter().for_each(wait_for_call);
        daemon.stop();
        let (calls, log) = (calls(), log_text());
        for call in ["end down queued", "end down slow", "start down endless"] {
            assert!(calls.iter().any(|known| known == call), "{call}: {calls:?}\n{log}");
        }
        assert!(log.contains(":80/tcp reports an outdated state at shutdown"), "{log}");
        assert!(log.contains(":82/tcp is still running after child_wait_time"), "{log}");
        assert!(log.contains("quorum_down script ") && !log.contains("endless 600"), "{log}");
        assert!(!log.contains("did not stop in time"), "{log}");
    });
}

#[test]
fn a_reload_that_replaces_the_checker_process_logs_the_activation_of_new_checks_only() {
    in_uml(|| {
        let activations = |host: &str| {
            log_text().matches(&format!("Activating healthchecker for service [{host}]")).count()
        };
        let kept = "real_server 127.0.0.1 80 {\nTCP_CHECK {\nretry 100\n}\n}";
        // This check needs a process with other privileges.
        let added = "real_server 127.0.0.2 80 {\nPING_CHECK {\nretry 100\n}\n}";
        let daemon = Daemon::start(&server(80, kept, "a", "a"), &[]);
        wait_for("the first check", || activations("127.0.0.1") == 1);

        daemon.reload(&server(80, &format!("{kept}\n{added}"), "a", "a"));
        wait_for("the added check", || activations("127.0.0.2") == 1);
        assert!(log_text().contains("Replacing the checker process"), "{}", log_text());
        assert_eq!(activations("127.0.0.1"), 1, "{}", log_text());

        kill_checker_process();
        wait_for("every check after a crash", || ["127.0.0.1", "127.0.0.2"].map(activations) == [2, 2]);
        daemon.stop();
    });
}

#[test]
fn unfinished_notifications_survive_the_replacement_of_the_checker_process() {
    in_uml(|| {
        let config = |servers: String| format!("global_defs {{\nlvs_notify_fifo /run/fifo\n}}\n{servers}");
        let daemon = Daemon::start(&config(String::new()), &[]);
        let mut fifo =
            File::options().read(true).write(true).custom_flags(libc::O_NONBLOCK).open("/run/fifo").unwrap();
        while fifo.write(&[b' '; 4096]).is_ok() {}
        daemon.reload(&config(server(80, "", "a 6", "a")));
        wait_for_call("start up a");
        daemon.reload(&config(server(81, "", "b", "b")));
        wait_for("the reload", || table().has("10.0.0.1:tcp:81"));
        daemon.command(&["upgrade"]);
        kill_checker_process();
        // This check needs a process with other privileges.
        let check = "real_server 127.0.0.1 80 {\nPING_CHECK {\nretry 100\n}\n}";
        daemon.reload(&config(server(81, check, "b", "b")));
        wait_for_call("end up b");
        let mut text = String::new();
        wait_for("the FIFO lines", || {
            let _would_block = fifo.read_to_string(&mut text);
            text.ends_with(":81 UP\n")
        });
        daemon.stop();
        assert!(log_text().contains("Replacing the checker process"), "{}", log_text());
        assert_eq!(
            calls(),
            ["start up a", "end up a", "start down a", "end down a", "start up b", "end up b"]
        );
        let lines = [
            "VS [10.0.0.1]:tcp:80 UP",
            "RS [10.1.0.1]:tcp:80 [10.0.0.1]:tcp:80 DOWN",
            "VS [10.0.0.1]:tcp:80 DOWN",
            "VS [10.0.0.1]:tcp:81 UP",
        ];
        assert_eq!(text.trim().lines().collect::<Vec<_>>(), lines);
    });
}
