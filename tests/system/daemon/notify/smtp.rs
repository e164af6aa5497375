//! SMTP alerts, sent to a mock relay on the bridge.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use crate::harness::capture::Capture;
use crate::harness::cli::run_command;
use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::protocol::{HIGH, Protocol};

const LIMIT: Duration = Duration::from_secs(8);
const PORT: u16 = 2525;

/// How the mock relay behaves.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Behavior {
    Usual,
    /// The mock SMTP server accepts connections but never sends a greeting.
    Stalls,
    /// Rejects the recipient `second@example.org`.
    RefusesSecond,
}

/// A mock SMTP relay that records the client's side of each connection.
#[derive(Clone, Default)]
pub(crate) struct Relay(Arc<Mutex<Vec<String>>>);

impl Relay {
    pub(crate) fn start(lab: &Lab, behavior: Behavior) -> Self {
        let relay = Self::default();
        let listener = lab.bridge.inside(|| TcpListener::bind(("10.0.0.254", PORT)).unwrap());
        let received = relay.clone();
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let received = received.clone();
                thread::spawn(move || received.serve(stream, behavior));
            }
        });
        relay
    }

    fn serve(&self, stream: TcpStream, behavior: Behavior) {
        let number = {
            let mut texts = self.0.lock().unwrap();
            texts.push(String::new());
            texts.len() - 1
        };
        let mut lines = BufReader::new(stream.try_clone().unwrap());
        let reply = |text: &str| drop((&stream).write_all(text.as_bytes()));
        if behavior != Behavior::Stalls {
            reply("220 relay\r\n");
        }
        let mut in_text = false;
        loop {
            let mut line = String::new();
            if !lines.read_line(&mut line).is_ok_and(|length| length > 0) {
                return;
            }
            self.0.lock().unwrap()[number].push_str(&line);
            let answer = match line.trim_end() {
                "." => "250 taken\r\n",
                _ if in_text => continue,
                "DATA" => "354 go\r\n",
                "QUIT" => "221 bye\r\n",
                "RCPT TO:<second@example.org>" if behavior == Behavior::RefusesSecond => "550 who\r\n",
                _ => "250 ok\r\n",
            };
            in_text = answer.starts_with("354");
            reply(answer);
        }
    }

    /// Returns the dialogues that contain a complete mail, without their `Date` headers.
    fn mails(&self) -> Vec<String> {
        let texts = self.0.lock().unwrap().clone();
        let whole = texts.into_iter().filter(|text| text.contains("\r\n.\r\n"));
        let undated = |text: String| {
            let lines = text.split_inclusive('\n').filter(|line| !line.starts_with("Date: "));
            lines.collect::<String>()
        };
        whole.map(undated).collect()
    }

    pub(crate) fn subjects(&self) -> Vec<String> {
        let subject = |mail: &String| {
            let line = mail.lines().find_map(|line| line.strip_prefix("Subject: "));
            line.unwrap_or_default().to_owned()
        };
        self.mails().iter().map(subject).collect()
    }

    fn connections(&self) -> usize {
        self.0.lock().unwrap().len()
    }
}

fn start(lab: &Lab, global: &str, lines: &[&str]) -> Node {
    lab.host(1).start(Program::Subject, &configuration(global, lines))
}

fn configuration(global: &str, lines: &[&str]) -> String {
    let instance = Protocol::V3.configuration(1, HIGH, lines);
    format!(
        "global_defs {{\n    router_id R1\n    notification_email {{\n        ops@example.org\n        \
         second@example.org \"Third Person <third@example.org>\"\n    }}\n    \
         notification_email_from \"VRRP <vrrp@example.org>\"\n    smtp_server 10.0.0.254 {PORT}\n    \
         smtp_helo_name node1.example.org\n    smtp_connect_timeout 2\n    {global}\n}}\n{instance}"
    )
}

/// Returns the client's side of an SMTP dialogue as recorded from keepalived 2.4.3, without the `Date`
/// header.
fn dialogue(title: &str, body: &str) -> String {
    format!(
        "HELO node1.example.org\r\nMAIL FROM:<vrrp@example.org>\r\nRCPT TO:<ops@example.org>\r\n\
         RCPT TO:<second@example.org>\r\nRCPT TO:<third@example.org>\r\nDATA\r\n\
         From: VRRP <vrrp@example.org>\r\nSubject: [R1] VRRP Instance VI_1 - {title}\r\n\
         X-Mailer: Keepalived\r\nTo: ops@example.org,\r\n second@example.org,\r\n \
         Third Person <third@example.org>\r\n\r\n=> {body} <=\r\n\r\n.\r\nQUIT\r\n"
    )
}

#[test]
fn state_change_mails_match_keepalived_byte_for_byte() {
    let lab = Lab::new(1);
    let relay = Relay::start(&lab, Behavior::Usual);
    let node = start(&lab, "smtp_alert", &["track_interface {\n lo\n }"]);
    lab.wait(LIMIT, "MASTER is reported", || relay.mails().len() == 2);
    node.host().ip("link set lo down");
    lab.wait(LIMIT, "FAULT is reported", || relay.mails().len() == 3);
    node.host().ip("link set lo up");
    let without = |body| format!("VRRP Instance is {body} owning VRRP VIPs");
    let expected = [
        dialogue("Entering BACKUP state", &without("no longer")),
        dialogue("Entering MASTER state", &without("now")),
        dialogue("Entering FAULT state", &without("no longer")),
        dialogue("Entering BACKUP state", &without("no longer")),
        dialogue("Entering MASTER state", &without("now")),
    ];
    let quit = || relay.mails().iter().all(|mail| mail.ends_with("QUIT\r\n"));
    lab.wait(LIMIT, "all are reported", || relay.mails().len() == 5 && quit());
    assert_eq!(relay.mails(), expected);
}

#[test]
fn the_most_specific_smtp_alert_setting_wins() {
    let cases: [(&str, &[&str], &[&str]); 4] = [
        ("smtp_alert\n smtp_alert_vrrp no", &[], &[]),
        ("smtp_alert no", &["smtp_alert"], &["BACKUP", "MASTER", "FAULT", "BACKUP", "MASTER"]),
        ("smtp_alert_vrrp", &["smtp_alert no"], &[]),
        // FAULT is not mailed, but the states after it are.
        ("smtp_alert_vrrp\n no_email_faults", &[], &["BACKUP", "MASTER", "BACKUP", "MASTER"]),
    ];
    for (global, lines, states) in cases {
        let lab = Lab::new(1);
        let relay = Relay::start(&lab, Behavior::Usual);
        let lines = [lines, &["track_interface {\n lo\n }"]].concat();
        let node = start(&lab, global, &lines);
        lab.wait(LIMIT, "the node holds the VIP", || node.has_address("10.0.0.100/24"));
        node.host().ip("link set lo down");
        lab.wait(LIMIT, "FAULT", || node.count_log("Entering FAULT STATE") == 1);
        node.host().ip("link set lo up");
        lab.wait(LIMIT, "the node holds the VIP again", || node.count_log("Entering MASTER STATE") == 2);
        let expected = states.iter().map(|state| format!("[R1] VRRP Instance VI_1 - Entering {state} state"));
        let expected: Vec<String> = expected.collect();
        lab.wait(LIMIT, &format!("{global} {lines:?}: {expected:?}"), || relay.subjects() == expected);
    }
}

#[test]
fn a_mail_is_sent_at_shutdown() {
    fails_in_keepalived("a_mail_is_sent_at_shutdown", || {
        let lab = Lab::new(1);
        let relay = Relay::start(&lab, Behavior::Usual);
        let node = start(&lab, "smtp_alert", &[]);
        lab.wait(LIMIT, "MASTER is reported", || relay.mails().len() == 2);
        node.stop(LIMIT);
        lab.wait(LIMIT, "the relay has read the last mail", || {
            relay.mails().get(2).is_some_and(|mail| mail.ends_with("QUIT\r\n"))
        });
        assert_eq!(relay.mails()[2..], [dialogue("Stopping", "VRRP Instance stopping")]);
    });
}

#[test]
fn an_undeliverable_mail_is_retried() {
    fails_in_keepalived("an_undeliverable_mail_is_retried", || {
        let lab = Lab::new(1);
        let node = start(&lab, "smtp_alert", &[]);
        lab.wait(LIMIT, "the node holds the VIP", || node.has_address("10.0.0.100/24"));
        // The relay starts only after the first delivery attempts have failed.
        let relay = Relay::start(&lab, Behavior::Usual);
        lab.wait(LIMIT * 2, "both mails, in order", || {
            let subjects = relay.subjects();
            subjects.len() == 2 && subjects[0].contains("BACKUP") && subjects[1].contains("MASTER")
        });
        drop(node);
    });
}

#[test]
fn a_rejected_recipient_does_not_affect_the_others() {
    fails_in_keepalived("a_rejected_recipient_does_not_affect_the_others", || {
        let lab = Lab::new(1);
        let relay = Relay::start(&lab, Behavior::RefusesSecond);
        let node = start(&lab, "smtp_alert", &[]);
        lab.wait(LIMIT, "MASTER is reported", || relay.mails().len() == 2);
        drop(node);
    });
}

#[test]
fn a_mail_that_cannot_be_delivered_is_a_problem_until_one_is() {
    if Program::is_keepalived_under_test() {
        return;
    }
    let lab = Lab::new(1);
    let node = start(&lab, "smtp_alert", &[]);
    let status = || run_command(&node, &["status", "--check"]).1;
    lab.wait(LIMIT * 5, "the problem appears", || status().starts_with("WARNING - mail_failed"));
    let _relay = Relay::start(&lab, Behavior::Usual);
    lab.wait(LIMIT * 5, "the problem ends", || status().starts_with("OK"));
}

/// Tests that run alone, because they allow an advert to be only 150 ms late.
mod exclusive {
    use super::*;

    #[test]
    fn a_stalled_relay_blocks_neither_adverts_nor_shutdown() {
        let lab = Lab::new(1);
        let relay = Relay::start(&lab, Behavior::Stalls);
        let capture = Capture::start(&lab);
        let node = start(&lab, "smtp_alert", &[]);
        lab.wait(LIMIT, "the node holds the VIP", || node.has_address("10.0.0.100/24"));
        lab.wait(LIMIT, "the daemon connects to the relay", || relay.connections() > 0);
        lab.assert_holds(Duration::from_secs(3), "the node keeps the VIP", || {
            node.has_address("10.0.0.100/24")
        });
        let frames = capture.frames();
        assert!(frames.longest_gap(1) < Protocol::V3.interval() * 3 / 2, "an advert is missing: {frames:#?}");
        node.stop(LIMIT);
    }
}
