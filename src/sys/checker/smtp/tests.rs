//! Tests of `SMTP_CHECK` with tables of replies and with a local server.

use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use vrrpd_proto::balancer::{CheckFailure, Outcome, ProbeKind};

use super::*;
use crate::checker::test_support::{PASSED, SHORT, failed, run_probe_kind, server};

fn fault(kind: SmtpFault, reason: &str) -> Outcome {
    Outcome::Failed(CheckFailure::Network { reason: reason.into(), smtp: Some(kind) })
}

/// Runs an `SMTP_CHECK` against these server replies. Returns the commands that it sent, and its result.
async fn feed_replies(replies: &[&str]) -> (String, Outcome) {
    let mut smtp = Smtp::new(Some("probe.example"));
    let mut sent = smtp.begin().unwrap();
    for reply in replies {
        match smtp.receive(reply.as_bytes()).await {
            Ok(Step::Read) => {}
            Ok(Step::Send(command)) => sent.extend(command),
            Ok(Step::Done(_)) => return (String::from_utf8(sent).unwrap(), PASSED),
            Err(error) => return (String::from_utf8(sent).unwrap(), error.into()),
        }
    }
    (String::from_utf8(sent).unwrap(), smtp.closed().await.map_or_else(Outcome::from, |()| PASSED))
}

#[tokio::test]
async fn last_line_of_a_reply_decides() {
    let (helo, quit) = ("HELO probe.example\r\n", "HELO probe.example\r\nQUIT\r\n");
    let long = "x".repeat(5000);
    let cases: &[(&[&str], &str, Outcome)] = &[
        (&["220 here\r\n", "250 hello\r\n", "221 bye\r\n"], quit, PASSED),
        (&["220\r\n", "250\r\n", "500 what?\r\n"], quit, PASSED),
        (&["220-a\r\n220", "-b\r\n22", "0 c\r\n", "250-x\n250 y\n", "221 bye\n"], quit, PASSED),
        (&["220 x\r\n\r\nrest", "250 y\r\n", "221-bye\r\n"], quit, PASSED),
        (
            &["554 go away\r\n"],
            "",
            fault(SmtpFault::BadGreeting, "`554 go away` after the connection, expected 220"),
        ),
        (&["2200 x\r\n"], "", fault(SmtpFault::BadGreeting, "`2200 x` after the connection, expected 220")),
        (
            &["220 x\r\n", "502 no\r\n"],
            helo,
            fault(SmtpFault::BadHeloResponse, "`502 no` after HELO, expected 250"),
        ),
        (
            &["SSH-2.0-OpenSSH_9.2\r\n"],
            "",
            fault(SmtpFault::BadGreeting, "`SSH-2.0-OpenSSH_9.2` after the connection, expected 220"),
        ),
        (&[], "", fault(SmtpFault::Closed, "closed the connection without greeting")),
        (&["220 x\r\n"], helo, fault(SmtpFault::Closed, "closed the connection without answer to HELO")),
        (
            &["220 x\r\n", "250 y\r\n"],
            quit,
            fault(SmtpFault::Closed, "closed the connection without answer to QUIT"),
        ),
        (&[&long], "", failed(&format!("a reply line is too long: `{}...`", &long[..60]))),
    ];
    for (replies, sent, want) in cases {
        assert_eq!(feed_replies(replies).await, ((*sent).to_owned(), want.clone()), "{replies:?}");
    }
}

#[tokio::test]
async fn smtp_server_passes_and_a_stalled_one_fails() {
    for (replies, want) in [
        (&["250 hello\r\n", "221 bye\r\n"][..], PASSED),
        (&["250 hello\r\n"], fault(SmtpFault::ReadTimeout, "no answer to QUIT in 1 s")),
    ] {
        let (mut endpoint, _task) = server(move |stream| async move {
            let mut stream = BufReader::new(stream);
            let mut line = String::new();
            stream.write_all(b"220 here\r\n").await.unwrap();
            for reply in replies {
                stream.read_line(&mut line).await.unwrap();
                stream.write_all(reply.as_bytes()).await.unwrap();
            }
            // Read until the client closes the connection.
            while stream.read_line(&mut line).await.is_ok_and(|length| length > 0) {}
            assert_eq!(line, "HELO smtpchecker.keepalived.org\r\nQUIT\r\n");
        })
        .await;
        if want != PASSED {
            endpoint.timeout = SHORT;
        }
        assert_eq!(run_probe_kind(&endpoint, ProbeKind::Smtp { helo_name: None }).await, want);
    }
}

#[tokio::test]
async fn an_endless_greeting_is_limited_to_ten_timeouts() {
    let (mut endpoint, task) = server(|mut stream| async move {
        while stream.write_all(b"220-welcome\r\n").await.is_ok() {
            tokio::time::sleep(SHORT / 100).await;
        }
    })
    .await;
    endpoint.timeout = SHORT;
    assert_eq!(
        run_probe_kind(&endpoint, ProbeKind::Smtp { helo_name: None }).await,
        fault(SmtpFault::ReadTimeout, "no greeting in 10 s")
    );
    task.await.unwrap();
}
