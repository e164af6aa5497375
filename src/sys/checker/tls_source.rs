//! Where health checks get the contents of TLS files, which an unprivileged process may not be allowed to open.

use std::sync::Arc;

use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::oneshot;
use vrrpd_host::resources::blocking;
use vrrpd_model::config::TlsClient;

use super::error::ProbeError;
use super::tls::{TlsContext, TlsError, TlsFiles};

/// Provides the contents of TLS files. By default, this process reads them when a check needs them.
#[derive(Clone, Debug, Default)]
pub struct TlsFileSource(Source);

#[derive(Clone, Debug, Default)]
enum Source {
    #[default]
    Local,
    Preloaded(Arc<[(TlsClient, TlsFiles)]>),
    Delegated(UnboundedSender<TlsFileRequest>),
}

/// The request of a health check for the contents of TLS files.
#[derive(Debug)]
pub struct TlsFileRequest {
    paths: TlsClient,
    response: oneshot::Sender<TlsFiles>,
}

impl TlsFileSource {
    /// Uses contents that were read before the privileges were dropped. This process reads any other files itself, and
    /// those that were unreadable.
    pub fn preloaded(files: impl IntoIterator<Item = (TlsClient, TlsFiles)>) -> Self {
        Self(Source::Preloaded(files.into_iter().filter(|(_, files)| files.is_complete()).collect()))
    }

    /// Creates a source that passes each request to the returned receiver.
    pub fn delegated() -> (Self, UnboundedReceiver<TlsFileRequest>) {
        let (sender, receiver) = unbounded_channel();
        (Self(Source::Delegated(sender)), receiver)
    }

    /// Gets the files at `paths` and passes them to `build`. That runs on a helper thread, because the files may be on
    /// a slow file server and OpenSSL takes a while to initialize.
    pub(super) async fn load(
        &self,
        paths: TlsClient,
        build: fn(&TlsFiles) -> Result<TlsContext, TlsError>,
    ) -> Result<TlsContext, ProbeError> {
        let files = self.contents(&paths).await;
        let load = move || build(&files.unwrap_or_else(|| TlsFiles::read(&paths)));
        Ok(blocking::try_spawn(load).map_err(|error| ProbeError::not_started(&error))?.await?)
    }

    /// Returns `None` if this process must read the files itself.
    async fn contents(&self, paths: &TlsClient) -> Option<TlsFiles> {
        match &self.0 {
            Source::Preloaded(all) => {
                all.iter().find(|(known, _)| known == paths).map(|(_, files)| files.clone())
            }
            Source::Delegated(requests) if *paths != TlsClient::default() => {
                let (response, files) = oneshot::channel();
                requests.send(TlsFileRequest { paths: paths.clone(), response }).ok()?;
                files.await.ok()
            }
            Source::Local | Source::Delegated(_) => None,
        }
    }
}

impl TlsFileRequest {
    /// Returns the paths of the requested files.
    pub fn paths(&self) -> &TlsClient {
        &self.paths
    }

    /// Whether the check has timed out or has been cancelled.
    pub fn is_cancelled(&self) -> bool {
        self.response.is_closed()
    }

    /// Passes the contents to the check, if that is still waiting.
    pub fn respond(self, files: TlsFiles) {
        drop(self.response.send(files));
    }
}
