//! The contents of a TLS client's PEM files. Often only root can read the files, so one process reads them and an
//! unprivileged one parses them.

use std::fmt;

use serde::{Deserialize, Serialize};
use vrrpd_host::read_regular;
use vrrpd_model::config::TlsClient;
use vrrpd_model::units::any_bytes::path_of;

use super::error::TlsError;

/// Maximum size in bytes of a PEM file. A full CA bundle is about 250 kB.
const MAX_PEM_BYTES: u64 = 16 * 1024 * 1024;

/// The CA certificates, client certificate and key of a TLS client, as read from their files.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TlsFiles {
    pub(super) ca: Option<PemFile>,
    pub(super) certificate: Option<PemFile>,
    pub(super) key: Option<PemFile>,
    /// The passphrase of the key.
    pub(super) password: Option<String>,
}

/// A file's path, with its content or the reason why it cannot be read.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct PemFile {
    path: String,
    content: Result<Vec<u8>, String>,
}

impl TlsFiles {
    /// Reads the configured files, without initializing OpenSSL. It may block. An unreadable file is reported by the
    /// checks that need it.
    pub fn read(client: &TlsClient) -> Self {
        let [ca, certificate, key] =
            [&client.ca, &client.certificate, &client.key].map(|path| path.as_deref().map(PemFile::read));
        Self { ca, certificate, key, password: client.password.clone() }
    }

    /// Whether every configured file could be read.
    pub fn is_complete(&self) -> bool {
        self.files().all(|file| file.content.is_ok())
    }

    fn files(&self) -> impl Iterator<Item = &PemFile> {
        [&self.ca, &self.certificate, &self.key].into_iter().flatten()
    }
}

/// Shows only the paths, so that the key and its passphrase cannot reach a log.
impl fmt::Debug for TlsFiles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.files().map(|file| &file.path)).finish()
    }
}

impl PemFile {
    fn read(path: &str) -> Self {
        let content = read_regular(&path_of(path), MAX_PEM_BYTES).map_err(|error| error.to_string());
        Self { path: path.to_owned(), content }
    }

    /// Passes the file's content to `parse`. An error names the file, as the value of the keyword `kind`.
    pub(super) fn load<E: ToString>(
        &self,
        kind: &'static str,
        parse: impl FnOnce(&[u8]) -> Result<(), E>,
    ) -> Result<(), TlsError> {
        let result = match &self.content {
            Ok(content) => parse(content).map_err(|error| error.to_string()),
            Err(reason) => Err(reason.clone()),
        };
        result.map_err(|reason| TlsError::File { kind, path: self.path.clone(), reason })
    }
}
