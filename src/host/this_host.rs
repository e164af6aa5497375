//! The host that this process runs on.

use std::cell::{Cell, OnceCell, RefCell};
use std::net::ToSocketAddrs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustc_hash::{FxHashMap, FxHashSet};
use vrrpd_model::units::IfName;

use super::iproute_names::read_names;
use super::links::{self, Links};
use super::script::{ScriptReader, Skipped};
use super::systemd::{UnitFiles, UnitTimeouts, UnitWarning};
use super::{
    AccountError, AgentError, AgentMetadata, BadProgram, FenceMetadata, Host, Identity, IprouteDirs, Link,
    OwnAddresses, Secret, find_program,
};
use super::{agent, fence_agent, files};

type AccountLookup = Result<Identity, AccountError>;

/// The real [`Host`]. It caches query results and can inspect another network namespace.
#[derive(Debug, Default)]
pub struct ThisHost {
    /// Cached interfaces. `None` if their namespace cannot be entered, in which case every interface is
    /// assumed to exist.
    links: OnceCell<Option<Links>>,
    /// Names of the interfaces that the running daemon has seen, for [`Host::had_link`].
    known_links: FxHashSet<IfName>,
    /// Interface queries refer to a network namespace other than that of this process.
    in_other_namespace: Cell<bool>,
    addresses: OnceCell<Option<OwnAddresses>>,
    /// Cached accounts by user and group. A lookup may take seconds, and thousands of scripts may use the
    /// same account.
    accounts: RefCell<FxHashMap<(String, Option<String>), AccountLookup>>,
    default_identity: OnceCell<Identity>,
    /// Cached fence agent metadata, because all nodes may use the same agent.
    fence_agents: RefCell<FxHashMap<PathBuf, Result<FenceMetadata, AgentError>>>,
    /// Cached iproute2 name databases, by file name.
    names: RefCell<FxHashMap<&'static str, FxHashMap<String, u32>>>,
    scripts: ScriptReader,
}

impl Host for ThisHost {
    fn link(&self, name: &IfName) -> Option<Link> {
        match self.links.get_or_init(|| Some(links::in_current_namespace())) {
            Some(links) => links.get(name.as_str()).cloned(),
            None => Some(Link::assumed(name)),
        }
    }

    fn had_link(&self, name: &IfName) -> bool {
        self.known_links.contains(name)
    }

    fn own_addresses(&self) -> Option<&OwnAddresses> {
        if self.in_other_namespace.get() {
            return None;
        }
        self.addresses.get_or_init(|| OwnAddresses::read().ok()).as_ref()
    }

    fn enter(&self, namespace: &str) -> bool {
        self.in_other_namespace.set(true);
        self.links.get_or_init(|| links::in_namespace(namespace)).is_some()
    }

    fn account(&self, user: &str, group: Option<&str>) -> bool {
        self.identity(Some((user, group))).is_ok()
    }

    fn program(&self, name: &str) -> Result<(), BadProgram> {
        const ROOT: Identity = Identity { uid: 0, gid: 0, groups: Vec::new() };
        find_program(name, &ROOT, false).map(drop)
    }

    fn may_run(
        &self,
        account: Option<(&str, Option<&str>)>,
        name: &str,
        secure: bool,
    ) -> Result<(), BadProgram> {
        find_program(name, &self.identity(account)?, secure).map(drop)
    }

    fn skipped_by_keepalived(&self, name: &str, user: Option<&str>) -> Option<Skipped> {
        let identity = self.identity(user.map(|user| (user, None))).ok()?;
        Skipped::of(name, &identity, self.scripts.bad_header(name).as_ref())
    }

    fn scripts(&self) -> Option<&ScriptReader> {
        Some(&self.scripts)
    }

    fn agent_metadata(&self, program: &Path) -> Result<AgentMetadata, AgentError> {
        agent::query(program)
    }

    fn fence_metadata(&self, program: &Path) -> Result<Option<FenceMetadata>, AgentError> {
        let (mut known, program) = (self.fence_agents.borrow_mut(), program.to_owned());
        known.entry(program).or_insert_with_key(|program| fence_agent::query(program)).clone().map(Some)
    }

    fn units(&self) -> Option<Vec<String>> {
        Some(UnitFiles::below(Path::new("/")).names())
    }

    fn unit_warnings(&self, unit: &str) -> Vec<UnitWarning> {
        UnitFiles::below(Path::new("/")).warnings(unit)
    }

    fn unit_timeouts(&self, unit: &str) -> UnitTimeouts {
        UnitFiles::below(Path::new("/")).timeouts(unit)
    }

    fn names_in(&self, directory: &Path) -> Vec<String> {
        files::names_in(directory)
    }

    fn iproute_number(&self, dirs: &IprouteDirs, file: &'static str, name: &str) -> Option<u32> {
        self.names.borrow_mut().entry(file).or_insert_with(|| dirs.names(file)).get(name).copied()
    }

    fn resolves(&self, host: &str) -> bool {
        const ANY_PORT: u16 = 25;
        (host, ANY_PORT).to_socket_addrs().is_ok_and(|mut found| found.next().is_some())
    }

    fn ip_protocol(&self, name: &str) -> Option<u8> {
        let number = read_names(Path::new("/etc/protocols"), parse_protocol_entry).get(name).copied();
        number.and_then(|number| u8::try_from(number).ok())
    }

    fn is_directory(&self, path: &Path) -> bool {
        path.is_dir()
    }

    fn secret(&self, path: &Path) -> Secret {
        let Ok(file) = std::fs::metadata(path) else { return Secret { bytes: None, exposed: false } };
        let bytes = files::read_regular(path, MAX_SECRET_BYTES).ok().map(|mut bytes| {
            let ends = bytes.iter().rev().take_while(|byte| matches!(byte, b'\r' | b'\n')).count();
            bytes.truncate(bytes.len() - ends);
            bytes
        });
        Secret { bytes, exposed: file.permissions().mode() & 0o077 != 0 }
    }

    fn pem_problem(&self, path: &Path, kind: &str) -> Option<String> {
        match files::read_regular(path, MAX_PEM_BYTES) {
            Ok(bytes) if bytes.starts_with(b"\xff\xfe") || bytes.starts_with(b"\xfe\xff") => {
                Some("is saved as UTF-16, but OpenSSL reads only UTF-8 and ASCII".to_owned())
            }
            Ok(bytes) => {
                let found = has_pem_block(&String::from_utf8_lossy(&bytes), kind);
                (!found).then(|| format!("contains no {kind} in PEM format"))
            }
            Err(error) => Some(format!("cannot be read: {error}")),
        }
    }

    fn uptime(&self) -> Option<Duration> {
        let text = std::fs::read_to_string("/proc/uptime").ok()?;
        let seconds: f64 = text.split_ascii_whitespace().next()?.parse().ok()?;
        Duration::try_from_secs_f64(seconds).ok()
    }
}

impl ThisHost {
    /// Creates a host for a reload, given the names of the interfaces that the running daemon has seen.
    pub fn with_known_links(names: &[IfName]) -> Self {
        Self { known_links: names.iter().cloned().collect(), ..Self::default() }
    }

    /// Resolves this user and group, or else the default script user.
    fn identity(&self, account: Option<(&str, Option<&str>)>) -> AccountLookup {
        let Some((user, group)) = account else {
            return Ok(self.default_identity.get_or_init(Identity::default_for_scripts).clone());
        };
        let (mut known, names) = (self.accounts.borrow_mut(), (user.to_owned(), group.map(str::to_owned)));
        known.entry(names).or_insert_with(|| Identity::of(user, group)).clone()
    }
}

/// Maximum size in bytes of a file that contains a secret.
const MAX_SECRET_BYTES: u64 = 256;

/// Maximum size in bytes of a PEM file. A full CA bundle is about 250 kB.
const MAX_PEM_BYTES: u64 = 16 * 1024 * 1024;

/// Whether OpenSSL would find a PEM block whose label ends in `kind`.
fn has_pem_block(text: &str, kind: &str) -> bool {
    // OpenSSL skips a byte-order mark at the start and right after a block, where concatenated files have it.
    let previous_lines = std::iter::once(None).chain(text.lines().map(Some));
    previous_lines.zip(text.lines()).any(|(previous, line)| {
        let may_have_mark = previous.is_none_or(|previous| previous.starts_with("-----END "));
        let line = line.strip_prefix('\u{feff}').filter(|_| may_have_mark).unwrap_or(line);
        let label = line.trim_end().strip_prefix("-----BEGIN ").and_then(|rest| rest.strip_suffix("-----"));
        label.is_some_and(|label| label.ends_with(kind))
    })
}

/// Parses an `/etc/protocols` line of the form `NAME NUMBER ALIAS...`.
fn parse_protocol_entry(line: &str) -> Vec<(&str, u32)> {
    let words: Vec<&str> = line.split_ascii_whitespace().collect();
    let Some(number) = words.get(1).and_then(|number| number.parse().ok()) else { return Vec::new() };
    let names = words.iter().enumerate().filter(|(index, _)| *index != 1);
    names.map(|(_, name)| (*name, number)).collect()
}
