//! `vrrpd metrics`: what Prometheus reads, to look at, or in a file for the textfile collector of its node_exporter.

use std::fs;
use std::io::{self, Write};
use std::path::Path;
use std::time::Duration;

use vrrpd_model::config::MetricNames;

use super::client::{self, Answer};
use super::metrics;

/// What came of it.
pub(super) enum Written {
    /// It is written.
    Done,
    /// The same, and no daemon answers: that is what it says.
    NoDaemon,
    /// It could not be, for this reason.
    Not(io::Error),
}

/// Asks the daemon behind `socket` and writes what it says to `out`, or in the place of the file `output`.
pub(super) fn write(socket: &Path, output: Option<&Path>, out: &mut dyn Write) -> Written {
    let answer = client::get(socket, "/metrics", Duration::ZERO).and_then(Answer::text);
    let (text, done) = match answer {
        Ok((200, text)) => (text, Written::Done),
        // A file that stays as it is would show a master for ever.
        _ => (metrics::silence(&[MetricNames::Vrrpd, MetricNames::Mehdy]), Written::NoDaemon),
    };
    let written = match output {
        Some(file) => replace(file, &text),
        None => out.write_all(text.as_bytes()),
    };
    written.map_or_else(Written::Not, |()| done)
}

/// At once: whoever reads it at any moment finds a whole text.
fn replace(file: &Path, text: &str) -> io::Result<()> {
    let name = file.file_name().ok_or(io::ErrorKind::InvalidInput)?;
    let next = file.with_file_name(format!(".{}.{}", name.display(), std::process::id()));
    let replaced = fs::write(&next, text).and_then(|()| fs::rename(&next, file));
    if replaced.is_err() {
        drop(fs::remove_file(&next));
    }
    replaced
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_a_daemon_no_old_state_stays_in_the_file() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("vrrpd.prom");
        fs::write(&file, "vrrpd_instance_state{name=\"web\",state=\"master\"} 1\n").unwrap();
        let nobody = folder.path().join("read.sock");
        assert!(matches!(write(&nobody, Some(&file), &mut io::sink()), Written::NoDaemon));
        let text = fs::read_to_string(&file).unwrap();
        assert!(text.ends_with("\nkeepalived_up 0\n") && text.contains("\nvrrpd_up 0\n"), "{text}");
        assert!(!text.contains("web"));
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1, "nothing else is left");
        let missing = folder.path().join("no folder").join("vrrpd.prom");
        assert!(matches!(write(&nobody, Some(&missing), &mut io::sink()), Written::Not(_)));
    }
}
