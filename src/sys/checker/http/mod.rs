//! `HTTP_GET` and `SSL_GET`: requests one URL and checks the status, digest and pattern of the response.

mod body;
mod digest;
mod head;
mod page;
mod pattern;
mod request;

use head::Head;
use page::Page;
pub use pattern::pattern_error;
use tokio::net::TcpStream;
use vrrpd_model::config::virtual_server::Url;
use vrrpd_proto::balancer::{HttpProbe, Target};

use super::client::Client;
use super::conversation::{Dialogue, Step, converse, converse_on};
use super::deadline::Deadline;
use super::error::{ProbeError, quoted};
use super::tls::Tls;

/// Limit for one header section, in bytes.
const MAX_HEAD: usize = 64 * 1024;
/// Bytes of a response that `--genhash --verbose` prints.
const MAX_RECORDED: usize = 1024 * 1024 + MAX_HEAD;

pub(super) async fn check(target: &Target, probe: &HttpProbe, client: &Client) -> Result<(), ProbeError> {
    let mut http = Http::new(probe, target);
    let result = if probe.tls {
        let sends_close_notify = probe.url.tls_compliant.unwrap_or(probe.tls_compliant);
        let context = Deadline::after(target.timeout).limit(client.context()).await;
        let context =
            context.unwrap_or_else(|| Err(ProbeError::Host("files for TLS take too long".to_owned())))?;
        converse(target, &mut Tls::new(&context, &mut http, probe.sni.as_deref(), sends_close_notify)?).await
    } else {
        converse(target, &mut http).await
    };
    result.map_err(|error| http.mismatch.unwrap_or(error))
}

/// The MD5 of the final response's body, whatever its status is, and the start of what the server sent.
pub(super) async fn digest(
    stream: TcpStream,
    target: &Target,
    probe: &HttpProbe,
) -> (Result<String, ProbeError>, Vec<u8>) {
    let status_codes = vec![(0, 99), (101, 101), (200, 999)];
    let url = Url { status_codes, digest: Some(String::new()), ..probe.url.clone() };
    let probe = HttpProbe { url, ..probe.clone() };
    let mut recorder = Recorder { http: Http::new(&probe, target), received: Vec::new() };
    let result = async {
        if !probe.tls {
            return converse_on(stream, target.timeout, &mut recorder).await;
        }
        let context = Client::default().context().await?;
        let mut tls = Tls::new(&context, &mut recorder, probe.sni.as_deref(), false)?;
        converse_on(stream, target.timeout, &mut tls).await
    };
    let found = result.await.and_then(|()| recorder.digest().ok_or_else(|| ProbeError::server("no page")));
    (found, recorder.received)
}

/// Splits a complete HTTP response into its status code and body.
pub fn parse_http_response(response: &[u8]) -> Option<(u16, &[u8])> {
    let (head, page) = response.split_at_checked(head::end(response, 0)?)?;
    Some((Head::read(head).ok()?.status, page))
}

/// Splits a response into its header section and its body.
pub(super) fn parts(response: &[u8]) -> (&[u8], &[u8]) {
    response.split_at(head::end(response, 0).unwrap_or(response.len()))
}

/// The HTTP exchange of `--genhash`: records the response, and succeeds at its end whatever the digest is.
#[derive(Debug)]
struct Recorder<'p> {
    http: Http<'p>,
    received: Vec<u8>,
}

impl Recorder<'_> {
    fn digest(&self) -> Option<String> {
        self.http.page.as_ref()?.digest()
    }
}

impl Dialogue for Recorder<'_> {
    fn begin(&mut self) -> Result<Vec<u8>, ProbeError> {
        self.http.begin()
    }

    async fn receive(&mut self, bytes: &[u8]) -> Result<Step, ProbeError> {
        self.received.extend(bytes.iter().take(MAX_RECORDED - self.received.len()));
        self.http.receive(bytes).await?;
        // The digest of a chunked body includes everything up to the end of the connection.
        let is_complete = self.http.page.as_ref().is_some_and(Page::is_digest_complete);
        Ok(if is_complete { Step::Done(Vec::new()) } else { Step::Read })
    }

    async fn closed(&mut self) -> Result<(), ProbeError> {
        if self.http.page.is_some() { Ok(()) } else { self.http.closed().await }
    }

    fn missing(&self) -> &'static str {
        self.http.missing()
    }
}

/// The state of one HTTP request and its response.
#[derive(Debug)]
struct Http<'p> {
    probe: &'p HttpProbe,
    target: &'p Target,
    /// The received part of an incomplete header section.
    head: Vec<u8>,
    /// The final response, once its status has been accepted.
    page: Option<Page<'p>>,
    /// Why the body failed the check at its declared end. keepalived also checks data after that end, so
    /// reading continues until the connection is closed.
    mismatch: Option<ProbeError>,
}

impl<'p> Http<'p> {
    fn new(probe: &'p HttpProbe, target: &'p Target) -> Self {
        Self { probe, target, head: Vec::new(), page: None, mismatch: None }
    }

    /// Parses received header bytes. Returns the first body bytes once the final header section is complete.
    fn read_head(&mut self, bytes: &[u8]) -> Result<Option<Vec<u8>>, ProbeError> {
        let url = &self.probe.url;
        // The empty line may be split across two reads.
        let mut known = self.head.len().saturating_sub(3);
        self.head.extend(bytes);
        while let Some(end) = head::end(&self.head, known) {
            let rest = self.head.split_off(end);
            let head = Head::read(&self.head)?;
            match head.check_status(url) {
                // An interim status that `status_code` lists is final, as in keepalived.
                Ok(()) => {
                    let has_body = !rest.is_empty();
                    self.page = Some(Page::new(url, &self.head, head.framing, has_body, self.target.timeout));
                    return Ok(Some(rest));
                }
                Err(_) if head.is_interim() => {
                    self.head = rest;
                    known = 0;
                }
                Err(error) => return Err(error),
            }
        }
        head::check_start(&self.head)?;
        if self.head.len() > MAX_HEAD { Err(ProbeError::server("a header without end")) } else { Ok(None) }
    }

    async fn read_body(&mut self, bytes: &[u8]) -> Result<Step, ProbeError> {
        let Some(page) = &mut self.page else { return Ok(Step::Read) };
        page.update(bytes).await?;
        if page.is_complete() && self.mismatch.is_none() {
            match page.evaluate().await {
                Ok(()) => return Ok(Step::Done(Vec::new())),
                Err(mismatch @ ProbeError::Server(_)) => self.mismatch = Some(mismatch),
                Err(error) => return Err(error),
            }
        }
        Ok(Step::Read)
    }
}

impl Dialogue for Http<'_> {
    fn begin(&mut self) -> Result<Vec<u8>, ProbeError> {
        Ok(request::request(self.probe, self.target))
    }

    async fn receive(&mut self, bytes: &[u8]) -> Result<Step, ProbeError> {
        if self.page.is_some() {
            return self.read_body(bytes).await;
        }
        match self.read_head(bytes)? {
            Some(body) => self.read_body(&body).await,
            None => Ok(Step::Read),
        }
    }

    async fn closed(&mut self) -> Result<(), ProbeError> {
        match &mut self.page {
            Some(page) => page.evaluate().await,
            None if self.head.is_empty() => {
                Err(ProbeError::server("closed the connection without an answer"))
            }
            None => Err(ProbeError::Server(format!(
                "closed the connection within the header: {}",
                quoted(&self.head)
            ))),
        }
    }

    fn missing(&self) -> &'static str {
        match self.page {
            Some(_) => "end of the page",
            None if self.head.is_empty() => "answer",
            None => "end of the header",
        }
    }
}

#[cfg(test)]
#[path = "tests.rs"]
mod tests;
