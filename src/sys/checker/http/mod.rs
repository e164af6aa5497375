//! `HTTP_GET` and `SSL_GET`: requests one URL and checks the status, digest and pattern of the response.

mod body;
mod digest;
mod head;
mod head_reader;
mod page;
mod pattern;
mod text_search;

use std::net::SocketAddr;

pub(super) use head::Head;
pub(super) use head_reader::{HeadReader, MAX_HEAD};
use page::Page;
use pattern::Matcher;
pub use pattern::pattern_error;
pub(super) use text_search::TextSearch;
use tokio::net::TcpStream;
use vrrpd_model::config::TlsClient;
use vrrpd_model::config::virtual_server::{HttpProtocol, Url};
use vrrpd_model::units::any_bytes::bytes_of;
use vrrpd_proto::balancer::{Target, UrlProbe};

use super::deadline::Deadline;
use super::dialogue::{Dialogue, Step, run_dialogue, run_dialogue_on};
use super::error::ProbeError;
use super::tls::{TlsContext, TlsSession};
use super::tls_cache::TlsCache;
use super::tls_dialogue::Tls;

/// Bytes of a response that `--genhash --verbose` prints.
const MAX_RECORDED: usize = 1024 * 1024 + MAX_HEAD;

pub(super) async fn check(target: &Target, probe: &UrlProbe, tls: &TlsCache) -> Result<(), ProbeError> {
    if !probe.tls {
        return fetch(target, probe, None).await;
    }
    let context = tls.context(Deadline::after(target.timeout)).await?;
    let result = fetch(target, probe, Some(&context)).await;
    // Servers reject an outdated client certificate with an alert, a reset or an HTTP status.
    if result.is_err()
        && let Some(renewed) = tls.renewed(&context, Deadline::after(target.timeout)).await
    {
        return fetch(target, probe, Some(&renewed)).await;
    }
    result
}

async fn fetch(target: &Target, probe: &UrlProbe, tls: Option<&TlsContext>) -> Result<(), ProbeError> {
    let mut http = Http::new(probe, target);
    let result = if let Some(context) = tls {
        let sends_close_notify = probe.url.tls_compliant.unwrap_or(probe.tls_compliant);
        let session = TlsSession::new(context, probe.sni.as_deref(), None)?;
        run_dialogue(target, &mut Tls::new(session, &mut http, sends_close_notify)).await
    } else {
        run_dialogue(target, &mut http).await
    };
    result.map_err(|error| http.mismatch.unwrap_or(error))
}

/// Fetches a page for `--genhash`. Returns the MD5 digest of the response body, whatever the HTTP status, and
/// the first bytes of the raw response.
pub(super) async fn digest(
    mut stream: TcpStream,
    target: &Target,
    probe: &UrlProbe,
) -> (Result<String, ProbeError>, Vec<u8>) {
    let status_codes = vec![(0, 99), (101, 101), (200, 999)];
    let url = Url { status_codes, digest: Some(String::new()), ..probe.url.clone() };
    let probe = UrlProbe { url, ..probe.clone() };
    let mut recorder = Recorder { http: Http::new(&probe, target), received: Vec::new() };
    let result = async {
        if !probe.tls {
            return run_dialogue_on(&mut stream, target.timeout, &mut recorder).await;
        }
        let context =
            TlsCache::lenient(TlsClient::default()).context(Deadline::after(target.timeout)).await?;
        let session = TlsSession::new(&context, probe.sni.as_deref(), None)?;
        let mut tls = Tls::new(session, &mut recorder, false);
        run_dialogue_on(&mut stream, target.timeout, &mut tls).await
    };
    let result = result.await;
    let digest = recorder.http.page.as_ref().and_then(Page::digest);
    (result.and_then(|()| digest.ok_or_else(|| ProbeError::server("no response body"))), recorder.received)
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
pub(super) struct Http<'p> {
    probe: &'p UrlProbe,
    target: &'p Target,
    head: HeadReader,
    /// The final HTTP response, once its status code has been accepted.
    page: Option<Page<'p>>,
    /// The error from checking the HTTP body up to its declared length, if that check failed. It is not final:
    /// keepalived also checks data beyond that length, so reading continues until the connection closes.
    mismatch: Option<ProbeError>,
}

impl<'p> Http<'p> {
    pub(super) fn new(probe: &'p UrlProbe, target: &'p Target) -> Self {
        Self { probe, target, head: HeadReader::default(), page: None, mismatch: None }
    }

    /// Parses received header bytes. Returns the first body bytes once the final header section is complete.
    fn read_head(&mut self, bytes: &[u8]) -> Result<Option<Vec<u8>>, ProbeError> {
        let url = &self.probe.url;
        // An interim status that `status_code` lists is final, as in keepalived.
        let is_final = |head: Head, _: &[u8]| !head.is_interim() || head.check_status(url).is_ok();
        let Some((head, rest)) = self.head.read(bytes, is_final)? else { return Ok(None) };
        head.check_status(url)?;
        let text = self.head.text();
        let matcher = Matcher::new(url, text, head.framing, !rest.is_empty(), self.target);
        self.page = Some(Page::new(url, text, head.framing, matcher));
        Ok(Some(rest))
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
        Ok(request(self.probe, self.target))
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
        if let Some(page) = &mut self.page {
            return page.evaluate().await;
        }
        Err(self.head.closed())
    }

    fn missing(&self) -> &'static str {
        match self.page {
            Some(_) => "end of the response body",
            None => self.head.missing(),
        }
    }
}

/// Builds the HTTP request, which is byte for byte the same as keepalived's.
fn request(probe: &UrlProbe, target: &Target) -> Vec<u8> {
    let (version, close) = match probe.protocol {
        HttpProtocol::V1_0 => ("1.0", ""),
        HttpProtocol::V1_0Close => ("1.0", "Connection: close\r\n"),
        HttpProtocol::V1_1 => ("1.1", "Connection: close\r\n"),
    };
    let authority = SocketAddr::new(target.address, target.port).to_string();
    let host = probe.virtualhost.as_deref().unwrap_or(&authority);
    let between = format!(" HTTP/{version}\r\nUser-Agent: KeepAliveClient\r\n{close}Host: ");
    [b"GET ", &*bytes_of(&probe.url.path), between.as_bytes(), &bytes_of(host), b"\r\n\r\n"].concat()
}

#[cfg(test)]
mod tests;
