//! Tests that with ten thousand flapping real servers, emails and concurrent scripts stay bounded, and every final
//! state is notified.

use std::collections::{BTreeMap, HashMap};
use std::fmt::Write;
use std::time::Duration;

use vrrpd_model::units::Instant;
use vrrpd_proto::balancer::{Event, NotifyId, NotifyQueue, NotifyScript};

use super::harness::Harness;

const SERVERS: usize = 100;
const REALS: usize = 100;
/// Duration of every notify script.
const SCRIPT_DURATION: Duration = Duration::from_millis(200);

/// Simulates slow notify scripts, and records the most recently started script of each real server.
#[derive(Default)]
struct Scripts {
    running: BTreeMap<(Instant, u64), NotifyId>,
    started: u64,
    max_concurrent: usize,
    last_script: HashMap<String, String>,
}

impl Scripts {
    /// Completes running notify scripts and starts queued scripts, as the checker process does.
    fn advance(&mut self, harness: &mut Harness) {
        while let Some(first) = self.running.first_entry().filter(|first| first.key().0 <= harness.now) {
            harness.scripts.ended(first.remove());
        }
        while let Some((id, NotifyScript { command, .. })) = harness.scripts.next(harness.now) {
            self.started += 1;
            self.running.insert((harness.now + SCRIPT_DURATION, self.started), id);
            self.last_script.insert(command.argv[1].clone(), command.argv[0].clone());
        }
        self.max_concurrent = self.max_concurrent.max(self.running.len());
    }
}

fn large_config() -> String {
    let mut text = String::new();
    for server in 0..SERVERS {
        let head = "delay_loop 10\n retry 0\n lb_algo rr\n lb_kind NAT\n protocol TCP\n smtp_alert";
        write!(text, "virtual_server 10.0.0.{server} 80 {{\n {head}\n").unwrap();
        for real in 0..REALS {
            let name = format!("10.1.{server}.{real}");
            let hooks = format!("notify_up \"/bin/up {name}\"\n notify_down \"/bin/down {name}\"");
            write!(text, "real_server {name} 80 {{\n {hooks}\n TCP_CHECK {{\n retry 0\n }}\n }}\n").unwrap();
        }
        text.push_str("}\n");
    }
    text
}

#[test]
fn ten_thousand_flapping_servers_cause_bounded_scripts_and_mails() {
    let (mut harness, mut scripts, mut mails) = (Harness::new(&large_config()), Scripts::default(), 0);
    // Skip the comparison of the whole table after each event, which would take too long.
    harness.has_rejected = true;
    let mut run = |harness: &mut Harness, scripts: &mut Scripts, seconds: u64| {
        let end = harness.now + Duration::from_secs(seconds);
        while harness.now < end {
            let next = (harness.now + SCRIPT_DURATION / 4).min(end);
            while harness.step(next) {}
            scripts.advance(harness);
            mails += harness.actions().iter().filter(|line| line.starts_with("mail ")).count();
            harness.log();
        }
    };
    run(&mut harness, &mut scripts, 15);
    let all: Vec<String> =
        (0..SERVERS * REALS).map(|n| format!("10.1.{}.{}:80", n / REALS, n % REALS)).collect();
    for round in 0..5 {
        all.iter().for_each(|real| if round % 2 == 0 { harness.fails(real) } else { harness.passes(real) });
        run(&mut harness, &mut scripts, 12);
    }
    // Half of the real servers stay down.
    all.iter().step_by(2).for_each(|real| harness.passes(real));
    run(&mut harness, &mut scripts, 120);
    assert!(
        scripts.max_concurrent <= NotifyQueue::MAX_AWAITED,
        "{} scripts at a time",
        scripts.max_concurrent
    );
    assert!(harness.scripts.is_empty());
    assert!(mails < 70, "{mails} mails");
    for (index, real) in all.iter().enumerate() {
        let script = if index % 2 == 0 { "/bin/up" } else { "/bin/down" };
        assert_eq!(scripts.last_script[real.trim_end_matches(":80")], script, "{real}");
    }
    harness.has_rejected = false;
    harness.handle(Event::Due);
    assert_eq!(harness.kernel.lines().len(), SERVERS * REALS / 2);
}
