//! The TLS context of `SSL_GET` checks or `https` probes, which is rebuilt when its files change.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Mutex, watch};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep_until};
use tracing::warn;
use vrrpd_host::resources::blocking;
use vrrpd_model::config::TlsClient;

use super::deadline::Deadline;
use super::error::ProbeError;
use super::tls::{TlsContext, TlsError, TlsFiles};
use super::tls_source::TlsFileSource;

/// Time after which an attempt to load the TLS files makes way for the next one.
const LOAD_TIMEOUT: Duration = Duration::from_secs(30);
/// Minimum time between two reads of the files while the checks pass.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// Minimum time between two reads of the files, however many checks fail.
const MIN_INTERVAL: Duration = Duration::from_millis(50);

pub(super) type Build = fn(&TlsFiles) -> Result<TlsContext, TlsError>;
type Loaded = Result<Arc<TlsContext>, ProbeError>;

/// The context for the last valid content of a set of TLS files. It is loaded on first use, and clones share it.
#[derive(Clone, Debug)]
pub(super) struct TlsCache(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    paths: TlsClient,
    source: TlsFileSource,
    build: Build,
    context: watch::Sender<Option<Arc<TlsContext>>>,
    /// Locked during a read, so that concurrent checks share one.
    last_read: Mutex<Option<Reading>>,
}

#[derive(Debug)]
struct Reading {
    started: Instant,
    files: TlsFiles,
    /// The result of parsing `files`; `None` until they are put to use.
    parsed: Option<Loaded>,
}

/// When changed content is put to use.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Adoption {
    Immediate,
    /// Once two reads agree, because a bundle that is being written is valid after each of its certificates.
    WhenStable,
}

impl TlsCache {
    pub(super) fn new(paths: TlsClient, source: TlsFileSource, build: Build) -> Self {
        Self(Arc::new(Shared {
            paths,
            source,
            build,
            context: watch::Sender::new(None),
            last_read: Mutex::default(),
        }))
    }

    /// Creates the cache of a client that accepts any server certificate, and reads its files itself.
    pub(super) fn lenient(paths: TlsClient) -> Self {
        Self::new(paths, TlsFileSource::default(), TlsContext::new)
    }

    pub(super) fn with_source(&self, source: TlsFileSource) -> Self {
        Self::new(self.0.paths.clone(), source, self.0.build)
    }

    /// Returns the current context. Only the first load is awaited; it continues after `deadline` for the next check,
    /// since the files may be on a slow file server.
    pub(super) async fn context(&self, deadline: Deadline) -> Loaded {
        let current = self.0.context.borrow().clone();
        if let Some(context) = current {
            if self.is_poll_due() {
                self.spawn_load(Adoption::WhenStable);
            }
            return Ok(context);
        }
        match deadline.limit(self.spawn_load(Adoption::Immediate)).await {
            Some(Ok(Some(result))) => result,
            _ => Err(ProbeError::Host("timed out loading OpenSSL and the TLS files".to_owned())),
        }
    }

    /// Reads the files after a check has failed with the context `used`. Returns a new context if they have changed, so
    /// that a renewal does not fail even one check.
    pub(super) async fn renewed(
        &self,
        used: &Arc<TlsContext>,
        deadline: Deadline,
    ) -> Option<Arc<TlsContext>> {
        if !self.has_files() {
            return None;
        }
        deadline.limit(self.spawn_load(Adoption::Immediate)).await;
        self.0.context.borrow().clone().filter(|context| !Arc::ptr_eq(context, used))
    }

    fn has_files(&self) -> bool {
        self.0.paths != TlsClient::default()
    }

    fn is_poll_due(&self) -> bool {
        let is_old = |reading: &Reading| reading.started.elapsed() >= POLL_INTERVAL;
        self.has_files() && self.0.last_read.try_lock().is_ok_and(|last| last.as_ref().is_some_and(is_old))
    }

    fn spawn_load(&self, adoption: Adoption) -> JoinHandle<Option<Loaded>> {
        let (shared, requested) = (self.0.clone(), Instant::now());
        tokio::spawn(async move {
            Deadline::after(LOAD_TIMEOUT).limit(shared.load(requested, adoption)).await?.transpose()
        })
    }
}

impl Shared {
    /// Reads the files unless a read has started since `requested`. Returns their context, or `None` if their content
    /// is not stable yet.
    async fn load(
        &self,
        requested: Instant,
        adoption: Adoption,
    ) -> Result<Option<Arc<TlsContext>>, ProbeError> {
        let mut last_read = self.last_read.lock().await;
        let mut is_stable = false;
        let reading = match &mut *last_read {
            Some(reading) => reading,
            empty => {
                let started = Instant::now();
                let files = self.source.first_read(&self.paths).await?;
                empty.insert(Reading { started, files, parsed: None })
            }
        };
        if reading.started < requested && self.paths != TlsClient::default() {
            sleep_until(reading.started + MIN_INTERVAL).await;
            reading.started = Instant::now();
            let files = self.source.read(&self.paths).await?;
            is_stable = files == reading.files;
            if !is_stable {
                reading.files = files;
                reading.parsed = None;
            }
        }
        // Invalid files are parsed again while there is no context, in case the error was a temporary one.
        let is_parsed = reading.parsed.is_some() && self.context.borrow().is_some();
        if !is_parsed && (is_stable || adoption == Adoption::Immediate) {
            let (build, files) = (self.build, reading.files.clone());
            // OpenSSL takes a while to initialize, and to parse a bundle.
            let task = blocking::try_spawn(move || build(&files))
                .map_err(|error| ProbeError::not_started(&error))?;
            reading.parsed = Some(self.adopt(task.await));
        }
        reading.parsed.clone().transpose()
    }

    fn adopt(&self, built: Result<TlsContext, TlsError>) -> Loaded {
        if let Err(error) = &built
            && self.context.borrow().is_some()
        {
            warn!("Health checks keep using the previous TLS files: {error}");
        }
        let context = Arc::new(built?);
        self.context.send_replace(Some(context.clone()));
        Ok(context)
    }
}
