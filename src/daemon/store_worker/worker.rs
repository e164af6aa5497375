//! Its loop: a question, a server that answers it, an answer. It may wait, so it does without a runtime.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use serde_json::Value;

use super::secrets::{Secrets, Watched};
use crate::checker::http_answer;
use crate::cli::exit;
use crate::daemon::control_worker::{give_up_privileges, nobody};
use crate::daemon::process::{channel, role};
use crate::engine::ToStore;
use crate::kernel;
use crate::lease::etcd::{self, Reply, Subject};
use crate::lease::{Answer, Finding, Question, login};
use crate::units::Instant;

/// It ends when nobody has asked for this long. Who needs a lease asks once a second. A node that waits asks once a minute, each
/// time by another process: one that lived on would hold it to an etcd that may have been built anew when its turn comes.
const IDLE: Duration = Duration::from_secs(3);
/// One try; then another server is asked.
const PATIENCE: Duration = Duration::from_millis(500);
/// In the first round a server has so long to take the connection: the next one may be near.
const HASTE: Duration = Duration::from_millis(100);
/// A whole question, with all its tries: the worker waits for 2 s.
const LONGEST_QUESTION: Duration = Duration::from_millis(1_500);
/// A password that was refused is tried again after this time, and so are files that could not be read by who has the lease.
const PAUSE: Duration = Duration::from_secs(1);
/// The same for who waits: each time takes a process.
const LONG_PAUSE: Duration = Duration::from_secs(10);
/// Bytes of an answer; ours have some hundred.
const LONGEST: u64 = 64 * 1024;

/// Answers until nobody asks any more. Signals that end all processes at once leave it to the worker.
pub(in crate::daemon) fn run() -> u8 {
    match work() {
        Ok(()) => exit::OK,
        Err(_) => exit::FATAL,
    }
}

fn work() -> io::Result<()> {
    let mut worker = role::supervisor()?;
    worker.set_read_timeout(Some(IDLE))?;
    // An error says that the worker is gone, or wants to know nothing more.
    let Ok(mut asked) = channel::read::<ToStore>(&mut worker) else { return Ok(()) };
    let began = kernel::now();
    let mut files = Watched::new(&asked.store.access, began);
    let secrets = Secrets::read(&asked.store.access);
    give_up_privileges(nobody)?;
    let mut round = secrets.map(|secrets| Round::new(Instant::ZERO, secrets));
    loop {
        let sent = kernel::now();
        let ToStore { takeover, store, node, id, question, mark } = &asked;
        let (finding, token) = match &mut round {
            Ok(round) => {
                (round.until, round.is_refused) = (sent + LONGEST_QUESTION, false);
                let subject = Subject { takeover, node, ttl: store.ttl, mark: mark.as_deref() };
                etcd::ask_with_token(*question, subject, &mut |path, body| {
                    round.ask(&store.servers, path, &body)
                })
            }
            Err(why) => (Finding::Unknown(why.clone()), None),
        };
        let is_of_use = !matches!(finding, Finding::Unknown(_));
        channel::write(&mut worker, &(Answer { to: *id, sent, finding }, token))?;
        let now = kernel::now();
        let pause = if matches!(question, Question::Renew(_)) { PAUSE } else { LONG_PAUSE };
        let is_refused = round.as_ref().is_ok_and(|round| round.is_refused);
        if files.are_old(now, is_of_use, is_refused) || (round.is_err() && now.since(began) >= pause) {
            // The next one may read them.
            return Ok(());
        }
        let Ok(next) = channel::read(&mut worker) else { return Ok(()) };
        asked = next;
    }
}

/// Asks one server after the other.
struct Round {
    /// No server is asked for longer.
    until: Instant,
    /// Who was asked before.
    servers: Vec<SocketAddr>,
    /// To which all of them belong.
    cluster: Value,
    /// The one that answered last.
    first: usize,
    secrets: Secrets,
    /// What a store that has users gave for the password.
    token: Option<String>,
    /// When it took no password, and why: to look at one costs it a tenth of a second.
    refused: Option<(Instant, String)>,
    /// Whoever was reached for this question does not know us, or we do not know him.
    is_refused: bool,
}

impl Round {
    fn new(until: Instant, secrets: Secrets) -> Self {
        Self {
            until,
            servers: Vec::new(),
            cluster: Value::Null,
            first: 0,
            secrets,
            token: None,
            refused: None,
            is_refused: false,
        }
    }

    /// Says who asks when the store wants to know that, or does not know it any more.
    fn ask(&mut self, servers: &[SocketAddr], path: &str, body: &str) -> Result<Reply, String> {
        let reply = self.ask_anybody(servers, path, body)?;
        let Some((name, password)) = self.secrets.user.clone().filter(|_| login::is_needed(&reply)) else {
            return Ok(reply);
        };
        self.token = None;
        let now = kernel::now();
        if let Some((_, why)) = self.refused.as_ref().filter(|(at, _)| now.since(*at) < PAUSE) {
            self.is_refused = true;
            return Err(why.clone());
        }
        let mut is_heard = false;
        let token = login::log_in(&name, &password, |path, body| {
            let reply = self.ask_anybody(servers, path, body)?;
            is_heard = true;
            Ok(reply)
        });
        if let Err(why) = &token
            && is_heard
        {
            (self.refused, self.is_refused) = (Some((now, why.clone())), true);
        }
        self.token = Some(token?);
        self.ask_anybody(servers, path, body)
    }

    fn ask_anybody(&mut self, servers: &[SocketAddr], path: &str, body: &str) -> Result<Reply, String> {
        if self.servers != servers {
            (self.servers, self.cluster) = (servers.to_vec(), Value::Null);
        }
        let mut why = "no server is known".to_owned();
        for nth in 0..2 * servers.len() {
            let haste = if nth < servers.len() { HASTE } else { PATIENCE };
            let server = servers[self.first % servers.len()];
            match self.post(server, haste, path, body).and_then(|reply| etcd::heed(reply, &mut self.cluster))
            {
                Ok(reply) => {
                    self.is_refused = false;
                    return Ok(reply);
                }
                Err(error) => why = format!("{server}: {error}"),
            }
            self.first = self.first.wrapping_add(1);
            // The next question begins with who has not had his turn.
            if kernel::now() >= self.until {
                break;
            }
        }
        Err(why)
    }

    /// HTTP 1.0, so that the answer is whole when the connection ends.
    fn post(&mut self, server: SocketAddr, haste: Duration, path: &str, body: &str) -> Result<Reply, String> {
        let in_words = |error: io::Error| error.to_string();
        // To look at a password costs etcd a tenth of a second of a processor, each time that it is asked.
        let patience = if path == login::PATH { LONGEST_QUESTION } else { PATIENCE };
        let until = self.until.min(kernel::now() + patience);
        let mut connection = Connection::open(server, haste, until).map_err(in_words)?;
        let length = body.len();
        let token =
            self.token.as_ref().map(|token| format!("Authorization: {token}\r\n")).unwrap_or_default();
        // Without `Accept` etcd 3.4 takes who asks for the owner of its own certificate.
        let words = format!(
            "POST {path} HTTP/1.0\r\nHost: {server}\r\nAccept: application/json\r\nContent-Type: application/json\r\n\
             {token}Content-Length: {length}\r\n\r\n{body}"
        );
        let mut is_cut = false;
        let mut exchange = |words: &[u8]| connection.exchange(words).inspect_err(|_| is_cut = true);
        let heard = match &self.secrets.tls {
            Some(tls) => {
                let heard = tls.ask(server.ip(), words.as_bytes(), &mut exchange);
                self.is_refused |= heard.is_err() && !is_cut;
                heard?
            }
            None => {
                let mut heard = exchange(words.as_bytes()).map_err(in_words)?;
                loop {
                    let more = exchange(&[]).map_err(in_words)?;
                    if more.is_empty() {
                        break heard;
                    }
                    heard.extend(more);
                }
            }
        };
        let (status, page) = http_answer(&heard).ok_or("an answer that is none of etcd's")?;
        let in_words = |_| Value::String(String::from_utf8_lossy(page).into_owned());
        Ok((status, serde_json::from_slice(page).unwrap_or_else(in_words)))
    }
}

/// A connection that is given up when it takes too long, or says too much.
struct Connection {
    stream: TcpStream,
    until: Instant,
    heard: u64,
}

impl Connection {
    fn open(server: SocketAddr, haste: Duration, until: Instant) -> io::Result<Self> {
        let patience = until.since(kernel::now());
        if patience.is_zero() {
            return Err(io::ErrorKind::TimedOut.into());
        }
        let stream = TcpStream::connect_timeout(&server, haste.min(patience))?;
        stream.set_nodelay(true)?;
        stream.set_write_timeout(Some(PATIENCE))?;
        Ok(Self { stream, until, heard: 0 })
    }

    /// Says this, if it is anything, and gives what the server says next: nothing when it has closed.
    fn exchange(&mut self, words: &[u8]) -> io::Result<Vec<u8>> {
        self.stream.write_all(words)?;
        let left = self.until.since(kernel::now());
        if left.is_zero() || self.heard > LONGEST {
            return Err(io::ErrorKind::TimedOut.into());
        }
        self.stream.set_read_timeout(Some(left))?;
        let mut part = vec![0; 4096];
        let count = self.stream.read(&mut part).map_err(|error| match error.kind() {
            io::ErrorKind::WouldBlock => io::ErrorKind::TimedOut.into(),
            _ => error,
        })?;
        part.truncate(count);
        self.heard += count as u64;
        Ok(part)
    }
}

#[cfg(test)]
#[path = "worker_tests.rs"]
mod tests;
