//! The TLS client configuration of `SSL_GET` (the `SSL` block), loaded on first use and shared by all checks.

use std::sync::{Arc, Mutex, PoisonError};

use vrrpd_host::resources::blocking;
use vrrpd_model::config::TlsClient;

use super::error::ProbeError;
use super::tls::{TlsContext, TlsFiles};

/// The OpenSSL client context for `SSL_GET` checks. It is loaded on first use, and clones share it.
#[derive(Clone, Debug, Default)]
pub(super) struct Client(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    files: TlsClient,
    /// The TLS context; `None` until loading succeeds, so that unreadable files are tried again.
    context: Mutex<Option<Arc<TlsContext>>>,
}

impl Client {
    pub(super) fn new(files: TlsClient) -> Self {
        Self(Arc::new(Shared { files, context: Mutex::default() }))
    }

    /// Returns the TLS context. The first call loads it on a helper thread, since the certificate files may
    /// be on a slow file server.
    pub(super) async fn context(&self) -> Result<Arc<TlsContext>, ProbeError> {
        let shared = self.0.clone();
        if let Some(context) = &*shared.context.lock().unwrap_or_else(PoisonError::into_inner) {
            return Ok(context.clone());
        }
        let read = move || {
            let context = Arc::new(TlsContext::new(&TlsFiles::read(&shared.files))?);
            *shared.context.lock().unwrap_or_else(PoisonError::into_inner) = Some(context.clone());
            Ok(context)
        };
        blocking::try_spawn(read).map_err(|error| ProbeError::not_started(&error))?.await
    }
}
