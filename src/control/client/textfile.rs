//! `vrrpd metrics`: prints the Prometheus metrics, or writes them to a file for node_exporter's textfile collector.

use std::io::{self, Write};
use std::path::Path;
use std::time::Duration;

use vrrpd_host::AtomicFile;
use vrrpd_model::config::MetricNames;

use super::connection::{Response, get};
use crate::metrics;

/// Which metrics `vrrpd metrics` wrote.
#[derive(Debug)]
pub enum Written {
    /// The daemon responded, and its metrics were written.
    Metrics,
    /// The daemon did not respond, so the only metrics written were its `up` gauges, with the value 0.
    DaemonDown,
}

/// Fetches the metrics from the daemon at `socket`, and writes them to the file `output` or else to `out`.
pub fn write_metrics(socket: &Path, output: Option<&Path>, out: &mut dyn Write) -> io::Result<Written> {
    // The textfile collector publishes the file.
    let path = if output.is_some() { "/metrics?public=1" } else { "/metrics" };
    let (text, written) = match get(socket, path, Duration::ZERO).and_then(Response::into_text) {
        Ok((200, text)) => (text, Written::Metrics),
        // If the old file stayed, it would report this node as MASTER forever.
        _ => (metrics::render_down(&[MetricNames::Vrrpd, MetricNames::Mehdy], None), Written::DaemonDown),
    };
    match output {
        Some(file) => AtomicFile::publish(file, text.as_bytes())?,
        None => out.write_all(text.as_bytes())?,
    }
    Ok(written)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn no_symbolic_link_in_the_directory_is_followed() {
        let directory = tempfile::tempdir().unwrap();
        let guessed = format!("vrrpd.prom.{}", std::process::id());
        let [file, guessed, other] =
            ["vrrpd.prom", &guessed, "other"].map(|name| directory.path().join(name));
        for link in [&file, &guessed] {
            std::os::unix::fs::symlink(&other, link).unwrap();
        }
        AtomicFile::publish(&file, b"metrics").unwrap();
        assert_eq!(fs::read_to_string(file).unwrap(), "metrics");
        assert!(!other.exists());
    }

    #[test]
    fn without_a_daemon_no_old_state_stays_in_the_file() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("vrrpd.prom");
        fs::write(&file, "vrrpd_instance_state{name=\"web\",state=\"master\"} 1\n").unwrap();
        let socket = directory.path().join("read.sock");
        assert!(matches!(write_metrics(&socket, Some(&file), &mut io::sink()), Ok(Written::DaemonDown)));
        let text = fs::read_to_string(&file).unwrap();
        assert!(text.ends_with("\nkeepalived_up 0\n") && text.contains("\nvrrpd_up 0\n"), "{text}");
        assert!(!text.contains("web") && !text.contains("vrrpd_health_status"));
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1, "no temporary file is left");
        let missing = directory.path().join("missing").join("vrrpd.prom");
        assert!(write_metrics(&socket, Some(&missing), &mut io::sink()).is_err());
    }
}
