//! Reads the scripts that a command runs, within limits on size and time.

use std::cell::{Cell, RefCell};
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use rustc_hash::FxHashMap;

use super::shell::{self, Line, file_name};
use super::{BadHeader, Operation};
use crate::{Identity, find_program, open_regular};

/// Only this many bytes of a script are read.
const MAX_BYTES: u64 = 256 << 10;
/// Time for reading all scripts of a configuration. The rest are skipped.
const TIME_LIMIT: Duration = Duration::from_secs(5);
/// Maximum number of files that are read for one command.
const MAX_FILES: usize = 16;
/// Maximum number of lines that are reported for one operation in one file.
const MAX_LINES: usize = 8;
/// Words that precede the name of the script that is run.
const LAUNCHERS: [&str; 19] = [
    "if", "!", "then", "else", "do", "exec", ".", "source", "env", "sudo", "timeout", "nohup", "sh", "bash",
    "dash", "perl", "python", "python2", "python3",
];
/// Scripts in these directories belong to the distribution or to another service, and are not followed.
const SYSTEM_DIRECTORIES: [&str; 6] = ["/bin", "/sbin", "/lib", "/usr/bin", "/usr/sbin", "/etc/init.d"];

/// An operation that a command appears to perform. It quotes nothing, because scripts contain passwords.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Occurrence {
    pub operation: Operation,
    /// The script and its line. `None` for the command line itself.
    pub place: Option<(PathBuf, u32)>,
}

/// Reads each script once. Binaries, special files and unreadable files are skipped.
#[derive(Debug, Default)]
pub struct ScriptReader {
    scripts: RefCell<FxHashMap<String, Arc<Script>>>,
    spent: Cell<Duration>,
}

impl ScriptReader {
    /// Returns the fault in the first line of a program, which is searched in `PATH` if it has no `/`.
    pub fn bad_header(&self, program: &str) -> Option<BadHeader> {
        self.script(program).header.clone()
    }

    /// Returns the operations of a command, of its script, and of the scripts that those run by an absolute path.
    pub fn occurrences(&self, argv: &[String]) -> Vec<Occurrence> {
        let line = Line::of_argv(argv);
        let mut found =
            Vec::from_iter(Operation::of(&line).map(|operation| Occurrence { operation, place: None }));
        let mut pending: Vec<String> = called_scripts(&line).chain(argv.first().cloned()).collect();
        let mut visited = Vec::new();
        while let Some(name) = pending.pop().filter(|_| visited.len() < MAX_FILES) {
            if !visited.contains(&name) {
                let script = self.script(&name);
                found.extend_from_slice(&script.occurrences);
                pending.extend_from_slice(&script.calls);
                visited.push(name);
            }
        }
        found
    }

    fn script(&self, name: &str) -> Arc<Script> {
        let read = || Arc::new(self.read_in_time(name.to_owned()).unwrap_or_default());
        Arc::clone(self.scripts.borrow_mut().entry(name.to_owned()).or_insert_with(read))
    }

    /// Uses a thread, because a read from a dead file server cannot be interrupted.
    fn read_in_time(&self, name: String) -> Option<Script> {
        let remaining = TIME_LIMIT.checked_sub(self.spent.get())?;
        let (sender, receiver) = mpsc::channel();
        let start = Instant::now();
        let thread = thread::Builder::new().spawn(move || drop(sender.send(Script::read(&name)))).ok()?;
        let result = receiver.recv_timeout(remaining);
        self.spent.set(self.spent.get() + start.elapsed());
        let script = result.ok()?;
        thread.join().ok().and(script)
    }
}

/// What has been found in one file.
#[derive(Debug, Default)]
struct Script {
    header: Option<BadHeader>,
    occurrences: Vec<Occurrence>,
    calls: Vec<String>,
}

impl Script {
    fn read(name: &str) -> Option<Self> {
        // A script that is the argument of an interpreter need not be executable.
        let path = match find_program(name, &Identity::own(), false) {
            Ok(program) => program.written,
            Err(_) => name.starts_with('/').then(|| name.into())?,
        };
        let file = open_regular(&path).ok()?;
        // Files in /proc have no size, and reading them can have side effects.
        let size = Some(file.metadata().ok()?.len()).filter(|size| *size > 0)?;
        let mut bytes = Vec::new();
        file.take(size.min(MAX_BYTES)).read_to_end(&mut bytes).ok()?;
        if bytes.contains(&0) {
            return None;
        }
        let mut script = Self { header: BadHeader::parse(&bytes), ..Self::default() };
        for (number, line) in shell::lines(&String::from_utf8_lossy(&bytes)) {
            if let Some(operation) = Operation::of(&line)
                && script.occurrences.iter().filter(|found| found.operation == operation).count() < MAX_LINES
            {
                script.occurrences.push(Occurrence { operation, place: Some((path.clone(), number)) });
            }
            script.calls.extend(called_scripts(&line));
        }
        Some(script)
    }
}

fn called_scripts(line: &Line) -> impl Iterator<Item = String> {
    let is_option = |word: &str| word.starts_with(|c: char| c == '-' || c.is_ascii_digit());
    let programs = line.commands().filter_map(move |words| {
        let mut words = words.iter();
        loop {
            match words.next()? {
                // The option of `sudo` for the user.
                word if word == "-u" && !words.as_slice().first()?.starts_with('/') => _ = words.next(),
                word if LAUNCHERS.contains(&file_name(word)) || is_option(word) => {}
                word => return Some(word),
            }
        }
    });
    let is_system = |path: &Path| {
        path.extension().is_none() && SYSTEM_DIRECTORIES.iter().any(|directory| path.starts_with(directory))
    };
    programs.filter(move |program| program.starts_with('/') && !is_system(program.as_ref())).cloned()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    const STOP: &str = "killall keepalived\n";

    fn places(reader: &ScriptReader, launcher: &str, script: &Path) -> Vec<(PathBuf, u32)> {
        let argv: Vec<String> = launcher.split(' ').chain(script.to_str()).map(str::to_owned).collect();
        reader.occurrences(&argv).into_iter().map(|found| found.place.unwrap()).collect()
    }

    #[test]
    fn scripts_are_followed_through_interpreters_and_other_scripts() {
        let directory = tempfile::tempdir().unwrap();
        let [outer, inner] = ["outer", "inner"].map(|name| directory.path().join(name));
        fs::write(&outer, format!("false || . {}", inner.display())).unwrap();
        fs::write(&inner, format!("{}\n{STOP}", outer.display())).unwrap();
        let reader = ScriptReader::default();
        for launcher in ["/bin/sh", "sudo -u root timeout 5 bash -u", "su root -c"] {
            assert_eq!(places(&reader, launcher, &outer), [(inner.clone(), 2)], "{launcher}");
        }
        assert_eq!(places(&reader, "test -e", &outer), []);
    }

    #[test]
    fn reading_is_bounded_and_skips_what_is_no_script() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name| directory.path().join(name);
        nix::unistd::mkfifo(&path("fifo"), nix::sys::stat::Mode::S_IRWXU).unwrap();
        fs::write(path("binary"), format!("\0\n{STOP}")).unwrap();
        fs::write(path("large"), "$(`".repeat(MAX_BYTES as usize) + "\n" + STOP).unwrap();
        fs::write(path("many"), STOP.repeat(100)).unwrap();
        let reader = ScriptReader::default();
        for name in ["fifo", "binary", "large", "missing", ".", "/dev/zero"] {
            assert_eq!(places(&reader, "sh", &path(name)), [], "{name}");
        }
        assert_eq!(places(&reader, "sh", &path("many")).len(), MAX_LINES);
        let late = ScriptReader { spent: Cell::new(TIME_LIMIT * 2), ..ScriptReader::default() };
        assert_eq!(places(&late, "sh", &path("many")), []);
    }
}
