//! Reads TLS files on behalf of a check client, because keys are often readable only by root.

use std::future::pending;

use tokio::task::JoinSet;
use vrrpd_host::resources::blocking;
use vrrpd_model::config::TlsClient;
use vrrpd_sys::checker::TlsFiles;

/// Number of reads that may be in progress beyond one for each configured set of files. A read from a file server that
/// does not respond occupies a thread.
const MAX_EXTRA_READS: usize = 16;

/// The files that one check client may request, and the reads in progress.
#[derive(Default)]
pub(super) struct TlsReader {
    allowed: Vec<TlsClient>,
    reads: JoinSet<(TlsClient, TlsFiles)>,
}

impl TlsReader {
    pub(super) fn allow(&mut self, allowed: Vec<TlsClient>) {
        self.allowed = allowed;
    }

    /// Starts reading the files at `paths` if the configuration names them. Otherwise the check that needs them
    /// times out.
    pub(super) fn request(&mut self, paths: TlsClient) {
        if self.allowed.contains(&paths) && self.reads.len() < self.allowed.len() + MAX_EXTRA_READS {
            self.reads.spawn(blocking::spawn_or_run(move || (paths.clone(), TlsFiles::read(&paths))));
        }
    }

    /// Waits until a read of files that are still allowed has ended. Cancel-safe.
    pub(super) async fn next(&mut self) -> (TlsClient, TlsFiles) {
        while let Some(ended) = self.reads.join_next().await {
            if let Some(read) = ended.ok().filter(|(paths, _)| self.allowed.contains(paths)) {
                return read;
            }
        }
        pending().await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_configured_files_are_read_and_only_a_few_at_a_time() {
        let key = |path: &str| TlsClient { key: Some(path.to_owned()), ..TlsClient::default() };
        let mut reader = TlsReader::default();
        reader.allow(vec![key("/nonexistent/configured.pem")]);
        reader.request(key("/nonexistent/other.pem"));
        assert!(reader.reads.is_empty());
        for _ in 0..100 {
            reader.request(key("/nonexistent/configured.pem"));
        }
        assert_eq!(reader.reads.len(), 1 + MAX_EXTRA_READS);
        assert_eq!(reader.next().await.0, key("/nonexistent/configured.pem"));
    }
}
