//! Reads TLS files on behalf of an unprivileged child process, because they are often readable only by root.

use std::collections::BTreeSet;
use std::future::pending;

use tokio::task::JoinSet;
use vrrpd_host::resources::blocking;
use vrrpd_model::config::{Probe, TlsClient};
use vrrpd_sys::checker::TlsFiles;

/// Number of reads that may be in progress beyond one for each configured set of files. A read from a file server that
/// does not respond occupies a thread.
const MAX_EXTRA_READS: usize = 16;

/// The files that one child process may request, and the reads in progress.
#[derive(Default)]
pub(crate) struct TlsReader {
    allowed: Vec<TlsClient>,
    reads: JoinSet<(TlsClient, TlsFiles)>,
}

impl TlsReader {
    pub(crate) fn allow(&mut self, allowed: Vec<TlsClient>) {
        self.allowed = allowed;
    }

    /// Starts reading the files at `paths` if the configuration names them. Otherwise the check that needs them
    /// times out.
    pub(crate) fn request(&mut self, paths: TlsClient) {
        if self.allowed.contains(&paths) && self.reads.len() < self.allowed.len() + MAX_EXTRA_READS {
            self.reads.spawn(blocking::spawn_or_run(move || (paths.clone(), TlsFiles::read(&paths))));
        }
    }

    /// Waits until a read of files that are still allowed has ended. Cancel-safe.
    pub(crate) async fn next(&mut self) -> (TlsClient, TlsFiles) {
        while let Some(ended) = self.reads.join_next().await {
            if let Some(read) = ended.ok().filter(|(paths, _)| self.allowed.contains(paths)) {
                return read;
            }
        }
        pending().await
    }
}

/// Returns each `ca_file` that `probes` name, once.
pub(crate) fn ca_files<'p>(probes: impl Iterator<Item = &'p Probe>) -> Vec<TlsClient> {
    let paths = probes.filter_map(|probe| match probe {
        Probe::Http(http) => http.ca_file.as_ref(),
        Probe::Tcp(_) | Probe::Exchange(_) | Probe::Dns(_) | Probe::Ping(_) => None,
    });
    let paths: BTreeSet<&String> = paths.collect();
    paths.into_iter().map(|path| TlsClient { ca: Some(path.clone()), ..TlsClient::default() }).collect()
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
