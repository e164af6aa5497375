//! The TLS client configuration of `SSL_GET` (the `SSL` block), loaded on first use and shared by all checks.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::OnceCell;
use vrrpd_model::config::TlsClient;

use super::deadline::Deadline;
use super::error::ProbeError;
use super::tls::TlsContext;
use super::tls_source::TlsFileSource;

/// Time after which an attempt to load the TLS files makes way for the next one.
const LOAD_TIMEOUT: Duration = Duration::from_secs(30);

/// The OpenSSL client context for `SSL_GET` checks. It is loaded on first use, and clones share it.
#[derive(Clone, Debug, Default)]
pub(super) struct Client(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    paths: TlsClient,
    source: TlsFileSource,
    /// The TLS context; empty until loading succeeds, so that unreadable files are tried again.
    context: OnceCell<Arc<TlsContext>>,
}

impl Client {
    pub(super) fn new(paths: TlsClient) -> Self {
        Self(Arc::new(Shared { paths, ..Shared::default() }))
    }

    pub(super) fn with_source(&self, source: TlsFileSource) -> Self {
        Self(Arc::new(Shared { paths: self.0.paths.clone(), source, context: OnceCell::new() }))
    }

    /// Returns the TLS context, or fails after `timeout`. Loading then continues for the next check, since the
    /// certificate files may be on a slow file server.
    pub(super) async fn context(&self, timeout: Duration) -> Result<Arc<TlsContext>, ProbeError> {
        if let Some(context) = self.0.context.get() {
            return Ok(context.clone());
        }
        let shared = self.0.clone();
        let task = tokio::spawn(async move {
            let load =
                || async { shared.source.load(shared.paths.clone(), TlsContext::new).await.map(Arc::new) };
            let loaded = Deadline::after(LOAD_TIMEOUT).limit(shared.context.get_or_try_init(load)).await;
            loaded.map(|result| result.cloned())
        });
        match Deadline::after(timeout).limit(task).await {
            Some(Ok(Some(result))) => result,
            _ => Err(ProbeError::Host("timed out loading the TLS certificate and key files".to_owned())),
        }
    }
}
