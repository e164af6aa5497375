//! Tests of email alerts against SMTP servers that accept, reject, stall or are absent.

use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use vrrpd_model::config as model;

use super::super::relay::Timeouts;
use super::*;

/// The server's reply to each command prefix; any other command gets 250.
type Replies = &'static [(&'static str, &'static str)];

const DEFAULT_REPLIES: Replies =
    &[("greeting", "220-a\r\n220 b\r\n"), ("DATA", "354 go\r\n"), ("QUIT", "221 bye\r\n")];

/// Serves one connection, and returns what the client sent.
async fn take(listener: &TcpListener, replies: Replies) -> String {
    serve(listener.accept().await.unwrap().0, replies).await
}

/// Like [`take`], for a connection that has been accepted.
async fn serve(stream: TcpStream, replies: Replies) -> String {
    let mut stream = BufReader::new(stream);
    let mut sent = String::new();
    let answer = |line: &str| {
        let found = replies.iter().chain(DEFAULT_REPLIES).find(|(word, _)| line.starts_with(word));
        found.map_or("250 ok\r\n", |(_, answer)| *answer)
    };
    stream.write_all(answer("greeting").as_bytes()).await.unwrap();
    let mut in_text = false;
    loop {
        let mut line = String::new();
        if stream.read_line(&mut line).await.unwrap() == 0 {
            return sent;
        }
        sent.push_str(&line);
        let is_end = line == ".\r\n";
        if in_text && !is_end {
            continue;
        }
        let reply = answer(if is_end { "." } else { &line });
        in_text = reply.starts_with("354");
        stream.write_all(reply.as_bytes()).await.unwrap();
    }
}

fn envelope(port: u16) -> Envelope {
    let mail = model::Mail {
        checkers: None,
        server: Some(MailServer { host: "127.0.0.1".to_owned(), port }),
        from: Some("V <v@example.org>".to_owned()),
        recipients: ["a@example.org", "B <b@example.org>"].map(str::to_owned).into(),
        helo_name: Some("here".to_owned()),
        // Longer than `Mailer::STOP_TIMEOUT`, so that the two timeouts do not race.
        timeout: Duration::from_secs(60),
        faults: true,
    };
    Envelope::new(&model::GlobalDefs { mail, ..model::GlobalDefs::default() })
}

fn alert(subject: &str) -> Alert {
    Alert { subject: subject.to_owned(), body: "=> x <=".to_owned() }
}

async fn relay() -> (TcpListener, u16) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    (listener, port)
}

fn commands(sent: &str) -> Vec<&str> {
    let text = sent.lines().skip_while(|line| !line.starts_with("Date: ")).take_while(|line| *line != ".");
    let text: Vec<&str> = text.collect();
    sent.lines().filter(|line| !text.contains(line)).collect()
}

#[tokio::test]
async fn the_dialogue_is_keepalived_s() {
    let (listener, port) = relay().await;
    let mut mailer = Mailer::start(envelope(port));
    mailer.alert(&alert("one"));
    let sent = take(&listener, &[]).await;
    let expected = [
        "HELO here",
        "MAIL FROM:<v@example.org>",
        "RCPT TO:<a@example.org>",
        "RCPT TO:<b@example.org>",
        "DATA",
        ".",
        "QUIT",
    ];
    assert_eq!(commands(&sent), expected, "{sent}");
    assert!(sent.contains(
        "\r\nX-Mailer: Keepalived\r\nTo: a@example.org,\r\n B <b@example.org>\r\n\r\n=> x <=\r\n\r\n.\r\n"
    ));
    mailer.finish().await;
}

#[tokio::test]
async fn one_bad_recipient_does_not_take_the_mail_from_the_others() {
    let (listener, port) = relay().await;
    let mut mailer = Mailer::start(envelope(port));
    mailer.alert(&alert("one"));
    let sent = take(&listener, &[("RCPT TO:<a", "550 who\r\n")]).await;
    assert!(sent.contains("\r\nDATA\r\n"), "{sent}");
    mailer.alert(&alert("two"));
    let sent = take(&listener, &[("RCPT", "550 who\r\n")]).await;
    assert!(!sent.contains("DATA") && sent.ends_with("QUIT\r\n"), "{sent}");
    mailer.finish().await;
}

#[tokio::test]
async fn a_recipient_that_is_not_taken_now_gets_the_mail_later_and_the_others_get_it_once() {
    const NOT_NOW: (&str, &str) = ("RCPT TO:<a", "450 later\r\n");
    const NEVER: (&str, &str) = ("RCPT TO:<b", "550 who\r\n");
    for (replies, others_have_it) in [(&[NOT_NOW] as Replies, true), (&[NOT_NOW, NEVER], false)] {
        let (listener, port) = relay().await;
        let mut mailer = Mailer::start(envelope(port));
        mailer.alert(&alert("one"));
        let sent = take(&listener, replies).await;
        assert_eq!(sent.contains("\r\nDATA\r\n"), others_have_it, "{sent}");
        let sent = take(&listener, &[]).await;
        assert!(
            sent.contains("] one\r\n") && sent.contains("RCPT TO:<a") && !sent.contains("RCPT TO:<b"),
            "{sent}"
        );
        mailer.finish().await;
    }
}

#[tokio::test]
async fn a_mail_that_is_not_taken_now_is_sent_again_and_those_behind_it_after_it() {
    for replies in [&[("greeting", "421 later\r\n")], &[(".", "451 later\r\n")]] as [Replies; 2] {
        let (listener, port) = relay().await;
        let mut mailer = Mailer::start(envelope(port));
        mailer.alert(&alert("one"));
        mailer.alert(&alert("two"));
        take(&listener, replies).await;
        assert!(take(&listener, &[]).await.contains("] one\r\n"));
        assert!(take(&listener, &[]).await.contains("] two\r\n"));
        mailer.finish().await;
    }
}

#[tokio::test]
async fn a_mail_that_is_refused_for_good_is_not_sent_again() {
    let (listener, port) = relay().await;
    let mut mailer = Mailer::start(envelope(port));
    mailer.alert(&alert("one"));
    mailer.alert(&alert("two"));
    take(&listener, &[("MAIL", "550 no\r\n")]).await;
    assert!(take(&listener, &[]).await.contains("] two\r\n"));
    mailer.finish().await;
}

#[tokio::test]
async fn the_last_mail_is_sent_before_the_end() {
    let (listener, port) = relay().await;
    let mut mailer = Mailer::start(envelope(port));
    mailer.alert(&alert("Stopping"));
    let (sent, ()) = tokio::join!(take(&listener, &[]), mailer.finish());
    assert!(sent.contains("] Stopping\r\n"));
}

#[tokio::test]
async fn a_relay_that_stalls_holds_the_end_up_for_five_seconds_only() {
    let (listener, port) = relay().await;
    let mut mailer = Mailer::start(envelope(port));
    mailer.alert(&alert("one"));
    let held: TcpStream = listener.accept().await.unwrap().0;
    let began = Instant::now();
    mailer.finish().await;
    let took = began.elapsed();
    assert!(took >= Mailer::STOP_TIMEOUT && took < Mailer::STOP_TIMEOUT * 2, "{took:?}");
    drop(held);
}

#[tokio::test]
async fn shutdown_is_immediate_if_the_server_is_down() {
    // The port stays bound without listening, so that another test's server cannot get it.
    let reserved = TcpSocket::new_v4().unwrap();
    reserved.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let port = reserved.local_addr().unwrap().port();
    let mut mailer = Mailer::start(envelope(port));
    mailer.alert(&alert("one"));
    mailer.alert(&alert("two"));
    let began = Instant::now();
    mailer.finish().await;
    assert!(began.elapsed() < Duration::from_secs(2), "{:?}", began.elapsed());
}

#[tokio::test]
async fn alerts_beyond_the_queue_capacity_are_dropped() {
    let (listener, port) = relay().await;
    let mut mailer = Mailer::start(envelope(port));
    let _held = async {
        mailer.alert(&alert("first"));
        listener.accept().await.unwrap().0
    }
    .await;
    for _ in 0..Mailer::MAX_WAITING + 3 {
        mailer.alert(&alert("more"));
    }
    let later = units::Instant::ZERO + Duration::from_secs(3_600);
    assert_eq!(
        mailer.full.admit(later, &()),
        Some(units::LeftOut(2)),
        "the first of three was logged at once"
    );
    mailer.task.abort();
}

/// A server that never replies to the text of a mail.
const UNCONFIRMED: Replies = &[(".", "")];
/// Time limit for anything that is certain to happen.
const LIMIT: Duration = Duration::from_secs(20);

/// Starts a mailer that uses the server at `port` with these timeouts.
fn start_with_timeouts(port: u16, timeouts: Timeouts) -> Mailer {
    let mailer = Mailer::start(envelope(port));
    mailer.relay.send_modify(|relay| relay.as_mut().unwrap().timeouts = timeouts);
    mailer
}

#[tokio::test]
async fn the_confirmation_may_take_longer_than_the_other_steps() {
    let step = Duration::from_millis(500);
    let (listener, port) = relay().await;
    let mut mailer = start_with_timeouts(port, Timeouts::new(step));
    mailer.alert(&alert("one"));

    let session = take(&listener, UNCONFIRMED);
    tokio::pin!(session);
    assert!(timeout(step * 3, &mut session).await.is_err(), "the connection stays open");
    assert_eq!(mailer.problem(), None);
}

#[tokio::test]
async fn a_mail_that_is_never_confirmed_is_reported_and_not_sent_again() {
    let (listener, port) = relay().await;
    let mut mailer =
        start_with_timeouts(port, Timeouts { step: LIMIT, confirmation: Duration::from_millis(50) });
    mailer.alert(&alert("one"));
    assert!(take(&listener, UNCONFIRMED).await.contains("] one\r\n"));
    assert!(mailer.problem().unwrap().cause().contains("not confirmed"));

    mailer.alert(&alert("two"));
    assert!(take(&listener, &[]).await.contains("] two\r\n"));
    assert_eq!(mailer.problem(), None);
}

#[tokio::test]
async fn a_later_mail_overtakes_one_that_is_not_confirmed_or_is_deferred() {
    for replies in [UNCONFIRMED, &[("RCPT TO:<a", "452 mailbox full\r\n")]] {
        let (listener, port) = relay().await;
        let mut mailer = Mailer::start_with_turn(envelope(port), Duration::from_millis(50));
        mailer.alert(&alert("one"));
        mailer.alert(&alert("two"));
        tokio::spawn(serve(listener.accept().await.unwrap().0, replies));

        let sent = timeout(LIMIT, take(&listener, &[])).await.unwrap();
        assert!(sent.contains("] two\r\n"), "{sent}");
    }
}

#[tokio::test]
async fn mails_keep_their_order_for_as_long_as_the_server_is_unavailable() {
    let (listener, port) = relay().await;
    let mut mailer = Mailer::start_with_turn(envelope(port), Duration::from_millis(50));
    mailer.alert(&alert("one"));
    mailer.alert(&alert("two"));
    take(&listener, &[("greeting", "421 later\r\n")]).await;
    assert!(take(&listener, &[]).await.contains("] one\r\n"));
}

#[tokio::test]
async fn the_last_mail_does_not_wait_for_the_confirmation_of_an_earlier_one() {
    let (listener, port) = relay().await;
    let mut mailer = Mailer::start(envelope(port));
    mailer.alert(&alert("one"));
    tokio::spawn(serve(listener.accept().await.unwrap().0, UNCONFIRMED));
    mailer.alert(&alert("Stopping"));
    tokio::spawn(mailer.finish());

    let sent = timeout(LIMIT, take(&listener, &[])).await.unwrap();
    assert!(sent.contains("] Stopping\r\n"), "{sent}");
}

#[tokio::test]
async fn queued_mails_go_to_the_server_that_a_reload_has_set() {
    let ((old, old_port), (new, new_port)) = (relay().await, relay().await);
    let mut mailer = Mailer::start(envelope(old_port));
    mailer.alert(&alert("one"));
    mailer.alert(&alert("two"));
    take(&old, &[("greeting", "421 later\r\n")]).await;

    mailer.reload(envelope(new_port));
    for subject in ["] one\r\n", "] two\r\n"] {
        assert!(timeout(LIMIT, take(&new, &[])).await.unwrap().contains(subject));
    }
}
