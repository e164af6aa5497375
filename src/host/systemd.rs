//! Reads systemd's unit files, so that a unit can be checked without a running systemd.

use std::path::{Path, PathBuf};
use std::time::Duration;

use vrrpd_model::config::UnmonitoredUnit;
use vrrpd_model::units::parse_duration;

use super::files::{names_in, text_of};
use super::unit_syntax::{Assignment, assignments, drop_ins};

/// The system unit search path of `systemd.unit(5)`, highest precedence first.
const SEARCH_PATH: [&str; 12] = [
    "/etc/systemd/system.control",
    "/run/systemd/system.control",
    "/run/systemd/transient",
    "/run/systemd/generator.early",
    "/etc/systemd/system",
    "/etc/systemd/system.attached",
    "/run/systemd/system",
    "/run/systemd/generator",
    "/usr/local/lib/systemd/system",
    "/usr/lib/systemd/system",
    "/lib/systemd/system",
    "/run/systemd/generator.late",
];

/// Longest chain of `.wants` links that is followed; the links may form a cycle.
const MAX_DEPTH: usize = 4;

/// systemd's built-in `DefaultTimeoutStartSec=` and `DefaultTimeoutStopSec=`.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(90);

/// How long systemd lets a unit start and stop. [`Duration::MAX`] means no limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnitTimeouts {
    /// `TimeoutStartSec=` or `TimeoutSec=`.
    pub start: Duration,
    /// `TimeoutStopSec=` or `TimeoutSec=`.
    pub stop: Duration,
}

impl Default for UnitTimeouts {
    fn default() -> Self {
        Self { start: DEFAULT_TIMEOUT, stop: DEFAULT_TIMEOUT }
    }
}

/// A reason why a unit is a poor choice for a `vrrp_service`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UnitWarning {
    #[error(
        "runs no process itself, so it stays active when the units behind it fail, and stopping it does \
         not wait for them; name the unit that runs the service (such as `postgresql@15-main` instead of \
         `postgresql`)"
    )]
    Placeholder,
    #[error(
        "has `RemainAfterExit=yes`, so it stays active after its processes exit and monitoring detects no \
         failure; name the unit that runs the service, or set `interval 0`"
    )]
    RemainsActive,
    #[error(
        "has `Type=oneshot`, so it is inactive once it has run and monitoring always fails; set `interval \
         0`, and add `RemainAfterExit=yes` to the unit"
    )]
    EndsAtOnce,
    #[error("is masked and cannot be started; run `systemctl unmask` for it")]
    Masked,
    #[error(
        "is enabled through `{0}`, so systemd starts it on every node, not only on the MASTER; disable it \
         (for a mount in /etc/fstab, add `noauto` and run `systemctl daemon-reload`)"
    )]
    Enabled(String),
    #[error(
        "is ordered after `{0}`: at shutdown systemd stops it before vrrpd can stop the services in order; remove that \
         `After=`"
    )]
    OrderedLate(String),
}

impl UnitWarning {
    /// Whether this warning about a systemd unit matters only if the service is monitored.
    pub fn concerns_only_monitoring(&self) -> bool {
        matches!(self, Self::RemainsActive | Self::EndsAtOnce)
    }

    /// Returns why the unit stays active when its service fails, if this warning is about that.
    pub fn hides_failures(&self) -> Option<UnmonitoredUnit> {
        match self {
            Self::Placeholder => Some(UnmonitoredUnit::Placeholder),
            Self::RemainsActive => Some(UnmonitoredUnit::RemainsActive),
            Self::EndsAtOnce | Self::Masked | Self::Enabled(_) | Self::OrderedLate(_) => None,
        }
    }
}

/// The unit files of a host.
pub(super) struct UnitFiles {
    directories: Vec<PathBuf>,
}

impl UnitFiles {
    pub(super) fn below(root: &Path) -> Self {
        Self { directories: SEARCH_PATH.iter().map(|path| root.join(path.trim_start_matches('/'))).collect() }
    }

    /// Returns the names of all systemd units and templates.
    pub(super) fn names(&self) -> Vec<String> {
        self.directories.iter().flat_map(|directory| names_in(directory)).collect()
    }

    pub(super) fn warnings(&self, unit: &str) -> Vec<UnitWarning> {
        let Some(file) = self.file_of(unit) else { return Vec::new() };
        if file == Path::new("/dev/null") {
            return vec![UnitWarning::Masked];
        }
        let names = names_of(unit, &file);
        let settings = self.settings(file, &names);
        let late = ["vrrpd.service", "keepalived.service", "multi-user.target"];
        let after = settings.values("After").into_iter().flat_map(str::split_whitespace);
        let late = after
            .filter(|other| late.contains(other))
            .map(|other| UnitWarning::OrderedLate(other.to_owned()));
        let enabled =
            names.iter().flat_map(|name| with_activators(name)).find_map(|name| self.enabling_link(&name, 0));
        let enabled = enabled.map(|link| UnitWarning::Enabled(link.display().to_string()));
        monitoring_warning(unit, &settings).into_iter().chain(enabled).chain(late.take(1)).collect()
    }

    pub(super) fn timeouts(&self, unit: &str) -> UnitTimeouts {
        let Some(file) = self.file_of(unit) else { return UnitTimeouts::default() };
        let names = names_of(unit, &file);
        let settings = self.settings(file, &names);
        UnitTimeouts { start: settings.timeout("TimeoutStartSec"), stop: settings.timeout("TimeoutStopSec") }
    }

    /// Reads a unit's `file` and the drop-ins for its `names`.
    fn settings(&self, file: PathBuf, names: &[String]) -> Settings {
        Settings::read([file].into_iter().chain(self.drop_ins(names)))
    }

    /// Returns the file that defines the systemd unit, with symbolic links resolved.
    fn file_of(&self, unit: &str) -> Option<PathBuf> {
        let find = |name: &str| {
            self.directories.iter().find_map(|directory| directory.join(name).canonicalize().ok())
        };
        find(unit).or_else(|| find(&template_of(unit)?))
    }

    /// Returns the unit's drop-in files in the order in which they apply.
    fn drop_ins(&self, names: &[String]) -> Vec<PathBuf> {
        let templates: Vec<String> = names.iter().filter_map(|name| template_of(name)).collect();
        drop_ins(self.directories.iter().flat_map(|directory| {
            names.iter().chain(&templates).map(|name| directory.join(format!("{name}.d")))
        }))
    }

    /// Returns the symbolic link through which a systemd target pulls the unit in, directly or through
    /// another enabled unit.
    fn enabling_link(&self, unit: &str, depth: usize) -> Option<PathBuf> {
        self.directories.iter().find_map(|directory| {
            names_in(directory).into_iter().find_map(|entry| {
                let (owner, "wants" | "requires" | "upholds") = entry.rsplit_once('.')? else { return None };
                let link = directory.join(&entry).join(unit);
                link.symlink_metadata().ok()?;
                let is_enabled = owner.ends_with(".target")
                    || depth < MAX_DEPTH && self.enabling_link(owner, depth + 1).is_some();
                is_enabled.then_some(link)
            })
        })
    }
}

fn monitoring_warning(unit: &str, settings: &Settings) -> Option<UnitWarning> {
    if unit.ends_with(".target") {
        // Only `BindsTo=` makes a target inactive when another unit fails.
        return settings.values("BindsTo").is_empty().then_some(UnitWarning::Placeholder);
    }
    if !unit.ends_with(".service") {
        return None;
    }
    let last = |key| settings.values(key).pop().map(str::to_ascii_lowercase).unwrap_or_default();
    if !["1", "yes", "y", "true", "t", "on"].contains(&last("RemainAfterExit").as_str()) {
        return (last("Type") == "oneshot").then_some(UnitWarning::EndsAtOnce);
    }
    let mut commands = ["ExecStartPre", "ExecStart", "ExecStartPost", "ExecStop"]
        .into_iter()
        .flat_map(|key| settings.values(key));
    Some(if commands.all(does_nothing) { UnitWarning::Placeholder } else { UnitWarning::RemainsActive })
}

fn does_nothing(command: &str) -> bool {
    let program = command.trim_start_matches(['-', '@', ':', '+', '!']).split_whitespace().next();
    matches!(program.and_then(|program| program.rsplit('/').next()), Some("true" | "echo"))
}

/// Returns the name `unit`, and the unit's primary name if `unit` is an alias.
fn names_of(unit: &str, file: &Path) -> Vec<String> {
    let primary =
        file.file_name().and_then(|name| name.to_str()).filter(|name| *name != unit && !name.contains("@."));
    [unit].into_iter().chain(primary).map(str::to_owned).collect()
}

/// Returns `unit` and the socket, timer, path or automount units that activate it by default.
fn with_activators(unit: &str) -> Vec<String> {
    let (stem, types): (_, &[&str]) = match unit.rsplit_once('.') {
        Some((stem, "service")) => (stem, &["service", "socket", "timer", "path"]),
        Some((stem, "mount")) => (stem, &["mount", "automount"]),
        _ => return vec![unit.to_owned()],
    };
    types.iter().map(|unit_type| format!("{stem}.{unit_type}")).collect()
}

/// Returns the template of a systemd unit instance: `a@.service` for `a@b.service`.
fn template_of(unit: &str) -> Option<String> {
    Some(format!("{}@.{}", unit.split_once('@')?.0, unit.rsplit_once('.')?.1))
}

/// The assignments of a unit file and its drop-ins.
struct Settings(Vec<Assignment>);

impl Settings {
    fn read(files: impl Iterator<Item = PathBuf>) -> Self {
        Self(files.flat_map(|file| assignments(&text_of(&file))).collect())
    }

    /// Returns the values assigned to `key` after its last empty assignment, which resets the list.
    fn values(&self, key: &str) -> Vec<&str> {
        let mut values = Vec::new();
        for Assignment { value, .. } in self.0.iter().filter(|one| one.key == key) {
            if value.is_empty() { values.clear() } else { values.push(value.as_str()) }
        }
        values
    }

    /// Returns the last valid value of `key` or of `TimeoutSec`, which sets both the start and the stop timeout.
    fn timeout(&self, key: &str) -> Duration {
        let assignments = self.0.iter().filter(|one| one.key == key || one.key == "TimeoutSec");
        assignments.rev().find_map(|one| parse_timeout(&one.value)).unwrap_or(DEFAULT_TIMEOUT)
    }
}

/// Parses a timeout in the syntax of `systemd.time(7)`, such as `90`, `1h` or `5min 20s`.
fn parse_timeout(text: &str) -> Option<Duration> {
    /// systemd's long unit names, each before its own prefixes, with the short names of [`parse_duration`].
    const UNITS: [(&str, &str); 11] = [
        ("seconds", "s"),
        ("second", "s"),
        ("sec", "s"),
        ("minutes", "m"),
        ("minute", "m"),
        ("min", "m"),
        ("hours", "h"),
        ("hour", "h"),
        ("hr", "h"),
        ("days", "d"),
        ("day", "d"),
    ];
    if text == "infinity" {
        return Some(Duration::MAX);
    }

    let mut short = text.replace(' ', "");
    for (long_name, short_name) in UNITS {
        short = short.replace(long_name, short_name);
    }
    let timeout = parse_duration(&short)?;
    Some(if timeout.is_zero() { Duration::MAX } else { timeout })
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::symlink;

    use tempfile::TempDir;

    use super::UnitWarning::{Enabled, EndsAtOnce, Masked, OrderedLate, Placeholder, RemainsActive};
    use super::*;

    const DAEMON: &str = "[Service]\nExecStart=/usr/sbin/db\n";
    const GROUP: &str = "[Service]\nType=oneshot\nExecStart=-/bin/true\nRemainAfterExit = On\n";

    /// Creates the systemd unit `files` below a new root directory. A file text of `-> target` makes a symlink.
    fn root_with(files: &[(&str, &str)]) -> TempDir {
        let root = TempDir::new().unwrap();
        for (path, text) in files {
            let path = root.path().join(path.replacen('/', "/systemd/system/", 1));
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            match text.strip_prefix("-> ") {
                Some(target) => symlink(target, path).unwrap(),
                None => fs::write(path, text).unwrap(),
            }
        }
        root
    }

    fn warnings(unit: &str, files: &[(&str, &str)]) -> Vec<UnitWarning> {
        UnitFiles::below(root_with(files).path()).warnings(unit)
    }

    #[test]
    fn the_last_valid_timeout_of_a_unit_and_its_drop_ins_applies() {
        for (unit, drop_in, expected) in [
            ("", "", [90, 90]),
            ("TimeoutStartSec=0\nTimeoutStopSec=1h", "", [u64::MAX, 3_600]),
            ("TimeoutSec=900", "TimeoutStopSec=infinity", [900, u64::MAX]),
            ("TimeoutStopSec=5", "TimeoutSec=5min 20s", [320, 320]),
            ("TimeoutStartSec=2 minutes", "TimeoutStartSec=soon\nTimeoutStopSec=30sec", [120, 30]),
        ] {
            let root = root_with(&[("lib/db@.service", unit), ("etc/db@a.service.d/a.conf", drop_in)]);
            let UnitTimeouts { start, stop } = UnitFiles::below(root.path()).timeouts("db@a.service");
            assert_eq!([start.as_secs(), stop.as_secs()], expected, "{unit}, {drop_in}");
        }
    }

    #[test]
    fn units_that_cannot_be_monitored_are_reported() {
        for (text, expected) in [
            (DAEMON, vec![]),
            (GROUP, vec![Placeholder]),
            ("[Service]\nRemainAfterExit=yes\nExecStop=true\n", vec![Placeholder]),
            (
                "[Service]\nType=forking\nExecStart=/etc/init.d/db start\nRemainAfterExit=1\n",
                vec![RemainsActive],
            ),
            ("[Service]\nType=oneshot\nExecStart=/usr/sbin/db\n", vec![EndsAtOnce]),
            ("[Service]\nExecStart=/usr/sbin/db \\\n Type=oneshot\n#RemainAfterExit=yes\n", vec![]),
            (
                "[Unit]\nAfter=network.target keepalived.service\n",
                vec![OrderedLate("keepalived.service".to_owned())],
            ),
            ("-> /dev/null", vec![Masked]),
        ] {
            assert_eq!(
                warnings("db.service", &[("etc/db.service", text), ("lib/db.service", GROUP)]),
                expected,
                "{text}"
            );
        }
        assert_eq!(warnings("db.target", &[("etc/db.target", "[Unit]\nWants=db.service\n")]), [Placeholder]);
        assert_eq!(warnings("db.target", &[("etc/db.target", "[Unit]\nBindsTo=db.service\n")]), []);
    }

    #[test]
    fn templates_aliases_and_drop_ins_apply() {
        assert_eq!(warnings("db@a.service", &[("lib/db@.service", GROUP)]), [Placeholder]);
        let reset = format!("[Service]\nExecStart=\n{GROUP}");
        let files = [("lib/db@.service", DAEMON), ("etc/db@.service.d/a.conf", &reset)];
        assert_eq!(warnings("db@a.service", &files), [Placeholder]);
        let files = [
            ("lib/db.service", DAEMON),
            ("lib/sql.service", "-> db.service"),
            ("run/db.service.d/a.conf", &reset),
        ];
        assert_eq!(warnings("sql.service", &files), [Placeholder]);
        let files =
            [("lib/db.service", DAEMON), ("lib/db.service.d/a.conf", GROUP), ("etc/db.service.d/a.conf", "")];
        assert_eq!(warnings("db.service", &files), []);
    }

    #[test]
    fn units_that_systemd_starts_by_itself_are_reported() {
        let wanted = "run/all.service.wants/db.service";
        for (links, is_enabled) in [
            (&["etc/multi-user.target.wants/db.service"][..], true),
            (&["etc/sockets.target.wants/db.socket"], true),
            (&[wanted, "etc/multi-user.target.requires/all.service"], true),
            (&[wanted, "etc/db.service.wants/all.service"], false),
            (&["etc/multi-user.target.wants/other.service"], false),
        ] {
            let mut files = vec![("lib/db.service", DAEMON)];
            files.extend(links.iter().map(|link| (*link, "-> /missing")));
            let warnings = warnings("db.service", &files);
            assert_eq!(matches!(warnings[..], [Enabled(_)]), is_enabled, "{links:?}: {warnings:?}");
        }
    }
}
