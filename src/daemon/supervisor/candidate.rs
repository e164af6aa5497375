//! Before a supervisor gives its place to the program on the disk it starts that as a child, which says whether it can take
//! over: it understands the command line and what it would be told, and has read the configuration that it will run.

use std::collections::HashSet;
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, BufReader};
use tokio::process::{ChildStderr, Command};
use tokio::time::timeout;
use vrrpd_model::config::{GlobalDefs, Model};
use vrrpd_sys::notify::Envelope;
use vrrpd_sys::script::ScriptPermissions;

use super::configuration::{Findings, Wanted};
use super::handover::{Handover, VERSION};
use super::reader;
use crate::cli::{self, Action, ProgramName, exit};
use crate::daemon::ipc::vrrp::Pools;
use crate::daemon::process::exec;

/// The first word of its command line. The second one is for programs that do not know the first: they say their version and
/// end, and do not begin to serve.
pub const CANDIDATE_ROLE: [&str; 2] = ["__upgrade", "--version"];
/// Time to say the first line.
const HELLO: Duration = Duration::from_secs(20);
/// Time to read a configuration: that process has a limit of its own.
const READING: Duration = Duration::from_secs(70);
/// Time for the end of one that has said everything.
const LAST_BREATH: Duration = Duration::from_secs(1);
/// Longest line that is taken from it.
const LINE: u64 = 65_536;
/// Longest configuration.
const MOST: u64 = 1 << 30;

/// The first line: it knows what this is about.
#[derive(Debug, Serialize, Deserialize)]
struct Hello {
    version: String,
    /// It tells who waits in case that it dies ([`super::fallback`]) that it serves.
    #[serde(default)]
    dismisses: bool,
}

/// The second line.
#[derive(Debug, Serialize, Deserialize)]
struct Verdict {
    /// Why it cannot take over.
    refusal: Option<String>,
    /// There are instances that the configuration does not have any more.
    #[serde(default)]
    drops_instances: bool,
}

/// A configuration on its way to the program that has read it, or runs it: nobody else understands the bytes.
#[derive(Debug, Serialize, Deserialize)]
pub(in crate::daemon) struct Found {
    pub(in crate::daemon) model: Model,
    pub(in crate::daemon) pools: Pools,
    pub(in crate::daemon) permissions: ScriptPermissions,
    pub(in crate::daemon) envelope: Envelope,
    /// What there is to say of it.
    pub(in crate::daemon) remarks: Vec<String>,
}

/// A program that can take over.
#[derive(Debug)]
pub(super) struct Tried {
    /// As it was executed: the file on the disk may be another one in a moment.
    pub(super) program: File,
    pub(super) version: String,
    /// Its [`Found`].
    pub(super) found: File,
    /// It would not know of some instances that run.
    pub(super) drops_instances: bool,
    /// It would tell who waits in case that it dies that it serves.
    pub(super) dismisses: bool,
}

/// Starts the program that stands on the disk in `folder`, where relative paths of the command line begin; `letter` is what it
/// would be told.
///
/// # Errors
/// Why it cannot take over.
pub(super) async fn try_out(letter: Vec<u8>, folder: Option<PathBuf>) -> Result<Tried, String> {
    let path = exec::program_on_disk().map_err(|error| format!("no program is found: {error}"))?;
    let shown = path.display();
    let program = File::open(&path).map_err(|error| format!("{shown} cannot be read: {error}"))?;
    let spawned = || {
        let mut open = exec::LeftOpen::default();
        let mut command = std::process::Command::new(exec::path_of(open.leave(&program)?));
        let mut words = std::env::args_os();
        if let Some(name) = words.next() {
            command.arg0(name);
        }
        command.args(CANDIDATE_ROLE).args(words).stdin(exec::letter(&letter)?);
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        if let Some(folder) = folder {
            command.current_dir(folder);
        }
        Command::from(command).kill_on_drop(true).spawn()
    };
    let mut child = spawned().map_err(|error| format!("{shown} cannot be started: {error}"))?;
    let (Some(out), Some(err)) = (child.stdout.take(), child.stderr.take()) else {
        return Err(format!("{shown} cannot be heard"));
    };
    let complaints = tokio::spawn(complaints(err));
    let mut out = BufReader::new(out);
    let hello: Result<Hello, Silence> = heard(&mut out, HELLO).await;
    let hello = match hello {
        Ok(hello) => hello,
        Err(Silence::Hangs) => return Err(format!("{shown} says nothing for {} s", HELLO.as_secs())),
        Err(Silence::Other) => {
            let how = ended(timeout(LAST_BREATH, child.wait()).await);
            let said = timeout(LAST_BREATH, complaints).await.ok().and_then(Result::ok).unwrap_or_default();
            return Err(format!("{shown} is no vrrpd that can take over{how}{said}"));
        }
    };
    let Hello { version, dismisses } = hello;
    let verdict: Result<Verdict, Silence> = heard(&mut out, READING).await;
    let drops_instances = match verdict {
        Ok(Verdict { refusal: None, drops_instances }) => drops_instances,
        Ok(Verdict { refusal: Some(reason), .. }) => {
            return Err(format!("{version} cannot take over: {reason}"));
        }
        Err(Silence::Hangs) => {
            return Err(format!("{version} has not read the configuration after {} s", READING.as_secs()));
        }
        Err(Silence::Other) => {
            let how = ended(timeout(LAST_BREATH, child.wait()).await);
            return Err(format!("{version} has not read the configuration{how}"));
        }
    };
    let mut bytes = Vec::new();
    let read = timeout(READING, out.take(MOST).read_to_end(&mut bytes)).await;
    let is_whole = read.is_ok_and(|read| read.is_ok())
        && timeout(LAST_BREATH, child.wait())
            .await
            .is_ok_and(|status| status.is_ok_and(|status| status.success()));
    if !is_whole {
        return Err(format!("{version} has not said everything"));
    }
    let found =
        exec::memory(&bytes).map_err(|error| format!("there is no room for the configuration: {error}"))?;
    Ok(Tried { program, version, found, drops_instances, dismisses })
}

/// Why a line was not understood.
enum Silence {
    Hangs,
    /// It ended, or said something else.
    Other,
}

async fn heard<T: for<'de> Deserialize<'de>>(
    out: &mut BufReader<impl AsyncRead + Unpin>,
    patience: Duration,
) -> Result<T, Silence> {
    let mut line = Vec::new();
    let mut start = out.take(LINE);
    timeout(patience, start.read_until(b'\n', &mut line))
        .await
        .map_err(|_| Silence::Hangs)?
        .map_err(|_| Silence::Other)?;
    serde_json::from_slice(&line).map_err(|_| Silence::Other)
}

/// The first line that it writes to its standard error; the rest is read, so that it can go on.
async fn complaints(err: ChildStderr) -> String {
    let mut err = BufReader::new(err);
    let mut first = Vec::new();
    let read = (&mut err).take(LINE).read_until(b'\n', &mut first).await;
    let text = String::from_utf8_lossy(&first).trim().to_owned();
    if read.is_ok() {
        drop(tokio::io::copy(&mut err, &mut tokio::io::sink()).await);
    }
    if text.is_empty() { text } else { format!(": {text}") }
}

fn ended(status: Result<io::Result<ExitStatus>, tokio::time::error::Elapsed>) -> String {
    status.ok().and_then(Result::ok).map_or(String::new(), |status| format!(" ({status})"))
}

/// Is the program that is tried; `args` is the command line of the daemon.
pub fn run_candidate(name: ProgramName, args: impl IntoIterator<Item = OsString>) -> u8 {
    reader::stay_small(READING);
    let mut out = io::stdout();
    let said = say(&mut out, &Hello { version: VERSION.to_owned(), dismisses: true }).and_then(|()| {
        let found = find(name, args);
        let drops_instances = found.as_ref().is_ok_and(|(_, drops)| *drops);
        say(&mut out, &Verdict { refusal: found.as_ref().err().cloned(), drops_instances })?;
        let bytes = found.ok().map(|(found, _)| postcard::to_stdvec(&found));
        let bytes = bytes.transpose().map_err(io::Error::other)?;
        out.write_all(&bytes.unwrap_or_default())?;
        out.flush()
    });
    // Nobody wants to know any more.
    if said.is_ok() { exit::OK } else { exit::FATAL }
}

fn say(out: &mut impl Write, line: &impl Serialize) -> io::Result<()> {
    let mut text = serde_json::to_vec(line)?;
    text.push(b'\n');
    out.write_all(&text)?;
    out.flush()
}

/// Does everything that can fail before the running daemon gives its place away; answers also whether instances that run are
/// not in the configuration.
fn find(name: ProgramName, args: impl IntoIterator<Item = OsString>) -> Result<(Found, bool), String> {
    let letter = exec::left_letter().ok_or("nothing is handed over")?;
    let before = Handover::read(&letter)?;
    let asked = cli::parse(name, args).map_err(|refusal| {
        let said = refusal.err.lines().next().unwrap_or("it is no start of a daemon").to_owned();
        format!("it does not know this command line: {said}")
    })?;
    if asked.action != Action::Run {
        return Err("it would not run as a daemon by this command line".to_owned());
    }
    let wanted = Wanted::for_reload(&asked.options, &GlobalDefs::default(), before.readings + 1)
        .with_known_interfaces(before.known_interfaces());
    wanted.settle();
    let findings = wanted.read(|| {});
    let (remarks, place) = (findings.lines(), before.place);
    let usable = findings.for_reload(&GlobalDefs { place, ..GlobalDefs::default() }, &[]);
    let Findings { model, pools, permissions, envelope, .. } = usable
        .and_then(|findings| findings.check_authentication(|| before.model.instances))
        .map_err(|reason| {
            let reason = reason.into_iter().chain(remarks.iter().cloned()).collect::<Vec<_>>().join("\n");
            format!("the configuration is not usable\n{reason}")
        })?
        .whole();
    let keys: HashSet<_> = model.instances.iter().map(|instance| instance.key()).collect();
    let drops_instances = before.instances.iter().any(|known| !keys.contains(&known.instance));
    Ok((Found { model, pools, permissions, envelope, remarks }, drops_instances))
}
